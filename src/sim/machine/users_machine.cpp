#include "sim/machine/users_machine.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keel/port/machine_schema.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/session_machine.hpp"
#include "runtime/machine/stack.hpp"

namespace keel::sim {
namespace {

constexpr std::size_t max_shown_bytes = 200;

// A base of OwnerOfSessions, so that both machines exist before the wrapper refers to them.
struct MachineInSessions {
  std::unique_ptr<StateMachine> own;
  SessionMachine sessions{*own};
};

class OwnerOfSessions final : private MachineInSessions, public ForwardingMachine {
 public:
  explicit OwnerOfSessions(std::unique_ptr<StateMachine> machine)
      : MachineInSessions{std::move(machine)}, ForwardingMachine(sessions) {}

  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  [[nodiscard]] StateMachine& users_machine() const { return *own; }
};

std::string bytes_text(std::string_view bytes) {
  return json_string(bytes.substr(0, max_shown_bytes)) + (bytes.size() > max_shown_bytes ? "..." : "");
}

}  // namespace

std::unique_ptr<StateMachine> with_sessions(std::unique_ptr<StateMachine> machine) {
  if (has_sessions(*machine)) return machine;
  return std::make_unique<OwnerOfSessions>(std::move(machine));
}

StateMachine& without_sessions(StateMachine& machine) {
  const auto* owner = dynamic_cast<const OwnerOfSessions*>(&machine);
  return owner == nullptr ? machine : owner->users_machine();
}

std::string answer_of(const RunOptions& options, StateMachine& machine, std::string_view query) {
  std::string answer;
  const auto answered = catching([&] { answer = options.answer(machine, query); });
  return answered ? answer : answered.error().message;
}

std::string name_of_call(StateMachine& machine, std::string_view call) {
  const auto* schema = machine.machine_traits().parts.schema;
  return schema == nullptr ? std::string() : std::string(schema->command_of(call));
}

std::string call_text(std::string_view name, std::string_view call) {
  return name.empty() ? bytes_text(call) : fmt::format("'{}'", name);
}

std::string contrast(const RunOptions& options, std::string_view name, std::string_view reply,
                     std::string_view expected) {
  const auto whole = [&](std::string_view bytes) {
    const std::string shown = options.show_reply ? options.show_reply(name, bytes) : std::string();
    return shown.empty() ? json_string(bytes) : shown;
  };
  const std::string is = whole(reply);
  const std::string was = whole(expected);
  if (is == was) return "differs";
  const auto common = static_cast<std::size_t>(std::ranges::mismatch(is, was).in1 - is.begin());
  const std::size_t from = common - std::min(common, max_shown_bytes / 2);
  const auto part = [from](std::string_view text) {
    return fmt::format("{}{}{}", from > 0 ? "..." : "", text.substr(from, max_shown_bytes),
                       text.size() > from + max_shown_bytes ? "..." : "");
  };
  return fmt::format("is {} instead of {}", part(is), part(was));
}

}  // namespace keel::sim
