// Two machines with one id: a clone, or one that was replaced and has come back. A handshake does not tell them apart,
// but each message names its sender's directory, and the configuration names the member's.
#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "runtime/transport/tcp/tcp_hub.hpp"
#include "runtime/transport/tcp/tcp_inbound.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel {
namespace {

constexpr std::size_t max_twins = 4;  // connections with the same id and purpose

using AcceptedConnections = std::vector<std::shared_ptr<TcpInbound>>;

// The clone of a sole voter elects itself, so leading proves nothing for a directory that may have an original
// elsewhere.
bool is_proven_leader(const TcpInbound& connection, const Member* member, const AcceptedConnections& all) {
  if (!connection.has_led() || member == nullptr || connection.directory() == member->directory) return false;
  return std::ranges::none_of(all, [&](const auto& each) {
    return each->peer() == connection.peer() && each->directory() == connection.directory() &&
           each->reached_at() != connection.reached_at();
  });
}

// Of two machines with one id, the one with the higher rank is the member.
std::tuple<Index, bool, bool> rank_of(const TcpInbound& connection, const Member* member,
                                      const AcceptedConnections& all) {
  if (member == nullptr) return {connection.added(), false, false};
  return {std::max(connection.added(), member->added), connection.directory() == member->directory,
          is_proven_leader(connection, member, all)};
}

bool was_replaced(const TcpInbound& connection, const Member* member) {
  return member != nullptr && member->directory != Incarnation() && connection.directory() != Incarnation() &&
         connection.directory() != member->directory && connection.added() <= member->added;
}

}  // namespace

const Member* TcpHub::find_member(NodeId node) const {
  for (const auto& [group, others] : members_) {
    if (const auto found = others.find(node); found != others.end()) return &found->second;
  }
  return nullptr;
}

// Whether `connection` excludes a second connection from a machine that advertises `rival_address`. A connection that
// may come from a replaced machine excludes nothing: this node's own configuration can be older than the replacement,
// or be only the genesis. Nor does one that may come from a clone with the member's options. This node never accepts a
// clone's start, because that takes an answer from the member's address.
bool TcpHub::is_single(const TcpInbound& connection, const std::string& rival_address) const {
  const Member* member = find_member(connection.peer());
  if (connection.reached_at() != rival_address) return false;
  if (member == nullptr || member->directory == Incarnation()) return true;
  const auto peer = peers_.find(connection.peer());
  const auto may_be_clone = [&](const auto& each) {
    return each->is_from_machine_of(connection) && each->run() != Run() && each->run() != peer->second->accepted_run();
  };
  if (peer != peers_.end() && std::ranges::any_of(inbound_, may_be_clone)) return false;
  return std::ranges::any_of(inbound_, [&](const auto& each) {
    return each->is_from_machine_of(connection) && each->directory() == member->directory;
  });
}

// A connection that has carried no message yet shows only its address.
bool TcpHub::is_connected(const Member& member) const {
  if (member.directory == Incarnation()) {
    const auto peer = peers_.find(member.id);
    return connection_from(member.id) != nullptr || (peer != peers_.end() && peer->second->stats().connected);
  }
  const auto directory_behind = [&](const TcpInbound& connection) {
    for (const auto& each : inbound_) {
      if (each->is_from_machine_of(connection) && each->directory() != Incarnation()) return each->directory();
    }
    return connection.reached_at() == member.address ? member.directory : Incarnation();
  };
  return std::ranges::any_of(inbound_, [&](const auto& each) {
    return each->peer() == member.id && directory_behind(*each) == member.directory;
  });
}

// A cloned machine sends the same Hello as the original. The one that is connected first stays.
Result<void> TcpHub::check_single(const wire::Hello& theirs, const std::string& from) {
  std::string both;
  for (const auto& each : inbound_) {
    if (!each->excludes(theirs)) continue;
    both = fmt::format(
        "node {} is already connected from {}, and another machine with its id connects from {}: if one is a copy of "
        "the other, stop the copy; if one has replaced the other, stop the old one",
        theirs.node.value(), each->address(), from);
    if (is_single(*each, theirs.address)) return fail(ErrorCode::exists, std::move(both));
  }
  if (!both.empty()) log(LogLevel::warn, fmt::format("twin {}", theirs.node.value()), std::move(both));
  return {};
}

bool TcpHub::is_clone_of_connected(const TcpInbound& connection) const {
  const auto peer = peers_.find(connection.peer());
  const Run accepted = peer == peers_.end() ? Run() : peer->second->accepted_run();
  if (accepted == Run() || connection.run() == Run() || connection.run() == accepted) return false;
  return std::ranges::any_of(
      inbound_, [&](const auto& each) { return each->peer() == connection.peer() && each->run() == accepted; });
}

void TcpHub::admitted(TcpInbound& connection) {
  std::size_t twins = std::ranges::count_if(inbound_, [&](const auto& each) { return each->replaced_by(connection); });
  for (const auto& each : std::vector(inbound_)) {  // oldest first
    if (!each->replaced_by(connection) || (twins < max_twins && !is_single(*each, connection.reached_at()))) continue;
    --twins;
    each->close();
    std::erase(inbound_, each);
  }
  if (const auto peer = peers_.find(connection.peer()); peer != peers_.end()) mark_strays(*peer->second);
}

bool TcpHub::is_from_own_leader(const PeerMessage& message) const {
  const auto* protocol = std::get_if<Message>(&message.body);
  return protocol != nullptr && std::holds_alternative<Heartbeat>(protocol->body) && own_directory_ != Incarnation() &&
         message.sender.peer == own_directory_;
}

// The highest-ranked connection from this node; null if no connection has named its directory.
const TcpInbound* TcpHub::best_connection_from(NodeId node) const {
  const Member* member = find_member(node);
  const TcpInbound* best = nullptr;
  for (const auto& each : inbound_) {
    if (each->peer() != node || each->directory() == Incarnation()) continue;
    if (best == nullptr || rank_of(*best, member, inbound_) < rank_of(*each, member, inbound_)) best = each.get();
  }
  return best;
}

// A majority has accepted a leader as the member, so the address that the leader advertises outranks the one in a log
// that may lag. Null if no machine with this id has led.
const TcpInbound* TcpHub::leader_among(NodeId node) const {
  const TcpInbound* const best = best_connection_from(node);
  const bool counts =
      best != nullptr && is_proven_leader(*best, find_member(node), inbound_) && !best->reached_at().empty();
  return counts && !was_replaced(*best, find_member(node)) ? best : nullptr;
}

void TcpHub::mark_strays(const TcpPeer& peer) {
  if (other_groups_ == nullptr) return;
  const Member* member = find_member(peer.id());
  for (const auto& each : inbound_) {
    if (each->peer() != peer.id()) continue;
    const auto shows_replacement = [&](const auto& other) {
      const bool speaks_for_it =
          other == each || (each->directory() == Incarnation() && other->is_from_machine_of(*each));
      return speaks_for_it && was_replaced(*other, member);
    };
    each->set_stray(std::ranges::any_of(inbound_, shows_replacement) ||
                    is_other_machine(peer, each->reached_at(), each->reached_at()));
  }
}

// A machine that was replaced may answer at a second address of the member, and never connect to this node. It differs
// from the member in the address that it claims.
bool TcpHub::is_other_machine(const TcpPeer& peer, const std::string& dialled, const std::string& claimed) const {
  if (const TcpInbound* leader = leader_among(peer.id()))
    return !claimed.empty() && claimed != leader->reached_at() && dialled != leader->reached_at();
  return is_stand_in(peer, dialled, claimed) && has_member_connected(peer, peer.address());
}

bool TcpHub::may_be_other_machine(const TcpPeer& peer, const std::string& dialled, const std::string& claimed) const {
  return leader_among(peer.id()) == nullptr && is_stand_in(peer, dialled, claimed) &&
         !has_member_connected(peer, claimed);
}

// Whether a machine answers for the member at another address than the configured one, and is not its successor.
bool TcpHub::is_stand_in(const TcpPeer& peer, const std::string& dialled, const std::string& claimed) const {
  const Member* member = find_member(peer.id());
  if (member == nullptr || member->directory == Incarnation()) return false;
  if (dialled == peer.address() || claimed == peer.address() || claimed.empty()) return false;
  return std::ranges::none_of(inbound_, [&](const auto& each) {  // this node may have missed the replacement
    return each->peer() == peer.id() && each->reached_at() == claimed && each->added() > member->added;
  });
}

// Whether the member's own directory has sent a message, from a machine that advertises this address.
bool TcpHub::has_member_connected(const TcpPeer& peer, const std::string& address) const {
  const Member* member = find_member(peer.id());
  return member != nullptr && std::ranges::any_of(inbound_, [&](const auto& each) {
           return each->peer() == peer.id() && each->directory() == member->directory && each->reached_at() == address;
         });
}

// A machine that was replaced accepts connections like the member, so a link that has reached it would stay there.
// While two directories with one id are connected, the links avoid all but the one that was added last. That one's
// address still comes after the configured one: the connection may be from a clone, and a clone that is taken for the
// member shuts the original out.
void TcpHub::choose_machine(NodeId node) {
  const auto peer = peers_.find(node);
  const Member* member = find_member(node);
  if (peer == peers_.end()) return;
  mark_strays(*peer->second);
  const TcpInbound* const best = best_connection_from(node);
  std::vector<std::string> replaced;
  for (const auto& each : inbound_) {
    if (best == nullptr || each->peer() != node || each->directory() == Incarnation()) continue;
    if (rank_of(*each, member, inbound_) < rank_of(*best, member, inbound_) && each->reached_at() != best->reached_at())
      replaced.push_back(each->reached_at());
  }
  const bool is_preferred = best != nullptr && (!replaced.empty() || leader_among(node) != nullptr);
  std::string instead = is_preferred ? best->reached_at() : std::string();
  peer->second->avoid(std::move(replaced), std::move(instead));
}

}  // namespace keel
