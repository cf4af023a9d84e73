#pragma once

#include "flags.hpp"

namespace keel::sim {

// The commands of keel-sim. Each prints its result and returns the exit status.

// Runs many seeds and prints what they reached.
[[nodiscard]] int campaign(const Flags& flags);
// Runs one seed or schedule; saves, traces or shrinks it if asked to.
[[nodiscard]] int one_run(const Flags& flags);
// Runs one seed of the profile `hosts`, and prints its trace with the hosts' logs.
[[nodiscard]] int one_run_of_hosts(const Flags& flags);
// Merges traces of servers or of a run into one trace.
[[nodiscard]] int convert_traces(const Flags& flags);
// Writes a trace for etcd/raft's TLA+ specification. It comes from a special kind of run that has no profile.
[[nodiscard]] int write_tla_trace(const Flags& flags);
[[nodiscard]] int list_profiles();

}  // namespace keel::sim
