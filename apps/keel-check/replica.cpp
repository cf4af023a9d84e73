#include "replica.hpp"

#include "digest.hpp"

namespace keel::check {

Disk Replica::issued() const {
  Disk all = disk;
  for (const Write& write : writes)
    all.write(write.batch);
  return all;
}

// The fingerprint leaves out numbers that only count up. Those that appear in messages are part of the identity all the
// same: heartbeat rounds and read contexts. A held message's write id is added relative to the last write. Read ids are
// added because the rules for reads refer to them.
std::uint64_t Replica::identity() const {
  Digest digest;
  digest.add(raft.fingerprint());
  if (const auto* leader = std::get_if<Leader>(&raft.role_state())) digest.add(leader->round);
  digest.add(disk.hard_state).add(disk.base).add(disk.entries.size());
  for (const Entry& entry : disk.entries)
    digest.add(entry);
  digest.add(disk.acknowledged.term).add(disk.acknowledged.index).add(repeats ? 1 : 0);
  digest.add(writes.size());
  for (const Write& write : writes)
    digest.add(write.batch);
  digest.add(held.size());
  for (const HeldMessage& waiting : held)
    digest.add(writes.empty() ? 0 : writes.back().id - waiting.after).add(waiting.message);
  digest.add(life).add(question).add(asked.size());
  for (const ReadId read : asked)
    digest.add(read);
  if (const auto* leader = std::get_if<Leader>(&raft.role_state())) {
    for (std::size_t i = 0; i < leader->reads.size(); ++i)
      digest.add(leader->reads[i].id).add(leader->reads[i].context);
  } else if (const auto* follower = std::get_if<Follower>(&raft.role_state())) {
    for (const FollowerRead& read : follower->reads)
      digest.add(read.id).add(read.context);
  }
  return digest.value();
}

bool Replica::holds_back(NodeId candidate) const {
  const auto* follower = std::get_if<Follower>(&raft.role_state());
  const bool hears =
      follower != nullptr && follower->leader != nobody && now < follower->last_heard + raft.options().election_timeout;
  return (hears && follower->leader != candidate) || raft.has_promised_other_than(candidate);
}

std::vector<Cut> Replica::cuts() const {
  std::vector<Cut> all;
  for (unsigned i = 0; i < writes.size(); ++i) {
    const WriteBatch& batch = writes[i].batch;
    all.push_back({i, 0});
    const auto entries = static_cast<unsigned>(batch.entries.size());
    const bool removes = batch.truncate_from || batch.reset_to;
    if (batch.hard_state && (removes || batch.compact_to || entries > 0)) all.push_back({i, 1});
    if (removes && entries > 0) all.push_back({i, 2});
    for (unsigned kept = 1; kept < entries; ++kept)
      all.push_back({i, 2 + kept});
  }
  all.push_back({static_cast<unsigned>(writes.size()), 0});
  return all;
}

}  // namespace keel::check
