#pragma once

#include <atomic>
#include <mutex>
#include <string>
#include <string_view>

#include "keel/keel.h"
#include "keel/port/machine_schema.hpp"

namespace keel::c {

// keel_machine::schema. Entering Python before the log would decode each command twice, so the node only searches a
// call for the names of new parts. The machine gives the exact verdict when it applies the call.
class BindingSchema final : public keel::detail::MachineSchema {
 public:
  // `functions` must outlive this object.
  explicit BindingSchema(const keel_machine& functions) : functions_(functions), own_(functions.schema) {}

  [[nodiscard]] std::string describe() const override { return own_; }
  [[nodiscard]] std::string_view command_of(std::string_view call) const override;
  [[nodiscard]] bool has_sign(std::string_view call, std::string_view sign) const override;
  bool follow(std::string_view recorded) override;

  // On the machine's thread, before a command or a snapshot. Throws if the program's function fails.
  void tell_machine();

 private:
  const keel_machine& functions_;
  const std::string own_;
  std::mutex mutex_;  // guards `recorded_`, and changes of the flag
  std::string recorded_;
  std::atomic<bool> has_changed_ = true;
};

}  // namespace keel::c
