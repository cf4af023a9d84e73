#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>
#include <vector>

namespace bench {

// A child process that is controlled by lines over its standard input and output. Functions throw std::runtime_error on
// failure, and after a signal.
class Process {
 public:
  explicit Process(const std::vector<std::string>& command);
  // Kills the process.
  ~Process();
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  void say(std::string_view line) const;
  // Waits for the next line that begins with `word`, and drops the lines before it.
  std::string hear(std::string_view word, double seconds);
  // Says a line, and waits for one that begins with the same word.
  std::string ask(std::string_view line, double seconds = 30);
  [[nodiscard]] bool has_said(std::string_view text);
  // Closes the input, and waits until the process has ended by itself.
  void finish();

  [[nodiscard]] pid_t pid() const { return pid_; }

 private:
  bool read_more(int milliseconds);

  pid_t pid_ = 0;  // 0 after `finish`
  int to_ = -1;
  int from_ = -1;
  std::string heard_;
};

// The other direction: writes a line to the parent at once.
void tell_parent(std::string_view line);

}  // namespace bench
