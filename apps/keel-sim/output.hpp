#pragma once

#include <cstdio>
#include <memory>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"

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

}  // namespace keel::sim
