#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

#include "keel/base/error.hpp"

namespace bench {

// Counts system calls of processes with kernel tracepoints, without stopping the processes. Tracepoints slow down
// every system call on the machine, so timed runs do not use them.
class KernelCounters {
 public:
  struct Counts {
    std::uint64_t calls = 0;
    std::uint64_t syncs = 0;  // calls of fsync, fdatasync and pwritev2, which is used only for durable writes
  };

  // Counts all current and future threads of these processes. Errors: `io` if the kernel does not allow it; it requires
  // root (or CAP_PERFMON) and tracefs.
  static keel::Result<KernelCounters> attach(const std::vector<pid_t>& processes);
  KernelCounters(KernelCounters&& other) noexcept;
  KernelCounters(const KernelCounters&) = delete;
  KernelCounters& operator=(const KernelCounters&) = delete;
  KernelCounters& operator=(KernelCounters&&) = delete;
  ~KernelCounters();

  [[nodiscard]] Counts read() const;  // since `attach`

 private:
  KernelCounters() = default;
  keel::Result<void> open(const char* tracepoint, pid_t thread, std::vector<int>& into);

  std::vector<int> calls_;
  std::vector<int> syncs_;
};

}  // namespace bench
