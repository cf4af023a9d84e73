#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "node/releases/admission.hpp"
#include "node/releases/take_over_rules.hpp"
#include "node/snapshots/save_schedule.hpp"
#include "node/snapshots/state_reload.hpp"

namespace keel {

struct StateProofNeeds {
  Runtime& node;
  Messenger& messenger;
  const Applier& applier;
  MachineDigester& digester;
  const CatchUp& catch_up;
  MachineState& state;
  const SnapshotSet& snapshot_set;
  SnapshotDigests& digests;
  LogSpace& space;
  const Restorer& restorer;
  const PeerReleases& peers;
  const ReleaseReports& reports;
  Snapshotter& snapshotter;
  const MachineStack& stack;
  SaveSchedule& save_schedule;
  EraWatch& eras;
  ReleaseAdmission& admission;
  StateReload& reload;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Compares a provisional state with a trusted one: see release_rules.hpp. Trusted followers take no part.
//
//   when                              with                                    where
//   --------------------------------  --------------------------------------  ---------------------------------------
//   after the start, and then often   the leader's digest, from the log       at an entry that this node has asked for
//   in a replay                       the majority's digest, from the notes   at the last regular check
//   before this node takes over       the leader's digest, from a message     at the end of the log
class StateProof : private StateProofNeeds {
 public:
  explicit StateProof(const StateProofNeeds& needs) : StateProofNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return !is_asked_ && !comparison_ && !successor_waits_at_; }
  [[nodiscard]] bool is_idle() const { return is_steady() && !is_due(); }
  [[nodiscard]] std::optional<Instant> next_deadline() const;

  void peer_asks(NodeId peer, const ResultReport& request);
  void leader_compares_later() { waiting_since_ = node.now(); }
  // Whether this node digests its state at this comparison.
  [[nodiscard]] bool takes_part_in(Index index) const;
  // The machine is idle, and has the state at this comparison or regular check. `take_check` returns whether the
  // Checker must leave the entry alone.
  void compare_at(Index index) { begin({.index = index}); }
  [[nodiscard]] bool take_check(Index index);
  // Returns whether this job has asked for the digest.
  [[nodiscard]] bool take_digest(const DigestAt& digest);
  void leader_reported(const ResultReport& digest);
  // Both digests are from one regular check.
  void compare_with_leader(const DigestAt& own, const DigestAt& leaders);
  // The majority had this digest at a regular check. A replay must arrive at it too.
  void keep_agreed(const DigestAt& digest);
  [[nodiscard]] bool is_comparing() const { return comparison_ != nullptr; }

  enum class TakeOver : std::uint8_t {
    pending,  // the leader should wait
    later,    // the leader should serve, and ask again
    skipped,  // this node should force the era
  };
  // Compares a provisional state with that of a leader that hands over; take_over_rules.hpp says how.
  [[nodiscard]] TakeOver compare_for_take_over();
  [[nodiscard]] Duration take_over_time() const {
    return longest_take_over(raft.options().election_timeout, digest_cost().total);
  }
  // Prolongs a transfer while this node compares or reloads. The log ended at `last` when the transfer began.
  void keep_leader_waiting(Index last);
  [[nodiscard]] Instant leader_waits_until() const { return leader_waits_until_; }
  void successor_asks(NodeId peer, const ResultReport& request);
  void check_invariants() const;

 private:
  struct Comparison {
    enum class With : std::uint8_t { leader, record, transfer };
    With with = With::leader;
    Index index;
    std::optional<DigestAt> theirs = {};
    std::optional<DigestAt> own = {};
  };
  // A comparison for which this node has put off a take-over.
  struct PriorComparison {
    Index after;
    Instant expires_at;
  };

  [[nodiscard]] bool is_due() const;
  [[nodiscard]] std::optional<Instant> next_comparison() const;
  [[nodiscard]] MachineDigester::Cost digest_cost() const;
  [[nodiscard]] bool can_digest_now() const;
  [[nodiscard]] bool must_rest() const {
    return save_schedule.is_slow(digest_cost().blocking) && !save_schedule.may_pause_for_peer();
  }
  [[nodiscard]] std::optional<TakeOver> compare_beforehand();
  void follow_leader_and_state();
  void ask_for_comparison();
  void serve_uncompared();
  void answer_peers();
  void ask_for_digest(Index index, Duration cost);
  void begin_for_transfer();
  void tell_successor();
  void begin(const Comparison& comparison);
  void conclude();

  bool is_asked_ = false;  // a peer waits for a comparison that this leader has yet to append
  bool is_digesting_ = false;
  bool is_wanted_ = true;    // a comparison, whatever it costs
  bool can_compare_ = true;  // false once this leader's digest has had another method, or none
  std::optional<std::uint64_t> era_;
  std::unique_ptr<Comparison> comparison_;  // null while none is open
  std::uint64_t restores_ = 0;
  Term term_;
  Index appended_;                    // the last comparison that this node has appended in `term_`
  std::optional<Index> asked_after_;  // only a later comparison counts: older ones may be from this node's absence
  Instant waiting_since_{};
  Instant next_request_{};
  Instant concluded_at_{};
  Index concluded_;        // the last comparison that a leader has appended, whatever it has shown
  Index tried_at_;         // the last comparison for a take-over
  Index asked_at_;         // the last request for one
  DigestAt early_answer_;  // to that request, if it came before this node began
  DigestAt given_answer_;  // to a successor of this node, which may ask again
  Instant asks_again_at_{};
  Instant asks_until_{};
  Instant leader_waits_until_{};
  std::optional<Index> successor_waits_at_;
  std::optional<PriorComparison> prior_;
};

}  // namespace keel
