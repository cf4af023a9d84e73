// `split` is in a base class of its own, because in StateMachine it would hide a program's own function of that common
// name.
#include "server/multi/split_machine.hpp"

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "node/state/call_machine.hpp"
#include "runtime/port/snapshot_beginning.hpp"
#include "server/group/stall_watch.hpp"
#include "stores/storage/snapshot/source_piece.hpp"

namespace keel::multi {
namespace {

// Can keep one snapshot of a state machine in memory, and roll the machine back to it. No completion runs once the node
// has stopped.
class CheckpointMachine final : public ForwardingMachine {
 public:
  using ForwardingMachine::ForwardingMachine;

  // Calls `then` as soon as no snapshot or digest is in progress.
  void after_readers(Task then);
  // Call this between two commands, and apply nothing until `then`. If the machine gives no snapshot, only `roll_back`
  // says so.
  void take_checkpoint(Task then);
  // `roll_back` and `drop_checkpoint` both consume the checkpoint. `index` is the last entry before the checkpoint.
  void roll_back(Index index, Completion<void> done);
  void drop_checkpoint() { checkpoint_.reset(); }

  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void compute_digest(Completion<StateDigest> done) override;
  void use_node_executor(Executor* executor) override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }

 private:
  struct Checkpoint {
    Task then;
    std::unique_ptr<SnapshotSource> source = {};  // null once the snapshot has been read
    Result<std::deque<std::string>> pieces = {};
  };

  void begin_reading();
  void read_more();
  void end_reading(const Result<void>& result);

  Executor* executor_ = nullptr;
  std::shared_ptr<Checkpoint> checkpoint_;
  std::shared_ptr<Task> waiting_;  // for the readers to end
  // Shared with each snapshot and digest in progress. A machine has one source at a time, and a restore would spoil a
  // digest.
  const std::shared_ptr<void> readers_ = std::make_shared<bool>();
};

constexpr Duration wait_for_readers = std::chrono::milliseconds(5);

class CountedSource final : public SnapshotSource {
 public:
  CountedSource(std::unique_ptr<SnapshotSource> source, std::shared_ptr<void> readers)
      : readers_(std::move(readers)), source_(std::move(source)) {}
  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    source_->read(max_bytes, std::move(done));
  }

 private:
  const std::shared_ptr<void> readers_;
  const std::unique_ptr<SnapshotSource> source_;
};

Result<std::unique_ptr<SnapshotSource>> CheckpointMachine::snapshot() {
  auto source = inner().snapshot();
  if (!source || *source == nullptr) return source;
  return std::make_unique<CountedSource>(std::move(*source), readers_);
}

void CheckpointMachine::compute_digest(Completion<StateDigest> done) {
  inner().compute_digest(
      [reader = std::shared_ptr<void>(readers_), done = std::move(done)](Result<StateDigest> digest) mutable {
        reader.reset();
        done(std::move(digest));
      });
}

// The machine may have stopped the node from inside a call, so the checkpoint stays.
void CheckpointMachine::use_node_executor(Executor* executor) {
  executor_ = executor;
  inner().use_node_executor(executor);
}

void CheckpointMachine::after_readers(Task then) {
  if (executor_ == nullptr) return;
  if (readers_.use_count() == 1) return then();
  waiting_ = std::make_shared<Task>(std::move(then));
  executor_->at(executor_->now() + wait_for_readers, [this, weak = std::weak_ptr(waiting_)] {
    if (!weak.expired()) after_readers(std::move(*std::exchange(waiting_, nullptr)));
  });
}

void CheckpointMachine::take_checkpoint(Task then) {
  checkpoint_ = std::make_shared<Checkpoint>(Checkpoint{std::move(then)});
  after_readers([this] { begin_reading(); });
}

void CheckpointMachine::begin_reading() {
  auto source = call_machine<std::unique_ptr<SnapshotSource>>([this] { return inner().snapshot(); });
  if (!source) return end_reading(std::unexpected(source.error()));
  checkpoint_->source = std::move(*source);
  read_more();
}

void CheckpointMachine::read_more() {
  if (executor_ == nullptr) return;
  const auto take = [this, weak = std::weak_ptr(checkpoint_)](const Result<std::vector<std::byte>>& piece) {
    if (weak.expired() || checkpoint_->source == nullptr) return;
    if (!piece) return end_reading(std::unexpected(piece.error()));
    if (piece->empty()) return end_reading({});
    checkpoint_->pieces->emplace_back(reinterpret_cast<const char*>(piece->data()), piece->size());
    read_more();
  };
  const auto begun = call_machine<void>([&] {
    read_piece(*executor_, *checkpoint_->source, source_piece_bytes, take);
    return Result<void>();
  });
  if (!begun) end_reading(begun);
}

void CheckpointMachine::end_reading(const Result<void>& result) {
  checkpoint_->source.reset();
  if (!result) checkpoint_->pieces = std::unexpected(result.error());
  if (executor_ != nullptr) std::exchange(checkpoint_->then, nullptr)();
}

void CheckpointMachine::roll_back(Index index, Completion<void> done) {
  const std::shared_ptr<Checkpoint> kept = std::exchange(checkpoint_, nullptr);
  if (kept == nullptr) return done(fail(ErrorCode::failed, "the earlier state was not kept"));
  if (!kept->pieces) return done(std::unexpected(kept->pieces.error()));
  auto source = make_snapshot_source([kept] {
    if (kept->pieces->empty()) return std::string();
    std::string next = std::move(kept->pieces->front());
    kept->pieces->pop_front();
    return next;
  });
  inner().restore(std::move(source), index, std::move(done));
}

using SnapshotPiece = std::vector<std::byte>;

std::unique_ptr<SnapshotSource> with_split_head(Index last_split, std::unique_ptr<SnapshotSource> rest) {
  SnapshotPiece head;
  ByteWriter(head).put(last_split);
  return prepend(std::move(head), std::move(rest));
}

}  // namespace

// Presents the child's state as a snapshot to the SessionMachine above, so that the child gets the session table too.
class SnapshotOverride final : public ForwardingMachine {
 public:
  using ForwardingMachine::ForwardingMachine;

  void set_next_snapshot(std::unique_ptr<SnapshotSource> child) { child_ = std::move(child); }
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    if (child_ != nullptr) return std::move(child_);
    return inner().snapshot();
  }

 private:
  std::unique_ptr<SnapshotSource> child_;
};

struct SplitMachine::Stack {
  Stack(std::unique_ptr<StateMachine> machine, const Executor& executor, const EventLog& log, GroupId group)
      : own(std::move(machine)), watch(*own, executor, log, group) {}

  std::unique_ptr<StateMachine> own;
  StallWatch watch;
  CheckpointMachine checkpoints{watch};
  SnapshotOverride source{checkpoints};
  std::optional<SessionMachine> sessions = {};

  StateMachine& top() { return sessions ? static_cast<StateMachine&>(*sessions) : source; }
};

struct SplitMachine::Batch {
  std::span<Command> left;
  Index up_to;
  Completion<Replies> done;
  Replies replies = {};
};

Result<std::unique_ptr<SplitMachine>> SplitMachine::make(const HostOptions& options, const GroupInfo& info,
                                                         SplitListener& split_listener, const Executor& executor,
                                                         const EventLog& log) {
  std::unique_ptr<StateMachine> own;
  try {
    own = options.make_machine(info);
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::failed, std::string("make_machine threw: ") + thrown.what());
  } catch (...) {
    return fail(ErrorCode::failed, "make_machine threw an unknown exception");
  }
  if (own == nullptr) return fail(ErrorCode::invalid, "make_machine has returned null");
  if (own->durable_part() != nullptr)
    return fail(ErrorCode::unsupported, "a group's state machine cannot be a DurableMachine, such as a database store");
  auto stack = std::make_unique<Stack>(std::move(own), executor, log, GroupId(info.id));
  stack->watch.start([&options] { return StallWatch::Timeouts{options.heartbeat_interval, options.election_timeout}; });
  if (options.sessions) stack->sessions.emplace(stack->source, *options.sessions);
  return std::unique_ptr<SplitMachine>(new SplitMachine(std::move(stack), GroupId(info.id), split_listener));
}

SplitMachine::SplitMachine(std::unique_ptr<Stack> stack, GroupId group, SplitListener& split_listener)
    : ForwardingMachine(stack->top()), stack_(std::move(stack)), group_(group), split_listener_(split_listener) {}

SplitMachine::~SplitMachine() = default;

const StateMachine& SplitMachine::own() const { return *stack_->own; }

// A ThreadedMachine would ask on its thread, beside the split.
bool SplitMachine::frees_space(ByteView command) const {
  return (threads_.empty() || !is_splitting_) && inner().frees_space(command);
}

Result<void> SplitMachine::check_splittable() const {
  if (dynamic_cast<const Splittable*>(&own()) == nullptr)
    return fail(ErrorCode::unsupported,
                "the group's state machine cannot be split: derive it from keel::Splittable too");
  if (!own().state_is_in_memory() || own().wants_appended() || has_sessions(own())) {
    return fail(ErrorCode::unsupported,
                "only a state machine in memory can be split, without speculation or a SessionMachine of "
                "its own (use HostOptions::sessions)");
  }
  return {};
}

void SplitMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  note_changes(commands);
  if (std::ranges::find(commands, EntryKind::split, &Command::kind) == commands.end())
    return inner().apply(commands, up_to, std::move(done));
  resume(std::make_shared<Batch>(Batch{commands, up_to, std::move(done)}));
}

void SplitMachine::note_changes(std::span<const Command> commands) {
  if (commands.empty()) return;
  changed_at_ = commands.back().index;
  const auto frees = [this](const Command& each) {
    return each.kind == EntryKind::command && own().frees_space(each.bytes);
  };
  if (call_machine<bool>([&] { return std::ranges::any_of(commands, frees); }).value_or(false))
    shrunk_at_ = changed_at_;
}

// A completion may run outside the node's call, which would catch what the machine throws.
template <class Call>
void SplitMachine::guarded(const std::shared_ptr<Batch>& batch, Call call) {
  const auto called = call_machine<void>([&] { return call(), Result<void>(); });
  if (!called) end_part(batch, std::unexpected(called.error()));
}

void SplitMachine::resume(const std::shared_ptr<Batch>& batch) {
  if (batch->left.empty()) return std::exchange(batch->done, nullptr)(std::move(batch->replies));
  const auto end = std::ranges::find(batch->left, EntryKind::split, &Command::kind);
  const std::span<Command> part(batch->left.begin(), end == batch->left.begin() ? end + 1 : end);
  batch->left = batch->left.subspan(part.size());
  guarded(batch, [&] {
    if (part.front().kind == EntryKind::split) return split(batch, part.front());
    inner().apply(part, batch->left.empty() ? batch->up_to : batch->left.front().index.previous(),
                  [this, batch](Result<Replies> replies) { end_part(batch, std::move(replies)); });
  });
}

void SplitMachine::end_part(const std::shared_ptr<Batch>& batch, Result<Replies> replies) {
  if (!batch->done) return;
  if (!replies) {
    std::exchange(batch->done, nullptr)(std::move(replies));
    for (HeldQuery& held : std::exchange(held_queries_, {}))
      held.then();
    return;
  }
  std::ranges::move(*replies, std::back_inserter(batch->replies));
  resume(batch);
}

void SplitMachine::split(const std::shared_ptr<Batch>& batch, const Command& command) {
  const auto child = decode_record<Origin>(command.bytes);
  if (!child) return end_part(batch, std::unexpected(child.error()));
  if (child->created <= last_split_) return end_part(batch, Replies(1));
  last_split_ = child->created;
  split_time_ = command.time();
  inner().use_format_level(command.format_level);
  const Birth birth{{command.term, command.index}, command.time(), command.version};
  const auto call = [this, batch, origin = *child, birth] {
    after_other_calls(batch, birth,
                      [this, batch, origin, birth] { guarded(batch, [&] { call_split(batch, origin, birth); }); });
  };
  split_listener_.ask_to_split(group_, *child,
                               [this, batch, call, index = command.index](const Result<SplitOutcome>& known) {
                                 if (known == SplitOutcome::refused) return resume_after(batch, index);
                                 known == SplitOutcome::open ? stack_->checkpoints.take_checkpoint(call) : call();
                               });
}

// Holds new queries. `split` runs on the group's loop, so it also waits for everything that reads the state on a
// machine's own thread: snapshots and digests, and then an empty query, which that thread runs after all earlier calls.
// A thread that has failed between two batches skips the query. Its state may be half changed, and must not be split.
void SplitMachine::after_other_calls(const std::shared_ptr<Batch>& batch, const Birth& birth, Task then) {
  is_splitting_ = true;
  if (threads_.empty()) return then();
  const ReadPoint point{birth.position.index.previous(), birth.time};
  const auto has_run = std::make_shared<bool>(false);
  Task checked = [this, batch, has_run, then = std::move(then)]() mutable {
    if (is_stopped_) return;
    if (*has_run) return then();
    end_part(batch, fail(ErrorCode::failed, "the state machine's thread has failed before a split"));
  };
  stack_->checkpoints.after_readers([this, batch, point, has_run, checked = std::move(checked)]() mutable {
    guarded(batch,
            [&] { inner().run_read_query(point, [has_run](ReadPoint) { *has_run = true; }, std::move(checked)); });
  });
}

// A machine that throws has refused too, but may have changed its state. Below format level 3 it fails instead, because
// one refusal would delete a child that hosts of version 0.3 may be serving.
void SplitMachine::call_split(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth) {
  using State = Result<std::unique_ptr<SnapshotSource>>;
  Attempt attempt{.index = birth.position.index};
  for (const OutdatedFlag& is_digest_outdated : threads_)
    *is_digest_outdated = true;
  State state = call_machine<std::unique_ptr<SnapshotSource>>([&]() -> State {
    KEEL_TRY(check_splittable());
    State made = dynamic_cast<Splittable&>(*stack_->own).split(child.info());
    if (made && *made == nullptr)
      return fail(ErrorCode::failed, "the state machine has returned no state from `split`");
    attempt.is_unchanged = !made;
    return made;
  });
  if (state) {
    stack_->source.set_next_snapshot(std::move(*state));
    state = with_split_head(Index(), inner().snapshot().value());
  } else {
    attempt.result = std::unexpected(state.error());
    if (!attempt.is_unchanged && !split_listener_.counts_refusals())
      return end_part(batch, std::unexpected(state.error()));
  }
  split_listener_.deliver(group_, child, birth, std::move(state),
                          [this, batch, attempt](const Result<SplitOutcome>& outcome) {
                            if (!outcome) return end_part(batch, std::unexpected(outcome.error()));
                            guarded(batch, [&] { end_split(batch, attempt, *outcome); });
                          });
}

void SplitMachine::end_split(const std::shared_ptr<Batch>& batch, const Attempt& own, SplitOutcome outcome) {
  const auto differ = [this, batch](const std::string& why) {
    end_part(batch, fail(ErrorCode::failed, why + "; correct the cause and restart this host, or move the replica"));
  };
  if (!own.is_unchanged && outcome == SplitOutcome::refused) {
    return stack_->checkpoints.roll_back(
        own.index.previous(), [this, batch, differ, index = own.index](const Result<void>& restored) {
          restored ? resume_after(batch, index)
                   : differ("cannot undo a split that was refused: " + restored.error().message);
        });
  }
  stack_->checkpoints.drop_checkpoint();
  if (!own.result && (outcome == SplitOutcome::made || !own.is_unchanged))
    return differ("refused a split that the other replicas have made: " + own.result.error().message);
  if (own.result) shrunk_at_ = own.index;
  resume_after(batch, own.index);
}

// Any held query may stop the node, so `is_stopped_` is checked before each step.
void SplitMachine::resume_after(const std::shared_ptr<Batch>& batch, Index split) {
  split_at_ = split;
  is_splitting_ = false;
  for (HeldQuery& held : std::exchange(held_queries_, {})) {
    held.point = {std::max(held.point.applied, split), std::max(held.point.time, split_time_)};
    if (!is_stopped_) inner().run_read_query(held.point, std::move(held.query), std::move(held.then));
  }
  if (!is_stopped_) end_part(batch, Replies(1));
}

void SplitMachine::run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) {
  if (!is_splitting_) return inner().run_read_query(point, std::move(query), std::move(then));
  held_queries_.push_back({point, std::move(query), std::move(then)});
}

void SplitMachine::use_node_executor(Executor* executor) {
  is_stopped_ = executor == nullptr;
  if (is_stopped_) {
    inner().use_node_executor(nullptr);
    return (void)std::exchange(held_queries_, {});
  }
  StackSurvey survey;  // NOLINT(misc-const-correctness): the reports change it
  inner().use_node_executor(executor);
  threads_ = survey.threads();
}

Result<std::unique_ptr<SnapshotSource>> SplitMachine::snapshot() {
  auto state = inner().snapshot();
  if (!state) return state;
  return with_split_head(last_split_, std::move(*state));
}

void SplitMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  const std::shared_ptr<SnapshotSource> all = std::move(source);
  read_beginning(all, head_bytes,
                 [this, all, index, done = std::move(done)](const Result<SnapshotPiece>& head) mutable {
                   if (!head) return done(std::unexpected(head.error()));
                   last_split_ = ByteReader(*head).id<Index>();
                   inner().restore(remainder_of(all), index, std::move(done));
                 });
}

}  // namespace keel::multi
