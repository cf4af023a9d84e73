#pragma once

#include <optional>
#include <span>
#include <string>

#include "keel/raft/raft.hpp"

namespace keel {

// Raft's invariants as code: for one node, for a node compared with its previous step, and for a cluster (Raft, Figure
// 3). Tests check them after every step. Each function returns a description of the first violation.

// What `check_step` needs to know about a node before the step.
struct Remembered {
  HardState hard_state;
  LogPosition committed;
  Index applied;
  RoleName role = RoleName::follower;
  Index last;                      // last index of the log
  std::uint64_t acknowledged = 0;  // leader: sum of all peers' match indexes
  std::uint64_t losses = 0;        // leader: Leader::losses
};
[[nodiscard]] Remembered remember(const Raft& raft);

[[nodiscard]] std::optional<std::string> check_node(const Raft& raft);
[[nodiscard]] std::optional<std::string> check_step(const Remembered& before, const Raft& after);
// For a step in which the node received `message` from another member of its group.
[[nodiscard]] std::optional<std::string> check_received(const Raft& before, const Message& message, const Raft& after);
// Checks the replies. `sent` is everything the node sent in that step, including messages that wait for a write.
[[nodiscard]] std::optional<std::string> check_replies(const Raft& before, const Message& message, const Raft& after,
                                                       std::span<const Message> sent);
// For a step in which this timer fired; Timer::write_stall only while a write was outstanding.
[[nodiscard]] std::optional<std::string> check_expired(Timer timer, const Raft& after);
// Compares two nodes of one group. The result depends only on their roles, terms, commit indexes and the terms in their
// logs: a pair in which none of these changed need not be checked again.
[[nodiscard]] std::optional<std::string> check_pair(const Raft& a, const Raft& b);
// Checks each pair of running nodes of one group. The caller must remember what crashed nodes had committed.
[[nodiscard]] std::optional<std::string> check_cluster(std::span<const Raft* const> nodes);

}  // namespace keel
