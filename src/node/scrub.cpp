// Reading old entries and snapshots in the background, to find damage early.
#include "node/scrub.hpp"

#include <algorithm>

#include "node/impl.hpp"

namespace keel {

// A restart does not begin at the same place: a node that is restarted often would never read the rest.
void Node::Impl::start_scrubbing() {
  if (options.scrub_interval == Duration::zero()) return;
  const std::uint64_t entries = raft.log().last().index - raft.log().base().index;
  scrub.next_entry = raft.log().first() + (entries == 0 ? 0 : options.raft.seed.drawn % entries);
  scrub.due = executor.now() + scrub_pause();
}

// Spreads the pieces evenly over the interval.
Duration Node::Impl::scrub_pause() const {
  std::uint64_t bytes = pilot.log.stats().bytes;
  for (const SnapshotInfo& each : snapshots.stored)
    bytes += each.bytes;
  const auto pieces = static_cast<Duration::rep>(bytes / Scrub::piece + 1);
  return options.scrub_interval / pieces;
}

void Node::Impl::scrub_if_due() {
  if (options.scrub_interval == Duration::zero() || scrub.reading || executor.now() < scrub.due) return;
  scrub.due = executor.now() + scrub_pause();
  if (snapshots.installing) return;
  scrub.reading = true;
  if (scrub.snapshot == Index()) {
    scrub_log();
  } else {
    scrub_snapshot();
  }
}

void Node::Impl::scrub_log() {
  scrub.next_entry = std::max(scrub.next_entry, raft.log().first());
  const IndexRange rest{scrub.next_entry, reported_applied};
  if (rest.empty()) return scrub_next_snapshot();
  pilot.log.read(rest, Scrub::piece, [this, weak = alive(), first = rest.first](Result<std::vector<Entry>> found) {
    const auto self = weak.lock();
    if (self == nullptr || !runs()) return;
    scrub.reading = false;
    if (found && !found->empty()) {
      scrub.next_entry = found->back().index.next();
    } else {
      scrub.next_entry = first.next();
      if (!found && found.error().code == ErrorCode::corrupt) entry_unreadable(first, found.error());
    }
    wake();
  });
}

// After the last one the next pass begins.
void Node::Impl::scrub_next_snapshot() {
  const auto next = std::ranges::find_if(
      snapshots.stored, [this](const SnapshotInfo& each) { return each.base.position.index > scrub.snapshot; });
  scrub.reading = false;
  scrub.offset = 0;
  scrub.next_entry = Index();
  scrub.snapshot = next == snapshots.stored.end() ? Index() : next->base.position.index;
}

void Node::Impl::scrub_snapshot() {
  read_snapshot(scrub.snapshot, scrub.offset, Scrub::piece, [this](const Result<Bytes>& bytes) {
    scrub.reading = false;
    if (!bytes || bytes->empty()) return scrub_next_snapshot();
    scrub.offset += bytes->size();
  });
}

// An applied entry is only needed by peers that lag.
void Node::Impl::entry_unreadable(Index index, const Error& why) {
  unreadable_from = std::max(index, unreadable_from.value_or(index));
  if (repair_entry(index, why) || has_snapshots()) begin_repair(why);
}

}  // namespace keel
