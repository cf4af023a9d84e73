#include "c/machine.hpp"

#include <algorithm>
#include <limits>
#include <stdexcept>

#include "c/arguments.hpp"
#include "c/callbacks.hpp"

namespace keel::c {
namespace {

const Command& executing(const keel_command* command) {
  const void* internal = required(command, "command").internal;
  if (internal == nullptr) refuse(ErrorCode::invalid, "timers can be changed only through a command that is executed");
  return *static_cast<const Command*>(internal);
}

}  // namespace

Machine::Machine(const keel_machine* functions) : functions_(sized(&required(functions, "machine"), "keel_machine")) {
  if (functions_.execute == nullptr) refuse_null("the machine's execute");
  if ((functions_.save == nullptr) != (functions_.load == nullptr))
    refuse(ErrorCode::invalid, "the machine has only one of save and load: give it both or neither");
  if (functions_.version > std::numeric_limits<std::uint32_t>::max())
    refuse(ErrorCode::invalid, "invalid version of the machine: expected less than 2^32");
}

Reply Machine::execute(const Command& command) {
  if (command.kind == EntryKind::session)  // a keel_command has no kind, so this would look like a user's command
    throw std::runtime_error(
        "the cluster uses sessions, and this replica was opened without: set `sessions` on every replica");
  keel_command view = command_of(command, command.time());
  view.version = command.version;
  view.internal = &command;
  return bytes_from("execute", functions_.execute, functions_.user, &view);
}

std::optional<std::string> Machine::save() const {
  if (functions_.save == nullptr) return std::nullopt;
  return bytes_from("save", functions_.save, functions_.user);
}

bool Machine::load(std::string_view state) {
  if (functions_.load == nullptr) return false;
  bytes_from("load", functions_.load, functions_.user, state.data(), state.size());
  return true;
}

std::optional<StateDigest> Machine::quick_digest() const {
  if (functions_.digest == nullptr) return std::nullopt;
  StateDigest digest;
  bytes_from("digest", functions_.digest, functions_.user, &digest.value);
  return digest;
}

std::uint32_t Machine::machine_version() const { return std::max(static_cast<std::uint32_t>(functions_.version), 1u); }

std::function<std::string(std::string_view)> Machine::answerer() const {
  if (functions_.answer == nullptr) return {};
  return [this](std::string_view query) {
    return bytes_from("answer", functions_.answer, functions_.user, query.empty() ? "" : query.data(), query.size());
  };
}

extern "C" keel_error* keel_command_schedule(const keel_command* command, const void* id, size_t id_size,
                                             int64_t time_ms, const void* data, size_t size) {
  return guarded([&] {
    value_or_refuse(executing(command).schedule(bytes_of(id, id_size, "id"), WallTime(WallTime::duration(time_ms)),
                                                bytes_of(data, size, "data")));
  });
}

extern "C" int keel_command_cancel(const keel_command* command, const void* id, size_t id_size) {
  bool was_set = false;
  keel_error_free(guarded([&] { was_set = executing(command).cancel(bytes_of(id, id_size, "id")); }));
  return was_set ? 1 : 0;
}

}  // namespace keel::c
