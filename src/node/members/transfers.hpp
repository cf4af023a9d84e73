#pragma once

#include <optional>
#include <vector>

#include "node/state/completion_queue.hpp"

namespace keel {

// The leadership transfers that this node's callers wait for. Raft reports when it has asked the target to take over
// and this node's leadership has ended. Only a message from the new leader proves who leads now, so a transfer
// completes when one arrives.
class Transfers {
 public:
  // `patience`: how long to wait for a new leader after this node's leadership has ended.
  explicit Transfers(Duration patience) : patience_(patience) {}
  void set_patience(Duration patience) { patience_ = patience; }

  // Raft has accepted this transfer.
  void add(NodeId target, Completion<void> done);

  // Raft has finished its oldest transfer, or several in a row to the same target.
  void ended(const TransferEnded& event, Instant now, CompletionQueue& completions);
  // `leader` leads now, or is `nobody` if no leader is known.
  void leader_changed(NodeId leader, CompletionQueue& completions);

  void expire(Instant now, CompletionQueue& completions);
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void end_all(const Error& why, CompletionQueue& completions);

 private:
  struct Waiting {
    NodeId target;
    Completion<void> done;
    std::optional<Instant> deadline = {};  // for a new leader; set once this node's leadership has ended
  };

  Duration patience_;
  std::vector<Waiting> waiting_;  // in the order of the calls
};

}  // namespace keel
