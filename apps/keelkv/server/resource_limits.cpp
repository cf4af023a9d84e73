#include "keelkv/server/resource_limits.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <limits>
#include <string>

#include "runtime/port/descriptor_budget.hpp"

namespace keelkv {

void raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

std::uint64_t descriptor_limit() { return static_cast<std::uint64_t>(count_open_files().limit); }

std::uint64_t reserved_descriptors(const KvSettings& settings) {
  constexpr std::int64_t ports = 3;
  constexpr std::uint64_t for_each_member = 4;
  constexpr std::uint64_t for_files = 48;  // the event loop, and the least that the log keeps open
  const auto kept = DescriptorBudget::kept_from_clients(count_open_files().limit, ports);
  return static_cast<std::uint64_t>(kept) + for_each_member * settings.cluster.size() + for_files;
}

std::uint64_t client_capacity(const KvSettings& settings) {
  const std::uint64_t limit = descriptor_limit();
  const std::uint64_t reserved = reserved_descriptors(settings);
  return limit > reserved ? limit - reserved : 0;
}

namespace {

constexpr std::uint64_t unlimited = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint64_t own_buffers = 64u << 20;  // commands in flight to peers and disk, and the program itself

std::uint64_t physical_memory() {
  const long pages = ::sysconf(_SC_PHYS_PAGES);
  const long page = ::sysconf(_SC_PAGESIZE);
  return pages > 0 && page > 0 ? static_cast<std::uint64_t>(pages) * static_cast<std::uint64_t>(page) : unlimited;
}

std::uint64_t process_limit(decltype(RLIMIT_AS) resource) {
  rlimit limit{};
  return ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur : unlimited;
}

// The file holds a number of bytes, or "max" where there is no limit.
std::uint64_t read_limit(const std::filesystem::path& file) {
  std::uint64_t bytes = 0;
  return std::ifstream(file) >> bytes ? bytes : unlimited;
}

// A cgroup is also limited by its parents. Inside a container the path may name groups that are not visible; the root
// is then the container's own group.
std::uint64_t group_limit(const std::filesystem::path& hierarchy, std::filesystem::path group, const char* file) {
  std::uint64_t least = read_limit(hierarchy / file);
  for (group = group.relative_path(); !group.empty(); group = group.parent_path())
    least = std::min(least, read_limit(hierarchy / group / file));
  return least;
}

// Lines of /proc/self/cgroup: "0::/path" for v2, "4:memory:/path" for v1.
std::uint64_t container_memory(const std::filesystem::path& root) {
  const std::filesystem::path groups = root / "sys/fs/cgroup";
  std::uint64_t least = unlimited;
  std::ifstream file(root / "proc/self/cgroup");
  for (std::string line; std::getline(file, line);) {
    const std::size_t first = line.find(':');
    const std::size_t second = line.find(':', first + 1);
    if (first == std::string::npos || second == std::string::npos) continue;
    const std::string controllers = "," + line.substr(first + 1, second - first - 1) + ",";
    const std::string group = line.substr(second + 1);
    if (controllers == ",,") least = std::min(least, group_limit(groups, group, "memory.max"));
    if (controllers.contains(",memory,"))
      least = std::min(least, group_limit(groups / "memory", group, "memory.limit_in_bytes"));
  }
  return least;
}

}  // namespace

std::uint64_t machine_memory(const std::filesystem::path& root) {
  return std::min({physical_memory(), container_memory(root), process_limit(RLIMIT_AS), process_limit(RLIMIT_DATA)});
}

// Leaves some memory for the data even on a very small machine, because an idle node does not fill its buffers.
DataMemory data_memory(std::uint64_t available, const KvSettings& settings) {
  const std::uint64_t own = std::min(available, own_buffers + settings.log_cache);
  const std::uint64_t left = std::max(available - own, available / 4);
  return {.usual = left / 2, .most = left / 4 * 3, .own = own};
}

DataMemory data_memory(const KvSettings& settings) {
  static const std::uint64_t available = machine_memory();
  return data_memory(available, settings);
}

std::uint64_t max_memory(const KvSettings& settings) {
  return settings.maxmemory ? *settings.maxmemory : data_memory(settings).usual;
}

// Below machine version 4, scripts get more steps only if an operator has chosen them.
ScriptTerms script_limits(const KvSettings& settings, bool may_be_long) {
  ScriptTerms terms;
  if (may_be_long || settings.max_script_steps != KvSettings::usual_script_steps)
    terms.max_steps = settings.max_script_steps;
  if (!may_be_long) return terms;
  const std::uint64_t data = max_memory(settings);
  terms.max_heap_bytes =
      std::clamp(data == 0 ? unlimited : data / 2, terms.max_heap_bytes, ScriptTerms::most_heap_bytes);
  return terms;
}

}  // namespace keelkv
