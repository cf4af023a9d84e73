// How a typed machine describes itself to its node. Only Keel's own machines use what is declared here.
#pragma once

#include <string>
#include <string_view>

namespace keel {
struct Command;
}  // namespace keel

namespace keel::detail {

// A snapshot can bring a timer of another release. Returns whether the node will replace its state with the leader's,
// and use no result from this command on. Otherwise the machine must stop.
[[nodiscard]] bool report_unreadable_timer(const Command& command);

// All functions are called on the node's executor, and do not use the state. A `call` may be any bytes.
class MachineSchema {
 public:
  virtual ~MachineSchema() = default;

  // Constant. "Schemas" in docs/internals/formats.md explains the lines, and the terms below.
  [[nodiscard]] virtual std::string describe() const = 0;
  // The name of the call's command; empty if it has none.
  [[nodiscard]] virtual std::string_view command_of(std::string_view call) const = 0;
  [[nodiscard]] virtual bool has_sign(std::string_view call, std::string_view sign) const = 0;
  // Gets Configuration::schema whenever that changes, before later entries are applied. Returns whether the machine
  // reads each call by the schema at its index. Only then may `has_sign` be true for a call that does not use the part.
  virtual bool follow(std::string_view /*recorded*/) { return false; }
};

}  // namespace keel::detail
