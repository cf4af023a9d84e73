#include "keel/port/durable_machine.hpp"

namespace keel {

void DurableMachine::apply_and_store(std::span<Command> commands, Index up_to, Finish finish,
                                     Completion<Replies> done) {
  apply_with(commands, up_to, std::move(finish), std::move(done));
}

void DurableMachine::restore_and_store(std::unique_ptr<SnapshotSource> source, Index index, Values others,
                                       Completion<void> done) {
  restore_with(std::move(source), index, std::move(others), std::move(done));
}

Result<DurableMachine::Values> DurableMachine::stored_values() { return values(); }

}  // namespace keel
