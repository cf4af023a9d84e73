// Rules for a single node, beside those of keel/raft/invariants.hpp. Each returns the broken rule as a sentence.
#pragma once

#include <optional>
#include <string>

#include "input.hpp"
#include "replica.hpp"

namespace keel::check {

// "node 2"
[[nodiscard]] std::string node_text(const Replica& replica);

// A timer that has expired must have had its effect.
[[nodiscard]] std::optional<std::string> judge_timer(Kind kind, const Raft& raft);
// The Raft must still know every pending read.
[[nodiscard]] std::optional<std::string> judge_reads(const Replica& replica);
// A leader that waits until a peer has a snapshot must have asked for one to be sent.
[[nodiscard]] std::optional<std::string> judge_lagging(const Raft& before, const Raft& after, const Turn& turn);
// After a node has lost acknowledged entries, its leader's messages may legitimately look malformed to it.
[[nodiscard]] std::optional<std::string> judge_event(const RaftEvent& event, const Replica& replica);
// A message must not promise anything that a crash could still undo.
[[nodiscard]] std::optional<std::string> judge_message(const Message& message, const Disk& disk);
// The writes issued to the store must match the Raft's state, and entries that the Raft considers durable must be.
[[nodiscard]] std::optional<std::string> judge_store(const Replica& replica);

}  // namespace keel::check
