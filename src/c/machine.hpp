#pragma once

#include "keel/keel.h"
#include "keel/port/simple_machine.hpp"

namespace keel::c {

// The state machine that a keel_machine describes.
class Machine final : public SimpleMachine {
 public:
  // Throws a Refusal if the functions are incomplete.
  explicit Machine(const keel_machine* functions);

  Reply execute(const Command& command) override;
  std::optional<std::string> save() const override;
  bool load(std::string_view state) override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  [[nodiscard]] std::uint32_t machine_version() const override;
  // For ClientPortOptions::answer.
  [[nodiscard]] std::function<std::string(std::string_view)> answerer() const;

 private:
  const keel_machine functions_;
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
