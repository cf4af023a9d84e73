// A copy of a data directory that runs elsewhere, such as in a staging system, has the addresses of the original's
// cluster in its log. If it called them, they would take it for the member that has moved, and then refuse the original
// forever. So with ReplicaOptions::isolate_copies, a node whose options name none of the hosts on which its cluster
// began calls only the hosts that its options name, and the members that have called it. Nothing in the log lifts that
// rule, because copies can form a majority and change their log. The rule needs an option, because a cluster that is
// being moved looks the same.
//
//   the log        1=kv-0.prod  2=kv-1.prod  3=kv-2.prod
//   the options    1=kv-0.test  2=kv-1.test                 node 1 calls kv-1.test, and node 3 only if that calls first
//
// A member that has really moved is called by the others once the cluster has recorded its new address.
#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "runtime/transport/tcp/tcp_hub.hpp"
#include "runtime/transport/tcp/tcp_inbound.hpp"

namespace keel {
namespace {

std::string comparable_host(std::string_view address) {
  std::string host = net::Address::parse(address).value_or(net::Address()).host;
  if (host.ends_with('.')) host.pop_back();
  std::ranges::transform(host, host.begin(), [](unsigned char c) { return std::tolower(c); });
  return host;
}

}  // namespace

void TcpHub::keep_to(std::span<const std::string> named, std::span<const Member> first_members) {
  std::set<std::string> hosts;
  for (const std::string& address : named)
    hosts.insert(comparable_host(address));
  const auto is_named = [&](const Member& member) { return hosts.contains(comparable_host(member.address)); };
  if (stopped_ || std::ranges::any_of(first_members, is_named)) return;
  named_hosts_ = std::move(hosts);
  update_peers();
}

// The name of a headless service also stands for its pods, POD.SERVICE, which `kubectl scale` adds to no list.
bool TcpHub::distrusts_address_of(const Member& member) const {
  if (named_hosts_.empty()) return false;
  const std::string host = comparable_host(member.address);
  return !named_hosts_.contains(host) && !named_hosts_.contains(host.substr(host.find('.') + 1));
}

// Empty if neither the options nor the member itself have given one.
std::string TcpHub::unrecorded_address_of(const Member& member) {
  if (const auto given = options_.fallback_addresses.find(member.id); given != options_.fallback_addresses.end())
    return given->second;
  if (const auto told = callers_.find(member.id); told != callers_.end()) return told->second;
  if (const TcpInbound* connection = connection_from(member.id)) return connection->reached_at();
  log(LogLevel::warn, fmt::format("distrusted {}", member.id.value()),
      fmt::format(
          "not calling node {0} at {1}: this data directory may be a copy, because the options name neither that "
          "host nor one on which the cluster began. If it is no copy, list node {0} among the members, or turn "
          "`isolate_copies` off",
          member.id.value(), member.address));
  return {};
}

}  // namespace keel
