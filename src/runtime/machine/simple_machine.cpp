#include "keel/port/simple_machine.hpp"

#include <array>
#include <bit>
#include <cstring>

#include "core/base/byte_text.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/port/snapshot_beginning.hpp"

namespace keel {
namespace {

struct PlainMachine final : SimpleMachine {
  Reply execute(const Command& /*command*/) override { return {}; }
};

// The function that a call of `apply` reaches. C++ cannot tell whether a function is overridden, but the Itanium ABI,
// which all compilers for Linux follow, can: a pointer to a virtual function begins with its offset in the object's
// table, plus 1 on x86.
const void* apply_function_of(const SimpleMachine& machine) {
  const auto member = std::bit_cast<std::array<std::uintptr_t, 2>>(&SimpleMachine::apply);
  const void* const* table = nullptr;
  std::memcpy(static_cast<void*>(&table), static_cast<const void*>(&machine), sizeof table);
  return table[member[0] / sizeof(void*)];
}

}  // namespace

void SimpleMachine::apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) {
  Replies replies;
  replies.reserve(commands.size());
  const std::atomic_ref finished(commands_finished_);
  for (Command& command : commands) {
    replies.push_back(command.claim() ? execute(command) : Reply());
    finished.store(finished.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }
  done(std::move(replies));
}

// An existing override of `apply` might not call Command::claim, so it gets no batches of timers by default.
bool SimpleMachine::takes_timer_batches() const {
  return apply_function_of(*this) == apply_function_of(PlainMachine());
}

Result<std::unique_ptr<SnapshotSource>> SimpleMachine::snapshot() {
  auto state = save();
  if (!state) return fail(ErrorCode::unsupported, "this state machine has no snapshots");
  return make_snapshot_source([state = std::move(*state)]() mutable { return std::exchange(state, {}); });
}

void SimpleMachine::restore(std::unique_ptr<SnapshotSource> source, Index, Completion<void> done) {
  const auto state = std::make_shared<std::string>();
  read_snapshot(
      std::move(source),
      [state](std::string_view piece) -> Result<void> {
        *state += piece;
        return {};
      },
      [this, state, done = std::move(done)](Result<void> read) mutable {
        // A lenient `load` would mistake the table of sessions for its state, and later snapshots would replace the
        // good ones.
        if (read && begins_with_sessions(as_bytes(*state))) {
          read = fail(
              ErrorCode::wrong_version,
              "the snapshot was saved with a SessionMachine (`sessions`), and this state machine runs without one");
        }
        if (read && !load(*state)) {
          read = fail(ErrorCode::corrupt,
                      "the state machine cannot load this snapshot: another version may have written it");
        }
        done(std::move(read));
      });
}

}  // namespace keel
