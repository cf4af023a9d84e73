#include "server/process/refused_leader.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "node/node_internals.hpp"

namespace keel {
namespace {

// A link dials several times in this time, and tries its older certificates.
constexpr Duration shortest_refusal = std::chrono::seconds(2);

}  // namespace

void RefusedLeader::refused_by(NodeId peer) {
  const Raft& raft = node_.raft();
  const Member* const member = raft.configurations().current()->find(peer);
  if (member == nullptr || member->role == MemberRole::none) return;
  const Instant now = executor_.now();
  const Instant before = std::exchange(last_refusal_, now);
  const Duration patience = std::max(shortest_refusal, 3 * raft.options().election_timeout);
  if (now > before + patience || raft.role() != RoleName::leader) waiting_since_ = now;
  if (now <= waiting_since_ + patience) return;
  const auto comes_first = [this](NodeId one, NodeId other) {
    return std::pair(one <= last_tried_, one) < std::pair(other <= last_tried_, other);
  };
  const NodeId successor = NodeInternals::hand_over(node_, TransferReason::refused, {.is_better = comes_first});
  if (successor == nobody) return;
  last_tried_ = successor;
  waiting_since_ = now;
  log_.write(
      LogSubject::membership, LogLevel::warn,
      fmt::format("node {} keeps refusing this leader, perhaps by an outdated access list: handing over to node {}",
                  peer.value(), successor.value()));
}

}  // namespace keel
