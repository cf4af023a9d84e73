#include "node/jobs.hpp"

#include <tuple>

namespace keel {
namespace {

// The jobs that have work in each turn, in the order in which they run.
auto in_order(auto& jobs) {
  return std::tie(jobs.progress, jobs.repair, jobs.eligibility, jobs.member_changes, jobs.versions, jobs.checker,
                  jobs.membership, jobs.proposer, jobs.timer_trigger, jobs.holds, jobs.applied_reader,
                  jobs.hold_requests, jobs.snapshotter, jobs.sender, jobs.receiver, jobs.gate, jobs.exchange,
                  jobs.scrubber, jobs.hand_over, jobs.clock_watch, jobs.output, jobs.submitter, jobs.change_forwarder,
                  jobs.reader, jobs.identity, jobs.machine_history);
}

std::optional<Instant> deadline_of(const auto& job) {
  if constexpr (requires { job.next_deadline(); }) return job.next_deadline();
  return std::nullopt;
}

}  // namespace

// Any job may fail the node.
void Jobs::run() {
  std::apply([this](auto&... job) { ((node.runs() ? job.run() : void()), ...); }, in_order(*this));
  catch_up.update(node.raft());
}

void Jobs::run_between_batches() {
  checker.resume_applying();
  if (!snapshotter.has_missed_turn()) return;
  state.report_to_raft();
  snapshotter.run();
}

std::optional<Instant> Jobs::next_deadline() const {
  std::optional<Instant> next;
  std::apply([&](const auto&... job) { ((next = earliest(next, deadline_of(job))), ...); }, in_order(*this));
  return next;
}

bool Jobs::have_more() const {
  return applier.has_more() || node.raft().has_output() || reader.has_new() || messenger.has_queued();
}

bool Jobs::are_idle() const {
  return submitter.waiting() == 0 && !member_changes.next_deadline() && !change_forwarder.next_deadline() &&
         !checker.has_callers() && !progress.is_hung() && !state.is_broken() && restorer.has_state() &&
         !snapshot_set.is_receiving() && !repair.unreadable_from() && !outbox.is_paused() &&
         !metadata.notes().joining &&
         (node.raft().role() == RoleName::leader || identity.is_known_to(node.raft().leader()));
}

void Jobs::end_turn() {
  space.end_turn();
  clock.end_turn();
  applier.end_turn();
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
