#pragma once

#include <sys/types.h>

#include <chrono>
#include <string>
#include <vector>

#include "keel/base/error.hpp"

namespace demo {

// A child process. It ends with this object, or when this process dies. Not movable; keep it in a deque.
class Child {
 public:
  Child() = default;
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;
  ~Child() { end(); }

  // Starts the process and returns its first line on stdout. Its stderr is appended to `log`. Errors: `io`,
  // `timed_out`.
  keel::Result<std::string> start(const std::vector<std::string>& command, const std::string& log,
                                  std::chrono::milliseconds patience);
  // Starts the process without waiting for output. Its stdout and stderr are appended to `log`. Errors: `io`.
  keel::Result<void> launch(const std::vector<std::string>& command, const std::string& log);
  [[nodiscard]] bool running();
  [[nodiscard]] pid_t pid() const { return pid_; }
  // Sends SIGKILL and waits until the process has ended.
  void kill();
  // Sends SIGTERM, and SIGKILL after 5 s. Returns when the process has ended.
  void end();

 private:
  keel::Result<void> spawn(const std::vector<std::string>& command, int out, int log);
  void reap(int signal, std::chrono::milliseconds patience);
  pid_t pid_ = 0;
};

inline constexpr const char* localhost = "127.0.0.1";

}  // namespace demo
