#include "keelkv/config/addresses.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "runtime/net/same_address.hpp"

namespace keelkv {

Result<HostPort> parse_host_port(std::string_view text, std::string_view scheme) {
  auto address = HostPort::parse_typed(text, scheme);
  // Addresses appear in lines that clients split at '@'.
  if (!address || !address->host.contains('@')) return address;
  return fail(ErrorCode::invalid, "expected HOST:PORT; the host must not contain '@'");
}

std::string list_of(std::span<const Member> members) {
  std::string text;
  for (const Member& member : members)
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", member.id.value(), member.address);
  return text;
}

Result<NodeId> parse_node_id(std::string_view text) {
  const auto id = units::parse_number(text);
  if (!id || *id < 1 || !std::in_range<std::int64_t>(*id))
    return fail(ErrorCode::invalid, fmt::format("invalid node id '{}': expected a positive integer", excerpt(text)));
  return NodeId(*id);
}

Result<std::vector<Member>> parse_members(std::string_view list) {
  std::vector<Member> members;
  for (const std::string_view item : typed::items_of(list)) {
    const std::size_t equals = item.find('=');
    if (equals == std::string_view::npos) {
      return fail(
          ErrorCode::invalid,
          fmt::format("invalid member '{}': expected ID=HOST:PORT, with members separated by commas", excerpt(item)));
    }
    const auto id = parse_node_id(item.substr(0, equals));
    if (!id) return std::unexpected(id.error());
    const auto address = parse_host_port(item.substr(equals + 1));
    if (!address) return std::unexpected(address.error());
    if (address->port == 0)
      return fail(ErrorCode::invalid, fmt::format("invalid member '{}': the port must not be 0", excerpt(item)));
    members.push_back({.id = *id, .address = to_string(*address)});
  }
  if (members.size() > max_members)
    return fail(ErrorCode::invalid, fmt::format("too many members: at most {} are allowed", max_members));
  std::ranges::sort(members, {}, &Member::id);
  const auto twin = std::ranges::adjacent_find(members, {}, &Member::id);
  if (twin != members.end()) return fail(ErrorCode::invalid, fmt::format("duplicate member id {}", twin->id.value()));
  return members;
}

Result<void> check_distinct_addresses(std::span<const Member> members) {
  for (std::size_t count = 1; count < members.size(); ++count) {
    const Member& later = members[count];
    const auto address = HostPort::parse(later.address);
    for (const Member& earlier : members.first(count)) {
      const auto other = HostPort::parse(earlier.address);
      if (!address || !other || !keel::net::is_same_address(*address, *other)) continue;
      return fail(ErrorCode::invalid,
                  fmt::format("members {} and {} have the same address, {}{}: give each member its own host or port",
                              earlier.id.value(), later.id.value(), earlier.address,
                              earlier.address == later.address ? "" : " and " + later.address));
    }
  }
  return {};
}

}  // namespace keelkv
