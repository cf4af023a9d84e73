#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "keel/port/event_log.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "runtime/machine/machine_executor.hpp"

namespace keel {

// Runs a state machine for a server, from before its first node until its last one has stopped. It knows the machine's
// traits, and keeps the machine from blocking the executor unnoticed. It uses the executor's clock, so in the simulator
// no call takes any time.
class MachineRunner final : public ForwardingMachine {
 public:
  // At most one warning in this time, unless a call takes twice as long as the last one that was reported.
  static constexpr Duration quiet_time = std::chrono::minutes(1);
  static constexpr Duration longest_drain = std::chrono::seconds(30);

  struct Timeouts {
    Duration heartbeat;
    Duration election;
  };
  // The warnings name `group`, unless that is 0.
  MachineRunner(StateMachine& inner, Executor& executor, const EventLog& log, GroupId group = {})
      : ForwardingMachine(inner), executor_(executor), log_(log), group_(group), traits_(inner.machine_traits()) {}
  // Enables the warnings about slow calls; earlier ones delay only the replica's start.
  // `timeouts` returns the timeouts in force.
  void start(std::function<Timeouts()> timeouts) { timeouts_ = std::move(timeouts); }

  // Lets `applied` throw for a machine that MachineAdmission::check_at_start refuses.
  void check_at_start() { checks_at_start_ = true; }

  // Hands the machine from a node that has come as far as `applied` to the next, which needs the same Pilot::timers.
  // The machine sees a single run, in which `applied` is called only once.
  void resume_at(Index applied, std::shared_ptr<TimerTable> timers);
  [[nodiscard]] const std::shared_ptr<TimerTable>& resumed_timers() const { return resumed_timers_; }

  // A node that stops waits for a call on another thread, and blocks the executor. These two functions avoid that.
  //
  // Passes on no further work, and runs `done` when the machine has finished its pending calls, perhaps at once. After
  // `longest_drain`, only a call that has begun is waited for. The node must stop then.
  void drain(Task done);
  // Lets no further call begin on another thread, and returns whether the last one has returned.
  [[nodiscard]] bool try_halt() const;

  // Whether a ThreadedMachine is somewhere inside.
  [[nodiscard]] bool has_threads() const;
  // Call this before the state is changed without passing through the wrappers.
  void outdate_digests() const;
  // The types of the machine, without Keel's own wrappers: "Bank", or "Bank inside Audit". What is inside a
  // ThreadedMachine does not run on the node's executor, and is named only if there is nothing else.
  [[nodiscard]] std::string name() const;
  // The machine's function that the executor is in now, for people; null if there is none. Safe from any thread.
  [[nodiscard]] const char* current_call() const { return describe(activity_.load(std::memory_order_relaxed)); }

  [[nodiscard]] MachineTraits machine_traits() override { return traits_; }
  Index applied() override;
  // After a resumption, the first node has checked the history.
  [[nodiscard]] std::uint64_t applied_history() override { return resumed_at_ ? 0 : inner().applied_history(); }
  void use_node_executor(Executor* executor) override;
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
  enum class Activity : std::uint8_t { none, apply, announce, snapshot, restore, digest, query };
  class Stopwatch;
  [[nodiscard]] static const char* describe(Activity activity);
  [[nodiscard]] std::string remedy_for(Activity activity) const;
  void took(Duration time, Activity activity, IndexRange entries) const;
  void note_use();
  void halt();
  void end_drain();

  Executor& executor_;
  const EventLog& log_;
  const GroupId group_;
  MachineTraits traits_;
  bool checks_at_start_ = false;
  bool has_noted_use_ = false;
  std::optional<Index> resumed_at_;
  std::shared_ptr<TimerTable> resumed_timers_;

  std::shared_ptr<MachineExecutor> tasks_;
  Task drained_;
  TimerId drain_timer_;           // set if the machine was busy
  std::vector<Task> late_reads_;  // destroyed when the node stops, which answers their callers
  bool is_draining_ = false;
  bool is_idle_ = false;

  std::function<Timeouts()> timeouts_;
  Index reached_;  // the last index of the latest batch or restore
  mutable std::atomic<Activity> activity_ = Activity::none;
  mutable Instant quiet_until_ = Instant::min();
  mutable Duration last_reported_{};
  mutable std::uint64_t unreported_ = 0;
};

}  // namespace keel
