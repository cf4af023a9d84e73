#pragma once

#include <optional>
#include <vector>

#include "node/state/runtime.hpp"

namespace keel {

// The peers whose silence has a known cause: their event loop is blocked, or this node's was. Such a silence starts no
// election and ends no leadership. Each has an end, and lapses earlier when the peer is heard again.
class ExpectedSilences {
 public:
  explicit ExpectedSilences(Raft& raft) : raft_(raft) {}

  // Expects the peer's silence for at least this long from now on.
  void extend(NodeId peer, Instant now, Duration length);
  void shorten(NodeId peer, Instant until);
  [[nodiscard]] bool covers(NodeId peer) const;

  void run(Instant now);
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    return all_.empty() ? std::nullopt : std::optional(next_look_);
  }
  // Call this when the leader has changed.
  void tell_raft();

 private:
  struct Silence {
    NodeId peer;
    Instant since;
    Instant until;
  };

  [[nodiscard]] Instant last_heard(NodeId peer) const;
  [[nodiscard]] Instant end_for(NodeId peer) const;

  Raft& raft_;
  std::vector<Silence> all_;
  Instant next_look_{};
};

}  // namespace keel
