#include "node/jobs.hpp"

#include <tuple>

namespace keel {
namespace {

// The jobs that have work in each turn, in the order in which they run.
auto in_order(auto& jobs) {
  return std::tie(jobs.progress, jobs.repair, jobs.eligibility, jobs.member_changes, jobs.versions, jobs.eras,
                  jobs.proof, jobs.results, jobs.reload, jobs.admission, jobs.leader_choice, jobs.checker,
                  jobs.membership, jobs.proposer, jobs.timer_trigger, jobs.holds, jobs.applied_reader,
                  jobs.hold_requests, jobs.trimmer, jobs.snapshotter, jobs.sender, jobs.relief, jobs.receiver,
                  jobs.gate, jobs.exchange, jobs.scrubber, jobs.hand_over, jobs.clock_watch, jobs.output,
                  jobs.submitter, jobs.change_forwarder, jobs.reader, jobs.identity, jobs.machine_history,
                  jobs.save_schedule, jobs.restored_start);
}

template <class Job>
concept SkippedWhenSteady = requires(const Job& job) { job.is_steady(); };

template <class Job>
void run_job(Job& job, Runtime& node) {
  if constexpr (SkippedWhenSteady<Job>) {
    if (node.steady().holds()) {
      if constexpr (requires { job.run_steady(); }) job.run_steady();
      return;
    }
  }
  if (node.runs()) job.run();
}

template <class Job>
bool is_steady(const Job& job) {
  if constexpr (SkippedWhenSteady<Job>) return job.is_steady();
  return true;
}

std::optional<Instant> deadline_of(const auto& job) {
  if constexpr (requires { job.next_deadline(); }) return job.next_deadline();
  return std::nullopt;
}

// The earliest deadline of the jobs that a steady node skips, or of the others.
template <bool are_skipped>
std::optional<Instant> earliest_of(const Jobs& jobs) {
  std::optional<Instant> next;
  const auto add = [&next]<class Job>(const Job& job) {
    if constexpr (SkippedWhenSteady<Job> == are_skipped) next = earliest(next, deadline_of(job));
  };
  std::apply([&](const auto&... job) { (add(job), ...); }, in_order(jobs));
  return next;
}

// Whether the node follows or leads, and has applied all that it began with and the configuration in force.
bool has_settled(Runtime& node, Index applied) {
  const Raft& raft = node.raft();
  if (raft.leader() == nobody || raft.is_asleep() || raft.is_stalled() || raft.cluster().joint()) return false;
  return applied >= std::max(raft.configurations().current_index(), node.last_index_at_start());
}

}  // namespace

// Any job may fail the node.
void Jobs::run() {
  std::apply([this](auto&... job) { (run_job(job, node), ...); }, in_order(*this));
  catch_up.update(node.raft());
}

void Jobs::run_between_batches() {
  checker.resume_applying();
  eras.run();
  results.run_between_batches();
  if (!snapshotter.has_missed_turn()) return;
  state.report_to_raft();
  results.run();
  snapshotter.run();
}

std::optional<Instant> Jobs::next_deadline() const {
  return earliest(node.steady().holds() ? node.steady().deadline() : deadline_of_skipped(), earliest_of<false>(*this));
}

std::optional<Instant> Jobs::deadline_of_skipped() const { return earliest_of<true>(*this); }

bool Jobs::are_steady() {
  if (!has_settled(node, applier.position()) || applier.is_applying() || outbox.is_paused()) return false;
  if (!clock.known() || !founding.is_final() || state.is_broken() || !restorer.has_state()) return false;
  if (space.is_full() || space.drops_entries() || metadata.peers().has_successors()) return false;
  return std::apply([](const auto&... job) { return (is_steady(job) && ...); }, in_order(*this));
}

Instant Jobs::rest_until() const {
  if (reader.waiting() > 0 || timer_trigger.next_deadline()) return Instant::min();
  return std::min(snapshotter.rests_until(), clock_watch.rests_until());
}

bool Jobs::stay_at_rest() {
  if (applier.has_more() || node.raft().has_output() || !node.events().empty() || !node.completions().empty())
    return false;
  return node.raft().now() < submitter.next_deadline().value_or(Instant::max()) && stay_steady();
}

void Jobs::end_short_turn(bool had_output) {
  if (had_output) output.run();
  catch_up.update(node.raft());
  space.end_turn();
  clock.end_turn();
}

bool Jobs::have_more() const {
  return applier.has_more() || node.raft().has_output() || reader.has_new() || messenger.has_queued();
}

// A follower that still replays its log or compares its state must stay awake until its leader has heard of that. One
// that lags can compare nothing.
bool Jobs::are_idle(bool lags) const {
  const Index replayed = std::min(node.last_index_at_start(), node.raft().commit());
  if (restorer.has_state() && applier.position() < replayed) return false;
  if (eras.is_guarded() && restorer.has_state() && !lags &&
      !(admission.is_idle() && reload.is_idle() && proof.is_idle() && leader_choice.is_idle()))
    return false;
  return submitter.waiting() == 0 && !member_changes.next_deadline() && !change_forwarder.next_deadline() &&
         !checker.has_callers() && !progress.is_hung() && !state.is_broken() && !snapshot_set.is_receiving() &&
         !repair.unreadable_from() && !outbox.is_paused() && !metadata.notes().joining &&
         (node.raft().role() == RoleName::leader || identity.is_known_to(node.raft().leader()));
}

void Jobs::end_turn() {
  space.end_turn();
  clock.end_turn();
  applier.end_turn();
}

void Jobs::check_invariants() const {
  state.check_invariants();
  retention.check_invariants();
  snapshot_set.check_invariants();
  hand_over.check_invariants();
  proof.check_invariants();
}

void Jobs::halt() {
  outbox.close();
  applier.stop();
  digester.stop();
  proposer.release_all();  // the node no longer runs, so each released command is refused
  messenger.drop_queued();
}

void Jobs::end_other_calls(const Error& why, const Error& change) {
  reader.end_all(why);
  applied_reader.end_all(why);
  hand_over.end_all(why);
  change_forwarder.end_all(change);
  member_changes.end_all(change);
  checker.end_all(why);
  snapshotter.end_all(why);
  snapshot_set.end_all(why);
}

void Jobs::machine_stopped(const Error& why) {
  const Error waiting{ErrorCode::failed, why.message + "; the command may still apply on the other nodes"};
  submitter.end_all(waiting, waiting);
  reader.end_all(why);
  applied_reader.end_all(why);
  if (state.differs()) snapshotter.end_all(why);
}

}  // namespace keel
