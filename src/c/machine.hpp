#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "c/binding_schema.hpp"
#include "c/lent_thread.hpp"
#include "c/used_states.hpp"
#include "c/version_hook.hpp"
#include "keel/keel.h"
#include "keel/port/simple_machine.hpp"

namespace keel::c {

// The state machine that a keel_machine describes.
class Machine final : public SimpleMachine {
 public:
  // Throws a Refusal if the functions are incomplete. `thread` is the lent one on which the machine runs, and
  // `versions_on` is that of the options; both may be null.
  Machine(const keel_machine* functions, LentThread* thread, keel_thread* versions_on);

  Reply execute(const Command& command) override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  std::optional<std::string> save() const override;
  bool load(std::string_view state) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  void compute_digest(Completion<StateDigest> done) override;
  [[nodiscard]] std::uint32_t machine_version() const override;
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override;
  [[nodiscard]] bool takes_timer_batches() const override { return true; }
  [[nodiscard]] std::uint64_t steps_finished() const override { return SimpleMachine::steps_finished() + runs_; }
  [[nodiscard]] MachineTraits machine_traits() override {
    return {.parts = {.schema = schema_.get(), .has_snapshots = saves()},
            .records_results = functions_.records_results != 0,
            .keeps_whole_log = functions_.keeps_whole_log != 0};
  }

  // For a state in memory, at the opening. Throws a Refusal if the machine has no snapshots without saying so, or has
  // the state that an earlier replica has left.
  void admit(const std::string& cluster, const std::string& directory);
  // Call this when the replica has stopped.
  void note_end() const;

  // For ClientPortOptions::answer.
  [[nodiscard]] std::function<std::string(std::string_view)> answerer() const;
  // Whether it has functions that a database has no use for.
  [[nodiscard]] bool keeps_its_own_state() const;
  // The default name of the release. It follows the program's functions, because this class is Keel's own.
  [[nodiscard]] std::string release() const;
  // Like `execute`, for a database: the error of a command that fails is its reply.
  [[nodiscard]] Result<Reply> execute_in_database(const Command& command);

 private:
  [[nodiscard]] bool saves() const { return functions_.save != nullptr || functions_.save_piece != nullptr; }
  [[nodiscard]] keel_command view_for_execute(const Command& command);
  void execute_run(std::span<const Command> commands, Replies& replies);

  const keel_machine functions_;
  LentThread* const thread_;
  mutable VersionHook versions_;
  const std::unique_ptr<BindingSchema> schema_;  // null unless the machine is typed
  std::atomic<std::uint64_t> runs_ = 0;          // calls of `execute_run` that have returned
  std::vector<keel_command> run_views_;          // these two keep their memory from one run to the next
  std::string run_bytes_;
  std::optional<UsedStates> used_states_;
  std::uint64_t bytes_taken_ = 0;  // of commands and snapshots, each of which counts as one byte more
};

// The C form of a Command or a FollowedCommand, without the fields that only the former has.
template <class Source>
[[nodiscard]] keel_command command_of(const Source& command, WallTime time) {
  const auto never_null = [](std::string_view bytes) { return bytes.empty() ? "" : bytes.data(); };
  return {.data = never_null(command.text()),
          .size = command.text().size(),
          .timer_id = command.is_timer() ? never_null(command.timer_id) : nullptr,
          .timer_id_size = command.timer_id.size(),
          .index = command.index.value(),
          .term = command.term.value(),
          .time_ms = time.time_since_epoch().count(),
          .version = 0,
          .internal = nullptr};
}

}  // namespace keel::c
