#include "access/security_options.hpp"

#include <fmt/format.h>

namespace keel {

// TlsMode::required is the default, so only callers that know what a person has typed can refuse it without a directory.
Result<void> check_security_options(const ReplicaOptions& options, const EventLog& log) {
  const auto warn = [&](std::string_view option, std::string_view other) {
    log.write(LogSubject::audit, LogLevel::warn,
              fmt::format("{} needs {} to have any effect: set both, or neither", option, other));
  };
  const bool has_admin_port = !options.admin.listen.empty();
  const bool has_client_port = !options.clients.listen.empty();
  if (options.tls.mode == TlsMode::optional && options.tls.directory.empty())
    return fail(ErrorCode::invalid, "TlsMode::optional needs TlsOptions::directory: set both, or neither");
  if (!options.admin.token_file.empty() && !has_admin_port && options.join_through.empty())
    warn("AdminOptions::token_file", "AdminOptions::listen (or `join_through`)");
  if (!options.admin.host_names.empty() && !has_admin_port) warn("AdminOptions::host_names", "AdminOptions::listen");
  if (!options.clients.token_file.empty() && !has_client_port)
    warn("ClientPortOptions::token_file", "ClientPortOptions::listen");
  if (options.authorize && !has_admin_port && !has_client_port)
    warn("the option `authorize`", "ClientPortOptions::listen (or AdminOptions::listen)");
  return {};
}

}  // namespace keel
