#pragma once

#include <optional>
#include <vector>

#include "node/releases/leader_choice.hpp"
#include "node/releases/result_report.hpp"
#include "node/releases/state_proof.hpp"
#include "runtime/machine/timer_machine.hpp"

namespace keel {

struct ResultCheckNeeds {
  Runtime& node;
  TimerMachine& machine;
  Messenger& messenger;
  Applier& applier;
  MachineState& state;
  const SnapshotSet& snapshot_set;
  Submitter& submitter;
  const Reader& reader;
  Seniority& seniority;
  StateProof& proof;
  LeaderChoice& choice;
  Proposer& proposer;
  const Raft& raft = node.raft();
};

// Records the leader's results in the log, and compares this node's with them.
//
//   20  command  book(7, "Ann")   the leader answers "error"
//   21  command  book(7, "Bob")   the leader answers "booked"
//   22  check    hashes of both   a replica that has answered "booked" at entry 20 stops here: see StateProof
//
// The record is in the log and not in each node's own files, so one comparison covers a replay, catching up, a join, a
// recovery and releases that run side by side. The leader's replies do not wait for it. A follower's replies wait for
// the leader's hashes, which it also gets in a message, so that they need no second commit. So do its linearizable
// reads, for which it pauses at the entry where the message ends.
class ResultCheck : private ResultCheckNeeds {
 public:
  explicit ResultCheck(const ResultCheckNeeds& needs) : ResultCheckNeeds(needs) {
    // A database could not undo the loss of the timer, if it turns out that no member can read it.
    if (is_on_ && machine.stack().is_in_memory) machine.allow_unreadable_timers();
  }

  void run() {
    if (is_on_) exchange_results();
  }
  void run_between_batches();
  [[nodiscard]] std::optional<Instant> next_deadline() const { return due_; }
  // Returns whether the message was for this job.
  [[nodiscard]] bool handle_part(NodeId from, const DataPart& part);
  // As Submitter::applied, which it calls as soon as the reply may be given.
  void applied(const Entry& entry, const Envelope* envelope, Reply* reply) {
    if (!is_on_) return submitter.applied({entry.term, entry.index}, envelope, reply);
    note_result(entry, envelope, reply);
    pass_on({entry.term, entry.index}, envelope, reply);
  }

 private:
  struct HeldReply {
    LogPosition position;
    std::optional<Envelope> envelope;
    Reply reply;
    Index needs;  // the last entry with a result, up to this one
  };

  struct WaitingPeer {
    NodeId id;
    std::vector<ResultReport::Reply> replies = {};
    std::size_t bytes = 0;
  };

  void follow_restore();
  void note_result(const Entry& entry, const Envelope* envelope, Reply* reply);
  WaitingPeer& waiting_peer(NodeId id);
  void take_results(ResultReport report);
  void pause_for_reads();
  void pass_on(LogPosition position, const Envelope* envelope, Reply* reply);
  void compare(const ResultReport& theirs, Index after);
  void exchange_results();
  void tell_followers();
  void record_if_due();
  void ask_leader();
  void release_replies();

  const bool is_on_ = proof.is_on();
  OwnResults own_;
  std::uint64_t restores_ = 0;  // MachineState::restores when `own_` began
  Index last_result_;
  Index confirmed_;                     // the results up to here are the leader's
  std::vector<ResultReport> messages_;  // from a leader that was ahead of this node
  std::vector<HeldReply> held_;
  Term unrecorded_term_;  // whose leader records nothing
  std::optional<Instant> due_;
  bool has_asked_ = false;  // for the reads that wait
  // A leader's part.
  std::vector<WaitingPeer> waiting_peers_;
  Index told_all_;
  LogPosition record_;  // the last one that this node has appended
  Index recorded_;      // the last result in `record_`
  Instant next_record_{};
};

}  // namespace keel
