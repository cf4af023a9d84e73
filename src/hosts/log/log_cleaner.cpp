#include "hosts/log/log_cleaner.hpp"

#include <algorithm>

#include "hosts/log/shared_log.hpp"

namespace keel::shared {
namespace {

// The bytes that the cleaner copies between two waits for the disk. The limit lets the groups' own writes share the
// disk.
constexpr std::size_t cleaned_at_once = 256u << 10;
constexpr std::size_t usual_summary_bytes = 2048;
constexpr std::size_t chunk_overhead = 160;

}  // namespace

CleaningPolicy::Copies LogCleaner::plan() {
  CleaningPolicy::Copies copies;
  const auto add = [&](const Place& place, const Load& load) {
    if (place.chunk == Index() || place.chunk > until_) return;
    loads_.emplace(place.chunk, load);
    copies.bytes += place.bytes + chunk_overhead;
    const std::uint64_t gap = log_.cleaning().gap_before(place.bytes);
    copies.gaps += gap;
    copies.large += gap == 0 ? 0 : 1;
  };
  for (const auto& [id, group] : log_.groups()) {
    if (group.summarized_at() <= until_) summarized_.push_back(id);
    for (const PlacedRun& run : group.runs())
      add(run.place, {id, Index(), run.entries.first.value()});
    for (const auto& [key, piece] : group.pieces())
      add(piece.place, {id, piece.snapshot, piece.offset});
  }
  for (const GroupId id : summarized_) {
    std::vector<std::byte> summary;
    encode(log_.groups().at(id).summary(id), summary);
    copies.bytes += 2 * summary.size();
  }
  return copies;
}

void LogCleaner::read(bool only_one) {
  if (loads_.empty()) return summarize();
  const Index first = loads_.begin()->first;
  log_.read({first, only_one ? first : loads_.rbegin()->first}, cleaned_at_once,
            [weak = weak_from_this(), only_one](const Result<std::vector<Entry>>& chunks) {
              if (const auto self = weak.lock()) self->took(chunks, only_one);
            });
}

void LogCleaner::took(const Result<std::vector<Entry>>& chunks, bool only_one) {
  if (!chunks && chunks.error().code != ErrorCode::corrupt) return done_(std::unexpected(chunks.error()));
  if (!chunks && !only_one) return read(true);
  if (!chunks) return copy_damaged();
  for (const Entry& chunk : *chunks) {
    if (const auto load = loads_.extract(chunk.index)) copy(chunk.index, load.mapped(), chunk.payload.bytes());
  }
  written_ < cleaned_at_once ? read(false) : resume_when_durable();
}

// Each entry has a checksum of its own, but a piece of a snapshot has none.
void LogCleaner::copy_damaged() {
  log_.read_damaged(loads_.begin()->first, [weak = weak_from_this()](const Result<std::vector<Entry>>& found) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    if (!found && found.error().code != ErrorCode::corrupt) return self->done_(std::unexpected(found.error()));
    const auto load = self->loads_.extract(self->loads_.begin());
    const bool has_entries = found && load.mapped().snapshot == Index();
    self->copy(load.key(), load.mapped(), has_entries ? found->front().payload.bytes() : ByteView());
    self->report_loss(load.mapped());
    self->read(false);
  });
}

void LogCleaner::report_loss(const Load& load) {
  if (load.snapshot != Index()) return log_.note_loss({load.group, load.snapshot, load.position});
  const StoredGroup& group = log_.groups().at(load.group);
  const PlacedRun* run = group.run_with(std::max(Index(load.position), group.entries().first));
  while (run != nullptr && run->place.chunk != Index())
    run = group.run_with(run->entries.last.next());
  if (run != nullptr) log_.note_loss({load.group, Index(), run->entries.first.value()});
}

void LogCleaner::copy(Index chunk, const Load& load, ByteView bytes) {
  if (load.snapshot == Index()) {
    written_ += bytes.size();
    return log_.rewrite_run(load.group, Index(load.position), chunk, bytes);
  }
  const PlacedPiece* piece = log_.groups().at(load.group).piece_with(load.snapshot, load.position);
  if (piece == nullptr || piece->place.chunk != chunk) return;
  const Place place = bytes.empty() ? Place{Index(), piece->place.bytes} : log_.carry(Payload::copy_of(bytes));
  written_ += bytes.size();
  log_.change({.group = load.group, .pieces = {{piece->snapshot, piece->offset, place}}}, {});
}

void LogCleaner::summarize() {
  for (; !summarized_.empty() && written_ < cleaned_at_once; summarized_.pop_back()) {
    log_.change(log_.groups().at(summarized_.back()).summary(summarized_.back()), {});
    written_ += usual_summary_bytes;
  }
  resume_when_durable();
}

// The cleaner waits even if nothing was copied: the changes that made the old entries obsolete may not be durable yet.
void LogCleaner::resume_when_durable() {
  written_ = 0;
  log_.when_durable([weak = weak_from_this()](const Result<void>& result) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    if (!result || (self->loads_.empty() && self->summarized_.empty())) return self->done_(result);
    self->read(false);
  });
}

}  // namespace keel::shared
