#include "keelkv/config/addresses.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/words.hpp"
#include "keelkv/data/numbers.hpp"

namespace keelkv {
namespace {

// Addresses appear in comma-separated lists and in lines that clients split at spaces and '@'.
bool fits_into_lines(std::string_view host) {
  return std::ranges::none_of(host, [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return byte <= ' ' || byte == 0x7f || c == ',' || c == '@';
  });
}

}  // namespace

Result<HostPort> parse_host_port(std::string_view text) {
  auto address = keel::net::Address::parse(text);
  if (!address || address->host.find_first_of("[]") != std::string::npos) {
    return fail(ErrorCode::invalid,
                fmt::format("invalid address '{}': expected HOST:PORT, with a port from 0 to 65535", text));
  }
  if (!fits_into_lines(address->host)) {
    return fail(ErrorCode::invalid,
                "expected HOST:PORT; the host must not contain spaces, control characters, ',' or '@'");
  }
  return address;
}

std::string list_of(std::span<const Member> members) {
  std::string text;
  for (const Member& member : members)
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", member.id.value(), member.address);
  return text;
}

Result<NodeId> parse_node_id(std::string_view text) {
  const auto id = parse_integer(text);
  if (!id || *id < 1)
    return fail(ErrorCode::invalid, fmt::format("invalid node id '{}': expected a positive integer", text));
  return NodeId(static_cast<std::uint64_t>(*id));
}

Result<std::vector<Member>> parse_members(std::string_view list) {
  std::vector<Member> members;
  while (!list.empty()) {
    const std::string_view item = take_item(list);
    const std::size_t equals = item.find('=');
    if (equals == std::string_view::npos) {
      return fail(ErrorCode::invalid,
                  fmt::format("invalid member '{}': expected ID=HOST:PORT, with members separated by commas", item));
    }
    const auto id = parse_node_id(item.substr(0, equals));
    if (!id) return std::unexpected(id.error());
    const auto address = parse_host_port(item.substr(equals + 1));
    if (!address) return std::unexpected(address.error());
    if (address->port == 0)
      return fail(ErrorCode::invalid, fmt::format("invalid member '{}': the port must not be 0", item));
    members.push_back({.id = *id, .address = to_string(*address)});
  }
  if (members.size() > max_members)
    return fail(ErrorCode::invalid, fmt::format("too many members: at most {} are allowed", max_members));
  std::ranges::sort(members, {}, &Member::id);
  const auto twin = std::ranges::adjacent_find(members, {}, &Member::id);
  if (twin != members.end()) return fail(ErrorCode::invalid, fmt::format("duplicate member id {}", twin->id.value()));
  return members;
}

}  // namespace keelkv
