#include "server/access/security_options.hpp"

#include <fmt/format.h>

namespace keel {

// TlsMode::required is the default, so only callers that know what a person has typed can refuse it without a
// directory.
Result<void> check_security_options(const ReplicaOptions& options) {
  const auto needs = [](std::string_view option, std::string_view other) {
    return fail(ErrorCode::invalid, fmt::format("{} needs {} to have any effect: set both, or neither", option, other));
  };
  const bool has_admin_port = !options.admin.listen.empty();
  const bool has_client_port = !options.clients.listen.empty();
  if (options.tls.mode == TlsMode::optional && options.tls.directory.empty())
    return needs("TlsMode::optional", "TlsOptions::directory");
  if (!options.admin.token_file.empty() && !has_admin_port && options.join_through.empty())
    return needs("AdminOptions::token_file", "AdminOptions::listen (or `join_through`)");
  if (!options.admin.host_names.empty() && !has_admin_port)
    return needs("AdminOptions::host_names", "AdminOptions::listen");
  if (!options.clients.token_file.empty() && !has_client_port)
    return needs("ClientPortOptions::token_file", "ClientPortOptions::listen");
  if (options.authorize && !has_admin_port && !has_client_port)
    return needs("the option `authorize`", "ClientPortOptions::listen (or AdminOptions::listen)");
  return {};
}

}  // namespace keel
