// Finds the functions of StateMachine that a wrapper does not pass on.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "keel/port/durable_machine.hpp"
#include "test_executor.hpp"

namespace keel::test {

using HookNames = std::set<std::string>;

// What a probe answers with, and is given. Only their addresses matter.
struct HookValues {
  struct Durable final : DurableMachine {
    Index applied() override { return {}; }
    void apply_with(std::span<Command>, Index, Finish, Completion<Replies>) override {}
    void restore_with(std::unique_ptr<SnapshotSource>, Index, Values, Completion<void>) override {}
    Result<Values> values() override { return {}; }
  } durable;
  TestExecutor executor;
};
inline HookValues& hook_values() {
  static HookValues values;
  return values;
}

// Notes which of its functions are called, and answers with values that are not the defaults. A SimpleMachine's `applied` is
// final, so HookProbe adds that one.
template <class Base>
class RecordedHooks : public Base {
 public:
  void apply(std::span<Command> commands, Index, Completion<Replies> done) override {
    note("apply"), done(Replies(commands.size()));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return note("snapshot"), std::make_unique<Empty>(); }
  void restore(std::unique_ptr<SnapshotSource>, Index, Completion<void> done) override { note("restore"), done({}); }
  [[nodiscard]] bool wants_appended() const override { return note("wants_appended"), true; }
  void appended(std::span<Command>, IndexRange) override { note("appended"); }
  void truncated(IndexRange) override { note("truncated"); }
  [[nodiscard]] bool frees_space(ByteView) const override { return note("frees_space"), true; }
  [[nodiscard]] std::uint32_t machine_version() const override { return note("machine_version"), 7; }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView) const override { return note("version_needed_for"), 6; }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override {
    return note("quick_digest"), StateDigest{.method = 5};
  }
  void compute_digest(Completion<StateDigest> done) override { note("compute_digest"), done(StateDigest{.method = 4}); }
  void use_format_level(std::uint32_t level) override {
    if (level == 3) note("use_format_level");
  }
  [[nodiscard]] bool state_is_in_memory() const override { return note("state_is_in_memory"), true; }
  [[nodiscard]] bool takes_timer_batches() const override { return note("takes_timer_batches"), true; }
  [[nodiscard]] std::uint64_t steps_finished() const override { return note("steps_finished"), 2; }
  [[nodiscard]] DurableMachine* durable_part() override { return note("durable_part"), &hook_values().durable; }
  void use_node_executor(Executor* executor) override {
    if (executor == &hook_values().executor) note("use_node_executor");
  }
  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) override {
    note("run_read_query"), query({point.applied.next(), point.time}), then();
  }
  void use_history(std::uint64_t number) override {
    if (number == 9) note("use_history");
  }
  [[nodiscard]] std::uint64_t applied_history() override { return note("applied_history"), 8; }
  [[nodiscard]] MachineTraits machine_traits() override {
    return note("machine_traits"), MachineTraits{.needs_order = true};
  }

  [[nodiscard]] HookNames take_calls() { return std::exchange(calls_, {}); }

 protected:
  void note(const char* name) const { calls_.insert(name); }

 private:
  struct Empty final : SnapshotSource {
    void read(std::size_t, Completion<std::vector<std::byte>> done) override { done({}); }
  };
  mutable HookNames calls_;
};

class HookProbe final : public RecordedHooks<StateMachine> {
 public:
  Index applied() override { return note("applied"), Index(0); }
};

// For each function of StateMachine: calls it, and says whether the answer is that of RecordedHooks.
inline const std::map<std::string, bool (*)(StateMachine&)>& hook_calls() {
  static const std::map<std::string, bool (*)(StateMachine&)> calls{
      {"applied", [](StateMachine& machine) { return machine.applied() == Index(0); }},
      {"apply",
       [](StateMachine& machine) {
         Command command{Index(1), Term(1), EntryKind::command, {}, {}, nullptr};
         bool answered = false;
         machine.apply({&command, 1}, Index(1),
                       [&](const Result<Replies>& replies) { answered = replies.has_value(); });
         return answered;
       }},
      {"snapshot", [](StateMachine& machine) { return machine.snapshot().has_value(); }},
      {"restore",
       [](StateMachine& machine) {
         auto source = machine.snapshot();
         bool restored = false;
         if (!source) return false;
         machine.restore(std::move(*source), Index(1), [&](const Result<void>& done) { restored = done.has_value(); });
         return restored;
       }},
      {"wants_appended", [](StateMachine& machine) { return machine.wants_appended(); }},
      {"appended", [](StateMachine& machine) { return machine.appended({}, {Index(2), Index(2)}), true; }},
      {"truncated", [](StateMachine& machine) { return machine.truncated({Index(2), Index(2)}), true; }},
      {"frees_space", [](StateMachine& machine) { return machine.frees_space({}); }},
      {"machine_version", [](StateMachine& machine) { return machine.machine_version() == 7; }},
      {"version_needed_for", [](StateMachine& machine) { return machine.version_needed_for({}) == 6; }},
      {"quick_digest",
       [](StateMachine& machine) { return machine.quick_digest().value_or(StateDigest{}).method == 5; }},
      {"compute_digest",
       [](StateMachine& machine) {
         bool answered = false;
         machine.compute_digest([&](const Result<StateDigest>& digest) { answered = digest && digest->method == 4; });
         return answered;
       }},
      {"use_format_level", [](StateMachine& machine) { return machine.use_format_level(3), true; }},
      {"state_is_in_memory", [](StateMachine& machine) { return machine.state_is_in_memory(); }},
      {"takes_timer_batches", [](StateMachine& machine) { return machine.takes_timer_batches(); }},
      {"steps_finished", [](StateMachine& machine) { return machine.steps_finished() == 2; }},
      {"durable_part", [](StateMachine& machine) { return machine.durable_part() == &hook_values().durable; }},
      {"use_node_executor",
       [](StateMachine& machine) { return machine.use_node_executor(&hook_values().executor), true; }},
      {"use_history", [](StateMachine& machine) { return machine.use_history(9), true; }},
      {"applied_history", [](StateMachine& machine) { return machine.applied_history() == 8; }},
      {"machine_traits", [](StateMachine& machine) { return machine.machine_traits().needs_order; }},
      {"run_read_query",
       [](StateMachine& machine) {
         Index seen;
         bool ended = false;
         machine.run_read_query({Index(8), {}}, [&](ReadPoint point) { seen = point.applied; }, [&] { ended = true; });
         return seen == Index(9) && ended;
       }},
  };
  return calls;
}

// The functions whose call does not reach `probe`, or whose answer does not come back through `wrapper`.
template <class Base>
HookNames hooks_not_forwarded(StateMachine& wrapper, RecordedHooks<Base>& probe) {
  HookNames missing;
  for (const auto& [name, call] : hook_calls()) {
    const bool answered = call(wrapper);
    if (!probe.take_calls().contains(name) || !answered) missing.insert(name);
  }
  return missing;
}

}  // namespace keel::test
