#include "server/offline/upgrade/log_copy.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/wire/checksum.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

constexpr std::size_t copied_at_once = 1u << 20;

}  // namespace

LogCopy::LogCopy(const Needs& needs, const OldLog& old) : needs_(needs), old_(old), owner_(old.owner) {
  if (old.genesis) owner_.cluster = old.genesis->cluster_id();
}

Result<std::vector<Entry>> LogCopy::read_converted(Index first, std::size_t max_bytes) {
  auto entries = old_.read(first, max_bytes);
  if (!entries) return entries;
  for (Entry& entry : *entries) {
    if (entry.kind == EntryKind::genesis && old_.genesis) entry.payload = encode(*old_.genesis);
    wire::frame(entry, owner_.cluster, owner_.group);
  }
  return entries;
}

template <class Read>
Result<LogCopy::Sum> LogCopy::sum_up(Read read) {
  Sum sum;
  for (Index next = old_.base.position.index.next(); next <= old_.last;) {
    const Result<std::vector<Entry>> entries = read(next);
    if (!entries) return std::unexpected(entries.error());
    for (const Entry& entry : *entries) {
      sum.bytes += entry.payload.frame().size();
      sum.checksum = wire::checksum_of(entry.payload.frame(), sum.checksum);
      count(entry.payload.frame().size());
    }
    next = entries->back().index.next();
  }
  return sum;
}

Result<void> LogCopy::check() {
  const auto sum = sum_up([this](Index next) { return read_converted(next, copied_at_once); });
  if (!sum) return std::unexpected(sum.error());
  sum_ = *sum;
  KEEL_ASSIGN(const auto free, needs_.disk.free_bytes_now());
  const std::uint64_t needed = sum_.bytes + sum_.bytes / 8 + segment_bytes() + notes_file_size + 4 * vote_file_size;
  if (free >= needed) return {};
  return fail(ErrorCode::overloaded,
              fmt::format("the new log needs {} bytes beside the old one, and the disk has {}: free some space, or "
                          "convert a copy of the directory on another disk. Nothing was changed",
                          needed, free));
}

// Segments are no larger than the program's own, which its limits allow for. But each segment needs an open file, so
// they grow if there would be more than 256.
std::uint64_t LogCopy::segment_bytes() const {
  constexpr std::uint64_t unit = 4096;
  constexpr std::uint64_t small = 1u << 20;
  constexpr std::uint64_t largest = 1u << 30;
  const std::uint64_t wanted = std::min(old_.segment_bytes, std::max(small, sum_.bytes / 2));
  return (std::min(std::max(wanted, sum_.bytes / 256), largest) + unit - 1) / unit * unit;
}

WriteBatch LogCopy::first_write() const {
  WriteBatch batch;
  batch.hard_state = old_.hard_state;
  if (old_.base.position.index != Index()) batch.reset_to = old_.base;
  if (!old_.genesis) return batch;
  if (batch.reset_to) batch.reset_to->genesis = std::make_shared<const Genesis>(*old_.genesis);
  Notes notes = old_.notes;
  const Payload genesis = encode(*old_.genesis);
  notes.genesis.assign(as_text(genesis.bytes()));
  batch.notes = encode(notes);
  return batch;
}

Result<void> LogCopy::write() {
  WriteAheadLog log(
      staged_, needs_.executor,
      {.segment_bytes = segment_bytes(), .salt_seed = needs_.salt_seed, .first_segment_bytes = segment_bytes()},
      {owner_.cluster, owner_.group, owner_.node});
  auto written = write_entries(log);
  log.close();
  needs_.run([this] { return staged_.is_idle(); });
  return written ? read_back() : written;
}

// Small records fill the segments well, so that the new log takes no more of the program's `max_log_bytes` than the
// old.
Result<void> LogCopy::write_entries(WriteAheadLog& log) {
  KEEL_TRY(log.open());
  const auto store = [&](WriteBatch batch) {
    return wait_for<void>(needs_.run, [&](Completion<void> done) { log.write(std::move(batch), std::move(done)); });
  };
  if (auto stored = store(first_write()); !stored) return stored;
  const auto record_bytes = static_cast<std::size_t>(std::min<std::uint64_t>(copied_at_once, segment_bytes() / 16));
  for (Index next = old_.base.position.index.next(); next <= old_.last;) {
    KEEL_ASSIGN(auto entries, read_converted(next, record_bytes));
    next = entries.back().index.next();
    for (const Entry& entry : entries)
      count(entry.payload.frame().size());
    WriteBatch batch;
    batch.entries = std::move(entries);
    if (auto stored = store(std::move(batch)); !stored) return stored;
  }
  return {};
}

// Reports every error as `io`, because a bad copy does not mean that the directory's data is damaged.
Result<void> LogCopy::read_back() {
  const auto differs = [](std::string_view why) {
    return fail(ErrorCode::io, fmt::format("cannot read back the new log, so the old one was kept: {}", why));
  };
  StoppedLog log(staged_, needs_.executor, needs_.run, owner_);
  const auto found = log.open();
  if (!found) return differs(found.error().message);
  if (found->hard_state != old_.hard_state || found->base.position != old_.base.position || found->last != old_.last ||
      found->notes != first_write().notes.value_or(std::vector<std::byte>())) {
    return differs("it has another vote, end or notes");
  }
  const auto sum = sum_up([&](Index next) { return log.read({next, old_.last}, copied_at_once); });
  if (!sum) return differs(sum.error().message);
  if (*sum != sum_) return differs("it has other entries");
  return {};
}

// The total is known after `check`. Writing and reading back are one half each.
void LogCopy::count(std::uint64_t bytes) {
  if (sum_.bytes == 0 || !needs_.options.progress) return;
  done_ += bytes;
  needs_.options.progress(done_ / 2, sum_.bytes);
}

}  // namespace keel
