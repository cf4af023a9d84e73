// Gives a script of commands and queries to a state machine without a cluster, and records what can be seen of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "keel/sim/random_run.hpp"

namespace keel::sim::replay {

// A command, the timers that are due before it, and some queries after it.
struct Step {
  WallTime time;
  std::string command;
  std::vector<std::string> queries;
};
using Script = std::vector<Step>;

[[nodiscard]] Script draw_script(std::uint64_t seed, const RunOptions& options, StateMachine& machine);

// The one thing in which a replay differs from the first. No such thing may show in a correct machine.
enum class Change : std::uint8_t {
  none,
  no_queries,
  more_queries,  // their answers are not recorded
  restarts,      // a new machine loads each snapshot, and goes on
  catching_up,   // a machine that has an earlier state does that
};
struct Variant {
  Change change = Change::none;
  std::string query = {};  // the name of the only query that is left out or repeated; empty: all
};

enum class Seen : std::uint8_t { reply, timers, state, loading, answer };  // in their order within a step
struct Observation {
  std::string name;  // of the call, or of the last command
  std::string call;
  std::string value;  // a reply, an answer, a digest or an error
  bool is_error = false;
};
// The step, the command within it, what was seen after that command, and which query.
using Place = std::tuple<std::size_t, std::size_t, Seen, std::size_t>;

struct Record {
  std::map<Place, Observation> seen;  // ends at the first error
  bool is_unfit = false;              // the machine needs a node to finish its work
};

// `first` is null in the first replay, which decides when the state is saved. `number` differs for each replay.
[[nodiscard]] Record play(const Script& script, const RunOptions& options, const Variant& variant, const Record* first,
                          std::uint64_t number);

}  // namespace keel::sim::replay
