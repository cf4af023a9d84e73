#include "node/shared_node.hpp"

#include <algorithm>

#include "node/identity/peers.hpp"
#include "node/impl.hpp"
#include "node/prefetch.hpp"

namespace keel {

SharedNode::SharedNode(Node& node, TurnQueue& turns, SharedTransport& transport, SharedLogStore& log,
                       const HostMemory& memory)
    : impl_(*node.impl_), turns_(turns) {
  impl_.share_turns(turns);
  impl_.raft().space_heartbeats();
  impl_.jobs().outbox.use(transport);
  impl_.jobs().output.use(log);
  impl_.jobs().output.use(turns.output_buffer());
  impl_.jobs().host_memory = memory;
}

void SharedNode::before_input(const PeerMessage& message) {
  using enum Node::Impl::Input;
  impl_.before_input_among(turns_, raft_body<Heartbeat>(message.body) != nullptr ? heartbeat : other_message);
}

void SharedNode::before_tick() const { prefetch_for_tick(impl_, impl_.jobs()); }

void SharedNode::receive(PeerMessage&& message) { impl_.jobs().inbox.receive(std::move(message), {}); }

bool SharedNode::take_consumer_activity() { return impl_.jobs().applied_reader.take_activity(); }

Index SharedNode::follow_mark() const {
  const Holds& holds = impl_.jobs().holds;
  const bool is_full = holds.table().size() == max_consumer_names;
  return is_full || holds.table().contains(std::string(follow_mark_name)) ? holds.applied_entry() : Index();
}

const std::map<std::string, Index>& SharedNode::names() const { return impl_.jobs().holds.table(); }

std::optional<Index> SharedNode::first_held() const { return impl_.jobs().holds.first_needed(); }

void SharedNode::inherit_hold(Index first) {
  impl_.jobs().holds.inherit(first);
  impl_.wake();
}

bool SharedNode::is_trusted() const { return impl_.jobs().state.trust().is_trusted(); }

// A restarted replica does not know yet which era the rest of its log belongs to.
bool SharedNode::may_serve_release() const {
  const Jobs& jobs = impl_.jobs();
  if (jobs.state.refuses_callers() || jobs.state.is_broken()) return false;
  return jobs.eras.decides() || (jobs.state.release().is_admitted && jobs.state.may_serve());
}

const ReleaseCondition& SharedNode::release() const { return impl_.jobs().state.release(); }

bool SharedNode::has_failed_everywhere() const {
  const auto has_stopped = [this](const Member& member) {
    const MachineFacts* const facts = impl_.jobs().reports.of(member);
    return facts == nullptr || !facts->is_applying;
  };
  return impl_.jobs().state.is_broken() &&
         std::ranges::all_of(impl_.raft().configurations().current()->members, has_stopped);
}

void SharedNode::require_format(std::uint32_t level) {
  if (impl_.jobs().founding.require_level(level)) impl_.wake();
}

void SharedNode::use_clock(const SharedClock& hosts) { impl_.jobs().clock.use(hosts); }

std::uint32_t SharedNode::machine_version() const { return impl_.jobs().versions.own(); }

void SharedNode::set_versions_of_hosts(VersionsOfHosts hosts) { impl_.jobs().versions.set_hosts(std::move(hosts)); }

void SharedNode::confirm_leadership(Duration timeout, Completion<Index> done) {
  impl_.jobs().reader.confirm_leadership(impl_.executor().now() + timeout, std::move(done));
}

MachineFault SharedNode::machine_fault() const {
  const Jobs& jobs = impl_.jobs();
  if (jobs.state.is_broken()) return jobs.state.differs() ? MachineFault::differs : MachineFault::failed;
  return jobs.progress.is_hung() ? MachineFault::hung : MachineFault::none;
}

// A sleeping leader has not heard from its peers lately, and so would choose none.
void SharedNode::set_machine_damage(const std::string& damage) {
  MachineState& state = impl_.jobs().state;
  Raft& raft = impl_.raft();
  const bool is_new = state.is_damaged() == damage.empty();
  const bool seeks_successor =
      !damage.empty() && raft.role() == RoleName::leader && raft.cluster().members().size() > 1;
  if (!is_new && !seeks_successor) return;
  impl_.feed([&] {
    state.set_damaged(!damage.empty());
    if (is_new && !damage.empty()) impl_.jobs().node.record(OptionsWarning{damage});
    raft.wake();
  });
}

void SharedNode::fail_machine(Error why) {
  Jobs& jobs = impl_.jobs();
  impl_.feed([&] { jobs.state.stop_as_failed(jobs.applier.position().next(), std::move(why)); });
}

void SharedNode::repair_entry(Index index) { impl_.jobs().scrubber.check_entry(index); }

void SharedNode::repair_snapshot(Index index, std::uint64_t offset) {
  impl_.jobs().scrubber.check_snapshot(index, offset);
}

// Each turn that is not steady looks at the free space.
void SharedNode::notice_full_disk() { impl_.wake(); }

// A check is the one entry that any member can ask for, and that changes nothing.
void SharedNode::take_newer_snapshot(Duration timeout, Completion<Index> done) {
  Jobs& jobs = impl_.jobs();
  if (impl_.raft().last_applied() > jobs.snapshot_set.newest()) return jobs.snapshotter.take(std::move(done));
  jobs.checker.verify(timeout, [&impl = impl_, done = std::move(done)](const Result<StateCheck>&) mutable {
    if (!impl.runs()) return done(fail(ErrorCode::stopping, "this node has failed or stopped"));
    impl.jobs().snapshotter.take(std::move(done));
  });
}

bool SharedNode::fetch_state(Index entry) { return impl_.jobs().relief.fetch(entry); }

Fitness SharedNode::fitness_of(NodeId peer) const {
  const std::map<NodeId, Fitness>& reports = impl_.jobs().hand_over.peer_fitness();
  return reports.contains(peer) ? reports.at(peer) : Fitness::fit;
}

std::optional<Error> SharedNode::check_space_for_split(ByteView entry) {
  std::optional<Error> refusal;
  impl_.feed([&] { refusal = impl_.jobs().space.check_command(EntryKind::split, entry); });
  return refusal;
}

void SharedNode::keep_state_in(StateOnDisk& disk) {
  Jobs& jobs = impl_.jobs();
  jobs.applier.pass_empty_batches();
  jobs.timed.pass_empty_batches();
  jobs.trimmer.use(disk);
}

void SharedNode::trim_log() { impl_.jobs().trimmer.trim(); }

bool SharedNode::is_applying() const { return impl_.jobs().applier.is_applying(); }

bool SharedNode::is_restoring() const { return !impl_.jobs().restorer.has_state(); }

std::vector<NodeId> SharedNode::snapshot_receivers() const {
  return impl_.jobs().snapshot_set.is_on_demand() ? impl_.jobs().trimmer.receivers() : std::vector<NodeId>();
}

bool SharedNode::lacks_space_for_snapshot() const { return impl_.jobs().snapshotter.lacks_space(); }

bool SharedNode::keeps_log_for_receiver() const {
  return impl_.jobs().snapshot_set.is_on_demand() && impl_.jobs().retention.has_receiver_behind();
}

// A snapshot that the node cannot drop must not keep the other groups from taking theirs.
std::optional<std::uint64_t> SharedNode::snapshot_bytes() const {
  const Jobs& jobs = impl_.jobs();
  if (jobs.snapshot_set.is_saving()) return std::nullopt;
  std::uint64_t bytes = 0;
  for (const SnapshotInfo& each : jobs.snapshot_set.stored()) {
    if (!jobs.trimmer.has_expired(each.base.position.index)) bytes += each.bytes;
  }
  return bytes;
}

}  // namespace keel
