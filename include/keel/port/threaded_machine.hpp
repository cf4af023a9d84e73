// A state machine on a thread of its own.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "keel/port/durable_machine.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/forwarding_machine.hpp"

namespace keel {

// Runs a state machine on a thread of its own, so that a slow command, snapshot, restore, digest or read query does not
// stop heartbeats and commits, and causes no election. A Replica has the option `machine_thread` for this. A Host has no such
// option, because of its thousands of groups only a few should have a thread. Wrap those, or the machine of a Node:
//
//   Renderer renderer;  // any StateMachine
//   ThreadedMachine machine(renderer);
//
// The inner machine needs no locks: it gets one call at a time, in the node's order, and the queries of `Replica::read`
// run between two batches on the same thread. Look at its state only there. Commands and queries must not wait for the
// replica or destroy it: use the calls that take a callback. `Replica::close` and `Host::close` return there before all
// has stopped.
//
// These functions are still called on the node's executor, and must be quick:
// - `machine_traits`, `applied`, and one `snapshot` of the empty state, during the start.
// - `frees_space`, while the thread is idle. While it is busy, the answer is false, and the thread is asked in its
//   turn: a Replica repeats the command, and then gets that answer.
// - `machine_version`, `version_needed_for`, `wants_appended`, `state_is_in_memory`, `takes_timer_batches` and
//   `steps_finished`, at any time. They must not use the state.
//
// Unless the machine has a quick digest, `compute_digest` is called once more, at the start, to learn whether it has
// any. `quick_digest` is called after each batch, as far as that costs under 2 % of the time. `appended` leaves out
// entries while 64 MiB wait for the thread.
//
// When the node stops, calls that have not begun are dropped, and the one that runs is finished. `Replica::close` lets
// the loop run meanwhile; `Node::stop` waits for it. Then another node may use this object. A Host destroys the group's
// machine once that call has ended: see HostOptions::max_machine_hang.
//
// It may be around a SpeculativeMachine. Around a SqliteStore or RocksdbStore, which have a thread for their commands,
// it moves only the queries. It derives from DurableMachine only to pass on Keel's values to an inner machine that is
// one.
class ThreadedMachine final : public detail::ForwardedHooks<DurableMachine> {
 public:
  // Starts the thread; throws std::system_error if there is none. `inner` must outlive this object. A template, so that
  // another wrapper is wrapped and not taken for an object to copy.
  template <std::derived_from<StateMachine> Machine>
  explicit ThreadedMachine(Machine& inner) : ThreadedMachine(static_cast<StateMachine&>(inner), nullptr) {}
  // Also starts `query_threads` threads, on which queries run beside each other while the machine gets no other call:
  // see ReplicaOptions::query_threads. `inner` must answer them before its `run_read_query` returns, as most do.
  ThreadedMachine(StateMachine& inner, std::size_t query_threads);
  // Uses `executor` in place of a thread. On one of the simulator's it is deterministic. It must outlive this object.
  ThreadedMachine(StateMachine& inner, Executor& executor) : ThreadedMachine(inner, &executor) {}
  // Both. `has_due_task` says on any thread whether a task waits for `executor`, so that queries do not starve it.
  ThreadedMachine(StateMachine& inner, Executor& executor, std::size_t query_threads,
                  std::function<bool()> has_due_task);
  ~ThreadedMachine() override;
  ThreadedMachine(const ThreadedMachine&) = delete;
  ThreadedMachine& operator=(const ThreadedMachine&) = delete;

  // Where the inner machine runs. One that completes its calls later does so here, in place of the node's executor.
  // An exception in a task fails the restore that is in progress, or else the machine.
  [[nodiscard]] Executor& executor() const;

  // Throws std::logic_error if a wrapper around this one has not passed on `use_node_executor`. The node then does not
  // start.
  Index applied() override;
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values, Completion<void> done) override;
  Result<Values> values() override;
  void appended(std::span<Command> commands, IndexRange range) override;
  void truncated(IndexRange range) override;
  [[nodiscard]] bool frees_space(ByteView command) const override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  void compute_digest(Completion<StateDigest> done) override;
  void use_format_level(std::uint32_t level) override;
  [[nodiscard]] std::uint64_t steps_finished() const override;
  void use_node_executor(Executor* executor) override;
  // If the machine has failed before the query's turn, only `then` runs. If the node stops first, neither does.
  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) override;
  void use_history(std::uint64_t number) override;
  // Also true around any machine in memory, whose batches are then divided at the timers on its own thread.
  [[nodiscard]] bool takes_timer_batches() const override;
  [[nodiscard]] MachineTraits machine_traits() override;

 private:
  class Impl;
  ThreadedMachine(StateMachine& inner, Executor* executor);

  std::unique_ptr<Impl> impl_;
};

}  // namespace keel
