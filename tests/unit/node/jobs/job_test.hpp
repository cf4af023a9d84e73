#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "keel/wire/frame.hpp"
#include "manual_parts.hpp"
#include "node/jobs.hpp"
#include "node/members/redundancy.hpp"
#include "node/restore.hpp"
#include "node/storage/repair.hpp"
#include "test_executor.hpp"

namespace keel::test {

using namespace std::chrono_literals;
using Numbers = std::vector<std::uint64_t>;

inline std::unexpected<Error> failure(ErrorCode code) { return fail(code, "planned by the test"); }
inline Error error_of(ErrorCode code) { return failure(code).error(); }

// What a caller was told.
template <class T>
struct Answers {
  [[nodiscard]] Completion<T> take() {
    return [this](Result<T> result) { all.push_back(std::move(result)); };
  }
  [[nodiscard]] bool none() const { return all.empty(); }
  [[nodiscard]] bool succeeded() const { return all.size() == 1 && all.front(); }
  [[nodiscard]] bool failed(ErrorCode code) const {
    return all.size() == 1 && !all.front() && all.front().error().code == code;
  }

  std::vector<Result<T>> all;
};

// Has all jobs of a node, but runs no turns: a job works only when the test calls it.
class IdleRuntime final : public Runtime {
 public:
  IdleRuntime(NodeOptions options, Pilot pilot, Executor& executor, Raft raft, FoundAtStart found)
      : Runtime(std::move(options), executor, std::move(raft)), jobs_(*this, pilot, std::move(found)) {}

  [[nodiscard]] Jobs& jobs() { return jobs_; }
  void request_turn() override { is_woken_ = true; }
  // Whether a job has asked for a turn since the last call.
  bool take_wake() { return std::exchange(is_woken_, false); }

 private:
  void end_work(const Error& why, ErrorCode /*waiting*/) override {
    jobs_.halt();
    jobs_.end_other_calls(why, why);
  }
  void hand_over_at_once() override { jobs_.hand_over.hand_over_at_once(); }

  Jobs jobs_;
  bool is_woken_ = false;
};

// What node 1 has when it starts.
struct AtStart {
  std::uint64_t last = 1;     // the entries after the genesis are commands of term 2
  std::uint64_t applied = 0;  // by the state machine
  Numbers snapshots = {};
  std::uint64_t base = 0;  // of the log
  std::uint64_t members = 3;
  bool has_gate = false;
  bool has_store = true;  // for snapshots
  std::uint32_t version = 1;
  LogPosition acknowledged = {};
  LogEnd end = LogEnd::certain;
};

// Node 1 of a cluster whose other members the test plays; node 2 leads term 2. The election timeout is a second, but node 1
// campaigns only in `lead`.
class JobTest : public testing::Test, private Observer {
 protected:
  static constexpr std::uint64_t snapshot_bytes = 100;
  static constexpr std::uint64_t snapshot_checksum = 7;

  void start(const AtStart& at = {}) {
    std::vector<Member> members;
    for (std::uint64_t id = 1; id <= at.members; ++id)
      members.push_back({.id = NodeId(id), .address = "host:" + std::to_string(id)});
    genesis = std::make_shared<const Genesis>(make_genesis("test", members));
    WriteBatch batch;
    batch.hard_state = HardState{Term(2), nobody};
    batch.entries = {framed({Index(1), Term(1), EntryKind::genesis, encode(*genesis)})};
    for (std::uint64_t index = 2; index <= at.last; ++index)
      batch.entries.push_back(entry(index));
    if (at.base != 0) batch.compact_to = snapshot(at.base).base;
    log.image.apply(batch);
    Recovered recovered = log.image.recovered();
    recovered.acknowledged = std::max(recovered.acknowledged, at.acknowledged);
    if (at.end != LogEnd::certain) recovered.doubt = {at.end, Term(2)};

    FoundAtStart found{notes, {}, Index(at.applied), {}, at.version};
    found.timed = std::make_shared<TimerMachine>(machine, nullptr);
    (void)found.timed->applied();
    for (const std::uint64_t index : at.snapshots)
      found.snapshots.push_back(snapshot(index));
    const Pilot pilot{.transport = transport,
                      .log = log,
                      .machine = machine,  // without the timers, which read the beginning of a snapshot first
                      .snapshots = at.has_store ? &store : nullptr,
                      .gate = at.has_gate ? &user_gate : nullptr};
    executor.advance(1h);
    node = std::make_shared<IdleRuntime>(options, pilot, executor, Raft::make(options.raft, recovered, now()).value(),
                                         std::move(found));
    node->events().add(*this);
    if (knows_time) jobs().clock.start(log, {Index(1), Index(0)}, {}, node->alive());
    ASSERT_TRUE(jobs().gate.start(jobs().exchange, jobs().snapshot_set.newest()));
    settle();
  }

  [[nodiscard]] Jobs& jobs() { return node->jobs(); }
  [[nodiscard]] Raft& raft() { return node->raft(); }
  [[nodiscard]] Instant now() const { return executor.now(); }
  [[nodiscard]] std::uint64_t last() { return raft().log().last().index.value(); }
  void fail_node() { node->fail_node(error_of(ErrorCode::failed), ErrorCode::failed); }
  void fail_machine() { jobs().state.stop_as_failed(Index(1), error_of(ErrorCode::failed)); }

  [[nodiscard]] Entry framed(Entry entry, const Envelope& envelope = {}) const {
    wire::set_envelope(entry.payload, envelope);
    wire::frame(entry, genesis->cluster_id(), GroupId());
    return entry;
  }
  [[nodiscard]] Entry entry(std::uint64_t index, EntryKind kind = EntryKind::command, std::uint64_t term = 2) const {
    return framed({Index(index), Term(term), kind, Payload::copy_of(Bytes(1))});
  }
  [[nodiscard]] SnapshotInfo snapshot(std::uint64_t index) const {
    return {
        {{Term(2), Index(index)}, {}, genesis, {genesis, &genesis->configuration}}, snapshot_bytes, snapshot_checksum};
  }
  [[nodiscard]] Numbers stored() {
    Numbers indexes;
    for (const SnapshotInfo& each : jobs().snapshot_set.stored())
      indexes.push_back(each.base.position.index.value());
    return indexes;
  }

  // Carries out Raft's output, completes the log's writes, and delivers messages, events and results.
  void settle() {
    do {
      node->guard([this] { jobs().output.carry_out(); });
      while (!holds_writes && writes_done < log.writes.size())
        log.writes[writes_done++].done({});
    } while (node->runs() && raft().has_output());
    jobs().messenger.send_queued();
    jobs().outbox.flush();
    jobs().end_turn();
    node->events().deliver_all();
    node->completions().run_all();
  }
  template <class Job>
  void run(Job& job) {
    job.run();
    settle();
  }
  void pass(Duration time) {
    executor.advance(time);
    raft().delay_campaign(now() + 1h);
    raft().advance(now());
    settle();
  }

  // Raft gets this message, in its present term.
  void hear(MessageBody body, std::uint64_t from = 2) {
    raft().receive({GroupId(), NodeId(from), NodeId(1), raft().term(), std::move(body)});
    settle();
  }
  void follow(std::uint64_t leader, std::uint64_t term) {
    raft().receive({GroupId(), NodeId(leader), NodeId(1), Term(term), Heartbeat{}});
    settle();
  }
  void commit(std::uint64_t index) { hear(Heartbeat{.commit = Index(index)}); }
  void append(EntryKind kind = EntryKind::command) {
    const Entry next = kind == EntryKind::check
                           ? framed({Index(last() + 1), raft().term(), kind, Payload::with_size(0)})
                           : entry(last() + 1, kind, raft().term().value());
    hear(AppendRequest{raft().log().last(), {}, {next}});
  }
  // Appends a changed configuration.
  void configure(const std::function<void(Configuration&)>& change) {
    Configuration next = *raft().configurations().current();
    change(next);
    hear(AppendRequest{
        raft().log().last(), {}, {framed({Index(last() + 1), raft().term(), EntryKind::configuration, encode(next)})}});
  }
  void raise_level() {
    configure([](Configuration& next) { next.format_level = format_with_directories; });
  }
  // Applies what is committed, and completes the reads of the log that this takes.
  void apply() {
    for (std::size_t answered = log.reads.size();; ++answered) {
      jobs().machine_feed.apply();
      settle();
      if (answered == log.reads.size()) return;
      log.answer(log.reads[answered]);
    }
  }
  void apply(std::uint64_t index) {
    commit(index);
    apply();
  }
  void win_election() {
    raft().expire(Timer::election);
    settle();
    if (raft().role() != RoleName::leader) hear(VoteReply{.granted = true});
    ASSERT_TRUE(raft().role() == RoleName::leader);
  }
  void acknowledge(std::uint64_t peer) {
    hear(AppendReply{.accepted = true, .index = Index(last()), .hint = {}}, peer);
  }
  // Node 2 has acknowledged the whole log afterwards, and it is applied.
  void lead() {
    win_election();
    acknowledge(2);
    apply();
  }
  void finish_save() {
    ManualSnapshots::Save& save = store.saves.back();
    save.done(SnapshotInfo{save.base, snapshot_bytes, snapshot_checksum});
    settle();
  }

  // A message of a peer whose directory is its id times 10, in its first start.
  [[nodiscard]] PeerMessage from(std::uint64_t peer, Messenger::Body body = Introduction{}) const {
    return {GroupId(), NodeId(peer), NodeId(1), std::move(body),
            Sender{genesis->cluster_id(), Incarnation(10 * peer), {1, 1}, {}, {}}};
  }
  [[nodiscard]] PeerMessage protocol(std::uint64_t peer, MessageBody body) {
    return from(peer, Message{GroupId(), NodeId(peer), NodeId(1), raft().term(), std::move(body)});
  }
  void report(std::uint64_t peer, const MachineFacts& facts) {
    jobs().checker.handle_report(NodeId(peer), from(peer).sender, {.number = ++reports_sent, .facts = facts});
  }

  // The messages of this type that have left.
  template <class Body>
  [[nodiscard]] std::vector<Body> sent() {
    settle();
    std::vector<Body> bodies;
    for (const PeerMessage& message : transport.sent) {
      if (const auto* body = std::get_if<Body>(&message.body)) bodies.push_back(*body);
    }
    return bodies;
  }
  template <class Body>
  [[nodiscard]] Numbers receivers_of() {
    settle();
    Numbers ids;
    for (const PeerMessage& message : transport.sent) {
      if (std::holds_alternative<Body>(message.body)) ids.push_back(message.to.value());
    }
    return ids;
  }
  // The number of events of this type.
  template <class What>
  [[nodiscard]] int told() {
    settle();
    int count = 0;
    for (const NodeEvent& event : events)
      count += std::holds_alternative<What>(event) ? 1 : 0;
    return count;
  }
  [[nodiscard]] std::uint64_t rejected(RejectReason reason) const {
    return node->events().rejected()[static_cast<std::size_t>(reason)];
  }

  // Whether the job asks the node for a turn after exactly `time`, does its work in that turn and no earlier, and then names no
  // moment that has passed.
  template <class Job>
  testing::AssertionResult works_after(Job& job, Duration time, const std::function<bool()>& has_worked) {
    if (job.next_deadline() != now() + time) return testing::AssertionFailure() << "it names another deadline";
    if (jobs().next_deadline().value_or(Instant::max()) > now() + time)
      return testing::AssertionFailure() << "the node does not know the deadline";
    pass(time - 1ms);
    run(job);
    if (has_worked()) return testing::AssertionFailure() << "it has worked too early";
    pass(1ms);
    run(job);
    if (!has_worked()) return testing::AssertionFailure() << "it has not worked";
    if (job.next_deadline().value_or(Instant::max()) <= now())
      return testing::AssertionFailure() << "it names a moment that has passed";
    return testing::AssertionSuccess();
  }

  // Change these before `start`.
  NodeOptions options{
      .raft = {.id = NodeId(1), .seed = 5, .pre_vote = false, .check_quorum = false, .stickiness = false}};
  Notes notes;
  bool knows_time = true;

  bool holds_writes = false;
  std::size_t writes_done = 0;
  std::uint64_t reports_sent = 0;
  std::vector<NodeEvent> events;
  TestExecutor executor;
  ManualLog log;
  ManualSnapshots store;
  ManualMachine machine;
  ManualGate user_gate;
  ManualTransport transport;
  std::shared_ptr<const Genesis> genesis;
  std::shared_ptr<IdleRuntime> node;

 private:
  void on_event(const Event& event) override { events.push_back(event.what); }
};

}  // namespace keel::test
