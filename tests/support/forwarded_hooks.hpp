// Finds the functions of StateMachine that a wrapper does not pass on.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "keel/port/state_machine.hpp"

namespace keel::test {

using HookNames = std::set<std::string>;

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
  [[nodiscard]] std::string session_terms() const override { return note("session_terms"), "terms"; }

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
      {"session_terms", [](StateMachine& machine) { return machine.session_terms() == "terms"; }},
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
