#include "runtime/machine/catching.hpp"

#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"

namespace keel {
namespace {

struct Blame {
  std::exception_ptr thrown = {};
  std::string text = {};
};

Blame& blame_of_this_thread() {
  thread_local Blame blame;
  return blame;
}

}  // namespace

void blame_command(Index index, std::string_view name) {
  blame_of_this_thread() = {
      std::current_exception(),
      fmt::format("the command {0}at entry {1} failed (if it does so everywhere, a Replica can skip it with "
                  "KEEL_SKIP_ENTRY={1}): ",
                  name.empty() ? "" : fmt::format("'{}' ", excerpt(name)), index.value())};
}

std::unexpected<Error> machine_threw() {
  const Blame blame = std::exchange(blame_of_this_thread(), {});
  const std::string command = blame.thrown == std::current_exception() ? blame.text : "";
  try {
    throw;
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::failed, command + "the state machine threw: " + thrown.what());
  } catch (...) {
    return fail(ErrorCode::failed, command + "the state machine threw an unknown exception");
  }
}

}  // namespace keel
