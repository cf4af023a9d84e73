#pragma once

#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "keel/port/state_machine.hpp"

namespace keel {

namespace detail {

// Passes on every function except the four that a SimpleMachine implements itself, so `Base` may be one.
template <class Base>
class ForwardedHooks : public Base {
 public:
  [[nodiscard]] bool wants_appended() const override { return wrapped_.wants_appended(); }
  void appended(std::span<Command> commands, IndexRange range) override { wrapped_.appended(commands, range); }
  void truncated(IndexRange range) override { wrapped_.truncated(range); }
  [[nodiscard]] bool frees_space(ByteView command) const override { return wrapped_.frees_space(command); }
  [[nodiscard]] std::uint32_t machine_version() const override { return wrapped_.machine_version(); }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    return wrapped_.version_needed_for(command);
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return wrapped_.quick_digest(); }
  void compute_digest(Completion<StateDigest> done) override { wrapped_.compute_digest(std::move(done)); }
  void use_format_level(std::uint32_t level) override { wrapped_.use_format_level(level); }
  [[nodiscard]] bool state_is_in_memory() const override { return wrapped_.state_is_in_memory(); }
  [[nodiscard]] bool takes_timer_batches() const override { return wrapped_.takes_timer_batches(); }
  [[nodiscard]] std::uint64_t steps_finished() const override { return wrapped_.steps_finished(); }
  [[nodiscard]] DurableMachine* durable_part() override { return wrapped_.durable_part(); }
  void use_node_executor(Executor* executor) override { wrapped_.use_node_executor(executor); }
  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) override {
    wrapped_.run_read_query(point, std::move(query), std::move(then));
  }
  void use_history(std::uint64_t number) override { wrapped_.use_history(number); }
  [[nodiscard]] std::uint64_t applied_history() override { return wrapped_.applied_history(); }
  [[nodiscard]] MachineTraits machine_traits() override {
    MachineTraits traits = wrapped_.machine_traits();
    traits.parts.wrapped.insert(traits.parts.wrapped.begin(), &wrapped_);
    return traits;
  }

 protected:
  explicit ForwardedHooks(StateMachine& inner) : wrapped_(inner) {}
  [[nodiscard]] StateMachine& inner() const { return wrapped_; }

 private:
  StateMachine& wrapped_;
};

}  // namespace detail

// The base of a state machine that wraps another. It passes on every function of StateMachine, including those that
// later releases add. Override the ones that the wrapper changes, and call `inner()` there.
class ForwardingMachine : public detail::ForwardedHooks<StateMachine> {
 public:
  // `inner` must outlive this object. A template, so that another wrapper is wrapped and not taken for an object to
  // copy.
  template <std::derived_from<StateMachine> Machine>
  explicit ForwardingMachine(Machine& inner) : ForwardedHooks(static_cast<StateMachine&>(inner)) {}
  ForwardingMachine(const ForwardingMachine&) = delete;
  ForwardingMachine& operator=(const ForwardingMachine&) = delete;

  Index applied() override { return inner().applied(); }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    inner().apply(commands, up_to, std::move(done));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return inner().snapshot(); }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    inner().restore(std::move(source), index, std::move(done));
  }
  // The one function that is not passed on: in such a batch a wrapper sees timers that then do not fire, and not the
  // same ones on every replica. If yours passes all timers on and keeps nothing of them, return
  // `inner().takes_timer_batches()`.
  [[nodiscard]] bool takes_timer_batches() const override { return false; }
};

}  // namespace keel
