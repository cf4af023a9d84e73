#pragma once

#include <cstdint>
#include <filesystem>

#include "keelkv/config/settings.hpp"

namespace keelkv {

// Memory available to this process, in bytes: the machine's, or less if its container (cgroup v1 or v2) or a process
// limit (`ulimit -v`, `-d`) allows less. `root` is the directory that contains /proc and /sys.
[[nodiscard]] std::uint64_t machine_memory(const std::filesystem::path& root = "/");

// How much of the process's memory the data may use. The node's own buffers come first. Part of the rest is for clients
// (see KvSettings::max_client_memory) and for allocator overhead.
//
//   A container of 1 GiB with a log cache of 64 MiB leaves 896 MiB: the limit is 448, and at 672 the node stops.
struct DataMemory {
  std::uint64_t usual = 0;  // the limit if --maxmemory is `auto`
  std::uint64_t most = 0;   // beyond this the node stops with an error, before the kernel kills it
};
[[nodiscard]] DataMemory data_memory(std::uint64_t available, const KvSettings& settings);

// The limits that follow from the memory available to this process.
[[nodiscard]] DataMemory data_memory(const KvSettings& settings);
// The size of the data above which writes are refused: --maxmemory, or DataMemory::usual. 0: no limit.
[[nodiscard]] std::uint64_t max_memory(const KvSettings& settings);

}  // namespace keelkv
