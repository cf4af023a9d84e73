// Each function asks for the node's own lines first. They have arrived by the time that it follows their pointers.
#include "node/prefetch.hpp"

#include <cstddef>
#include <limits>
#include <span>
#include <variant>

namespace keel {
namespace {

constexpr std::size_t cache_line = 64;

// The bytes may begin anywhere in a line, so the last one may be in a further line.
template <std::size_t bytes>
[[gnu::always_inline]] inline void prefetch_first(const void* begin) {
#pragma GCC unroll 64
  for (std::size_t offset = 0; offset < bytes; offset += cache_line)
    __builtin_prefetch(static_cast<const char*>(begin) + offset);
  __builtin_prefetch(static_cast<const char*>(begin) + bytes - 1);
  asm volatile("");  // or GCC takes the callers for functions without an effect, and drops their calls
}

template <class... Parts>
[[gnu::always_inline]] inline void prefetch_parts(const Parts&... parts) {
  (prefetch_first<sizeof(Parts)>(&parts), ...);
}

[[gnu::always_inline]] inline void prefetch_between(const void* begin, const void* end) {
  for (const char* line = static_cast<const char*>(begin); line < end; line += cache_line)
    __builtin_prefetch(line);
  __builtin_prefetch(end);
}

[[gnu::always_inline]] inline void prefetch_members(const Raft& raft) {
  __builtin_prefetch(&raft.configurations().current());
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return;
  __builtin_prefetch(raft.cluster().members().data());
  __builtin_prefetch(raft.cluster().incoming().data());
  for (const Progress& peer : leader->peers)
    prefetch_parts(peer);
}

[[gnu::always_inline]] inline void prefetch_steady_jobs(const Jobs& jobs) {
  const NodeOptions& options = jobs.node.options();
  prefetch_first<2 * cache_line>(&jobs.timed);
  for (const void* const machine : jobs.host_memory.machines)
    prefetch_first<4 * cache_line>(machine);
  for (const void* const part : jobs.host_memory.snapshot_policy)
    __builtin_prefetch(part);
  prefetch_between(&options.snapshot_policy, &options.internal.newest_format);
  prefetch_first<2 * cache_line>(&jobs.timed.table());
  prefetch_parts(jobs.state, jobs.retention, jobs.snapshot_set, jobs.results, jobs.metadata.notes().stack,
                 jobs.metadata.notes().differs_at, jobs.restorer, jobs.timer_trigger, jobs.snapshotter, jobs.digester,
                 jobs.repair, jobs.pruner, jobs.reader, jobs.clock_watch, jobs.machine_feed);
}

}  // namespace

void prefetch_for_replication(Runtime& node, const Jobs& jobs) {
  const Raft& raft = node.raft();
  prefetch_between(&node, &raft);
  prefetch_parts(raft, jobs.host_memory, jobs.outbox, jobs.applier, jobs.catch_up, jobs.messenger, jobs.room,
                 jobs.space, jobs.submitter, jobs.output, jobs.inbox);
  prefetch_first<cache_line>(&jobs.clock);
  prefetch_first<2 * cache_line>(jobs.host_memory.log);
  const std::span<const std::byte> peers = node.steady().memory();
  prefetch_between(peers.data(), peers.data() + peers.size());
  prefetch_members(raft);
  // An empty span tells where the last entry is, without reading it. The next entry goes after it.
  const Index last = raft.log().last().index;
  if (const Entry* const entry = raft.log().cached({last, last}, 0, 0).data()) prefetch_first<2 * sizeof(Entry)>(entry);
}

void prefetch_for_appending(const Jobs& jobs) {
  const Raft& raft = jobs.node.raft();
  __builtin_prefetch(&jobs.timed);
  for (const void* const machine : jobs.host_memory.machines)
    __builtin_prefetch(machine);
  __builtin_prefetch(raft.log().terms().data());
  prefetch_first<4 * cache_line>(jobs.host_memory.log);
  prefetch_first<cache_line>(jobs.host_memory.inner_log);
  prefetch_parts(jobs.machine_feed, jobs.state, jobs.versions);
  prefetch_parts(*raft.configurations().current());
}

void prefetch_for_command(const Jobs& jobs) {
  const NodeOptions& options = jobs.node.options();
  prefetch_parts(options.raft.max_entry_bytes, options.max_waiting_commands, jobs.proposer, jobs.clock);
  prefetch_first<2 * cache_line>(&jobs.gate);
  prefetch_for_appending(jobs);
}

void prefetch_for_applying(const Jobs& jobs) {
  constexpr std::size_t most_entries = 8;
  const Raft& raft = jobs.node.raft();
  prefetch_steady_jobs(jobs);
  prefetch_parts(jobs.versions, *raft.configurations().current());
  for (const Entry& entry : raft.log().cached({jobs.applier.position().next(), raft.commit()},
                                              std::numeric_limits<std::size_t>::max(), most_entries)) {
    entry.payload.prefetch();
    __builtin_prefetch(entry.payload.frame().data());
    __builtin_prefetch(entry.payload.bytes().data());
  }
}

void prefetch_for_heartbeat(const Jobs& jobs) {
  prefetch_steady_jobs(jobs);
  prefetch_parts(jobs.health, jobs.progress, jobs.clock);
  prefetch_first<2 * cache_line>(&jobs.gate);
  prefetch_first<4 * cache_line>(jobs.host_memory.log);
  prefetch_first<cache_line>(jobs.host_memory.inner_log);
}

void prefetch_for_tick(Runtime& node, const Jobs& jobs) {
  const Raft& raft = node.raft();
  __builtin_prefetch(&node);
  prefetch_parts(raft.role_state(), raft.configurations(), raft.log(), raft.options().id, jobs.state, jobs.progress);
  raft.role() == RoleName::leader ? prefetch_parts(jobs.snapshot_set) : prefetch_parts(jobs.applied_reader);
  prefetch_members(raft);
}

}  // namespace keel
