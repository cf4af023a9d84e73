#include "hosts/replicas/group_loop.hpp"

#include <algorithm>
#include <iterator>
#include <limits>

#include <fmt/format.h>

#include "runtime/events/event_text.hpp"
#include "runtime/machine/release_hash.hpp"

namespace keel::multi {

GroupLoop::GroupLoop(const Common& common, Executor& executor, Bridge& bridge, std::uint64_t seed)
    : options_(common.options),
      format_(common.format),
      owner_(common.owner),
      bridge_(bridge),
      random_(seed),
      log_(
          [this](const LogLine& line) {
            bridge_.to_host.send([&owner = owner_, subject = line.subject, level = line.level,
                                  text = std::string(line.text)] { owner.on_line(subject, level, text); });
          },
          options_.log_levels),
      links_(NodeId(options_.id), bridge.to_host, common.links),
      ledger_(common.ledger),
      retired_(executor, common.worker_kind, options_, log_),
      turns_(executor),
      shared_{executor,
              options_,
              common.cluster,
              links_,
              *this,
              common.admission,
              bridge,
              common.ledger,
              peer_space_,
              log_,
              turns_,
              common.ranges == nullptr ? nullptr : &common.ranges->lane_of(executor),
              common.acceptance},
      notices_(links_, common.crowd),
      disk_replicas_(options_, executor, common.trim_rounds, common.ledger) {}

void GroupLoop::add(std::shared_ptr<HostedGroup> group) {
  const GroupId id = group->id();
  unstarted_.push_back(id);
  release_watch_.add(*group);
  by_id_.emplace(id.value(), group.get());
  groups_.emplace(id, std::move(group));
}

void GroupLoop::remove(GroupId id, bool is_moved) {
  rebuilder_.remove(id, is_moved);
  if (const auto work = kept_work_.extract(id)) work.mapped()->close();
  take_out(id, fmt::format("group {} was removed from this host", id.value()));
  release_watch_.remove(id);
}

void GroupLoop::ask_for_restart(const HostedGroup& group) {
  if (++lines_ <= max_lines_per_tick)
    warn(fmt::format("group {}: rebuilding this replica with a new state machine", group.id().value()));
  bridge_.to_host.send(
      [&owner = owner_, id = group.id(), since = group.label().since] { owner.on_unfit_replica(id, since); });
}

void GroupLoop::stop_for_restart(GroupId id, Task then) {
  HostedGroup* const group = find_in(groups_, id);
  if (group == nullptr) return;
  CommandThreads* const threads = group->is_range() && shared_.ranges != nullptr ? &shared_.ranges->commands : nullptr;
  if (group->leads()) links_.lapse();
  if (auto work = group->take_leader_work()) kept_work_.emplace(id, std::move(work));
  take_out(id, fmt::format("this replica of group {} was stopped to be rebuilt: try again, with a new session or "
                           "consumer if you use one",
                           id.value()));
  Task answer = [this, then = std::move(then)]() mutable { bridge_.to_host.send(std::move(then)); };
  if (threads == nullptr) return retired_.when_replaceable(id, std::move(answer));
  threads->add(id, [threads, answer = std::move(answer)]() mutable { threads->send(std::move(answer)); });
}

void GroupLoop::take_out(GroupId id, std::string why) {
  const auto removed = groups_.extract(id);
  if (!removed) return;
  by_id_.erase(id.value());
  quiescence_.remove(id);
  removed.mapped()->stop({ErrorCode::not_found, std::move(why)});
  balancer_.set_leading(id, false);
  reclaimer_.remove(id);
  disk_replicas_.remove(id);
  splitter_.remove(id);
  deliveries_.erase(id);
  unpublished_.erase(id);
  HostedGroup::retire(removed.mapped(), retired_);
}

void GroupLoop::report_machine(std::uint64_t kind, std::uint32_t version) {
  bridge_.to_host.send([&owner = owner_, kind, version] { owner.on_machine(kind, version); });
}

void GroupLoop::on_started(HostedGroup& group) {
  group.shared_node()->use_clock(links_.clock());
  versions_.add(group);
  group.shared_node()->require_format(format_.level());
  release_watch_.look(group);
  closing_.look(group);
  quiescence_.add(group.id());
  if (const auto work = kept_work_.extract(group.id())) group.adopt_leader_work(work.mapped());
  if (group.machine().flushable() != nullptr) disk_replicas_.add(group);
  const Label& label = group.label();
  if (!group.is_range() || label.origin.parent == GroupId() || group.raft() == nullptr) return;
  if (group.raft()->log().last() != label.birth.position) return;
  children_[group.id()] = shared_.executor.now() + options_.heartbeat_interval;
  if (!next_hurry_.is_set()) hurry_children();
}

// The keys of a split's child take no writes until it has a leader, so its first election does not wait for a tick.
void GroupLoop::hurry_children() {
  constexpr int looks_per_tick = 25;
  next_hurry_.after(options_.heartbeat_interval / looks_per_tick, [this] {
    for (const auto& [id, until] : std::exchange(children_, {})) {
      HostedGroup* const child = find_in(groups_, id);
      if (child == nullptr || child->raft() == nullptr || child->raft()->leader() != nobody) continue;
      if (shared_.executor.now() < until) children_.emplace(id, until);
      child->expedite_first_election();
    }
    if (!children_.empty()) hurry_children();
  });
}

void GroupLoop::start_waiting(std::size_t most) {
  starts_between_ticks_ = most >= Quiescence::max_settling / 2;
  for (; most > 0 && !unstarted_.empty() && quiescence_.has_room(); --most) {
    const GroupId id = unstarted_.front();
    unstarted_.pop_front();
    (void)find_started(id);
  }
}

HostedGroup* GroupLoop::find_started(GroupId id) {
  const auto found = by_id_.find(id.value());
  if (found == by_id_.end()) return nullptr;
  HostedGroup* const group = found->second;
  if (group->is_waiting()) group->start();
  return group;
}

void GroupLoop::replay(GroupId id, LogCopy copy, Completion<BackupInMemory> done) {
  auto answer = [this, done = std::move(done)](Result<BackupInMemory> result) mutable {
    ended_replays_.push_back(std::move(replay_));
    shared_.executor.post([this] { retire_replays(); });  // later: the replay's node is in a turn
    bridge_.to_host.send([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
  };
  const HostedGroup* const group = find_started(id);
  if (group == nullptr) return answer(fail(ErrorCode::not_found, "the group was removed from this host"));
  if (!group->may_be_copied()) {
    return answer(fail(ErrorCode::unsupported,
                       "a backup of the whole log needs a second state machine, which could overwrite the files of the "
                       "first. If it has none, let its state_is_in_memory return true"));
  }
  replay_ = std::make_unique<CopyReplay>(shared_.executor, std::move(copy));
  replay_->start(shared_, group->label(), node_options(), std::move(answer));
}

// The hosts' level vouches for members that are down. Sleeping groups get it too, because their next command must have
// a session from level 5 on.
void GroupLoop::require_format() {
  const std::uint16_t level = format_.level();
  if (std::exchange(required_format_, level) == level) return;
  for (const auto& [id, group] : groups_) {
    if (SharedNode* const node = group->shared_node()) node->require_format(level);
  }
}

void GroupLoop::tick(Tick tick) {
  if (const std::size_t lines = std::exchange(lines_, 0); lines > max_lines_per_tick)
    warn(fmt::format("{} more problems of groups are not shown", lines - max_lines_per_tick));
  links_.set_peers(std::move(tick.peers));
  peer_space_.begin_tick();
  peer_watch_.begin_tick();
  const Instant now = shared_.executor.now();
  require_format();
  const std::vector<HostedGroup*> visited = quiescence_.groups_to_visit();
  for (HostedGroup* const each : visited) {
    HostedGroup& group = *each;
    const GroupId id = group.id();
    if (SharedNode* const node = group.shared_node()) node->before_tick();
    if (const Raft* const raft = group.raft()) {
      notices_.look(*raft, *group.shared_node(), group.notice_history());
      caches_.look(group);
    }
    backlog_.look(group);
    rebuilder_.look(group);
    if (!group.leads()) continue;
    if (options_.placement) peer_watch_.look(group, now);
    group.pace_learner(now);
    peer_space_.count_backlog(*group.raft());
    if (peer_space_.is_blocked(id, *group.raft(), now)) group.node()->step_down();
    if (group.leads()) balancer_.look_for_space(group, ledger_.reported_bytes(), ledger_.fits(SpaceUse::command));
  }
  rebuilder_.tick([this](GroupId id) { return is_paused(id); });
  release_watch_.tick(shared_.executor.now());
  backlog_.end_tick(shared_.executor.now());
  const bool is_nearly_full = !ledger_.fits(SpaceUse::leadership) || links_.has_full_peer();
  reclaimer_.tick(share_of_log(), is_nearly_full);
  watch_states_on_disk(visited);
  if (shared_.ranges != nullptr) shared_.ranges->commands.tick([this](GroupId id) { return steps_of_range(id); });
  quiescence_.watch_space();
  notices_.end_tick(quiescence_.skipped_with_entries());
  caches_.end_tick(quiescence_.awake(), Quiescence::ticks_between_visits);
  quiescence_.campaign_after_restart(tick.allows_early_elections);
  quiescence_.tick(visited, notices_.is_crowded(), notices_.is_crowded() && have_all_hosts_space());
  if (tick.balances || tick.is_draining)
    balancer_.tick(tick.leads_on_other_loops, tick.is_draining, tick.is_disk_stalled, shared_.executor.now());
}

bool GroupLoop::have_all_hosts_space() const {
  return ledger_.pressure() == Pressure::low && std::ranges::all_of(links_.peers(), [](const auto& peer) {
           return !peer.second.is_up || peer.second.capacity == Capacity::all;
         });
}

std::uint64_t GroupLoop::steps_of_range(GroupId id) const {
  const HostedGroup* const group = find_in(groups_, id);
  return group != nullptr && group->node() != nullptr && group->is_range() ? group->machine().range()->steps_finished()
                                                                           : 0;
}

// A group may fall asleep between two ticks, so the sleeping ones get their turn too.
void GroupLoop::watch_states_on_disk(Quiescence::Visited visited) {
  if (disk_replicas_.empty()) return;
  const auto look = [this](const HostedGroup& group) {
    if (group.raft() != nullptr) disk_replicas_.look(group);
    splitter_.look(group);
    const std::string stray =
        group.raft() != nullptr && group.is_range() ? group.machine().range()->take_stray_timer() : "";
    if (!stray.empty() && group.leads() && ++lines_ <= max_lines_per_tick)
      warn(fmt::format("group {}: {}", group.id().value(), stray));
  };
  for (const HostedGroup* const group : visited)
    look(*group);
  for (std::size_t looks = std::min(groups_.size(), SpaceReclaimer::looks_per_tick); looks > 0; --looks) {
    auto next = groups_.upper_bound(looked_at_);
    if (next == groups_.end()) next = groups_.begin();
    looked_at_ = next->first;
    look(*next->second);
  }
  disk_replicas_.tick();
}

void GroupLoop::split_range(GroupId group, std::string key, Completion<void> done) {
  auto answer = [this, done = std::move(done)](Result<void> result) mutable {
    bridge_.to_loop.send([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
  };
  bridge_.to_host.send([&owner = owner_, group, key = std::move(key), answer = std::move(answer)]() mutable {
    owner.on_large_range(group, std::move(key), std::move(answer));
  });
}

void GroupLoop::publish() {
  std::erase_if(unpublished_, [this](GroupId id) {
    HostedGroup* const group = find_in(groups_, id);
    return group == nullptr || group->publish();
  });
}

GroupLoop::Totals GroupLoop::totals() const {
  const bool is_busy = unstarted_.size() > Quiescence::max_settling || backlog_.is_busy(shared_.executor.now());
  return {quiescence_.awake(),       balancer_.is_drained(),     is_busy || !ledger_.fits(SpaceUse::leadership),
          rebuilder_.has_given_up(), rebuilder_.has_last_copy(), release_watch_.findings()};
}

GroupLoop::Unfit GroupLoop::unfit() const {
  Unfit found{{}, peer_watch_.found()};
  std::ranges::set_union(rebuilder_.unfit(), release_watch_.changed(), std::back_inserter(found.own));
  return found;
}

void GroupLoop::accept_release() {
  has_accepted_release_ = true;
  for (const auto& [id, group] : groups_) {
    if (group->records_results() && group->raft() != nullptr) NodeInternals::accept_release(*group->node(), true);
  }
}

GroupRecipeMetrics GroupLoop::recipes() const {
  GroupRecipeMetrics found;
  for (const auto& [id, group] : groups_) {
    if (group->node() != nullptr) found.collect(id, *group->node());
  }
  return found;
}

void GroupLoop::on_group_message(PeerMessage&& message) {
  HostedGroup* const group = find_started(message.group);
  if (group == nullptr || group->shared_node() == nullptr) return;
  group->shared_node()->before_input(message);
  if (group->shared_node() == nullptr) return;  // another group's callback has closed the host
  const auto* offer = std::get_if<SnapshotOffer>(&message.body);
  if (offer != nullptr) quiescence_.note_snapshot_offer(message.group);
  if (offer != nullptr && (!has_disk_space_for(*offer, *group) || !has_room_for(*offer, message.group))) return;
  quiescence_.before_message(*group, message);
  group->shared_node()->receive(std::move(message));
  quiescence_.after_message(*group);
  if (!unstarted_.empty() && quiescence_.has_room() && std::exchange(starts_between_ticks_, false))
    bridge_.to_host.send([&owner = owner_] { owner.on_room_for_starts(); });
}

// The bytes that a snapshot adds to its group must not come out of the reserve. The store would detect the shortage
// only while receiving the snapshot.
bool GroupLoop::has_disk_space_for(const SnapshotOffer& offer, const HostedGroup& group) {
  if (offer.bytes <= (4u << 10)) return true;
  if (group.machine().flushable() != nullptr) return disk_replicas_.accept_snapshot(group.id(), offer.bytes);
  const NodeStatus status = group.node()->status();
  std::uint64_t own_bytes = status.log.bytes;
  for (const SnapshotInfo& each : group.node()->snapshots())
    own_bytes += each.bytes;
  if (offer.bytes <= own_bytes || status.snapshot_bytes_wanted != 0) return true;
  return offer.bytes - own_bytes <= ledger_.room_to_grow();
}

bool GroupLoop::has_room_for(const SnapshotOffer& offer, GroupId id) {
  if (offer.bytes <= shared::SharedLog::max_chunk_bytes || receiving_.contains(id)) return true;
  for (auto each = receiving_.begin(); each != receiving_.end();)
    each = keeps_transfer_slot(each->first, each->second) ? std::next(each) : receiving_.erase(each);
  return receiving_.size() < max_receiving && receiving_.emplace(id, shared_.executor.now()).second;
}

// A transfer without progress loses its slot: the sender may be dead, and the group may have no leader to end the
// transfer.
bool GroupLoop::keeps_transfer_slot(GroupId id, IdleWatch& transfer) const {
  const HostedGroup* const group = find_in(groups_, id);
  if (group == nullptr || group->raft() == nullptr) return false;
  const NodeStatus status = group->node()->status();
  const Duration idle = transfer.idle_time(status.snapshot_bytes_received, shared_.executor.now());
  return status.snapshot_bytes_wanted != 0 && idle < 2 * options_.election_timeout;
}

void GroupLoop::on_notes(NodeId host, const HostHeartbeat& heartbeat) {
  for (const GroupId id : heartbeat.wake) {
    if (HostedGroup* const group = find_in(groups_, id)) notices_.on_wake_note(group->notice_history());
  }
  quiescence_.on_notes(host, heartbeat);
}

void GroupLoop::on_host_gone(NodeId host) {
  links_.set_up(host, false);
  quiescence_.on_host_gone(host);
}

void GroupLoop::on_host_back(NodeId host) {
  links_.set_up(host, true);
  quiescence_.on_host_back(host);
}

// Returns a completion for the host's executor. `done` stays on this loop, and is destroyed if the parent is removed.
Completion<SplitOutcome> GroupLoop::hold(GroupId parent, Completion<SplitOutcome> done) {
  const auto delivery = deliveries_[parent] = std::make_shared<Delivery>(Delivery{{}, std::move(done)});
  return [this, parent, weak = std::weak_ptr(delivery)](Result<SplitOutcome> result) {
    bridge_.to_loop.send([this, parent, weak, result = std::move(result)] {
      const auto waiting = weak.lock();
      if (waiting == nullptr) return;
      deliveries_.erase(parent);
      if (groups_.at(parent)->node() != nullptr) waiting->done(result);
    });
  };
}

void GroupLoop::ask_to_split(GroupId parent, const Origin& child, Completion<SplitOutcome> done) {
  bridge_.to_host.send([&owner = owner_, child, resume = hold(parent, std::move(done))]() mutable {
    owner.before_split(child, std::move(resume));
  });
}

void GroupLoop::look_up_split(GroupId parent, const Origin& child) {
  bridge_.to_host.send([this, parent, id = child.group, created = child.created] {
    bridge_.to_loop.send([this, parent, created, facts = owner_.facts_of_split(id, created)] {
      if (HostedGroup* const group = find_in(groups_, parent)) group->on_split_outcome(created, facts);
    });
  });
}

// The child's state stays on this loop, and the host reads it across the bridge.
void GroupLoop::deliver(GroupId parent, const Origin& child, const Birth& birth, Result<InitialState> state,
                        Completion<SplitOutcome> done) {
  Completion<SplitOutcome> resume = hold(parent, std::move(done));
  if (auto* const source = state ? std::get_if<std::unique_ptr<SnapshotSource>>(&*state) : nullptr)
    *source = make_bridged_source(bridge_, deliveries_.at(parent)->state = std::move(*source));
  AppliedSplit split{groups_.at(parent)->label().since, child, birth, std::move(state),
                     groups_.at(parent)->is_trusted()};
  bridge_.to_host.send([&owner = owner_, split = std::move(split), resume = std::move(resume)]() mutable {
    owner.on_split(std::move(split), std::move(resume));
  });
}

void GroupLoop::on_event(HostedGroup& group, const NodeEvent& event) {
  balancer_.set_leading(group.id(), group.leads());
  release_watch_.look(group);
  quiescence_.visit_soon(group.id());
  if (std::holds_alternative<NodeFailed>(event)) {
    links_.lapse();
    rebuilder_.look(group);
  }
  // A child's replica that was too late for the split has no state yet, and has lost none.
  const auto* repair = std::get_if<RepairStarted>(&event);
  if (repair != nullptr && repair->error.code == ErrorCode::compacted && group.label().birth != Birth()) return;
  const auto* warning = std::get_if<OptionsWarning>(&event);
  if ((!is_error(event) && warning == nullptr) || ++lines_ > max_lines_per_tick) return;
  // The node mistakes the pause of a split for a stall of its machine.
  if (warning != nullptr && warning->machine_hung && is_paused(group.id()))
    return warn(fmt::format("group {} {}", group.id().value(), HostedGroup::pause_of_split));
  warn(fmt::format("group {}: {} ({})", group.id().value(), event_sentence(event), event_name(event)));
}

// A group gets less of the connections, the disk and a turn than a Replica has, so that a busy one leaves room for the
// others.
NodeOptions GroupLoop::node_options() {
  NodeOptions node{.raft = {.id = NodeId(options_.id),
                            .seed = random_.next(),
                            .election_timeout = options_.election_timeout,
                            .heartbeat_interval = heartbeat_interval_of_groups(options_)}};
  // The entries in flight when a follower's disk becomes full must fit into that follower's reserve.
  node.raft.max_append_bytes = std::min<std::size_t>(256u << 10, options_.segment_bytes / 8);
  constexpr std::size_t for_a_split = 64u << 10;
  node.raft.max_uncommitted_bytes =
      BudgetedLog::max_backlog(options_.segment_bytes) + node.raft.max_entry_bytes + for_a_split;
  node.raft.max_inflight_bytes = 2u << 20;
  node.raft.log_cache_bytes = 1u << 20;
  node.max_forwarded_bytes = node.raft.max_entry_bytes + (1u << 20);
  node.max_apply_bytes = 256u << 10;
  node.max_apply_entries = 512;
  node.max_machine_stall = options_.max_machine_stall;
  node.min_free_bytes = ledger_.mark_of(SpaceUse::command);
  node.internal.max_automatic_format = format_.level();
  node.internal.shares_space = true;
  node.release = hash_of_release(options_.release);
  node.hold_differing_release = options_.hold_differing_release && !has_accepted_release_;
  if (shared_.acceptance.is_given()) node.accept_results_up_to = Index(std::numeric_limits<std::uint64_t>::max());
  return node;
}

std::uint64_t GroupLoop::share_of_log() const {
  const std::uint64_t groups = std::max<std::size_t>(groups_.size() * options_.threads, 1);
  return std::min<std::uint64_t>(options_.log_bytes / groups, 64u << 20);
}

void GroupLoop::stop() {
  closing_.stop();
  if (replay_ != nullptr) replay_->stop();
  for (const auto& [id, work] : kept_work_)
    work->close();
  for (const auto& [id, group] : groups_)
    group->stop({ErrorCode::stopping, "this host is closed"});
}

void GroupLoop::retire_replays() {
  for (auto& ended : std::exchange(ended_replays_, {}))
    CopyReplay::retire(std::move(ended), retired_);
}

void GroupLoop::release() {
  retired_.begin_close();
  next_hurry_.cancel();
  deliveries_.clear();
  ended_replays_.push_back(std::move(replay_));
  retire_replays();
  for (const auto& [id, group] : groups_) {
    quiescence_.remove(id);
    disk_replicas_.remove(id);
    HostedGroup::retire(group, retired_);
  }
  by_id_.clear();
  groups_.clear();
  unpublished_.clear();
}

}  // namespace keel::multi
