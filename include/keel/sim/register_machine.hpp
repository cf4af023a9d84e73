#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "keel/port/simple_machine.hpp"

namespace keel::sim {

// A second base class for state machines whose replicas the simulator is to compare at the end of a run. Equal states
// must have equal digests.
class Digestible {
 public:
  virtual ~Digestible() = default;
  [[nodiscard]] virtual std::uint64_t digest() const = 0;
};

// The default state machine of the simulator: a map of strings.
//
//   x=1      set              "OK"
//   x+=ab    append           the new length
//   x?1:2    set to 2 if 1    "1" if it was set, else "0"
//   x        get              the value, empty if there is none
//   !why     fail             "ERR why": an application error is a reply like any other
class RegisterMachine final : public SimpleMachine, public Digestible {
 public:
  Reply execute(const Command& command) override { return execute(command.text()); }
  [[nodiscard]] std::optional<std::string> save() const override;
  bool load(std::string_view state) override;
  [[nodiscard]] std::uint64_t digest() const override { return digest_; }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return StateDigest{.value = digest_}; }

  [[nodiscard]] std::string get(std::string_view key) const;

 private:
  std::string execute(std::string_view command);
  std::string set(std::string_view key, std::string value);

  std::map<std::string, std::string, std::less<>> values_;
  std::uint64_t digest_ = 0;
};

}  // namespace keel::sim
