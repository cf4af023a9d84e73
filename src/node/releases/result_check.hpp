#pragma once

#include <optional>
#include <vector>

#include "node/releases/leader_choice.hpp"
#include "node/releases/own_results.hpp"
#include "runtime/machine/timer_machine.hpp"

namespace keel {

struct ResultCheckNeeds {
  Runtime& node;
  TimerMachine& machine;
  Messenger& messenger;
  Applier& applier;
  MachineState& state;
  const PeerReleases& peers;
  Submitter& submitter;
  const Reader& reader;
  EraWatch& eras;
  ReleaseAdmission& admission;
  StateProof& proof;
  LeaderChoice& choice;
  const Raft& raft = node.raft();
};

// Records the leader's results in the log, and compares this node's with them.
//
//   20  command  book(7, "Ann")   the leader answers "error"
//   21  command  book(7, "Bob")   the leader answers "booked"
//   22  check    hashes of both   a replica that has answered "booked" at entry 20 notices that here
//
// The record is in the log and not in each node's own files, so one comparison covers a replay, catching up, a join, a
// recovery and releases that run side by side. No reply of a trusted state waits for it. Those of a provisional state
// wait for the leader's hashes and replies, which also come in a message, so that they need no second commit. So do its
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
  }

 private:
  struct HeldReply {
    enum class Verdict : std::uint8_t { open, right, wrong };
    LogPosition position;
    std::optional<Envelope> envelope = {};
    Reply reply = {};
    std::uint32_t hash = 0;
    Index needs = {};  // the last entry with a result, up to this one
    Verdict verdict = Verdict::right;
  };

  struct WaitingPeer {
    NodeId id;
    std::vector<ResultReport::Reply> replies = {};
    std::size_t bytes = 0;
  };

  void follow_restore();
  void note_result(const Entry& entry, const Envelope* envelope, Reply* reply);
  void take_report(const Entry& entry);
  void keep_for_origin(const Entry& entry, const Envelope& envelope, const Reply& reply);
  void hold(LogPosition position, const Envelope* envelope, Reply* reply, std::uint32_t hash);
  WaitingPeer& waiting_peer(NodeId id);
  void take_results(ResultReport report);
  void pause_for_reads();
  void compare(const ResultReport& theirs, bool is_record);
  void exchange_results();
  void judge_own_results();
  void tell_followers();
  void record_if_due();
  void ask_leader();
  void release_replies();

  const bool is_on_ = eras.is_on();
  OwnResults own_;
  std::uint64_t restores_ = 0;  // MachineState::restores when `own_` began
  Index last_result_;
  Index confirmed_;                     // the leader has judged the results up to here
  std::vector<ResultReport> messages_;  // from a leader that was ahead of this node
  std::vector<HeldReply> held_;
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
