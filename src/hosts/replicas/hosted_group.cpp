#include "hosts/replicas/hosted_group.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "client/groups/range_protocol.hpp"
#include "client/groups/span_protocol.hpp"
#include "client/node_source.hpp"
#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "hosts/ports/span_service.hpp"
#include "keel/port/call_options.hpp"
#include "runtime/machine/stack.hpp"

namespace keel::multi {
namespace {

Error not_started() { return {ErrorCode::no_leader, "this replica has not started yet"}; }

}  // namespace

Result<std::unique_ptr<StateMachine>> make_machine_for(const Label& label, bool is_copy, const HostOptions& options,
                                                       RangeLane* lane) {
  GroupInfo info = label.origin.info();
  info.is_copy = is_copy;
  if (!label.origin.range) return make_own_machine(options, info);
  if (lane == nullptr) return fail(ErrorCode::invalid, "this group is a range, and HostOptions::ranges is empty");
  const GroupId stored_as(is_copy ? RangeStore::first_copy + info.id : info.id);
  return std::make_unique<RangeMachine>(*lane, stored_as, label.since, *label.origin.range);
}

// The deleter posts twice, because tasks that were posted earlier may post further tasks that use the replica.
std::shared_ptr<HostedGroup> HostedGroup::make(const Shared& shared, Label label, std::shared_ptr<GroupStores> stores) {
  return {new HostedGroup(shared, std::move(label), std::move(stores)),
          [&executor = shared.executor](HostedGroup* group) {
            executor.post([&executor, last = std::unique_ptr<HostedGroup>(group)]() mutable {
              executor.post([last = std::move(last)] {});
            });
          }};
}

client::ConsumerHub& HostedGroup::consumers() {
  const std::scoped_lock lock(mutex_);
  if (consumers_ != nullptr) return *consumers_;
  consumers_ = std::make_shared<client::ConsumerHub>(shared_.executor, [this] {
    return std::make_unique<client::NodeSource>(*node_, split_head_bytes, judge_of_splits(),
                                                [this] { follow_mark_.renew(*node_); });
  });
  return *consumers_;
}

client::NodeSource::JudgeSplit HostedGroup::judge_of_splits() {
  if (!is_range()) return {};
  return [this](ByteView entry, SplitJudge::Verdict done) { judge_.judge(entry, std::move(done)); };
}

Duration HostedGroup::merge_after() const {
  const bool may_be_merged = is_range() && shared_.options.ranges && id().value() > client::first_automatic_id;
  return may_be_merged ? shared_.options.ranges->merge_after : Duration();
}

Result<CallQueue*> HostedGroup::calls() {
  const State state = state_;
  if (state == State::stopped) return std::unexpected(why_stopped_);
  if (state == State::waiting) calls_.post([this] { start(); });
  return &calls_;
}

Consumer HostedGroup::follow(Index from, FollowOptions options) {
  if (is_waiting()) shared_.executor.post([this] { start(); });
  return consumers().follow_group(id(), from, std::move(options));
}

std::shared_ptr<LeaderWork> HostedGroup::leader_work() {
  const std::scoped_lock lock(mutex_);
  if (leader_work_ != nullptr) return leader_work_;
  leader_work_ = std::make_shared<LeaderWork>(shared_.executor, shared_.log);
  shared_.executor.post([this, work = leader_work_] {
    start();
    node() == nullptr ? work->close() : work->serve(*node_);
  });
  return leader_work_;
}

std::shared_ptr<LeaderWork> HostedGroup::take_leader_work() {
  if (node() == nullptr) return nullptr;
  std::unique_lock lock(mutex_);
  std::shared_ptr<LeaderWork> work = std::exchange(leader_work_, nullptr);
  lock.unlock();
  if (work != nullptr) work->detach();
  return work;
}

void HostedGroup::adopt_leader_work(const std::shared_ptr<LeaderWork>& work) {
  std::unique_lock lock(mutex_);
  const bool has_own = leader_work_ != nullptr;
  if (!has_own) leader_work_ = work;
  lock.unlock();
  has_own ? work->close() : work->serve(*node_);
}

client::Service& HostedGroup::service() {
  if (service_ != nullptr) return *service_;
  client::Service::AnswerQuery answer;
  if (!is_range() && shared_.options.answer)
    answer = [this](std::string_view query) { return shared_.options.answer(info_, machine_->own(), query); };
  if (is_range())
    answer = [&ranges = *shared_.options.ranges](std::string_view query) {
      return RangeQuery::current().answer(ranges, query);
    };
  service_ = std::make_unique<client::Service>(*node_, *machine_, shared_.executor, std::move(answer), split_head_bytes,
                                               judge_of_splits());
  return *service_;
}

// An import that its first host still leads alone may have been aborted, so it must not answer reads either.
void HostedGroup::handle(client::Request request, Completion<client::Answer> done) {
  if (const auto too_few = log_ ? log_->check_voters() : std::nullopt)
    return done(client::Answer{request.id, nobody, {}, too_few->code, too_few->message});
  if (request.kind == client::RequestKind::follow && !client::is_extended(request)) follow_mark_.renew(*node_);
  if (request.kind == client::RequestKind::read && client::is_extended(request))
    return serve_span(service(), is_range() ? &*shared_.options.ranges : nullptr, std::move(request), std::move(done));
  if (!is_range() || request.kind != client::RequestKind::command)
    return service().handle(std::move(request), std::move(done));
  service().handle(std::move(request), [done = std::move(done)](client::Answer answer) mutable {
    if (answer.error == ErrorCode::reply_lost)
      return done(client::Answer{answer.id, answer.leader, {}, lost_range_reply().code, lost_range_reply().message});
    if (answer.error) return done(std::move(answer));
    auto reply = decode_range_reply(std::move(answer.body));
    if (!reply) return done(client::Answer{answer.id, answer.leader, {}, reply.error().code, reply.error().message});
    answer.body = std::move(*reply);
    done(std::move(answer));
  });
}

Completion<Applied> HostedGroup::decoding_reply(Completion<Applied> done) const {
  if (!is_range() || !done) return done;
  return [done = std::move(done)](Result<Applied> applied) mutable {
    if (!applied && applied.error().code == ErrorCode::reply_lost) return done(std::unexpected(lost_range_reply()));
    if (!applied) return done(std::move(applied));
    auto reply = decode_range_reply(std::move(applied->reply));
    done(reply ? Result<Applied>(Applied{std::move(*reply), applied->position, std::move(applied->context)})
               : std::unexpected(std::move(reply).error()));
  };
}

void HostedGroup::query(CallQueue& calls, const ReadOptions& options,
                        std::move_only_function<void(const StateMachine&)> query, Completion<void> done) {
  if (!is_range())
    return calls.query(
        options, [this, query = std::move(query)](ReadPoint) mutable { query(machine_->own()); }, std::move(done));
  const auto status = std::make_shared<Result<void>>();
  auto run = [status, query = std::move(query)](ReadPoint) mutable {
    const RangeQuery& reader = RangeQuery::current();
    query(reader);
    *status = reader.status();
  };
  calls.query(options, std::move(run),
              [status, done = std::move(done)](const Result<void>& ran) mutable { done(ran ? *status : ran); });
}

void HostedGroup::start() {
  if (!is_waiting()) return;
  unpublish();
  const Result<void> started = start_node();
  if (!is_waiting()) return;  // the machine has closed the host
  if (!started) {
    stop({ErrorCode::stopping,
          fmt::format("group {} has not started on this host: {}", id().value(), started.error().message)});
    return shared_.listener.on_event(*this, NodeFailed{started.error()});
  }
  calls_.serve(*node_, has_sessions(*machine_));
  calls_.run_queries_on(*machine_);
  calls_.after_each_batch([&turns = shared_.turns] { turns.run_newest(); });
  state_ = State::running;
  shared_.listener.on_started(*this);
}

// The label is written before anything else, and stays. So an empty log has never had a vote.
Result<void> HostedGroup::start_node() {
  KEEL_ASSIGN(auto own, make_machine_for(label_, false, shared_.options, shared_.ranges));
  machine_ = SplitMachine::make(std::move(own), shared_.options, id(), shared_.listener, shared_.executor, shared_.log);
  records_results_ = machine_->records_results();
  const bool is_new = stores_->is_new;
  NodeOptions options = shared_.listener.node_options();
  options.raft.group = id();
  options.internal.asks_to_join = !label_.is_founder();
  options.internal.outlasts_refusals = !label_.is_founder();
  options.start = !label_.is_founder() ? Start::existing : is_new ? Start::new_cluster : Start::join_or_found;
  options.snapshot_policy = [this](const SnapshotSituation& now) { return is_worth_a_snapshot(now); };
  // A check reads the whole state from the disk, so the groups take turns.
  if (machine_->flushable() != nullptr) {
    options.check_interval = std::chrono::minutes(60 + (options.raft.seed.drawn % 60));
    stores_->snapshots.set_temporary();
    // A stuck machine flushes nothing, so only this bounds its log: see LogRelief.
    options.snapshot_log_bytes =
        std::clamp<std::uint64_t>(shared_.options.log_bytes, 128u << 10, options.snapshot_log_bytes);
  }
  LogStore* log = &stores_->log;
  SnapshotStore* snapshots = &stores_->snapshots;
  if (!shared_.bridge.to_host.is_direct()) {
    log = (bridged_log_ = std::make_unique<BridgedLog>(shared_.bridge, shared_.ledger, stores_)).get();
    snapshots = (bridged_snapshots_ = std::make_unique<BridgedSnapshots>(shared_.bridge, stores_)).get();
  }
  BudgetedLog& budgeted = log_.emplace(*log, shared_.ledger, shared_.peer_space, machine_->flushable() != nullptr);
  if (label_.needs_other_voters) budgeted.need_other_voters();
  const Pilot pilot{
      .transport = shared_.transport, .log = budgeted, .machine = *machine_, .snapshots = snapshots, .observer = this};
  const auto first_start = label_.is_founder() ? Node::bootstrap : Node::join;
  auto node = is_new ? first_start(genesis_of_group(label_.origin, shared_.cluster), options, pilot, shared_.executor)
                     : Node::start(options, pilot, shared_.executor);
  stores_->contents.reset();
  if (!node) return std::unexpected(std::move(node).error());
  node_ = std::move(*node);
  raft_ = &node_->raft();
  shared_node_.emplace(*node_, shared_.turns, shared_.transport, budgeted,
                       HostMemory{&budgeted, log, machine_->addresses(), {this, &machine_}});
  NodeInternals::advise_accepting_with(*node_, shared_.acceptance.next_number());
  if (first_entry_of_child() != Index()) shared_node_->inherit_hold(first_entry_of_child());
  budgeted.serve(*raft_);
  notice_history_.last = raft_->log().last().index;
  return {};
}

Index HostedGroup::first_entry_of_child() const {
  const bool is_child = is_range() && label_.origin.parent != GroupId() && label_.birth != Birth();
  return is_child ? label_.birth.position.index.next() : Index();
}

void HostedGroup::set_awaited(bool is_awaited) {
  if (node() == nullptr) return;
  is_awaited_ = is_awaited;
  shared_node_->inherit_hold(is_awaited ? first_entry_of_child() : Index());
}

void HostedGroup::repair(const shared::SharedLog::Loss& loss) {
  if (node() == nullptr) return;
  if (loss.snapshot != Index()) return shared_node_->repair_snapshot(loss.snapshot, loss.position);
  shared_node_->repair_entry(Index(loss.position));
}

bool HostedGroup::is_worth_a_snapshot(const SnapshotSituation& now) {
  // A smaller snapshot from here may be what lets full peers catch up.
  const Pressure pressure = log_->is_majority_full() ? Pressure::full : shared_.ledger.pressure();
  const std::uint64_t least_bytes = pressure >= Pressure::critical ? 2u << 10 : 16u << 10;
  const std::uint64_t enough = pressure >= Pressure::high
                                   ? now.snapshot_bytes / 2
                                   : std::max(now.snapshot_bytes, shared_.listener.share_of_log());
  if (now.log_bytes >= std::max(least_bytes, enough)) return true;
  // After a split, a snapshot saves a restart from replaying the split, which could need the catalogue. It also begins
  // to free the space of the child's keys.
  return std::exchange(saved_split_, machine_->split_at()) != machine_->split_at();
}

void HostedGroup::close_leader_work() {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<LeaderWork> work = leader_work_;
  lock.unlock();
  if (work != nullptr) work->close();
}

void HostedGroup::begin_closing() {
  calls_.close();
  close_leader_work();
}

void HostedGroup::stop(Error why) {
  if (state_ == State::stopped) return;
  why_stopped_ = std::move(why);
  state_ = State::stopped;
  seems_to_lead_ = false;
  unpublish();
  close_leader_work();
  calls_.stop();
  has_open_batch_ = shared_node_ && shared_node_->is_applying() && !shared_.listener.is_paused(id());
  was_hung_ = shared_node_ && shared_node_->machine_fault() == MachineFault::hung;
  judge_.stop();
  follow_mark_.stop();
  if (node_ != nullptr) node_->stop();
  consumers().stop();
}

bool HostedGroup::has_trusted_majority() const {
  const std::map<NodeId, Fitness> reports = node_->status().peer_fitness;
  return raft_->cluster().is_quorum([&](NodeId id) {
    return id == raft_->options().id || (reports.contains(id) && reports.at(id) > Fitness::loading);
  });
}

// Replicas that are still comparing their states would refuse the split, so it waits for their reports.
Result<void> HostedGroup::propose_split(const Origin& child) {
  if (!leads() || machine_->last_split() >= child.created || proposed_split_ == child.created) return {};
  const auto why = node_->status().not_ready;
  const bool is_full_range = why && why->code == ErrorCode::overloaded && is_range();  // its split needs no space
  if (why && !is_full_range) return std::unexpected(*why);
  if (child.is_merge() && is_followed()) return fail(ErrorCode::conflict, "a consumer follows one of the ranges");
  if (records_results_ && !has_trusted_majority()) {
    node_->wake();
    node_->expire(Timer::heartbeat);
    return {};
  }
  const std::string entry = encode_record(child);
  if (auto no_space = is_range() ? shared_node_->check_space_for_split(bytes_in(entry)) : std::nullopt)
    return std::unexpected(std::move(*no_space));
  proposed_split_ = child.created;
  node_->submit(bytes_in(entry), {.kind = EntryKind::split, .timeout = CallOptions().timeout},
                [this](const Result<Applied>&) { proposed_split_ = {}; });
  return {};
}

void HostedGroup::retire(const std::shared_ptr<HostedGroup>& group, RetiredMachines& retired) {
  retired.add({group->id(), group->machine_, group->has_open_batch_, [group] { group->release(); }, group->was_hung_});
}

const std::shared_ptr<HostedGroup>& HostedGroup::newest(const std::shared_ptr<HostedGroup>& group) {
  const std::shared_ptr<HostedGroup>* found = &group;
  while ((*found)->has_successor_)
    found = &(*found)->successor_;
  return *found;
}

void HostedGroup::set_successor(std::shared_ptr<HostedGroup> successor) {
  KEEL_ASSERT(!has_successor_, "a replica is replaced only once");
  successor_ = std::move(successor);
  has_successor_ = true;
}

void HostedGroup::release() {
  shared_node_.reset();
  node_.reset();
  service_.reset();
  bridged_snapshots_.reset();
  bridged_log_.reset();
  stores_.reset();
  machine_.reset();
}

std::optional<Error> HostedGroup::problem() const {
  if (is_waiting()) return not_started();
  if (node() == nullptr) return why_stopped_;
  if (auto too_few = log_ ? log_->check_voters() : std::nullopt) return too_few;
  const NodeStatus status = node_->status();
  // The node mistakes the pause of a split for a stall of its machine.
  if (status.readiness == Readiness::machine_hung && shared_.listener.is_paused(id()))
    return Error{status.not_ready->code, fmt::format("the group {}", pause_of_split)};
  if (status.not_ready || !status.check || status.check->outcome != CheckOutcome::differ) return status.not_ready;
  return Error{ErrorCode::failed, fmt::format("the states differ at entry {}: verify this group to see where",
                                              status.check->index.value())};
}

void HostedGroup::unpublish() {
  if (std::exchange(is_published_, false)) shared_.listener.on_state_changed(*this);
}

bool HostedGroup::publish() {
  const Raft* const raft = this->raft();
  const bool is_asleep = raft != nullptr && raft->is_asleep();
  ReplicaState now{raft == nullptr ? nobody : raft->leader(), leads(), is_asleep, problem()};
  now.was_merged = raft != nullptr && is_range() && machine_->range()->was_merged();
  if (raft != nullptr && is_range() && !now.was_merged) now.range_end = machine_->range()->owned().end;
  is_published_ = is_asleep && !now.problem;
  const std::scoped_lock lock(mutex_);
  published_ = std::move(now);
  return is_published_;
}

ReplicaState HostedGroup::published() const {
  const std::scoped_lock lock(mutex_);
  return published_ ? *published_ : ReplicaState{.problem = not_started()};
}

// One founder campaigns as soon as it has met a majority. The group's id selects that founder, which spreads the
// leaders over the hosts.
void HostedGroup::expedite_first_election() {
  const Raft* const raft = this->raft();
  if (raft == nullptr || raft->leader() != nobody || !label_.is_founder()) return;
  const Hosts& founders = label_.origin.founders;
  const bool is_first = raft->term() == std::max(Term(1), label_.birth.position.term) &&
                        raft->log().last().index == std::max(Index(1), label_.birth.position.index);
  if (is_first && founders[id().value() % founders.size()] == raft->options().id &&
      node_->status().peers_met >= founders.size() / 2)
    node_->expire(Timer::election);
}

void HostedGroup::on_event(const Event& event) {
  if (const auto* of_raft = std::get_if<RaftEvent>(&event.what);
      of_raft != nullptr && std::holds_alternative<ProtocolViolation>(*of_raft)) {
    may_be_last_copy_ = true;
    return;  // NodeFailed follows, with the same words
  }
  has_failed_ = has_failed_ || std::holds_alternative<NodeFailed>(event.what);
  seems_to_lead_ = leads();
  unpublish();
  shared_.listener.on_event(*this, event.what);
}

}  // namespace keel::multi
