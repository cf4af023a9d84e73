#include "server/process/refused_leader.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace keel {
namespace {

// A link dials several times in this time, and tries its older certificates.
constexpr Duration shortest_refusal = std::chrono::seconds(2);
constexpr Duration refusals_remembered = std::chrono::minutes(10);
constexpr int max_doubled_waits = 10;

}  // namespace

void RefusedLeader::refused_by(NodeId peer) {
  const Raft& raft = node_.raft();
  const Member* const member = raft.configurations().current()->find(peer);
  if (member == nullptr || member->role == MemberRole::none) return;
  const Instant now = executor_.now();
  const Instant before = std::exchange(last_refusal_, now);
  const Duration first_wait = std::max(shortest_refusal, 3 * raft.options().election_timeout);
  if (now > before + refusals_remembered) attempts_ = 0;
  if (now > before + first_wait || raft.role() != RoleName::leader) waiting_since_ = now;
  if (now <= waiting_since_ + first_wait * (1 << attempts_)) return;
  const NodeId successor = next_successor(now);
  if (successor == nobody) return;
  last_tried_ = successor;
  waiting_since_ = now;
  attempts_ = std::min(attempts_ + 1, max_doubled_waits);
  log_.write(
      LogSubject::membership, LogLevel::warn,
      fmt::format("node {} keeps refusing this leader, perhaps by an outdated access list: handing over to node {}",
                  peer.value(), successor.value()));
  node_.transfer_leadership(successor, [](const Result<void>&) {});
}

NodeId RefusedLeader::next_successor(Instant now) const {
  const Raft& raft = node_.raft();
  const RaftStatus status = raft.status();
  std::vector<NodeId> able;
  for (const PeerStatus& peer : status.peers) {
    const bool is_alive = peer.last_heard && now < *peer.last_heard + raft.options().election_timeout;
    if (is_alive && raft.cluster().can_still_lead(peer.id)) able.push_back(peer.id);
  }
  if (able.empty() || status.transferring_to != nobody) return nobody;
  return std::ranges::min(able, {}, [this](NodeId id) { return std::pair(id <= last_tried_, id); });
}

}  // namespace keel
