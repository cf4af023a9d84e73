#pragma once

#include <cstdint>
#include <filesystem>

#include "keelkv/config/settings.hpp"

namespace keelkv {

// Limits on open files and on memory. Clients must never use up the descriptor that the log's next segment needs: the
// node would stop as if its disk had failed. So descriptors are reserved for peers and the log, and clients share the
// rest.

// Raises the soft limit of open files to the hard limit.
void raise_descriptor_limit();
[[nodiscard]] std::uint64_t descriptor_limit();

// Scripts run on the main thread. The deepest nesting that they are allowed needs up to half of this.
inline constexpr std::uint64_t stack_for_scripts = 1u << 20;
// Raises the soft limit of that thread's stack to `stack_for_scripts`. False if the hard limit is lower.
[[nodiscard]] bool raise_stack_limit();

// The maximum number of connections to the Redis port that may wait for their TLS handshake.
[[nodiscard]] std::uint64_t max_client_handshakes();

// The number of descriptors reserved for peers, for handshakes, and for a log of maximum size: each segment stays open.
// Existing segments are counted as they are, because they may have been written with another segment size.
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
};
[[nodiscard]] DataMemory data_memory(std::uint64_t available, const KvSettings& settings);

// The limits that follow from the memory available to this process.
[[nodiscard]] DataMemory data_memory(const KvSettings& settings);
// The size of the data above which writes are refused: --maxmemory, or DataMemory::usual. 0: no limit.
[[nodiscard]] std::uint64_t max_memory(const KvSettings& settings);

}  // namespace keelkv
