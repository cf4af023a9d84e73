#pragma once

#include <sys/types.h>
#include <time.h>

#include <chrono>
#include <string>
#include <vector>

namespace bench {

// CPU time of this thread, in seconds.
[[nodiscard]] inline double cpu_seconds() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) * 1e-9;
}

// CPU time of processes since their start, in seconds.
struct CpuTime {
  double user = 0;
  double kernel = 0;
  [[nodiscard]] double all() const { return user + kernel; }
};
[[nodiscard]] CpuTime cpu_of(const std::vector<pid_t>& processes);  // sum over running processes and all their threads
[[nodiscard]] double own_cpu();

// Resident memory of a process, in MiB.
struct Memory {
  double now = 0;
  double peak = 0;  // since the start, or since `forget_peak`
};
[[nodiscard]] Memory memory_of(pid_t process);
void forget_peak(pid_t process);

// CPU time used on all cores since boot by anything, in seconds. Time stolen by the hypervisor counts as used.
[[nodiscard]] double busy_cpu();
[[nodiscard]] unsigned cores();

struct Machine {
  std::string cpu;
  std::string kernel;
  unsigned cores = 0;
  double memory_gib = 0;
  double load_average = 0;  // over the minute before the benchmark
  double busy_before = 0;   // share of all cores that was busy in the half second before the benchmark
};
[[nodiscard]] Machine look_at_machine();

}  // namespace bench
