#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/sim/random_run.hpp"
#include "keel/sim/shrink.hpp"
#include "keel/sim/trace_writer.hpp"
#include "sim/tla/tla_trace.hpp"

namespace keel::sim {

// The parsed command line. See docs/reference/simulator.md for the meaning of each flag.
struct Flags {
  // Many seeds.
  std::uint64_t seeds = 100;
  std::uint64_t from = 1;
  unsigned jobs = 1;

  // One run.
  std::optional<std::uint64_t> seed;
  std::string schedule;
  std::string trace;
  std::string trace_format;
  std::string save;
  bool shrink = false;
  std::uint64_t shrink_runs = ShrinkOptions().max_runs;
  std::int64_t shrink_seconds = ShrinkOptions().max_time.count();

  // Many seeds or one run.
  std::string profile{default_profile};
  std::string planted;
  bool twice = false;

  // Other commands.
  std::vector<std::string> read;
  std::string tla_trace;
  std::size_t tla_lines = default_tla_lines;
  bool list = false;

  [[nodiscard]] bool one_run() const { return seed.has_value() || !schedule.empty(); }
};

// Parses the command line. Returns the exit status if the program should end now; help or the error is then printed.
[[nodiscard]] std::optional<int> parse(int argc, char** argv, Flags& flags);

// Finds a profile by name. Unlike `find_profile`, this also finds the profile `hosts`.
[[nodiscard]] const Profile* profile_named(std::string_view name);
// The format given by --trace-format, or else by the extension of the trace file.
[[nodiscard]] TraceFormat format_of(const Flags& flags);
// The options for a run, including the planted bug.
[[nodiscard]] RunOptions run_options(const Flags& flags);
// Where a run comes from: a seed or a schedule file, and the planted bug, if any.
struct Origin {
  std::string command;       // the shell command that repeats the run
  std::string name;          // name for files about the run, without extension
  bool has_schedule = true;  // only a run with a schedule can be saved, shrunk and traced
};
[[nodiscard]] Origin origin_of_seed(std::uint64_t seed, std::string_view profile, std::string_view planted);
[[nodiscard]] Origin origin_of_schedule(const std::string& file, std::string_view planted);
// Quotes a word for a shell if necessary.
[[nodiscard]] std::string shell_quoted(const std::string& word);

}  // namespace keel::sim
