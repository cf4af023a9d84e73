#pragma once

#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <filesystem>
#include <functional>
#include <set>
#include <stdexcept>
#include <string>

namespace keel::test {

// A child that never calls `exec`. It runs `work`, and then stays, as the worker of a pool does. The constructor returns
// when `work` has returned. The destructor ends the child, and the children that the child has made with this class.
class ForkedChild {
 public:
  enum class Kind {
    usual,
    without_handlers,  // as every child is before it first runs, and that of `posix_spawn` before its `exec`
  };

  explicit ForkedChild(const std::function<void()>& work = {}, Kind kind = Kind::usual) {
    std::array<int, 2> ready{};
    std::array<int, 2> stay{};
    if (::pipe2(ready.data(), O_CLOEXEC) != 0 || ::pipe2(stay.data(), O_CLOEXEC) != 0) throw std::runtime_error("pipe");
    id_ = kind == Kind::usual ? ::fork() : static_cast<pid_t>(::syscall(SYS_clone, SIGCHLD, 0L, 0L, 0L, 0L));
    if (id_ < 0) throw std::runtime_error("fork");
    char byte = 0;
    if (id_ == 0) {
      ::close(stay[1]);
      if (lifeline < 0) lifeline = stay[0];
      if (work) work();
      ::_exit(::write(ready[1], &byte, 1) == 1 && ::read(lifeline, &byte, 1) == 0 ? 0 : 1);
    }
    ::close(ready[1]);
    ::close(stay[0]);
    stay_ = stay[1];
    has_worked_ = ::read(ready[0], &byte, 1) == 1;
    ::close(ready[0]);
  }
  ~ForkedChild() {
    kill();
    ::close(stay_);
  }
  ForkedChild(const ForkedChild&) = delete;
  ForkedChild& operator=(const ForkedChild&) = delete;

  [[nodiscard]] bool has_worked() const { return has_worked_; }
  [[nodiscard]] std::string id() const { return std::to_string(id_); }
  void kill() {
    if (id_ < 0) return;
    ::kill(id_, SIGKILL);
    ::waitpid(id_, nullptr, 0);
    id_ = -1;
  }

 private:
  static inline int lifeline = -1;  // in a child or grandchild: the pipe whose other end the test holds
  pid_t id_;
  int stay_;
  bool has_worked_;
};

// What the descriptors of a process refer to, if that is a socket, or a regular file below `folder`.
inline std::set<std::string> sockets_and_files(const std::string& process, const std::filesystem::path& folder) {
  const std::string prefix = std::filesystem::canonical(folder);
  std::set<std::string> found;
  for (const auto& descriptor : std::filesystem::directory_iterator("/proc/" + process + "/fd")) {
    std::error_code closed;  // meanwhile
    const std::string name = std::filesystem::read_symlink(descriptor, closed);
    if (name.starts_with("socket:") || (name.starts_with(prefix) && descriptor.is_regular_file(closed)))
      found.insert(name);
  }
  return found;
}

}  // namespace keel::test
