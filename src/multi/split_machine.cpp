// `split` is in a base class of its own, because in StateMachine it would hide a program's own function of that common
// name.
#include "multi/split_machine.hpp"

#include <algorithm>

#include "group/stall_watch.hpp"
#include "machine/has_sessions.hpp"
#include "multi/checkpoint_machine.hpp"
#include "node/machine/call_machine.hpp"
#include "port/snapshot_beginning.hpp"
#include "raft/bytes.hpp"

namespace keel::multi {
namespace {

using SnapshotPiece = std::vector<std::byte>;

// `rest`, after the head if there is one.
class AfterSplitHead final : public SnapshotSource {
 public:
  AfterSplitHead(std::optional<Index> last_split, std::shared_ptr<SnapshotSource> rest) : rest_(std::move(rest)) {
    if (last_split) ByteWriter(head_).put(*last_split);
  }

  void read(std::size_t max_bytes, Completion<SnapshotPiece> done) override {
    if (head_.empty()) return rest_->read(max_bytes, std::move(done));
    const auto end = head_.begin() + static_cast<std::ptrdiff_t>(std::min(max_bytes, head_.size()));
    SnapshotPiece piece(head_.begin(), end);
    head_.erase(head_.begin(), end);
    done(std::move(piece));
  }

 private:
  SnapshotPiece head_;
  const std::shared_ptr<SnapshotSource> rest_;
};

}  // namespace

// Below the sessions, it passes the child's state off as a snapshot. So the child gets their table too.
class ChildOrSelf final : public ForwardingMachine {
 public:
  using ForwardingMachine::ForwardingMachine;

  void hand_in(std::unique_ptr<SnapshotSource> child) { child_ = std::move(child); }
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
  ChildOrSelf source{checkpoints};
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
                                                         Nursery& nursery, const Executor& executor,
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
  return std::unique_ptr<SplitMachine>(new SplitMachine(std::move(stack), GroupId(info.id), nursery));
}

SplitMachine::SplitMachine(std::unique_ptr<Stack> stack, GroupId group, Nursery& nursery)
    : ForwardingMachine(stack->top()), stack_(std::move(stack)), group_(group), nursery_(nursery) {}

SplitMachine::~SplitMachine() = default;

const StateMachine& SplitMachine::own() const { return *stack_->own; }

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
  go_on(std::make_shared<Batch>(Batch{commands, up_to, std::move(done)}));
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

void SplitMachine::go_on(const std::shared_ptr<Batch>& batch) {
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
  if (!replies) return std::exchange(batch->done, nullptr)(std::move(replies));
  std::ranges::move(*replies, std::back_inserter(batch->replies));
  go_on(batch);
}

void SplitMachine::split(const std::shared_ptr<Batch>& batch, const Command& command) {
  const auto child = decode_record<Origin>(command.bytes);
  if (!child) return end_part(batch, std::unexpected(child.error()));
  if (child->created <= last_split_) return end_part(batch, Replies(1));
  last_split_ = child->created;
  inner().use_format_level(command.format_level);
  const Birth birth{{command.term, command.index}, command.time(), command.version};
  const auto call = [this, batch, origin = *child, birth] {
    guarded(batch, [&] { call_split(batch, origin, birth); });
  };
  nursery_.ask_to_split(group_, *child, [this, batch, call](const Result<SplitOutcome>& known) {
    if (known == SplitOutcome::refused) return end_part(batch, Replies(1));
    known == SplitOutcome::open ? stack_->checkpoints.take_checkpoint(call) : call();
  });
}

void SplitMachine::call_split(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth) {
  // Some host could split this group, so one that cannot would differ from it.
  if (auto able = check_splittable(); !able) return end_part(batch, std::unexpected(able.error()));

  auto state = dynamic_cast<Splittable&>(*stack_->own).split(child.info());
  if (state && *state == nullptr)
    return end_part(batch, fail(ErrorCode::failed, "the state machine has returned no state from `split`"));
  const Result<void> result = state ? Result<void>() : std::unexpected(state.error());
  if (state) {
    stack_->source.hand_in(std::move(*state));
    state = std::make_unique<AfterSplitHead>(Index(), inner().snapshot().value());
  }
  nursery_.deliver(group_, child, birth, std::move(state),
                   [this, batch, index = birth.position.index, result](const Result<SplitOutcome>& outcome) {
                     if (!outcome) return end_part(batch, std::unexpected(outcome.error()));
                     guarded(batch, [&] { end_split(batch, index, result, *outcome); });
                   });
}

void SplitMachine::end_split(const std::shared_ptr<Batch>& batch, Index index, const Result<void>& own,
                             SplitOutcome outcome) {
  const auto differ = [this, batch](const std::string& why) {
    end_part(batch, fail(ErrorCode::failed, why + "; restart this host, or move the replica"));
  };
  if (own && outcome == SplitOutcome::refused) {
    return stack_->checkpoints.roll_back(index.previous(), [this, batch, differ](const Result<void>& restored) {
      restored ? end_part(batch, Replies(1))
               : differ("cannot undo a split that was refused: " + restored.error().message);
    });
  }
  stack_->checkpoints.drop_checkpoint();
  if (!own && outcome == SplitOutcome::made)
    return differ("refused a split that the other replicas have made: " + own.error().message);
  if (own) split_at_ = shrunk_at_ = index;
  end_part(batch, Replies(1));
}

Result<std::unique_ptr<SnapshotSource>> SplitMachine::snapshot() {
  auto state = inner().snapshot();
  if (!state) return state;
  return std::make_unique<AfterSplitHead>(last_split_, std::move(*state));
}

void SplitMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  const std::shared_ptr<SnapshotSource> all = std::move(source);
  read_beginning(all, head_bytes,
                 [this, all, index, done = std::move(done)](const Result<SnapshotPiece>& head) mutable {
                   if (!head) return done(std::unexpected(head.error()));
                   last_split_ = ByteReader(*head).id<Index>();
                   inner().restore(std::make_unique<AfterSplitHead>(std::nullopt, all), index, std::move(done));
                 });
}

}  // namespace keel::multi
