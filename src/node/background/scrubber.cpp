#include "node/background/scrubber.hpp"

#include <algorithm>

namespace keel {

// Each start begins at a random entry. Otherwise a node that is restarted often would never read the rest of its log.
void Scrubber::start() {
  if (options.scrub_interval == Duration::zero()) return;
  const std::uint64_t entries = raft.log().last().index - raft.log().base().index;
  next_entry_ = raft.log().first() + (entries == 0 ? 0 : options.raft.seed.drawn % entries);
  due_ = node.now() + pause();
}

void Scrubber::run() {
  if (options.scrub_interval == Duration::zero() || reading_ || node.now() < due_) return;
  due_ = node.now() + pause();
  if (restorer.is_installing()) return;
  reading_ = true;
  if (snapshot_ == Index()) {
    scrub_log();
  } else {
    scrub_snapshot();
  }
}

std::optional<Instant> Scrubber::next_deadline() const {
  return options.scrub_interval > Duration::zero() && !reading_ ? std::optional(due_) : std::nullopt;
}

void Scrubber::check_entry(Index index) {
  if (!node.runs() || index < raft.log().first() || index > state.reported()) return;
  log.read({index, index}, background_piece, node.completion([this, index](Result<std::vector<Entry>> found) {
    if (found || found.error().code != ErrorCode::corrupt || index < raft.log().first()) return;
    repair.entry_unreadable(index, found.error());
    node.wake();
  }));
}

// SnapshotSet drops a snapshot in which any read finds damage.
void Scrubber::check_snapshot(Index index, std::uint64_t offset) {
  if (node.runs() && snapshot_set.has(index)) snapshot_set.read(index, offset, 1, [](const Result<Bytes>&) {});
}

// Spreads the pieces evenly over the interval.
Duration Scrubber::pause() const {
  std::uint64_t bytes = log.stats().bytes;
  for (const SnapshotInfo& each : snapshot_set.stored())
    bytes += each.bytes;
  const auto pieces = static_cast<Duration::rep>(bytes / background_piece + 1);
  return options.scrub_interval / pieces;
}

void Scrubber::scrub_log() {
  next_entry_ = std::max(next_entry_, raft.log().first());
  const IndexRange rest{next_entry_, state.reported()};
  if (rest.empty()) return begin_next_snapshot();
  log.read(rest, background_piece, node.completion([this, first = rest.first](Result<std::vector<Entry>> found) {
    reading_ = false;
    if (found && !found->empty()) {
      next_entry_ = found->back().index.next();
    } else {
      next_entry_ = first.next();
      if (!found && found.error().code == ErrorCode::corrupt) repair.entry_unreadable(first, found.error());
    }
    node.wake();
  }));
}

// After the last snapshot, the next pass begins with the log.
void Scrubber::begin_next_snapshot() {
  const auto next = std::ranges::find_if(
      snapshot_set.stored(), [this](const SnapshotInfo& each) { return each.base.position.index > snapshot_; });
  reading_ = false;
  offset_ = 0;
  next_entry_ = Index();
  snapshot_ = next == snapshot_set.stored().end() ? Index() : next->base.position.index;
}

void Scrubber::scrub_snapshot() {
  snapshot_set.read(snapshot_, offset_, background_piece, [this](const Result<Bytes>& bytes) {
    reading_ = false;
    if (!bytes || bytes->empty()) return begin_next_snapshot();
    offset_ += bytes->size();
  });
}

}  // namespace keel
