// A member is reached only at an address that an operator gave, in the log or in this node's options. A copy of a data
// directory has the member's id, directory and log, so nothing else tells it from a member that has moved.
//
// A node therefore claims an address in its Hello only if its own log has that address for it. Peers whose log lags may
// call it there. A node that runs elsewhere claims none, and is heard only by peers that reach it at a given address.
//
//   node 3's log   node 3's options   its Hello   node 1, whose log and options have "old"
//   old            old                old         calls "old"
//   old            new                (none)      calls "old", and ignores node 3 until `keelctl move 3 new`
//   new            new                new         lags: calls "old" and "new" in turn
#include <algorithm>
#include <utility>

#include "runtime/net/same_address.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "runtime/transport/tcp/tcp_inbound.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel {

std::string TcpHub::claimed_address() const {
  const wire::Hello& self = options_.self;
  if (!self.address.empty())
    return own_address_.empty() || net::is_same_address(self.address, own_address_) ? self.address : "";
  const bool fits = self.cluster_name.size() + self.member_data.size() + own_address_.size() <= wire::max_hello_texts;
  return fits ? own_address_ : "";
}

// Peers tell machines apart by the address in their Hello, so no connection in either direction may keep an old one.
void TcpHub::set_own_address(const std::string& address) {
  const std::string claimed = claimed_address();
  if (std::exchange(own_address_, address).empty() || claimed == claimed_address()) return;
  for (const auto& [id, peer] : peers_)
    peer->redial();
  for (const auto& connection : std::exchange(inbound_, {}))
    connection->close();
}

// A transport without an address of its own claims what the log has, so its peers need no such check.
bool TcpHub::is_from_given_address(const TcpInbound& connection) const {
  if (!connection.reached_at().empty() || options_.self.address.empty()) return true;
  const auto peer = peers_.find(connection.peer());
  return peer == peers_.end() || peer->second->is_at_unrecorded_address();
}

void TcpHub::set_addresses(std::map<NodeId, std::string> addresses) {
  options_.addresses = std::move(addresses);
  if (!stopped_) update_peers();
}

// An address in the options that differs from the log's is either newer or older. The older one is only a fallback if
// it is the options', and is not called at all if it is the log's. So a copy whose options name a test system does not
// call production.
//
//   the member       its address in the options        the newer one
//   a first member   as at the founding                the log's: the member may have moved by `change_members`
//   a first member   changed since                     the options', until the log has another than the first
//   a later member   any                               the log's
//
// But while this node runs at another address than its log has, the options' is newer in the last two rows, until the log
// changes. A cluster of copies therefore records those addresses together with its first move, in MemberChanges.
void TcpHub::prefer_changed_addresses(std::span<const Member> first_members) {
  const bool runs_elsewhere = claimed_address().empty();
  std::erase_if(options_.addresses, [&](const auto& given) {
    const auto first = std::ranges::find(first_members, given.first, &Member::id);
    const Member* const known = find_member(given.first);
    const Member* const older = first != first_members.end() ? &*first : runs_elsewhere ? known : nullptr;
    if (older == nullptr || older->address == given.second) return true;
    outdated_[given.first] = runs_elsewhere && known != nullptr ? known->address : older->address;
    return false;
  });
  if (!stopped_) update_peers();
}

// Empty if the log has none, or only an outdated one. Each later change in the log counts, even one back.
std::string TcpHub::follow_recorded_address(NodeId node) {
  const Member* const member = find_member(node);
  if (member == nullptr) return {};
  const auto outdated = outdated_.find(node);
  if (outdated != outdated_.end() && outdated->second == member->address) return {};
  outdated_.erase(node);
  return member->address;
}

std::string TcpHub::address_claimed_by(NodeId node) const {
  const TcpInbound* const connection = connection_from(node);
  return connection == nullptr ? std::string() : connection->reached_at();
}

}  // namespace keel
