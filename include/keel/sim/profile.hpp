#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace keel::sim {

// The kinds of faults that a profile can include.
enum class Fault : std::uint32_t {
  none = 0,
  weather = 1,      // links that lose, duplicate, reorder and delay messages
  partitions = 2,   // full, partial, one-way
  crashes = 4,      // power loss of one node, the leader, or all; unsynced writes are lost, torn or reordered
  pauses = 8,       // a process is suspended
  leadership = 16,  // leadership transfers, leaders that step down, timers that fire early
  slow_disks = 32,  // slow or hanging syncs
  bad_disks = 64,   // disk operations that fail; full disks
  clocks = 128,     // fast, slow, stopped, jumping
  // Only on so few nodes that a quorum remains:
  rot = 256,     // flipped bits in synced data; shortened and missing log files
  losses = 512,  // directories lost or replaced by an older copy; synced writes lost
  // Not together with `losses`, whose limits assume that the members stay the same.
  members = 1024,  // nodes join, leave, change their roles, and lose their disks
  // Clocks that drift as much as leases allow. The nodes have leases, and clients read under them. Not together with
  // `clocks`.
  leases = 2048,
};
[[nodiscard]] constexpr Fault operator|(Fault a, Fault b) {
  return static_cast<Fault>(static_cast<std::uint32_t>(a) | static_cast<std::uint32_t>(b));
}
[[nodiscard]] constexpr bool has(Fault set, Fault one) {
  return (static_cast<std::uint32_t>(set) & static_cast<std::uint32_t>(one)) != 0;
}

// The cluster sizes and kinds of faults from which a random run draws.
struct Profile {
  std::string_view name;
  std::string_view about;  // one line for people
  std::size_t min_nodes = 3;
  std::size_t max_nodes = 5;
  Fault faults = Fault::none;
  // Each seed draws one to seven nodes, and which of `faults` it uses: all, one, or a random subset.
  bool swarm = false;
  bool all_reads = false;  // clients read at all levels, and have sessions
  // Runs the code of keel::Replica and keel::Client with their connections, and an operator who changes the cluster.
  // There is no World, and sizes and faults are its own.
  bool whole_replicas = false;
};

// Those that run nodes in a World, and take all RunOptions.
[[nodiscard]] const std::vector<Profile>& profiles();
// Those with `whole_replicas`. Empty if Keel was built without KEEL_WITH_ASIO.
[[nodiscard]] const std::vector<Profile>& replica_profiles();
// Looks in both lists. Null if there is no profile of that name.
[[nodiscard]] const Profile* find_profile(std::string_view name);
inline constexpr std::string_view default_profile = "storm";

// The names of the Counters that must not be 0 after this many seeds of a profile. With fewer than 100 seeds there are
// none; rare ones are included from 2000 seeds on.
[[nodiscard]] std::vector<std::string_view> must_reach(const Profile& profile, std::uint64_t seeds);

}  // namespace keel::sim
