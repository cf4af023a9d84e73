// `split` is in a base class of its own, because in StateMachine it would hide a program's own function of that common
// name.
#include "multi/split_machine.hpp"

#include <algorithm>

#include "machine/has_sessions.hpp"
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
  explicit Stack(std::unique_ptr<StateMachine> machine) : own(std::move(machine)) {}

  std::unique_ptr<StateMachine> own;
  ChildOrSelf source{*own};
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
                                                         Nursery& nursery) {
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
  auto stack = std::make_unique<Stack>(std::move(own));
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
  if (std::ranges::find(commands, EntryKind::split, &Command::kind) == commands.end())
    return inner().apply(commands, up_to, std::move(done));
  go_on(std::make_shared<Batch>(Batch{commands, up_to, std::move(done)}));
}

// A completion may run outside the node's call, which would catch what the machine throws.
void SplitMachine::go_on(const std::shared_ptr<Batch>& batch) {
  if (batch->left.empty()) return std::exchange(batch->done, nullptr)(std::move(batch->replies));
  const auto then = [this, batch](Result<Replies> replies) {
    if (!batch->done) return;
    if (!replies) return std::exchange(batch->done, nullptr)(std::move(replies));
    std::ranges::move(*replies, std::back_inserter(batch->replies));
    go_on(batch);
  };
  const auto end = std::ranges::find(batch->left, EntryKind::split, &Command::kind);
  const std::span<Command> part(batch->left.begin(), end == batch->left.begin() ? end + 1 : end);
  batch->left = batch->left.subspan(part.size());
  try {
    if (part.front().kind != EntryKind::split)
      return inner().apply(part, batch->left.empty() ? batch->up_to : batch->left.front().index.previous(), then);
    split(part.front(), [then](const Result<void>& done) {
      then(done ? Result<Replies>(Replies(1)) : std::unexpected(done.error()));
    });
  } catch (const std::exception& thrown) {
    then(fail(ErrorCode::failed, std::string("the state machine threw: ") + thrown.what()));
  } catch (...) {
    then(fail(ErrorCode::failed, "the state machine threw an unknown exception"));
  }
}

void SplitMachine::split(const Command& command, Completion<void> done) {
  const auto child = decode_record<Origin>(command.bytes);
  if (!child) return done(std::unexpected(child.error()));
  if (child->created <= last_split_) return done({});
  nursery_.ask_to_split(group_, *child,
                        [this, &command, child = *child, done = std::move(done)](const Result<void>& may) mutable {
                          if (!may) {
                            last_split_ = child.created;
                            return done({});
                          }
                          const auto called = call_machine<void>([&] { return call_split(command, child, done); });
                          if (!called && done) done(called);
                        });
}

// Takes `done` unless it fails.
Result<void> SplitMachine::call_split(const Command& command, const Origin& child, Completion<void>& done) {
  // Some host could split this group, so one that cannot would differ from it.
  if (auto able = check_splittable(); !able) return able;

  inner().use_format_level(command.format_level);
  auto state = dynamic_cast<Splittable&>(*stack_->own).split(child.info());
  if (state && *state == nullptr)
    return fail(ErrorCode::failed, "the state machine has returned no state from `split`");
  last_split_ = child.created;
  is_split_open_ = true;
  if (state) {
    stack_->source.hand_in(std::move(*state));
    state = std::make_unique<AfterSplitHead>(Index(), inner().snapshot().value());
  }
  const Birth birth{{command.term, command.index}, command.time(), command.version};
  nursery_.deliver(group_, child, birth, std::move(state), std::exchange(done, nullptr));
  return {};
}

Result<std::unique_ptr<SnapshotSource>> SplitMachine::snapshot() {
  if (!may_save()) return fail(ErrorCode::conflict, "the group is being split");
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
                   is_split_open_ = false;
                   inner().restore(std::make_unique<AfterSplitHead>(std::nullopt, all), index, std::move(done));
                 });
}

}  // namespace keel::multi
