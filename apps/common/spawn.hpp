// Starts child processes, for the demo, the benchmarks and the tests.
#pragma once

#include <sys/prctl.h>
#include <unistd.h>

#include <csignal>
#include <string>
#include <vector>

namespace keel::apps {

struct SpawnOptions {
  // The child's standard descriptors.
  int in = STDIN_FILENO;
  int out = STDOUT_FILENO;
  int err = STDERR_FILENO;
  bool has_own_group = false;       // the terminal then sends Ctrl-C only to the parent
  void (*before_exec)() = nullptr;  // runs in the child, and may call only async-signal-safe functions
};

// Returns the child's id, or -1 with `errno` set. The child is killed when the calling thread ends. It exits with 127
// if the program cannot be run.
inline pid_t spawn(std::vector<std::string> command, const SpawnOptions& options) {
  std::vector<char*> words;
  words.reserve(command.size() + 1);
  for (std::string& word : command)
    words.push_back(word.data());
  words.push_back(nullptr);

  const pid_t parent = ::getpid();
  if (const pid_t child = ::fork(); child != 0) return child;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(127);
  if (options.has_own_group) ::setpgid(0, 0);
  ::dup2(options.in, STDIN_FILENO);
  ::dup2(options.out, STDOUT_FILENO);
  ::dup2(options.err, STDERR_FILENO);
  if (options.before_exec != nullptr) options.before_exec();
  ::execvp(words[0], words.data());
  ::_exit(127);
}

}  // namespace keel::apps
