// `split` is in a base class of its own, because in StateMachine it would hide a program's own function of that common
// name.
#include "hosts/replicas/split_machine.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "hosts/replicas/checkpoint_machine.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "node/state/call_machine.hpp"
#include "runtime/machine/machine_admission.hpp"
#include "runtime/machine/machine_driver.hpp"
#include "runtime/machine/session_table.hpp"
#include "runtime/machine/stack_survey.hpp"
#include "runtime/machine/timer_table.hpp"
#include "runtime/port/function_source.hpp"
#include "runtime/port/snapshot_beginning.hpp"
#include "server/group/machine_runner.hpp"

namespace keel::multi {
namespace {

// What an entry takes in the shared log besides its command.
constexpr std::uint64_t log_bytes_per_entry = 128;

using SnapshotPiece = std::vector<std::byte>;

std::unique_ptr<SnapshotSource> with_split_head(Index last_split, std::unique_ptr<SnapshotSource> rest) {
  SnapshotPiece head;
  ByteWriter(head).put(last_split);
  return prepend(std::move(head), std::move(rest));
}

MachineTraits traits_in_group(StateMachine& own) {
  MachineTraits traits = own.machine_traits();
  traits.splittable = base_or_declared(own, traits.splittable);
  traits.flushable = base_or_declared(own, traits.flushable);
  return traits;
}

}  // namespace

struct SplitMachine::Stack {
  Stack(std::unique_ptr<StateMachine> machine, const std::optional<SessionLimits>& limits, Executor& executor,
        const EventLog& log, GroupId group)
      : own(std::move(machine)),
        driver(*own,
               {.default_sessions = true, .sessions = limits, .for_splits = [&](StateMachine& inside) -> StateMachine& {
                  return checkpoints.emplace(runner.emplace(inside, executor, log, group));
                }}) {}

  std::unique_ptr<StateMachine> own;
  std::optional<MachineRunner> runner;
  std::optional<CheckpointMachine> checkpoints;
  MachineDriver driver;
};

struct SplitMachine::Batch {
  std::span<Command> left;
  Index up_to;
  Completion<Replies> done;
  Replies replies = {};
  Index passed = {};  // the last `up_to` that the inner machine has got
};

Result<std::unique_ptr<StateMachine>> make_own_machine(const HostOptions& options, const GroupInfo& info) {
  if (!options.make_machine)
    return fail(ErrorCode::invalid, "this group is not a range, and HostOptions::make_machine is empty");
  std::unique_ptr<StateMachine> own;
  try {
    own = options.make_machine(info);
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::failed, std::string("make_machine threw: ") + thrown.what());
  } catch (...) {
    return fail(ErrorCode::failed, "make_machine threw an unknown exception");
  }
  if (own == nullptr) return fail(ErrorCode::invalid, "make_machine has returned null");
  KEEL_TRY(call_machine<void>([&]() -> Result<void> {
    const MachineTraits traits = traits_in_group(*own);
    const MachineUse use = options.sessions ? MachineUse::group_with_sessions : MachineUse::group;
    const MachineStack stack = describe_machine(*own, traits);
    KEEL_TRY(check_use(stack, use));
    if (options.exactly_once && !options.sessions) KEEL_TRY(check_use(stack, MachineUse::exactly_once));
    return MachineAdmission::check_before_start(*own, traits);
  }));
  return own;
}

std::unique_ptr<SplitMachine> SplitMachine::make(std::unique_ptr<StateMachine> own, const HostOptions& options,
                                                 GroupId group, SplitListener& split_listener, Executor& executor,
                                                 const EventLog& log) {
  const MachineTraits traits = traits_in_group(*own);
  auto stack = std::make_unique<Stack>(std::move(own), options.sessions, executor, log, group);
  if (traits.flushable == nullptr) stack->runner->check_at_start();  // flushes bound a log without snapshots
  stack->runner->start(
      [&options] { return MachineRunner::Timeouts{options.heartbeat_interval, options.election_timeout}; });
  return std::unique_ptr<SplitMachine>(new SplitMachine(std::move(stack), traits, options, group, split_listener));
}

SplitMachine::SplitMachine(std::unique_ptr<Stack> stack, const MachineTraits& traits, const HostOptions& options,
                           GroupId group, SplitListener& split_listener)
    : ForwardingMachine(stack->driver.outermost()),
      stack_(std::move(stack)),
      range_(traits.parts.is_range ? static_cast<RangeMachine*>(stack_->own.get()) : nullptr),
      flushable_(traits.flushable),
      splittable_(traits.splittable),
      facts_(describe_machine(*stack_->own, traits)),
      options_(options),
      group_(group),
      split_listener_(split_listener) {}

SplitMachine::~SplitMachine() = default;

const StateMachine& SplitMachine::own() const { return *stack_->own; }

std::array<const void*, 4> SplitMachine::addresses() const {
  return {this, &stack_->checkpoints, &stack_->runner, stack_->own.get()};
}

bool SplitMachine::has_threads() const { return stack_->runner->has_threads(); }

// A ThreadedMachine would ask on its thread, beside the split.
bool SplitMachine::frees_space(ByteView command) const {
  return (!is_splitting_ || !has_threads()) && inner().frees_space(command);
}

Result<void> SplitMachine::check_splittable() const {
  if (range_ != nullptr) return {};
  return check_use(facts_, MachineUse::split);
}

void SplitMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  note_changes(commands);
  if (std::ranges::find(commands, EntryKind::split, &Command::kind) == commands.end())
    return inner().apply(commands, up_to, std::move(done));
  resume(std::make_shared<Batch>(Batch{commands, up_to, std::move(done)}));
}

void SplitMachine::note_changes(std::span<const Command> commands) {
  if (flushable_ != nullptr) {
    applied_bytes_ += log_bytes_per_entry * std::max<std::size_t>(commands.size(), 1);
    for (const Command& command : commands)
      applied_bytes_ += command.bytes.size();
  }
  if (commands.empty() || flushable_ != nullptr) return;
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
  if (tasks_ != nullptr && tasks_->has_failed())
    return end_part(batch, fail(ErrorCode::failed, "a task of the state machine has thrown"));
  const auto called = catching(call);
  if (!called) end_part(batch, std::unexpected(called.error()));
}

void SplitMachine::resume(const std::shared_ptr<Batch>& batch) {
  const bool is_passed = flushable_ == nullptr || batch->passed == batch->up_to;
  if (batch->left.empty() && is_passed) return std::exchange(batch->done, nullptr)(std::move(batch->replies));
  const auto end = std::ranges::find(batch->left, EntryKind::split, &Command::kind);
  const bool is_split = end == batch->left.begin() && end != batch->left.end();
  const std::span<Command> part(batch->left.begin(), is_split ? end + 1 : end);
  batch->left = batch->left.subspan(part.size());
  guarded(batch, [&] {
    if (is_split) return split(batch, part.front());
    batch->passed = batch->left.empty() ? batch->up_to : batch->left.front().index.previous();
    inner().apply(part, batch->passed, [this, batch](Result<Replies> replies) { end_part(batch, std::move(replies)); });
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
  split_level_ = command.format_level;
  inner().use_format_level(command.format_level);
  const Birth birth{{command.term, command.index}, command.time(), command.version};
  if (range_ != nullptr && child->is_merge()) return merge_range(batch, *child, birth, command.timers->size() > 0);
  if (range_ != nullptr) return split_range(batch, *child, birth, command.timers);
  const auto call = [this, batch, origin = *child, birth] {
    after_other_calls(batch, birth,
                      [this, batch, origin, birth] { guarded(batch, [&] { call_split(batch, origin, birth); }); });
  };
  split_listener_.ask_to_split(group_, *child,
                               [this, batch, call, index = command.index](const Result<SplitOutcome>& known) {
                                 if (known == SplitOutcome::refused) return resume_after(batch, index);
                                 known == SplitOutcome::open ? stack_->checkpoints->take_checkpoint(call) : call();
                               });
}

// Holds new queries. `split` runs on the group's loop, so it also waits for everything that reads the state on a
// machine's own thread: snapshots and digests, and then an empty query, which that thread runs after all earlier calls.
// A thread that has failed between two batches skips the query. Its state may be half changed, and must not be split.
void SplitMachine::after_other_calls(const std::shared_ptr<Batch>& batch, const Birth& birth, Task then) {
  is_splitting_ = true;
  if (!has_threads()) return then();
  const ReadPoint point{birth.position.index.previous(), birth.time};
  const auto has_run = std::make_shared<bool>(false);
  Task checked = [this, batch, has_run, then = std::move(then)]() mutable {
    if (is_stopped_) return;
    if (*has_run) return then();
    end_part(batch, fail(ErrorCode::failed, "the state machine's thread has failed before a split"));
  };
  stack_->checkpoints->after_readers([this, batch, point, has_run, checked = std::move(checked)]() mutable {
    guarded(batch,
            [&] { inner().run_read_query(point, [has_run](ReadPoint) { *has_run = true; }, std::move(checked)); });
  });
}

// A machine that throws has refused too, but may have changed its state.
void SplitMachine::call_split(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth) {
  using State = Result<std::unique_ptr<SnapshotSource>>;
  Attempt attempt{.index = birth.position.index};
  stack_->runner->outdate_digests();
  State state = call_machine<std::unique_ptr<SnapshotSource>>([&]() -> State {
    KEEL_TRY(check_splittable());
    State made = splittable_->split(child.info());
    if (made && *made == nullptr)
      return fail(ErrorCode::failed, "the state machine has returned no state from `split`");
    attempt.is_unchanged = !made;
    return made;
  });
  if (state) {
    stack_->checkpoints->set_next_snapshot(std::move(*state));
    if (SessionTable* const sessions = inner().machine_traits().parts.sessions)
      sessions->omit_cache_once();  // all replicas must offer the same state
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
    return stack_->checkpoints->roll_back(
        own.index.previous(), [this, batch, differ, index = own.index](const Result<void>& restored) {
          restored ? resume_after(batch, index)
                   : differ("cannot undo a split that was refused: " + restored.error().message);
        });
  }
  stack_->checkpoints->drop_checkpoint();
  if (!own.result && (outcome == SplitOutcome::made || !own.is_unchanged))
    return differ("refused a split that the other replicas have made: " + own.result.error().message);
  if (own.result) shrunk_at_ = own.index;
  resume_after(batch, own.index);
}

// A range that ends at or before the child's first key has made this split already. Any other split that does not fit
// is the late entry of one that was refused, although a catalogue that lags may not know that yet.
void SplitMachine::split_range(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth,
                               TimerTable* timers) {
  const KeyRange& own = range_->owned();
  if (child.range && !own.end.empty() && own.end <= child.range->begin) return end_part(batch, Replies(1));
  const bool fits = child.range && child.range->begin > own.begin && child.range->end == own.end;
  split_listener_.ask_to_split(group_, child, [=, this](const Result<SplitOutcome>& known) {
    if (known == SplitOutcome::refused) return end_range_split(batch, birth.position.index, false);
    if (fits) return offer_range(batch, child, birth, timers);
    const auto misfit = fail(ErrorCode::failed, "the catalogue has split off keys that this replica does not have");
    split_listener_.deliver(group_, child, birth, misfit, [=, this](const Result<SplitOutcome>& outcome) {
      outcome == SplitOutcome::refused ? end_range_split(batch, birth.position.index, false) : end_part(batch, misfit);
    });
  });
}

// The child begins without sessions: a command that is repeated after the split still goes to the parent.
void SplitMachine::offer_range(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth,
                               TimerTable* timers) {
  is_splitting_ = true;
  DurableMachine::Values changed;  // a timer's entry that does not fire is in no batch
  timers->take_changes(changed);
  range_->open_split(child, birth.position.index, std::move(changed), [=, this](Result<RangeOffer> offer) {
    if (!offer) return end_part(batch, std::unexpected(std::move(offer).error()));
    const KeyRange keys = *child.range;
    if (session_choice_of(options_, split_level_) == SessionChoice::with)
      offer->state.values = SessionTable(options_.sessions.value()).all_values();
    timers->add_values_between(keys.begin, keys.end, offer->state.values);
    split_listener_.deliver(group_, child, birth, std::move(*offer), [=, this](const Result<SplitOutcome>& outcome) {
      if (!outcome) return end_part(batch, std::unexpected(outcome.error()));
      if (outcome != SplitOutcome::refused) timers->remove_between(keys.begin, keys.end);
      end_range_split(batch, birth.position.index, outcome != SplitOutcome::refused);
    });
  });
}

void SplitMachine::merge_range(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth,
                               bool has_timers) {
  if (range_->was_merged()) return end_part(batch, Replies(1));
  split_listener_.ask_to_split(group_, child, [=, this](const Result<SplitOutcome>& known) {
    if (known == SplitOutcome::refused) return end_range_split(batch, birth.position.index, false);
    range_->find_any_key([=, this](const Result<bool>& has_key) {
      has_key ? offer_emptiness(batch, child, birth, !*has_key && !has_timers)
              : end_part(batch, std::unexpected(has_key.error()));
    });
  });
}

// A replica with keys waits for the decision too. Otherwise a second entry of the same merge could find it empty.
void SplitMachine::offer_emptiness(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth,
                                   bool is_empty) {
  auto offer = is_empty ? Result<InitialState>(RangeOffer{group_}) : fail(ErrorCode::conflict, "a range is not empty");
  split_listener_.deliver(group_, child, birth, std::move(offer), [=, this](const Result<SplitOutcome>& outcome) {
    if (!outcome) return end_part(batch, std::unexpected(outcome.error()));
    if (outcome != SplitOutcome::refused) {
      if (!is_empty)
        return end_part(batch,
                        fail(ErrorCode::failed, "this replica has keys or timers that a majority does not have"));
      range_->give_up_keys();
    }
    end_range_split(batch, birth.position.index, false);
  });
}

// An empty batch stores the range's new end, together with the entry's index and the timers. It is flushed at once:
// after a crash before that, the range can take no snapshot, and so no backup, until its group has a majority.
void SplitMachine::end_range_split(const std::shared_ptr<Batch>& batch, Index split, bool is_made) {
  range_->end_split(is_made);
  batch->passed = split;
  inner().apply({}, split, [this, batch, split](Result<Replies> stored) {
    if (!stored) return end_part(batch, std::move(stored));
    range_->flush([](const Result<Index>&) {});  // an error stops the host
    resume_after(batch, split);
  });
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
    (void)try_detach();
    return (void)std::exchange(held_queries_, {});
  }
  tasks_ = MachineExecutor::from(executor);
  inner().use_node_executor(executor);
}

bool SplitMachine::try_detach() {
  if (is_detached_ || !stack_->runner->try_halt()) return is_detached_;
  is_detached_ = true;
  (void)catching([this] { inner().use_node_executor(nullptr); });
  return true;
}

// A range does not store the last split, so its replicas would disagree about it after a restart.
Result<std::unique_ptr<SnapshotSource>> SplitMachine::snapshot() {
  KEEL_ASSIGN(auto state, inner().snapshot());
  if (flushable_ != nullptr) {
    snapshot_reads_ = std::make_shared<std::uint64_t>();
    state = std::make_unique<FunctionSource>(
        [reads = snapshot_reads_, source = std::move(state)](std::size_t max_bytes, FunctionSource::Done done) {
          ++*reads;
          source->read(max_bytes, std::move(done));
        });
  }
  return with_split_head(range_ == nullptr ? last_split_ : Index(), std::move(state));
}

void SplitMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  const std::shared_ptr<SnapshotSource> all = std::move(source);
  read_beginning(all, split_head_bytes,
                 [this, all, index, done = std::move(done)](const Result<SnapshotPiece>& head) mutable {
                   if (!head) return done(std::unexpected(head.error()));
                   last_split_ = ByteReader(*head).id<Index>();
                   inner().restore(remainder_of(all), index, std::move(done));
                 });
}

}  // namespace keel::multi
