// Writing an intact copy over a damaged entry. The blocks around it are written with the bytes that they have, so a
// torn write harms no neighbour, and the file is afterwards what it was before the damage.
#include <algorithm>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/wal/wal_log.hpp"

namespace keel {
namespace {

constexpr std::uint64_t replaced_block = 4096;

}  // namespace

void WriteAheadLog::Log::replace(Entry entry, Completion<void> done) {
  KEEL_ASSERT(pool_ != nullptr && !closed_ && !replacement_, "an open log replaces one entry at a time");
  const Index on_disk = tail_.empty() ? last_ : tail_.front().entry.index.previous();
  const bool is_stored = entry.index >= first_ && entry.index <= on_disk && state_.term_at(entry.index) == entry.term;
  if (failure_ || !is_stored) {
    Error why = failure_.value_or(
        Error{entry.index < first_ ? ErrorCode::compacted : ErrorCode::not_found,
              fmt::format("entry {} of term {} is not in the log's files", entry.index.value(), entry.term.value())});
    return post([done = std::move(done), why = std::move(why)]() mutable { done(std::unexpected(std::move(why))); });
  }
  locate(entry, [this, entry, rewrites = rewrites_, done = std::move(done)](const Result<Point>& place) mutable {
    if (!place || failure_) return done(std::unexpected(place ? *failure_ : place.error()));
    replacement_ = Replacement{std::move(entry), *place, rewrites, std::move(done)};
    pump();
  });
}

// No record is written during the replacement, because a record may share a block with the entry.
void WriteAheadLog::Log::write_replacement() {
  const auto copy = std::make_shared<Replacement>(std::move(*replacement_));
  replacement_.reset();
  busy_ = true;
  const auto end = [weak = weak_from_this(), copy](const Result<void>& result) {
    const auto log = weak.lock();
    if (log == nullptr || log->closed_) return;
    log->write_next();
    copy->done(result);
  };
  const Segment* const holder = segment(copy->place.segment);
  if (holder == nullptr || copy->rewrites != rewrites_)
    return post([end] { end(keel::fail(ErrorCode::not_found, "the entry has left the log")); });
  const std::uint64_t first = copy->place.offset / replaced_block * replaced_block;
  const std::uint64_t used = copy->place.offset + copy->entry.payload.frame().size() - first;
  const auto size = static_cast<std::size_t>((used + replaced_block - 1) / replaced_block * replaced_block);
  const auto is_open = [weak = weak_from_this()] {
    const auto log = weak.lock();
    return log != nullptr && !log->closed_;
  };
  auto write = [weak = weak_from_this(), copy, end, file = holder->file, first, used, size](Result<BlockPtr> blocks,
                                                                                            const BadSectors& bad) {
    const auto log = weak.lock();
    if (!blocks) return end(std::unexpected(std::move(blocks.error())));
    if ((*blocks)->size() != size) return end(keel::fail(ErrorCode::corrupt, file->name() + " is too short"));
    if (!bad.empty() && (*bad.begin() < copy->place.offset || *bad.rbegin() + bad_sector_bytes > first + used))
      return end(keel::fail(ErrorCode::corrupt, file->name() + " has a bad sector that reaches beyond the entry"));
    Payload bytes = Payload::with_size(size);
    std::copy_n((*blocks)->data(), size, bytes.mutable_bytes().data());
    std::ranges::copy(copy->entry.payload.frame(), bytes.mutable_bytes().data() + (copy->place.offset - first));
    log->disk_.write_sync(*file, first, {{bytes.bytes(), bytes}}, [weak, end, file](const Result<void>& written) {
      if (const auto still = weak.lock(); !written && still != nullptr && !still->closed_)
        still->fail_log(written.error());
      end(written);
    });
  };
  read_past_bad_sectors(disk_, *holder->file, first, size, is_open, std::move(write));
}

}  // namespace keel
