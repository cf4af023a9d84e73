#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "keel/base/time.hpp"
#include "keel/node/state_check.hpp"
#include "keel/raft/entry.hpp"
#include "node/background/check_results.hpp"
#include "node/commands/proposer.hpp"
#include "node/identity/founding.hpp"
#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/releases/state_proof.hpp"
#include "node/snapshots/save_schedule.hpp"
#include "node/state/completion_queue.hpp"
#include "node/state/digester.hpp"
#include "node/state/machine_reports.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/progress_watch.hpp"
#include "node/storage/snapshot_digests.hpp"
#include "node/storage/snapshot_set.hpp"
#include "node/storage/versions.hpp"

namespace keel {

// Decides when a leader appends the next check.
class CheckSchedule {
 public:
  CheckSchedule(Duration interval, Instant now) : interval_(interval), regular_(after(now, interval)) {}

  // This node has finished a digest. Regular checks use at most a hundredth of its time, and stop its loop for at most
  // a ten-thousandth.
  void finished(Instant now, Duration total, Duration blocking) {
    regular_ = after(now, std::max({interval_, 100 * total, 10'000 * blocking}));
  }
  void appended(LogPosition check, Instant now) {
    appended_ = check;
    appended_at_ = now;
    regular_ = std::max(regular_, after(now, interval_));
  }
  // Raft has refused a check, for example during a transfer of the leadership.
  void pause_until(Instant when) { retry_at_ = when; }
  [[nodiscard]] Instant retry_at() const { return retry_at_; }
  [[nodiscard]] Instant regular_at() const { return regular_; }
  // The last check that this node has appended in this term; 0: none.
  [[nodiscard]] Index appended_in(Term term) const { return appended_.term == term ? appended_.index : Index(); }
  [[nodiscard]] Instant appended_at() const { return appended_at_; }
  [[nodiscard]] bool is_due(Instant now) const { return interval_ > Duration() && now >= regular_; }

 private:
  static Instant after(Instant now, Duration pause) { return now + std::min(pause, Duration::max() / 4); }

  Duration interval_;
  Instant regular_;
  LogPosition appended_;
  Instant appended_at_{};
  Instant retry_at_{};
};

// The callers of Node::verify.
class VerifyCallers {
 public:
  struct Caller {
    Index after;  // waits for a check after this entry
    Instant deadline;
    Completion<StateCheck> done;
  };
  static constexpr std::size_t max_callers = 1024;

  [[nodiscard]] bool is_full() const { return callers_.size() >= max_callers; }
  [[nodiscard]] bool empty() const { return callers_.empty(); }
  void add(Caller caller) { callers_.push_back(std::move(caller)); }
  // The highest `after`; 0 without callers.
  [[nodiscard]] Index wanted_after() const { return callers_.empty() ? Index() : callers_.back().after; }
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    if (callers_.empty()) return std::nullopt;
    return std::ranges::min_element(callers_, {}, &Caller::deadline)->deadline;
  }
  // Completes each caller for which `result_for` returns something.
  template <class ResultFor>
  void answer(CompletionQueue& completions, ResultFor result_for) {
    std::erase_if(callers_, [&](Caller& caller) {
      std::optional<Result<StateCheck>> result = result_for(caller);
      if (result) completions.add<StateCheck>(std::move(caller.done), std::move(*result));
      return result.has_value();
    });
  }
  void end_all(const Error& why, CompletionQueue& completions) {
    answer(completions, [&](const Caller&) { return std::optional(Result<StateCheck>(std::unexpected(why))); });
  }

 private:
  std::vector<Caller> callers_;  // oldest first
};

struct CheckerNeeds {
  Runtime& node;
  const MetadataStore& metadata;
  Messenger& messenger;
  MachineDigester& digester;
  MachineReports& reports;
  const Founding& founding;
  MachineState& state;
  const SnapshotSet& snapshot_set;
  LogSpace& space;
  const Versions& versions;
  const SnapshotDigests& digests;
  Proposer& proposer;
  Applier& applier;
  const ProgressWatch& progress;
  StateProof& proof;
  SaveSchedule& save_schedule;
  Snapshotter& snapshotter;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Notices that replicas differ.
//
//   leader    appends an entry of kind `check`, at an interval and when a member asks for one
//   member    digests its state at that entry, beside normal work, and reports the digest to all others (MachineReports)
//   member    judges for itself (CheckResults), and stops serving if a majority of the voters has another digest
//
// No majority decides between releases. A provisional state's digest is reported only if the leader has the same.
// Otherwise the member reports none, and leaves the difference to StateProof.
//
// Members cannot take turns for a digest that blocks: each needs the state at the same entry, so none could apply later
// commands before its own pause. They announce their pauses and take them together, which is the shortest.
class Checker : private CheckerNeeds {
 public:
  explicit Checker(const CheckerNeeds& needs) : CheckerNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const;
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void handle_report(NodeId from, const Sender& sender, const MachineReport& report);
  // Sends this node's report again if the member has not confirmed it. A member drops reports until it has met this
  // start, and the group may be asleep before the next report is due.
  void repeat_report(NodeId member);
  void heard_leader() { has_heard_leader_ = true; }
  // For Node::verify.
  void verify(Duration timeout, Completion<StateCheck> done);
  [[nodiscard]] bool has_callers() const { return !verify_callers_.empty(); }
  void end_all(const Error& why) { verify_callers_.end_all(why, node.completions()); }
  // The latest check for which no more digests are expected.
  [[nodiscard]] std::optional<StateCheck> latest() const { return results_.latest(checked_members()); }

  // Whether the check entry that comes next must wait for a snapshot, or for the announcement of the one that it takes
  // itself. Then `resume_applying` tells the applier when it may go on.
  [[nodiscard]] bool waits_for_snapshot();
  void resume_applying();
  // The machine is idle, and has the state at this check entry.
  void check_state(Index index, std::uint32_t format_level);
  // The same for a comparison that a provisional member has asked for.
  void compare_state(Index index);
  void digest_finished(const DigestAt& digest);
  // Requests a check after a skipped command, in case some member has applied that command.
  void command_skipped(Index index) { last_skipped_ = index; }

 private:
  [[nodiscard]] CheckResults::Members checked_members() const;
  [[nodiscard]] Instant patience_ends_at() const;
  template <class Work>
  void pause_for(Work work);
  void begin_check(Index index, std::uint32_t format_level);
  void report_digest(const DigestAt& digest);
  void report_provisional_digest();
  void exchange_reports();
  void note_own_verdict();
  [[nodiscard]] MachineFacts own_facts() const;
  [[nodiscard]] Index last_check() const { return std::max(results_.newest(), schedule_.appended_in(raft.term())); }
  [[nodiscard]] bool is_check_wanted(Index log_end) const;
  bool needs_check();
  void answer_verifiers();

  CheckSchedule schedule_{options.check_interval, node.now()};
  CheckResults results_;
  VerifyCallers verify_callers_;
  std::shared_ptr<const Configuration> reported_to_;  // the configuration whose members get this node's reports
  DigestAt own_digest_;                               // at the latest check that this node has digested
  DigestAt provisional_digest_;                       // waits for the leader's; its index is 0 if none does
  Index last_skipped_;
  std::optional<Instant> waits_until_;  // set while a check entry waits
  Index waits_after_;                   // the entry before the waiting check entry
  bool is_digest_provisional_ = false;  // the one that was begun last
  bool has_heard_leader_ = false;       // in this turn
  const Term last_term_at_start_ = raft.log().last().term;
};

}  // namespace keel
