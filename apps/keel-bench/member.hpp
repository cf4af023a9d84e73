#pragma once

#include "keel-bench/cluster.hpp"

// Runs one of the three processes of the node benchmark. Prints "leader" on stdout when it is ready to serve. Replies
// to each input line "run IN_FLIGHT SECONDS PAYLOAD WAY" with a line of figures, and to "cpu", "applied" and "memory" with
// the same word and a number. "end" ends a run before its time. "grow" adds 1 MiB of rows or keys to the state, and "verify"
// compares the members' states; each replies with the same word, and 1 if it has succeeded.
int run_member(const bench::Seat& seat);
