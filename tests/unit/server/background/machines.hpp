// State machines for the tests of this folder.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "keel/port/durable_machine.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"

namespace keel::test {

using namespace std::chrono_literals;

// Appends each command to a text, and replies with the text.
struct Scroll : SimpleMachine {
  // The trial snapshot of a start would count as a call.
  [[nodiscard]] MachineTraits machine_traits() override {
    return {.parts = {.has_snapshots = has_snapshots}, .keeps_whole_log = !has_snapshots};
  }
  Reply execute(const Command& command) override {
    on_call(std::string(command.text()));
    return text.append(command.text());
  }
  [[nodiscard]] std::optional<std::string> save() const override {
    on_call("save");
    return has_snapshots ? std::optional(text) : std::nullopt;
  }
  bool load(std::string_view state) override {
    on_call("load");
    text = state;
    return true;
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override {
    on_call("digest");
    return has_digest ? std::optional(StateDigest{.value = text.size()}) : std::nullopt;
  }
  [[nodiscard]] bool frees_space(ByteView) const override { return true; }

  std::string text;
  bool has_snapshots = true;
  bool has_digest = true;
  std::function<void(const std::string&)> on_call = [](const std::string&) {};
};

// Counts commands. The object stands for a disk: it keeps everything from one node to the next.
struct DurableCounter final : DurableMachine {
  [[nodiscard]] MachineTraits machine_traits() override {
    return {.parts = {.durable = this}, .keeps_whole_log = true};
  }
  Index applied() override { return reached; }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override {
    Replies replies;
    for (std::size_t i = 0; i < commands.size(); ++i)
      replies.push_back(std::to_string(++count));
    for (auto& [name, value] : finish ? finish(replies) : Values())
      value.empty() ? void(stored.erase(name)) : void(stored[name] = value);
    reached = up_to;
    done(std::move(replies));
  }
  void restore_with(std::unique_ptr<SnapshotSource>, Index, Values, Completion<void> done) override {
    done(fail(ErrorCode::unsupported, "no snapshots"));
  }
  Result<Values> values() override { return Values(stored.begin(), stored.end()); }

  Index reached;
  int count = 0;
  std::map<std::string, std::string> stored;
};

inline Command command_at(std::uint64_t index, std::string_view text) {
  Command command{Index(index), Term(1), EntryKind::command, std::as_bytes(std::span(text)), {}, nullptr};
  command.envelope.wall_time = WallTime(std::chrono::seconds(index));
  return command;
}

inline std::unique_ptr<SnapshotSource> source_of(std::string text) {
  return make_snapshot_source([text = std::move(text)]() mutable { return std::exchange(text, {}); });
}

}  // namespace keel::test
