#include "node/commands/commands.hpp"

#include <fmt/format.h>

namespace keel {
namespace {

constexpr std::size_t slack = 64;  // answered commands that are not worth removing early

Error discarded(LogPosition command, LogPosition applied) {
  return {ErrorCode::discarded,
          fmt::format("entry {} of term {} will never apply: an entry of term {} is committed at index {}",
                      command.index.value(), command.term.value(), applied.term.value(), applied.index.value())};
}

Error timed_out(LogPosition command) {
  return {ErrorCode::timed_out,
          fmt::format("the deadline expired before entry {} of term {} was applied; it may still apply",
                      command.index.value(), command.term.value())};
}

}  // namespace

void Commands::add(Waiting&& command) {
  // This node lost its leadership and the end of its log, and now leads again with a shorter log.
  while (!waiting_.empty() && waiting_.back().position.index >= command.position.index) {
    Waiting displaced = std::move(waiting_.back());
    waiting_.pop_back();
    const Index index = displaced.position.index;
    if (displaced.done) displaced_.emplace(index, std::move(displaced));
  }
  if (command.deadline) deadlines_.add(*command.deadline, command.position);
  has_had_context_ = has_had_context_ || command.context != nullptr;
  waiting_.push_back(std::move(command));
  ++live_;
}

Commands::Waiting* Commands::find(LogPosition position) {
  if (!waiting_.empty() && position.index >= waiting_.front().position.index) {
    // Fast path: the command is at this offset if all entries in between are this node's commands too.
    const std::uint64_t guess = position.index - waiting_.front().position.index;
    if (guess < waiting_.size() && waiting_[guess].position == position) return &waiting_[guess];
  }
  std::size_t low = 0;
  std::size_t high = waiting_.size();
  while (low < high) {
    const std::size_t middle = low + (high - low) / 2;
    if (waiting_[middle].position.index < position.index) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  if (low < waiting_.size() && waiting_[low].position == position) return &waiting_[low];
  for (auto [it, last] = displaced_.equal_range(position.index); it != last; ++it) {
    if (it->second.position == position) return &it->second;
  }
  return nullptr;
}

Context Commands::context_at(LogPosition position) {
  if (live_ == 0 || !has_had_context_) return nullptr;
  const Waiting* command = find(position);
  return command == nullptr ? nullptr : command->context;
}

void Commands::applied(LogPosition position, Reply* reply, CompletionQueue& completions) {
  const bool new_term = position.term > applied_term_;
  applied_term_ = std::max(applied_term_, position.term);
  while (!waiting_.empty()) {
    Waiting& front = waiting_.front();
    if (front.position.index > position.index && front.position.term >= applied_term_) break;
    if (front.done) complete(front, position, reply, completions);
    waiting_.pop_front();
  }
  if (displaced_.empty()) return;
  const auto end = new_term ? displaced_.end() : displaced_.upper_bound(position.index);
  for (auto at = displaced_.begin(); at != end;) {
    Waiting& command = at->second;
    const bool fate_known = command.position.index <= position.index || command.position.term < applied_term_;
    if (command.done && fate_known) complete(command, position, reply, completions);
    at = command.done ? std::next(at) : displaced_.erase(at);
  }
}

// Leaves the answered command in place; the caller removes it.
void Commands::complete(Waiting& command, LogPosition position, Reply* reply, CompletionQueue& completions) {
  if (command.position == position && reply != nullptr) {
    completions.add<Applied>(std::exchange(command.done, nullptr),
                             Applied{std::move(*reply), position, std::move(command.context)});
  } else {
    completions.add<Applied>(std::exchange(command.done, nullptr),
                             std::unexpected(discarded(command.position, position)));
  }
  release(command);
  if (command.deadline) {
    deadlines_.removed([this](LogPosition position) {
      const Waiting* other = find(position);
      return other != nullptr && other->done;
    });
  }
}

void Commands::release(Waiting& command) {
  command.context = nullptr;
  --live_;
}

void Commands::expire(Instant now, CompletionQueue& completions) {
  deadlines_.expire(now, [&](LogPosition position) {
    Waiting* command = find(position);
    if (command == nullptr || !command->done) return false;
    completions.add<Applied>(std::exchange(command->done, nullptr), std::unexpected(timed_out(position)));
    release(*command);
    return true;
  });
  remove_answered();
}

// Removes answered commands once they are most of what is held, so that a leader that cannot commit does not collect
// them.
void Commands::remove_answered() {
  if (waiting_.size() + displaced_.size() < 2 * live_ + slack) return;
  Ring<Waiting> alive;
  for (; !waiting_.empty(); waiting_.pop_front()) {
    if (waiting_.front().done) alive.push_back(std::move(waiting_.front()));
  }
  waiting_ = std::move(alive);
  std::erase_if(displaced_, [](const auto& place) { return !place.second.done; });
}

void Commands::end_all(LogPosition last_issued, const Error& unsent, const Error& unknown,
                       CompletionQueue& completions) {
  const auto end_one = [&](Waiting& command) {
    if (!command.done) return;
    completions.add<Applied>(std::move(command.done),
                             std::unexpected(command.position > last_issued ? unsent : unknown));
  };
  for (auto& [index, command] : displaced_)
    end_one(command);
  for (std::size_t i = 0; i < waiting_.size(); ++i)
    end_one(waiting_[i]);
  displaced_.clear();
  waiting_ = {};
  deadlines_.clear();
  live_ = 0;
}

}  // namespace keel
