#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "hosts/catalogue/management.hpp"

namespace keel::multi {

// Stops the replicas of groups that were removed or replaced while this host was away. The lost majority of a recovered
// group could otherwise return, elect a leader, and acknowledge writes that nobody keeps.
//
// The catalogue does that too, but it may have no leader, and tells nothing to a host that it has removed. So a host
// asks each peer after its start, until it has read the catalogue. Later it asks whenever a peer stays ahead of its own
// copy. One peer that knows is enough, because a removal is final. A host that reaches no such peer goes on serving: it
// cannot tell a recovery from the death of the others.
//
// A host that returns from an absence may still lead, so its groups wait until a majority of the catalogue has answered.
// They wait for two election timeouts at most, because they must also work without that majority.
//
// Lives on the host's executor.
class RemovalWatch {
 public:
  struct Needs : HostView {
    HostLinks& sender;
    ReplicaReconciler& replicas;
    std::function<void(const std::string&)> warn;
  };
  explicit RemovalWatch(Needs needs);

  // Call when a host has come up, or time has passed.
  void run();
  // Whether this host has just started, and a peer may be about to answer.
  [[nodiscard]] bool awaits_answers() const;

 private:
  // Goes through all replicas here, with one question at a time.
  struct Inquiry {
    std::uint64_t run;  // these two are from the peer's last heartbeat before the first question
    Index followed;
    RemovalNote question = {};  // the open one
    Instant asked_at = {};
  };

  [[nodiscard]] bool was_asked(NodeId host, const PeerHost& peer) const;
  void begin(NodeId host, const PeerHost& peer);
  void repeat_questions();
  void maybe_end_absence();
  void ask_peer_ahead();
  void ask_next(NodeId host);
  void answer(NodeId host, RemovalNote question);
  void take_answer(NodeId host, const RemovalNote& answer);

  const Needs needs_;
  const Instant started_at_ = needs_.executor.now();
  Instant returned_at_ = Instant::min();  // from the last absence; earlier answers do not count
  std::map<NodeId, Inquiry> open_;
  std::map<NodeId, std::uint64_t> asked_runs_;  // of the peers that have answered all questions
  Index checked_;                               // no replica here belongs to a group that was removed up to this entry
  Index ahead_;                                 // the highest HostHeartbeat::followed at the last look
  Instant next_look_ = Instant::min();
  NodeId last_ahead_;  // the peers take turns, because one may not hear this host
};

}  // namespace keel::multi
