#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "bounds.hpp"
#include "input.hpp"
#include "replica.hpp"

namespace keel::check {

// "node 2"
[[nodiscard]] std::string node_text(const Replica& replica);

// The `judge_` functions are the rules for a single node, beside those of keel/raft/invariants.hpp. Each returns the
// broken rule as a sentence.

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

// Stands in for keel::Node: takes the Raft's output after each input, and applies and fetches entries within the same
// step. Checks each step against the rules for single nodes.
class Driver {
 public:
  explicit Driver(const Bounds& bounds);
  // A new node with only the genesis entry, durable.
  [[nodiscard]] Replica start(NodeId id);
  [[nodiscard]] Turn act(Replica& replica, const Input& input);
  // All snapshots taken so far, in any run. They are numbered from 0.
  [[nodiscard]] const std::vector<LogBase>& snapshots() const { return snapshots_; }
  // The number of the snapshot with which this log begins.
  [[nodiscard]] unsigned snapshot_before(const Raft& raft) const;

 private:
  void apply(Replica& replica, const Input& input, Turn& turn);
  void receive(Replica& replica, const Input& input) const;
  void persist(Replica& replica, Turn& turn) const;
  void crash(Replica& replica, Cut cut) const;
  void restart(Replica& replica) const;
  void pump(Replica& replica, Turn& turn);
  void leave(Replica& replica, Message&& message, Turn& turn) const;
  [[nodiscard]] std::optional<std::string> judge_step(const Raft& before, const Input& input, const Replica& after,
                                                      const Turn& turn) const;
  void answer(Replica& replica, const ReadReady& read, Turn& turn) const;
  void fetch(Replica& replica, const Fetch& fetch) const;
  [[nodiscard]] Raft make(NodeId id, const Disk& disk, Instant now, unsigned life = 0) const;

  Bounds bounds_;
  std::shared_ptr<const Genesis> genesis_;
  std::vector<LogBase> snapshots_;
  Output out_;
  std::vector<Message> said_;  // messages produced in the current step, held back or not
};

}  // namespace keel::check
