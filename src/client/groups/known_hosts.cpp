#include "client/groups/known_hosts.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"
#include "runtime/net/address.hpp"

namespace keel::client {
namespace {

constexpr std::string_view hosts_question = "hosts";
constexpr Duration time_between_host_lists = std::chrono::seconds(10);
constexpr Duration time_between_urgent_host_lists = std::chrono::milliseconds(500);

struct FoundHostsFormat {
  using Length = std::uint32_t;

  static auto parts(wire::Of<FoundHost> auto& each) { return std::tie(each.id, each.addresses); }
  static bool is_valid(const FoundHost& each) {
    const auto is_address = [](const std::string& text) { return net::Address::parse_typed(text).has_value(); };
    return each.id != nobody && each.addresses.size() <= KnownHosts::max_addresses / max_members &&
           std::ranges::all_of(each.addresses, is_address);
  }
};

}  // namespace

Request hosts_request() { return {.id = hosts_ping, .body = std::string(hosts_question)}; }

bool asks_for_hosts(const Request& request) {
  return request.kind == RequestKind::ping && request.body == hosts_question;
}

std::string encode_found_hosts(const FoundHosts& hosts) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  wire::put_field<FoundHostsFormat>(out, hosts);
  return std::string(as_text(bytes));
}

Result<FoundHosts> decode_found_hosts(std::string_view body) {
  ByteReader in(as_bytes(body));
  FoundHosts hosts;
  wire::take_field<FoundHostsFormat>(in, hosts);
  const auto is_unordered = [](const FoundHost& one, const FoundHost& next) { return one.id >= next.id; };
  if (!in.ok() || in.left() != 0 || hosts.size() > max_members ||
      std::ranges::adjacent_find(hosts, is_unordered) != hosts.end())
    return fail(ErrorCode::corrupt, "malformed list of hosts");
  return hosts;
}

bool KnownHosts::take_turn_to_ask(Instant now, bool is_urgent) {
  if (now < asked_at_ + (is_urgent ? time_between_urgent_host_lists : time_between_host_lists)) return false;
  asked_at_ = now;
  return true;
}

void KnownHosts::learn(const FoundHosts& hosts) {
  std::vector<Entry> entries;
  for (const FoundHost& host : hosts) {
    for (const std::string& address : host.addresses)
      entries.push_back({host.id, address});
    if (host.addresses.empty())
      std::ranges::copy_if(entries_, std::back_inserter(entries),
                           [&](const Entry& each) { return each.host == host.id; });
  }
  if (entries == entries_) return;
  entries_ = std::move(entries);
  ++version_;
}

}  // namespace keel::client
