#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "node/members/hand_over.hpp"
#include "node/releases/release_verdict.hpp"
#include "node/releases/result_report.hpp"
#include "node/releases/seniority.hpp"
#include "node/releases/state_reload.hpp"
#include "node/releases/take_over_rules.hpp"
#include "node/snapshots/save_turns.hpp"

namespace keel {

struct StateProofNeeds {
  Runtime& node;
  Messenger& messenger;
  Applier& applier;
  MachineDigester& digester;
  const CatchUp& catch_up;
  MachineState& state;
  SnapshotSet& snapshot_set;
  SnapshotDigests& digests;
  LogSpace& space;
  const Restorer& restorer;
  const HandOver& hand_over;
  Proposer& proposer;
  StateReload& reload;
  Snapshotter& snapshotter;
  const MachineStack& stack;
  MetadataStore& metadata;
  Seniority& seniority;
  SaveTurns& turns;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Decides whether a state machine that records its results has the state that callers were told of. Each start may run
// another release of the program, which applies the same commands in another way.
//
//   trust      the node                          until
//   ---------  --------------------------------  ---------------------------------------------------------------------
//   unproven   applies, but holds its replies,   it has the leader's digest at a comparison that it has asked for. A
//              serves no read, saves nothing,    leader first gives way to any peer with a proven state, and otherwise
//              and ranks as loading              goes by the log's records. So does a follower that gets no comparison.
//   proven     serves                            a result or a digest differs from the leader's, or from a recorded one
//   suspended  as unproven                       LeaderChoice has found that this new leader need not give way
//   changed    applies nothing                   StateReload has loaded the leader's state. The node is then proven if
//                                                it runs a fix or is no newer than the leader, and otherwise unproven.
//
// No majority decides here: replicas that have replayed the log must not outvote the one that gave the answers.
//
// A database replays nothing at its start, and may take hours to digest. So it usually starts proven, and compares
// meanwhile. comparison_rules.hpp says when it yields. It would keep a change through a restart, so the node records that
// it distrusts the file.
//
// The node may stop before it has noticed a change, or before that record is durable. So it records the risk in advance:
// from each start until the first comparison, and while its leader runs another release. After a stop during that time,
// a database starts unproven too.
class StateProof : private StateProofNeeds {
 public:
  explicit StateProof(const StateProofNeeds& needs);

  // Whether this node compares results and states.
  [[nodiscard]] bool is_on() const { return is_on_; }
  // Whether this node leads with a proven state, and has applied the records of all earlier leaders.
  [[nodiscard]] bool decides() const {
    return state.is_proven() && raft.role() == RoleName::leader && has_applied_term();
  }

  void run();
  void run_between_batches();
  [[nodiscard]] bool is_steady() const {
    return !is_on_ || (state.is_proven() && attempts_left_ == 0 && !is_asked_ && !comparison_ && !successor_waits_at_ &&
                       !state.is_barred() && seniority.knows_start());
  }
  [[nodiscard]] std::optional<Instant> next_deadline() const;

  // A host has one value of KEEL_ACCEPT_RESULTS for all its groups, which messages name in place of an index.
  void advise_accepting_with(std::uint64_t number) { advised_number_ = number; }
  void peer_asks(NodeId peer, Index after);
  void leader_compares_later() { waiting_since_ = node.now(); }
  void leader_records_nothing() { attempts_left_ = 0; }
  // The machine is idle, and has the state at this comparison or regular check. `take_check` returns whether the
  // Checker must leave the entry alone.
  void compare_at(Index index);
  [[nodiscard]] bool take_check(Index index);
  // Returns whether this job has asked for the digest.
  [[nodiscard]] bool take_digest(const DigestAt& digest);
  void leader_reported(const ResultReport& digest);
  // The majority had this digest at a regular check. A replay must arrive at it too.
  void keep_agreed(const DigestAt& digest);

  void results_agreed(std::size_t count) {
    if (state.is_proven() || has_reloaded_) verdict_.agreed(count);
  }
  void result_differs(Index index, ReleaseVerdict::Difference difference);
  void timer_is_unreadable(Index index) {
    found_change("it cannot read a timer of another release, so the state", index, may_serve());
  }
  // Until then, even a leader does not know what was committed.
  [[nodiscard]] bool has_applied_term() const { return raft.log().has({raft.term(), applier.position()}); }
  [[nodiscard]] bool has_uncompared_commands() const { return state.last_command() > compared_at_; }
  // Whether this follower has started with another release than its leader's. Its state may then change unnoticed.
  [[nodiscard]] bool is_on_trial() const {
    return seniority.runs_other_release() && seniority.is_newer() && raft.role() == RoleName::follower;
  }
  // Asks the leader for a comparison, unless one is in progress.
  void compare_again();
  [[nodiscard]] bool is_comparing() const { return comparison_.has_value(); }
  enum class TakeOver : std::uint8_t {
    ready,
    pending,  // the leader should wait
    later,    // the leader should serve, and ask again
  };
  // Compares the present state with that of a leader that hands over; take_over_rules.hpp says how.
  [[nodiscard]] TakeOver compare_for_take_over();
  [[nodiscard]] Duration take_over_time() const {
    return longest_take_over(raft.options().election_timeout, digest_cost().total);
  }
  // Prolongs a transfer to another release while this node compares or reloads. The log ended at `last` when it began.
  void keep_leader_waiting(Index last);
  [[nodiscard]] Instant leader_waits_until() const { return leader_waits_until_; }
  void successor_asks(NodeId peer, const ResultReport& request);
  // Appends a report, also from the log's reserve. False if that is not possible now.
  [[nodiscard]] bool append(const ResultReport& report);

 private:
  struct Comparison {
    enum class With : std::uint8_t { leader, record, snapshot, transfer };
    With with;
    Index index;
    std::optional<DigestAt> theirs = {};
    std::optional<DigestAt> own = {};
  };
  // A comparison for which this node has put off a take-over.
  struct PriorComparison {
    Index after;
    Instant expires_at;
  };

  [[nodiscard]] bool may_serve() const { return verdict_.is_fix() || !seniority.is_newer(); }
  [[nodiscard]] std::optional<Instant> next_comparison() const;
  [[nodiscard]] MachineDigester::Cost digest_cost() const;
  [[nodiscard]] bool can_digest_now() const;
  [[nodiscard]] bool must_rest() const { return turns.is_slow(digest_cost().blocking) && !turns.may_pause_for_peer(); }
  [[nodiscard]] std::optional<TakeOver> compare_beforehand();
  void ask_for_digest(Index index, Duration cost);
  void begin_for_transfer();
  void answer_successor();
  void conclude_transfer(const DigestAt& own);
  void tell_successor();
  void doubt();
  [[nodiscard]] bool may_differ() const;
  void record_risk();
  void end_attempt();
  void follow_term();
  void state_was_loaded();
  void begin(const Comparison& comparison);
  void conclude();
  void conclude_with_leader(const DigestAt& own, const DigestAt& theirs);
  void prove();
  void go_by_records(std::string_view because);
  void prove_as_leader();
  void prove_as_follower();
  void ask_for_comparison();
  void found_change(std::string_view what, Index index, bool may_serve);

  const bool is_on_ = stack.records_results && (stack.is_in_memory || !options.shares_space);
  bool is_asked_ = false;  // a peer waits for a comparison that this leader has yet to append
  bool is_digesting_ = false;
  bool can_compare_ = true;    // false once this release was seen to save the leader's state as other bytes
  bool has_reloaded_ = false;  // since the state was last proven
  std::optional<Comparison> comparison_;
  int attempts_left_ = 0;  // at a comparison with the leader; 0 once one has succeeded
  std::uint64_t restores_ = 0;
  std::optional<std::uint64_t> advised_number_;
  Term term_;
  Index appended_;                    // the last comparison that this node has appended in `term_`
  std::optional<Index> asked_after_;  // only a later comparison proves the state: older ones may be from its absence
  Index seen_position_;
  Instant waiting_since_ = node.now();
  Instant next_request_{};
  ReleaseVerdict verdict_;
  bool may_serve_ = false;  // after the current reload
  Index compared_at_;       // the state was the leader's here
  Index concluded_at_;      // the last comparison that a leader has appended, whatever it has shown
  Index tried_at_;          // the last comparison for a take-over
  Index asked_at_;          // the last request for one
  DigestAt early_answer_;   // to that request, if it came before this node began
  DigestAt given_answer_;   // to a successor of this node, which may ask again
  Instant asks_again_at_{};
  Instant asks_until_{};
  Instant leader_waits_until_{};
  std::optional<Instant> agreed_at_ = node.now();  // empty if the last comparison with a leader found other digests
  std::optional<Index> successor_waits_at_;
  std::optional<PriorComparison> prior_;
};

}  // namespace keel
