#include "sim/watched.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/byte_text.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel::sim {
namespace {

constexpr std::uint64_t marked = 0x6b65656c2d73696dULL;

}  // namespace

std::string mark(std::uint64_t number, std::string_view command) {
  const std::uint64_t words[] = {marked, number};
  return std::string(as_text(std::as_bytes(std::span(words)))).append(command);
}

std::uint64_t mark_of(ByteView command) {
  std::uint64_t words[2] = {};
  if (command.size() >= sizeof words) std::memcpy(words, command.data(), sizeof words);
  return words[0] == marked ? words[1] : 0;
}

WatchedMachine::WatchedMachine(std::unique_ptr<StateMachine> inner, Watcher watcher)
    : ForwardingMachine(*inner), inner_(std::move(inner)), watcher_(std::move(watcher)) {}

std::vector<Command> WatchedMachine::without_marks(std::span<const Command> commands) {
  std::vector<Command> copies(commands.begin(), commands.end());
  for (Command& command : copies)
    command.bytes = unmarked(command.bytes);
  return copies;
}

void WatchedMachine::appended(std::span<Command> commands, IndexRange range) {
  std::vector<Command> bare = without_marks(commands);
  inner_->appended(bare, range);
}

bool WatchedMachine::load(std::span<Command> commands, Index up_to) {
  const auto loaded = std::make_shared<bool>(false);
  bare_ = without_marks(commands);
  inner_->apply(bare_, up_to, [loaded](const Result<Replies>& replies) { *loaded = !!replies; });
  reached_ = commands.back().index;
  return *loaded;
}

Index WatchedMachine::applied() {
  const Index own = inner_->applied();
  reached_ = std::max(reached_, own);
  return own;
}

void WatchedMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  bare_ = without_marks(commands);
  inner_->apply(bare_, up_to, [this, commands, done = std::move(done)](Result<Replies> replies) mutable {
    if (replies) {
      for (std::size_t i = 0; i < commands.size(); ++i) {
        Command command = commands[i];
        if (command.is_timer() && command.timers != nullptr && !command.timers->recall(command)) continue;
        reached_ = command.index;
        watcher_.applied(command, i < replies->size() ? std::string_view((*replies)[i]) : std::string_view());
      }
      watcher_.reached(reached_, *inner_);
    }
    done(std::move(replies));
  });
}

void WatchedMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  inner_->restore(std::move(source), index, [this, index, done = std::move(done)](Result<void> restored) mutable {
    if (restored) watcher_.reached(reached_ = index, *inner_);
    done(std::move(restored));
  });
}

}  // namespace keel::sim
