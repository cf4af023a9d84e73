#include "keel-bench/counts.hpp"

#include <linux/perf_event.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "keel/base/error.hpp"

namespace bench {
namespace {

// Counts system calls of other processes with kernel tracepoints, without stopping the processes. Tracepoints slow down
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

namespace fs = std::filesystem;
using keel::ErrorCode;
using keel::Result;

Result<std::uint64_t> number_of(const std::string& tracepoint) {
  for (const char* root : {"/sys/kernel/tracing", "/sys/kernel/debug/tracing"}) {
    std::ifstream in(std::string(root) + "/events/" + tracepoint + "/id");
    if (std::uint64_t id = 0; in >> id) return id;
  }
  return keel::fail(ErrorCode::io, "cannot read /sys/kernel/tracing/events/" + tracepoint + "/id");
}

std::uint64_t sum_of(const std::vector<int>& counters) {
  std::uint64_t sum = 0;
  for (const int counter : counters) {
    std::uint64_t count = 0;
    if (read(counter, &count, sizeof(count)) == sizeof(count)) sum += count;
  }
  return sum;
}

KernelCounters::KernelCounters(KernelCounters&& other) noexcept
    : calls_(std::exchange(other.calls_, {})), syncs_(std::exchange(other.syncs_, {})) {}

KernelCounters::~KernelCounters() {
  for (const auto* counters : {&calls_, &syncs_}) {
    for (const int counter : *counters)
      close(counter);
  }
}

Result<void> KernelCounters::open(const char* tracepoint, pid_t thread, std::vector<int>& into) {
  const auto id = number_of(tracepoint);
  if (!id) return std::unexpected(id.error());
  perf_event_attr attributes{};
  attributes.type = PERF_TYPE_TRACEPOINT;
  attributes.size = sizeof(attributes);
  attributes.config = *id;
  attributes.inherit = 1;  // also counts threads that it starts later
  const long counter = syscall(SYS_perf_event_open, &attributes, thread, -1, -1, PERF_FLAG_FD_CLOEXEC);
  if (counter < 0) return keel::fail(ErrorCode::io, std::string("perf_event_open: ") + std::strerror(errno));
  into.push_back(static_cast<int>(counter));
  return {};
}

Result<KernelCounters> KernelCounters::attach(const std::vector<pid_t>& processes) {
  KernelCounters counters;
  for (const pid_t process : processes) {
    std::error_code gone;
    for (const auto& task : fs::directory_iterator("/proc/" + std::to_string(process) + "/task", gone)) {
      const auto thread = static_cast<pid_t>(std::strtol(task.path().filename().c_str(), nullptr, 10));
      if (auto all = counters.open("raw_syscalls/sys_enter", thread, counters.calls_); !all) {
        return std::unexpected(all.error());
      }
      for (const char* sync :
           {"syscalls/sys_enter_fsync", "syscalls/sys_enter_fdatasync", "syscalls/sys_enter_pwritev2"}) {
        if (auto one = counters.open(sync, thread, counters.syncs_); !one) return std::unexpected(one.error());
      }
    }
  }
  return counters;
}

KernelCounters::Counts KernelCounters::read() const { return {sum_of(calls_), sum_of(syncs_)}; }

}  // namespace

namespace {

struct Counted {
  KernelCounters::Counts kernel;
  std::uint64_t allocations = 0;

  static Counted now(const Result<KernelCounters>& kernel, const Servers& servers) {
    return {kernel ? kernel->read() : KernelCounters::Counts(), servers.allocations().value_or(0)};
  }
};

Result<void> count_under(Servers& servers, const Result<KernelCounters>& kernel, const Load& load, Sample& sample) {
  Counted before;
  Counted after;
  const auto result = servers.load(
      load, [&] { before = Counted::now(kernel, servers); }, [&] { after = Counted::now(kernel, servers); });
  if (!result) return std::unexpected(result.error());
  const auto each = [&](std::uint64_t from, std::uint64_t to) {
    return static_cast<double>(to - from) / static_cast<double>(std::max<std::uint64_t>(1, result->answered));
  };
  if (kernel) {
    sample.syscalls = each(before.kernel.calls, after.kernel.calls);
    sample.syncs = each(before.kernel.syncs, after.kernel.syncs);
  }
  sample.add_failures(result->failures, result->first_failure);
  if (servers.allocations()) sample.allocations = each(before.allocations, after.allocations);
  return {};
}

void add_once(std::vector<std::string>& notes, const std::string& note) {
  if (std::ranges::find(notes, note) == notes.end()) notes.push_back(note);
}

}  // namespace

Result<void> run_counted(const std::vector<Plan>& plans, const std::filesystem::path& parent, Report& report) {
  for (const Plan& plan : plans) {
    const auto folder = Folder::make(parent);
    if (!folder) return std::unexpected(folder.error());
    const auto servers = plan.contender.make(folder->path(), true);
    if (auto started = servers->start(); !started) {
      return keel::fail(started.error().code, plan.contender.name + ": " + started.error().message);
    }
    const auto kernel = KernelCounters::attach(servers->processes());
    if (!kernel) add_once(report.notes, "cannot count system calls: " + kernel.error().message);
    for (const NamedLoad& load : plan.loads) {
      const auto row = std::ranges::find_if(
          report.rows, [&](const Row& r) { return r.who == plan.contender.name && r.load == load.name; });
      if (row == report.rows.end()) continue;
      fmt::print(stderr, "counting: {}, {}\n", row->who, row->load);
      if (auto counted = count_under(*servers, kernel, load.load, row->median); !counted) return counted;
    }
  }
  return {};
}

}  // namespace bench
