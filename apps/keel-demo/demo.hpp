#pragma once

#include <cstddef>
#include <expected>

namespace demo {

struct Options {
  bool stop = false;   // stop all running demos instead of starting one
  bool wait = true;    // keep the cluster running after the checks
  double seconds = 3;  // load in each step
  std::size_t writers = 8;
};

// Returns the exit status if the program should end now; help or the error is then printed.
std::expected<Options, int> parse_flags(int argc, const char* const* argv);

// Starts three keelkv processes under load, kills and restarts their leader, and checks every acknowledged write.
// Returns the exit status: 0 only if no write was lost and every step succeeded.
int run(const Options& options);

}  // namespace demo
