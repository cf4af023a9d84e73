#include "keel-bench/process.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <stdexcept>
#include <utility>

#include "common/spawn.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel-bench/stats.hpp"

namespace bench {

Process::Process(const std::vector<std::string>& command) {
  std::array<int, 2> in{};
  std::array<int, 2> out{};
  if (pipe2(in.data(), O_CLOEXEC) != 0 || pipe2(out.data(), O_CLOEXEC) != 0)
    throw std::runtime_error("cannot create a pipe");
  pid_ = keel::apps::spawn(command, {.in = in[0], .out = out[1], .has_own_group = true});
  if (pid_ < 0) throw std::runtime_error("cannot start " + command.front());
  close(in[0]);
  close(out[1]);
  to_ = in[1];
  from_ = out[0];
}

Process::~Process() {
  if (pid_ == 0) return;
  kill(pid_, SIGKILL);
  finish();
}

void Process::finish() {
  close(to_);
  close(from_);
  waitpid(std::exchange(pid_, 0), nullptr, 0);
}

void Process::say(std::string_view line) const {
  if (write(to_, line.data(), line.size()) != static_cast<ssize_t>(line.size()))
    throw std::runtime_error("cannot write to a server: the process has ended; see its output above");
}

std::string Process::hear(std::string_view word, double seconds) {
  for (const auto began = std::chrono::steady_clock::now();;) {
    value_or_throw(check_interrupt());
    while (heard_.contains('\n')) {
      std::string line = heard_.substr(0, heard_.find('\n'));
      heard_.erase(0, line.size() + 1);
      if (line.starts_with(word)) return line;
    }
    // A signal that arrives just before poll() does not interrupt it, so poll in short intervals.
    if (!read_more(100) && seconds_since(began) > seconds) throw std::runtime_error("no reply from a server in time");
  }
}

std::string Process::ask(std::string_view line, double seconds) {
  say(line);
  return hear(line.substr(0, line.find_first_of(" \n")), seconds);
}

bool Process::has_said(std::string_view text) {
  while (read_more(0)) {
  }
  return heard_.contains(text);
}

bool Process::read_more(int milliseconds) {
  pollfd input{.fd = from_, .events = POLLIN, .revents = 0};
  if (poll(&input, 1, milliseconds) <= 0) return false;
  std::array<char, 4096> bytes{};
  const ssize_t size = read(from_, bytes.data(), bytes.size());
  if (size <= 0) throw std::runtime_error("a server ended unexpectedly; see its output above");
  heard_.append(bytes.data(), static_cast<std::size_t>(size));
  return true;
}

void tell_parent(std::string_view line) {
  std::fwrite(line.data(), 1, line.size(), stdout);
  std::fflush(stdout);
}

}  // namespace bench
