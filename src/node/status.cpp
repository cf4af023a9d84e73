#include "node/impl.hpp"
#include "node/members/redundancy.hpp"

namespace keel {
namespace {

// Why the node is not ready to serve. The checks that every command must pass come first.
std::optional<Error> why_not_ready(Jobs& jobs) {
  if (jobs.node.runs() && jobs.state.refuses_callers()) return jobs.health.why_not_ready();  // with the ways out
  auto refused = jobs.submitter.check({}, {});
  return refused && refused->code != ErrorCode::overloaded ? refused : jobs.health.why_not_ready();
}

void add_members(NodeStatus& status, const Raft& raft) {
  status.members = raft.configurations().current();
  status.members_index = raft.configurations().changed_at();
  status.is_member = raft.is_member();
  if (const Member* leader = status.members->find(status.raft.leader)) {
    status.leader_address = leader->address;
    status.leader_data = leader->data;
  }
}

void add_snapshots(NodeStatus& status, const Jobs& jobs) {
  status.snapshot = jobs.snapshot_set.newest();
  if (!jobs.snapshot_set.stored().empty()) status.snapshot_bytes = jobs.snapshot_set.stored().back().bytes;
  status.saving_snapshot = jobs.snapshot_set.is_saving();
  status.restoring = !jobs.restorer.has_state() && !jobs.state.is_broken();
  if (const SnapshotTransfer* transfer = jobs.receiver.transfer()) {
    status.snapshot_bytes_wanted = transfer->offer.bytes;
    status.snapshot_bytes_received = transfer->offset;
  }
}

}  // namespace

std::string_view to_string(NodeState state) {
  constexpr std::array<std::string_view, 4> names = {"running", "failed", "stopping", "stopped"};
  return names[static_cast<std::size_t>(state)];
}

// Agrees with `why_not_ready`, because Health::readiness includes the checks of the Submitter.
bool Node::Impl::report_readiness() {
  const bool is_ready = jobs_.health.readiness() == Readiness::ready;
  is_report_due_ = !is_ready;
  if (readiness_watcher_) readiness_watcher_(is_ready);
  return is_ready;
}

NodeStatus Node::Impl::status() {
  NodeStatus status;
  status.state = state();
  if (const Error* const why = failure() != nullptr ? failure() : jobs_.state.failure()) status.failure = *why;
  status.raft = raft().status();
  add_members(status, raft());
  add_snapshots(status, jobs_);
  if (runs() || state() == NodeState::failed) status.log = jobs_.pilot.log.stats();
  if (stats_at_stop_ != nullptr) status.log = *stats_at_stop_;
  status.peers_met = jobs_.identity.peers_met();
  if (raft().role() == RoleName::leader) status.peer_fitness = jobs_.hand_over.peer_fitness();
  status.commit_times = jobs_.output.commit_times();
  status.commands_waiting = jobs_.submitter.waiting();
  status.reads_waiting = jobs_.reader.waiting();
  status.events = events().last_number();
  status.rejected = events().rejected();
  for (const std::uint64_t count : status.rejected)
    status.rejected_messages += count;
  status.caught_exceptions = completions().caught() + events().caught() + jobs_.outbox.caught() + caught_at_stop_;
  status.not_ready = why_not_ready(jobs_);
  if (status.not_ready) status.readiness = jobs_.health.readiness();
  if (runs()) status.why_no_leader = why_no_leader();
  if (runs() && status.raft.ready) status.redundancy = redundancy_of(raft(), status.peer_fitness, !status.not_ready);
  const Notes& notes = jobs_.metadata.notes();
  status.directory = notes.incarnation;
  status.is_joining = notes.joining;
  status.differs_at = notes.differs_at;
  status.consumers = jobs_.holds.table();
  status.consumers.erase(std::string(follow_mark_name));
  status.history = jobs_.founding.history();
  status.check = jobs_.checker.latest();
  status.machine_version = jobs_.versions.own();
  status.timers = jobs_.timed.table().size();
  status.space = jobs_.space.rows(status.log);
  status.release_difference = jobs_.state.release().difference;
  status.log_holder = jobs_.snapshot_set.log_holder();
  return status;
}

}  // namespace keel
