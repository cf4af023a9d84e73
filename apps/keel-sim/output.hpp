#pragma once

#include <cstddef>
#include <cstdio>
#include <memory>
#include <string>
#include <string_view>

#include "flags.hpp"
#include "keel/base/error.hpp"
#include "keel/sim/random_run.hpp"

namespace keel::sim {

inline constexpr int run_failed = 1;
inline constexpr int usage_error = 2;  // also used if a file cannot be read or written

// Prints to stdout. Errors (a full disk, a closed pipe) do not stop the runs; `main` checks for them at the end.
void say(std::string_view text);
// Prints progress to stderr.
void tell(std::string_view text);
// Prints "keel-sim: <message>" to stderr and returns `usage_error`.
int print_error(std::string_view message);

// An output file named by a flag. Errors: `io`, with the file's name and the reason.
class OutputFile {
 public:
  [[nodiscard]] static Result<OutputFile> open(const std::string& name);
  [[nodiscard]] std::FILE* get() const { return file_.get(); }
  // Flushes and closes the file. Errors include those of earlier writes.
  [[nodiscard]] Result<void> close();

 private:
  using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;
  OutputFile(std::string name, File file) : name_(std::move(name)), file_(std::move(file)) {}

  std::string name_;
  File file_;
};

inline constexpr std::size_t tail_lines = 40;  // number of trace lines shown with a failure

// Seed, reason, last events, and the commands that show and shrink the failure.
[[nodiscard]] std::string describe_failure(const RunReport& report, const Origin& origin);

// The counters of one or many runs, by group. Each group ends with a line that lists those at zero.
[[nodiscard]] std::string describe_counters(const Counters& counters);
// The counters of a single run, its failure if any, and its digest.
[[nodiscard]] std::string describe_run(const RunReport& report, const Origin& origin);

}  // namespace keel::sim
