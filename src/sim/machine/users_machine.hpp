// How a random run treats a user's state machine: its sessions and its queries.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "keel/sim/random_run.hpp"

namespace keel::sim {

// Puts a SessionMachine around `machine`, unless it has one.
[[nodiscard]] std::unique_ptr<StateMachine> with_sessions(std::unique_ptr<StateMachine> machine);
// The machine that was given to `with_sessions`, or else `machine` itself.
[[nodiscard]] StateMachine& without_sessions(StateMachine& machine);

// RunOptions::answer. An exception is an answer too, because a server passes it on to the caller.
[[nodiscard]] std::string answer_of(const RunOptions& options, StateMachine& machine, std::string_view query);

// The name of a typed machine's command or query; empty for another machine.
[[nodiscard]] std::string name_of_call(StateMachine& machine, std::string_view call);
// For the text of a failure: the name of a call if it has one, or else its bytes.
[[nodiscard]] std::string call_text(std::string_view name, std::string_view call);
// Says how two replies to that call differ: "is 1 instead of 2", or only "differs" if they look alike.
[[nodiscard]] std::string contrast(const RunOptions& options, std::string_view name, std::string_view reply,
                                   std::string_view expected);

}  // namespace keel::sim
