#include "node/prefetch.hpp"

namespace keel {
namespace {

constexpr std::size_t cache_line = 64;

template <class Part>
[[gnu::always_inline]] inline void prefetch_part(const Part& part) {
#pragma GCC unroll 64
  for (std::size_t offset = 0; offset < sizeof part; offset += cache_line)
    __builtin_prefetch(reinterpret_cast<const char*>(&part) + offset);
  asm volatile("");  // or GCC takes the callers for functions without an effect, and drops their calls
}

[[gnu::always_inline]] inline void prefetch_parts(const auto&... parts) { (prefetch_part(parts), ...); }

}  // namespace

void prefetch_for_replication(const Runtime& node, const Jobs& jobs) {
  prefetch_parts(node, jobs.node, jobs.outbox, jobs.clock, jobs.applier, jobs.catch_up, jobs.messenger, jobs.room,
                 jobs.space, jobs.submitter, jobs.machine_feed, jobs.output, jobs.inbox);
}

void prefetch_for_command(const Jobs& jobs) { prefetch_parts(jobs.versions, jobs.proposer, jobs.timed); }

void prefetch_for_applying(const Jobs& jobs) {
  prefetch_parts(jobs.timed, jobs.state, jobs.versions, jobs.retention, jobs.snapshot_set, jobs.snapshotter,
                 jobs.restorer, jobs.timer_trigger, jobs.reader);
}

void prefetch_lists(const Raft& raft) {
  __builtin_prefetch(raft.log().terms().data());
  __builtin_prefetch(raft.cluster().members().data());
  __builtin_prefetch(raft.cluster().incoming().data());
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return;
  for (const Progress& peer : leader->peers)
    prefetch_part(peer);
}

}  // namespace keel
