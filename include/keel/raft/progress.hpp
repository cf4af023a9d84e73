#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "keel/base/time.hpp"
#include "keel/raft/event.hpp"
#include "keel/raft/log.hpp"
#include "keel/raft/message.hpp"
#include "keel/raft/options.hpp"
#include "keel/raft/ring.hpp"

namespace keel {

// An append that was sent to a pipelined peer and is not acknowledged yet.
struct Inflight {
  Index last;
  std::size_t bytes = 0;
  bool operator==(const Inflight&) const = default;
};

// Entries that a peer needs and does not acknowledge: see src/core/raft/give_way.cpp.
struct Standstill {
  Index match;            // the peer's, all the time
  Instant since{};        // 0: not watched yet
  unsigned attempts = 0;  // how often the entries after `match` were sent
  std::size_t bytes = 0;  // of the largest attempt
  bool operator==(const Standstill&) const = default;
};

// Times one regular heartbeat after the other.
struct RoundTrip {
  std::uint64_t round = 0;  // that is being timed; 0: none
  Instant sent{};
  Duration usual{};  // 0: not measured yet
  bool operator==(const RoundTrip&) const = default;
};

// What a leader knows about one peer, and how it replicates to it:
//   * probe: one append at a time, until the peer accepts one. Every new leader starts here.
//   * pipeline: appends are sent without waiting for replies, up to a window of messages and bytes.
//   * snapshot: the peer needs entries that are compacted; nothing is sent until it accepts an append again.
struct Progress {
  NodeId id;
  ReplicationState state = ReplicationState::probe;
  // The peer's log is known to equal the leader's up to here, durably. Raised by accepted appends; goes back to 0 only
  // when the peer reports that it lost entries.
  Index match;
  Index next = Index(1);  // the first entry of the next append; always above `match`
  // Probe: an append was sent and is unanswered, so no other may follow. Cleared by a reply. Each heartbeat repeats the
  // question without entries.
  bool probing = false;
  std::uint64_t fetching = 0;  // the `Fetch::request` that reads entries for this peer; 0: none
  Ring<Inflight> inflight;     // pipeline: unacknowledged appends, oldest first
  std::size_t inflight_bytes = 0;
  // `match` has risen since the last regular heartbeat. If it has not, the heartbeat asks whether the appends in flight
  // have arrived.
  bool acked_since_heartbeat = false;
  Index commit_sent;                 // the highest commit index that the peer was told
  std::uint64_t round = 0;           // the latest heartbeat round that the peer has confirmed; reads wait for it
  std::uint64_t promised_round = 0;  // likewise, but only rounds with the full promise; leases count them
  Instant last_heard{};              // the last reply of any kind; CheckQuorum counts by it
  // The peer has everything that the leader's log had at this time, so it lags by no more than the time since then. A
  // learner is promoted only if that is less than an election timeout (thesis 4.2.1). The next two belong to it: the
  // log's end at a later heartbeat, which the peer has yet to reach, and the time of that heartbeat.
  std::optional<Instant> synced_at = {};
  Index sync_goal;
  Instant sync_began{};
  bool is_fit = true;                  // by its last report, it could serve as the leader at once
  std::optional<Instant> leaves = {};  // no longer a member; forgotten at this time
  Standstill standstill = {};
  RoundTrip round_trip = {};
  bool is_commit_due =
      false;  // a heartbeat was skipped, so the next append has the commit index even if notices are deferred
  bool operator==(const Progress&) const = default;

  // Whether another append may be sent now.
  [[nodiscard]] bool can_send(const RaftOptions& options) const;
  // Whether the next heartbeat must be accompanied by an append without entries, because something that was sent may
  // have been lost.
  [[nodiscard]] bool needs_reminder() const;

  // Each forgets what was in flight or being fetched; entries from `first` on are sent next.
  void become_probe(Index first);
  void become_snapshot(Index first);
  // Continues after `match`, or after what is already in flight.
  void become_pipeline();

  // A heartbeat is due, and the log ends at `last`: updates `synced_at`.
  void measure_lag(Index last, Instant now);

  // An append with these entries was sent. In pipeline the next one continues after them.
  void on_sent(const Entries& entries);
  // The peer's log equals the leader's up to `index`. False if the reply is late
  // and shows less than `match`.
  bool on_accepted(Index index);
  // The peer refused an append: chooses the next probe from the reply's hint (example: see AppendReply). False if the
  // reply is out of date; then nothing has changed.
  bool on_refused(const AppendReply& reply, const Log& log);
  // The peer lost entries that it had acknowledged: it no longer counts for them. False if the reply is out of date.
  bool on_lost(const AppendReply& reply, const Log& log);
};

}  // namespace keel
