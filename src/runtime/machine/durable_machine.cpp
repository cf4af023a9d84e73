#include "keel/port/durable_machine.hpp"

#include "core/base/try.hpp"
#include "runtime/machine/session_table.hpp"
#include "runtime/machine/stack.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel {

void DurableMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  if (stores_timers_itself() && session_table_.expired()) return apply_with(commands, up_to, {}, std::move(done));
  apply_and_store(commands, up_to, {}, std::move(done));
}

void DurableMachine::apply_and_store(std::span<Command> commands, Index up_to, Finish finish,
                                     Completion<Replies> done) {
  if (auto sessions = session_table_.lock()) {
    if (!sessions->can_be_stored_at(up_to)) return done(std::unexpected(wrapped_store_error()));
    finish = [sessions = std::move(sessions), commands, up_to](Replies& replies) {
      sessions->keep_from_store(commands, replies);
      return sessions->take_changes(up_to);
    };
  }
  if (timer_table_ == nullptr) return apply_with(commands, up_to, std::move(finish), std::move(done));
  timer_table_->will_be_stored();
  const std::uint32_t level = commands.empty() ? 0 : commands.back().format_level;
  auto finish_with_timers = [timers = timer_table_, level, finish = std::move(finish)](Replies& replies) mutable {
    Values changed = finish ? finish(replies) : Values();
    timers->take_changes(changed);
    timers->history().add_change(changed, level);
    return changed;
  };
  apply_with(commands, up_to, std::move(finish_with_timers), std::move(done));
}

void DurableMachine::restore_and_store(std::unique_ptr<SnapshotSource> source, Index index, Values others,
                                       Completion<void> done) {
  if (const auto sessions = session_table_.lock()) others = sessions->all_values();
  if (timer_table_ != nullptr) {
    timer_table_->add_values(others);
    timer_table_->history().removed();
  }
  restore_with(std::move(source), index, std::move(others), std::move(done));
}

Result<DurableMachine::Values> DurableMachine::stored_values() {
  KEEL_ASSIGN(Values all, values());
  if (timer_table_ == nullptr) {  // a wrapper hides this machine from the node
    StoredHistory().take_value(all);
    return all;
  }
  timer_table_->history().take_value(all);
  KEEL_TRY(timer_table_->take_values(all));
  return all;
}

}  // namespace keel
