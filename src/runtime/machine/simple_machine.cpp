#include "keel/port/simple_machine.hpp"

#include "core/base/byte_text.hpp"
#include "keel/port/machine_schema.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/port/snapshot_beginning.hpp"

namespace keel {

void SimpleMachine::apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) {
  Replies replies;
  replies.reserve(commands.size());
  const std::atomic_ref finished(commands_finished_);
  for (Command& command : commands) {
    try {
      replies.push_back(command.claim() ? execute(command) : Reply());
    } catch (...) {
      const detail::MachineSchema* const schema = machine_traits().parts.schema;
      blame_command(command.index, schema == nullptr ? std::string_view() : schema->command_of(command.text()));
      throw;
    }
    finished.store(finished.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }
  done(std::move(replies));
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
          read = fail(ErrorCode::wrong_version,
                      "the snapshot was saved with sessions, and this state machine runs without them");
        }
        if (read && !load(*state)) {
          read = fail(ErrorCode::corrupt,
                      "the state machine cannot load this snapshot: another version may have written it");
        }
        done(std::move(read));
      });
}

}  // namespace keel
