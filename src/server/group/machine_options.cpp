#include "server/group/machine_options.hpp"

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "runtime/machine/machine_admission.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

Result<MachineDriver::Options> layers_for(const ReplicaOptions& options, StateMachine& machine) {
  const MachineStack stack = describe_machine(machine, machine.machine_traits());
  const auto check = [&](MachineUse use) { return check_use(stack, use); };
  if (options.query_threads > MachineDriver::most_query_threads) {
    return fail(ErrorCode::invalid, fmt::format("`ReplicaOptions::query_threads` is {}, and must be at most {}",
                                                options.query_threads, MachineDriver::most_query_threads));
  }
  if (options.query_threads > 0) KEEL_TRY(check(MachineUse::query_threads));
  if (options.exactly_once && !options.sessions) KEEL_TRY(check(MachineUse::exactly_once));
  KEEL_TRY(MachineAdmission::check_before_start(machine, machine.machine_traits()));
  return MachineDriver::Options{.thread = options.machine_thread || options.query_threads > 0,
                                .default_sessions = true,
                                .sessions = options.sessions,
                                .query_threads = options.query_threads};
}

}  // namespace keel
