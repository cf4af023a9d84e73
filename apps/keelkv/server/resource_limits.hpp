#pragma once

#include <cstdint>
#include <filesystem>

#include "keelkv/config/settings.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace keelkv {

// Limits on open files and on memory. The library's DescriptorBudget decides about each connection.
// --max-clients is lowered to about what that budget allows, so that the operator learns of it at the start.

// Raises the soft limit of open files to the hard limit.
void raise_descriptor_limit();
[[nodiscard]] std::uint64_t descriptor_limit();

// The number of descriptors that clients cannot have.
[[nodiscard]] std::uint64_t reserved_descriptors(const KvSettings& settings);
// The number of descriptors left for clients; 0 if the limit of open files does not even cover the reserved
// descriptors.
[[nodiscard]] std::uint64_t client_capacity(const KvSettings& settings);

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
  std::uint64_t own = 0;    // what the node's own buffers may take besides
};
[[nodiscard]] DataMemory data_memory(std::uint64_t available, const KvSettings& settings);

// The limits that follow from the memory available to this process.
[[nodiscard]] DataMemory data_memory(const KvSettings& settings);
// The size of the data above which writes are refused: --maxmemory, or DataMemory::usual. 0: no limit.
[[nodiscard]] std::uint64_t max_memory(const KvSettings& settings);
// The limits for the scripts that this node submits. `may_be_long`: all members take breaks in scripts.
[[nodiscard]] ScriptTerms script_limits(const KvSettings& settings, bool may_be_long);

}  // namespace keelkv
