#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "keel/port/event_log.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/forwarding_machine.hpp"

namespace keel {

// Warns when a call of the state machine has kept the executor from its heartbeats. It uses the executor's clock, so in
// the simulator no call takes any time.
class StallWatch final : public ForwardingMachine {
 public:
  // At most one warning in this time, unless a call takes twice as long as the last one that was reported.
  static constexpr Duration quiet_time = std::chrono::minutes(1);

  struct Timeouts {
    Duration heartbeat;
    Duration election;
  };
  // The warnings name `group`, unless that is 0.
  StallWatch(StateMachine& inner, const Executor& executor, const EventLog& log, GroupId group = {})
      : ForwardingMachine(inner), executor_(executor), log_(log), group_(group) {}
  // Enables the warnings; earlier slow calls delay only the replica's start. `timeouts` returns the timeouts in force.
  void start(std::function<Timeouts()> timeouts) { timeouts_ = std::move(timeouts); }

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  void appended(std::span<Command> commands, IndexRange range) override;
  void truncated(IndexRange range) override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  void compute_digest(Completion<StateDigest> done) override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) override;

 private:
  enum class Activity : std::uint8_t { apply, announce, snapshot, restore, digest, query };
  class Stopwatch;
  class TimedSource;
  void took(Duration time, Activity activity, IndexRange entries) const;

  const Executor& executor_;
  const EventLog& log_;
  const GroupId group_;
  std::function<Timeouts()> timeouts_;
  Index reached_;  // the last index of the latest batch or restore
  mutable Instant quiet_until_ = Instant::min();
  mutable Duration last_reported_{};
  mutable std::uint64_t unreported_ = 0;
};

// The types of a machine, without Keel's own wrappers: "Bank", or "Bank inside Audit". What is inside a ThreadedMachine
// does not run on the node's executor, and is named only if there is nothing else.
[[nodiscard]] std::string name_of_machine(StateMachine& machine);

}  // namespace keel
