#include "server/ports/port_access.hpp"

#include <fmt/format.h>

#include "core/base/try.hpp"

namespace keel {

std::unexpected<Error> cannot_listen(const std::string& listen, const PortNames& names, std::string_view why) {
  return fail(ErrorCode::invalid, fmt::format("cannot listen for {} on {}: {}", names.users, listen, why));
}

Result<GuardedAddress> guard_address(Platform& platform, Guard& guard, const std::string& listen,
                                     const std::string& token_file, const PortNames& names) {
  const auto parsed = net::Address::parse_typed(listen, names.scheme);
  if (!parsed) return cannot_listen(listen, names, parsed.error().message);
  const auto found = platform.network().resolver().wait_for(*parsed, net::max_lookup_wait);
  if (!found) return cannot_listen(listen, names, found.error().message);
  const bool is_local = found->front().is_loopback();
  if (token_file.empty() && !is_local && !guard.has_tls()) {
    return cannot_listen(listen, names,
                         fmt::format("other machines can reach this address, so a token is required: make one with "
                                     "'head -c 24 /dev/urandom | base64 > FILE', and name the file in {}",
                                     names.token_option));
  }
  KEEL_ASSIGN(const auto rules, guard.rules_for(token_file, names.token_role, is_local));
  return GuardedAddress{found->front(), rules};
}

}  // namespace keel
