#include "runtime/machine/timer_machine.hpp"

#include <algorithm>
#include <iterator>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/recipe_marks.hpp"
#include "runtime/machine/session_table.hpp"
#include "runtime/machine/stack.hpp"
#include "runtime/machine/stack_survey.hpp"
#include "runtime/machine/timer_format.hpp"

namespace keel {

Index TimerMachine::applied() {
  DurableMachine* const durable = inner().durable_part();
  if (table_ == nullptr) table_ = std::make_shared<TimerTable>(durable != nullptr);
  if (durable != nullptr) durable->timer_table_ = table_;
  MachineTraits traits = inner().machine_traits();
  const StackSurvey survey(traits, /*is_of_node=*/true);
  const Index applied = inner().applied();
  stack_ = describe_machine(inner(), traits);
  if (applied != Index(0) && !table_->is_loaded()) load_stored(durable, traits.parts.database);
  table_->mark_loaded();
  if (!stack_.offers_timers && table_->size() > 0) throw std::logic_error(missing_timers_error().message);
  return applied;
}

// The machine has a state, and no SessionMachine has loaded the timers with its table. After an exception the node does
// not start.
void TimerMachine::load_stored(DurableMachine* durable, DurableMachine* database) {
  if (durable == nullptr && stack_.offers_timers) table_->mark_lost();
  // A wrapper may hide the database from `durable_part`.
  if (durable == nullptr && !stack_.has_sessions) durable = database;
  if (durable == nullptr) return;
  const auto values = durable->stored_values();
  const auto checked = values ? check_unclaimed(*values, stack_.has_sessions) : std::unexpected(values.error());
  if (!checked && checked.error().code != ErrorCode::unsupported) throw std::runtime_error(checked.error().message);
}

void TimerMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  if (stack_.records_results) table_->results().begin(commands);
  bool has_timer = false;
  for (Command& command : commands) {
    command.timers = stack_.offers_timers ? table_.get() : nullptr;
    has_timer = has_timer || command.is_timer();
    if (!stack_.has_recipes && belongs_to_recipes(command)) return done(std::unexpected(missing_recipes_error()));
  }
  if (!has_timer) {
    table_->begin_batch();
    return inner().apply(commands, up_to, std::move(done));
  }
  if (!stack_.offers_timers) {
    return done(fail(ErrorCode::unsupported,
                     "the log fires a timer, and this program's state machine cannot have timers: run the same one on "
                     "every member"));
  }
  left_ = commands;
  up_to_ = up_to;
  passed_ = Index();
  done_ = std::move(done);
  replies_.clear();
  apply_parts();
}

// Parts that are answered at once follow in this loop, not in the completion, which would need ever more stack.
void TimerMachine::apply_parts() {
  do {
    was_answered_ = false;
    is_asking_ = true;
    try {
      for (; !left_.empty() && left_.front().is_timer() && !fires(left_.front()); left_ = left_.subspan(1))
        replies_.emplace_back();
      if (left_.empty() && (passed_ == up_to_ || !passes_empty_batches_)) break;
      const std::span<Command> part = take_part();
      apply_part(part, left_.empty() ? up_to_ : left_.front().index.previous());
    } catch (...) {
      part_applied(0, machine_threw());
    }
    is_asking_ = false;
    if (!was_answered_ || !done_) return;
  } while (true);
  is_asking_ = false;
  fired_.reset();
  std::exchange(done_, nullptr)(std::move(replies_));
}

// Whether the entry fires its timer. If so, the entry becomes the command that the machine gets.
bool TimerMachine::fires(Command& entry) {
  fired_ = table_->take(entry);
  if (skipped_.erase(entry.index) != 0 || fired_ == nullptr) {
    table_->passed_over().add(entry.index);
    return false;
  }
  entry.timer_id = fired_->id;
  entry.bytes = as_bytes(fired_->data);
  return true;
}

// Takes the first remaining command, which is sure to be executed, and all that can be applied with it. Below format
// level 5, a timer that might not fire must not be the first command that a SessionMachine gets in a block: the table of
// sessions would differ from that of a replica with other batches.
std::span<Command> TimerMachine::take_part() {
  const bool takes_batches = table_->was_claimed_from() && inner().takes_timer_batches();
  const bool minds_blocks =
      takes_batches && !left_.empty() && left_.front().format_level < format_with_cached_replies && stack_.has_sessions;
  std::optional<std::uint64_t> begun_block;
  std::size_t size = 0;
  for (; size < left_.size(); ++size) {
    Command& command = left_[size];
    const std::uint64_t block = command.index.value() / entries_per_session_block;
    if (size == 0 || !command.is_timer()) {
      if (command.kind != EntryKind::split) begun_block = block;  // no SessionMachine gets a split
      continue;
    }
    const bool may_wait = takes_batches && !skipped_.contains(command.index) && (!minds_blocks || block == begun_block);
    if (!may_wait || !table_->offer(command)) break;
  }
  return std::exchange(left_, left_.subspan(size)).first(size);
}

void TimerMachine::apply_part(std::span<Command> part, Index up_to) {
  passed_ = up_to;
  table_->begin_batch();
  inner().apply(part, up_to, [weak = weak_from_this(), count = part.size()](Result<Replies> replies) mutable {
    if (const auto self = std::exchange(weak, {}).lock()) self->part_applied(count, std::move(replies));
  });
}

void TimerMachine::part_applied(std::size_t count, Result<Replies> replies) {
  if (!done_ || is_stopped_) return;
  ++parts_applied_;
  if (replies && replies->size() != count) {
    replies = fail(ErrorCode::failed,
                   fmt::format("the state machine returned {} replies to {} commands", replies->size(), count));
  }
  if (!table_->end_offers() && replies) {
    replies =
        fail(ErrorCode::failed,
             "the state machine takes batches of timers, but has not called Command::claim for each command: call "
             "it, or override `takes_timer_batches` to return false");
  }
  if (!replies) return std::exchange(done_, nullptr)(std::move(replies));
  std::ranges::move(*replies, std::back_inserter(replies_));
  was_answered_ = is_asking_;
  if (!is_asking_) apply_parts();
}

Result<std::unique_ptr<SnapshotSource>> TimerMachine::snapshot() {
  auto state = inner().snapshot();
  if (!state) return state;
  return with_timers(table_, std::move(*state));
}

void TimerMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  load_timers(table_, std::move(source),
              [this, index, done = std::move(done)](Result<std::unique_ptr<SnapshotSource>> rest) mutable {
                if (is_stopped_) return;
                if (!rest) return done(std::unexpected(std::move(rest).error()));
                if (!stack_.has_recipes && table_->has(recipe_mark))
                  return done(std::unexpected(missing_recipes_error()));
                inner().restore(std::move(*rest), index, std::move(done));
              });
}

std::optional<StateDigest> TimerMachine::quick_digest() const {
  std::optional<StateDigest> digest = inner().quick_digest();
  if (digest) digest->value += table_->digest();
  return digest;
}

void TimerMachine::compute_digest(Completion<StateDigest> done) {
  inner().compute_digest([timers = table_->digest(), done = std::move(done)](Result<StateDigest> digest) mutable {
    if (digest) digest->value += timers;
    done(std::move(digest));
  });
}

void TimerMachine::use_node_executor(Executor* executor) {
  is_stopped_ = executor == nullptr;
  if (tasks_ != nullptr) tasks_->close();
  if (is_stopped_) return inner().use_node_executor(nullptr);
  tasks_ = std::make_shared<MachineExecutor>(*executor, [weak = weak_from_this()](const Error& why) {
    if (const auto self = weak.lock(); self != nullptr && self->failed_) self->failed_(why);
  });
  MachineTraits unused;
  const StackSurvey boundary(unused, /*is_of_node=*/true);
  inner().use_node_executor(tasks_.get());
}

void TimerMachine::use_history(std::uint64_t number) {
  table_->history().use(number);
  inner().use_history(number);
}

std::uint64_t TimerMachine::applied_history() {
  const std::uint64_t stored = table_->history().take_found();
  const std::uint64_t own = inner().applied_history();
  return own != 0 ? own : stored;
}

}  // namespace keel
