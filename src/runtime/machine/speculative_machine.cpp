#include "keel/port/speculative_machine.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/byte_text.hpp"

namespace keel {

Command SpeculativeMachine::Early::whole() const {
  Command all = command;
  all.bytes = as_bytes(bytes);
  return all;
}

void SpeculativeMachine::appended(std::span<Command> commands, IndexRange range) {
  if (range.first != last_.next()) {  // the first entries since the start, or since a snapshot has replaced the log
    truncated({Index(1), last_});
    first_ = range.first;
  }
  last_ = range.last;
  for (const Command& command : commands) {
    if (command.index > applied_) early_.emplace_back(command);
  }
  execute_early();
}

void SpeculativeMachine::truncated(IndexRange range) {
  if (range.first > last_) return;  // entries that were there at the start
  for (; !early_.empty() && early_.back().command.index >= range.first; early_.pop_back()) {
    if (early_.back().reply) inner_.undo();
  }
  last_ = range.first.previous();
  first_ = std::min(first_, range.first);
}

// A command is executed early only if the state includes all commands before it.
void SpeculativeMachine::execute_early() {
  if (!knows_state_ || first_ > applied_.next()) return;
  for (Early& early : early_) {
    if (!early.reply) early.reply = inner_.execute(early.whole());
  }
}

void SpeculativeMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  Replies replies;
  replies.reserve(commands.size());
  for (const Command& command : commands)
    replies.push_back(execute(command));
  for (; !early_.empty() && early_.front().command.index <= up_to; early_.pop_front())
    KEEL_ASSERT(!early_.front().reply, "a command was executed early, and then not committed");
  applied_ = up_to;
  knows_state_ = true;
  execute_early();
  done(std::move(replies));
}

Reply SpeculativeMachine::execute(const Command& command) {
  std::optional<Reply> reply;
  if (!early_.empty() && early_.front().command.index == command.index) {
    KEEL_ASSERT(early_.front().command.term == command.term,
                "a command in the log has changed without being truncated");
    reply = std::move(early_.front().reply);
    early_.pop_front();
  }
  if (!reply) reply = inner_.execute(command);
  inner_.confirm();
  return std::move(*reply);
}

void SpeculativeMachine::undo_early() const {
  for (const Early& early : std::views::reverse(early_)) {
    if (early.reply) inner_.undo();
  }
}

void SpeculativeMachine::redo_early() const {
  for (const Early& early : early_) {
    if (early.reply) (void)inner_.execute(early.whole());
  }
}

std::optional<std::string> SpeculativeMachine::save() const {
  undo_early();
  std::optional<std::string> state = inner_.save();
  redo_early();
  return state;
}

std::optional<StateDigest> SpeculativeMachine::quick_digest() const {
  undo_early();
  const std::optional<StateDigest> digest = inner_.quick_digest();
  redo_early();
  return digest;
}

void SpeculativeMachine::compute_digest(Completion<StateDigest> done) {
  undo_early();
  inner_.compute_digest(std::move(done));
  redo_early();
}

// `save` comes first, because older releases use nothing else, and their snapshots must still load.
Result<std::unique_ptr<SnapshotSource>> SpeculativeMachine::snapshot() {
  if (auto saved = SimpleMachine::snapshot()) return saved;
  undo_early();
  auto source = inner_.snapshot();
  redo_early();
  return source;
}

void SpeculativeMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  if (!has_save_.has_value()) has_save_ = inner_.save().has_value();
  if (*has_save_) return SimpleMachine::restore(std::move(source), index, std::move(done));
  forget_state();
  inner_.restore(std::move(source), index, std::move(done));
}

bool SpeculativeMachine::load(std::string_view state) {
  forget_state();
  return inner_.load(state);
}

void SpeculativeMachine::forget_state() {
  undo_early();
  for (Early& early : early_)
    early.reply.reset();
  applied_ = Index();
  knows_state_ = false;
}

}  // namespace keel
