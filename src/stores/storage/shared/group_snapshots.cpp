#include "stores/storage/shared/group_snapshots.hpp"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "core/wire/checksum.hpp"
#include "keel/base/assert.hpp"
#include "stores/storage/snapshot/snapshot_errors.hpp"
#include "stores/storage/snapshot/source_piece.hpp"

namespace keel::shared {
namespace {

constexpr std::uint64_t unknown_size = std::numeric_limits<std::uint64_t>::max();

std::unexpected<Error> no_space_for_snapshot() {
  return fail(ErrorCode::overloaded, "the disk has no space for a snapshot");
}

}  // namespace

struct GroupSnapshots::Save {
  SnapshotInfo info;
  std::unique_ptr<SnapshotSource> source;
  Completion<SnapshotInfo> done;
  std::vector<std::byte> piece = {};  // the piece that is being filled
  wire::RunningChecksum checksum = {};
  std::uint64_t max_bytes = 0;
};

GroupSnapshots::GroupSnapshots(SharedLog& log, GroupId group, IfFull if_full)
    : log_(log), id_(group), group_(log.groups().at(group)), if_full_(if_full) {}

GroupSnapshots::~GroupSnapshots() { close(); }

void GroupSnapshots::close() {
  if (!*is_open_) return;
  *is_open_ = false;
  release_claim(claimed_);
  save_.reset();
}

void GroupSnapshots::release_claim(std::uint64_t bytes) {
  bytes = std::min(bytes, claimed_);
  claimed_ -= bytes;
  if (bytes > 0) log_.budget().release(bytes);
}

void GroupSnapshots::save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) {
  KEEL_ASSERT(*is_open_ && save_ == nullptr, "an open store saves one snapshot at a time");
  const Index index = base.position.index;
  if (group_.snapshot_at(index) != nullptr) {
    source.reset();
    return done(snapshot_exists(index));
  }
  save_ = std::make_unique<Save>(Save{{.base = std::move(base)}, std::move(source), std::move(done)});
  const std::uint64_t last = group_.snapshots().empty() ? 0 : group_.snapshots().back().bytes;
  const std::uint64_t expected = std::exchange(measured_, std::nullopt).value_or(last);
  // A snapshot may make its group larger for good, as the first snapshot of a child group does. Such growth must not
  // use the reserves.
  save_->max_bytes = if_full_ == IfFull::wait ? unknown_size : group_.live_bytes() + log_.room_to_grow();
  is_measuring_ = expected > std::min(log_.room_for_snapshots(), save_->max_bytes);
  claimed_ = is_measuring_ ? 0 : expected;
  log_.budget().claim(claimed_);
  read_source();
}

void GroupSnapshots::read_source() {
  read_piece(log_.executor(), *save_->source, log_.carrier_bytes() - save_->piece.size(),
             [this, is_open = is_open_](const Result<std::vector<std::byte>>& bytes) {
               if (*is_open) took(bytes);
             });
}

void GroupSnapshots::took(const Result<std::vector<std::byte>>& bytes) {
  if (!bytes) return end_save(std::unexpected(bytes.error()));
  save_->piece.insert(save_->piece.end(), bytes->begin(), bytes->end());
  const bool is_last = bytes->empty();
  if (!is_last && save_->piece.size() < log_.carrier_bytes()) return read_source();
  if (is_last && save_->info.bytes == 0) is_measuring_ = false;  // the only piece is still here
  is_measuring_ ? measure_piece(is_last) : write_piece(is_last);
}

void GroupSnapshots::measure_piece(bool is_last) {
  save_->info.bytes += std::exchange(save_->piece, {}).size();
  if (!is_last && save_->info.bytes <= log_.room_for_snapshots()) return read_source();
  measured_ = is_last ? save_->info.bytes + (save_->info.bytes / 16 * margin_) : unknown_size;
  end_save(no_space_for_snapshot());
}

// The first change of a save drops any pieces that a crash during an earlier save has left at this index.
void GroupSnapshots::write_piece(bool is_last) {
  auto& [info, source, done, piece, checksum, max_bytes] = *save_;
  release_claim(piece.size());
  const bool frees_much = is_last && info.bytes == 0 && piece.size() < group_.live_bytes() / 8;
  if ((frees_much ? log_.spare_bytes() : log_.room_for_snapshots(claimed_)) < piece.size() ||
      info.bytes + piece.size() > max_bytes) {
    if (if_full_ == IfFull::fail) {
      measured_ = unknown_size;
      if (info.bytes > 0) margin_ = std::min<std::uint64_t>(2 * margin_, 256);
      return end_save(no_space_for_snapshot());
    }
    log_.executor().at(log_.executor().now() + std::chrono::seconds(1), [this, is_open = is_open_, is_last] {
      if (*is_open) write_piece(is_last);
    });
    return;
  }

  const Index index = info.base.position.index;
  Change change{.group = id_};
  if (info.bytes == 0) change.dropped_snapshot = index;
  if (!piece.empty()) change.pieces.push_back({index, info.bytes, log_.carry(Payload::copy_of(piece))});
  checksum.add(piece);
  info.bytes += piece.size();
  info.checksum = checksum.value();
  piece.clear();
  if (is_last) change.saved_snapshots.push_back(info);
  log_.change(
      change, [this, is_last](const Result<void>& written) { is_last || !written ? end_save(written) : read_source(); },
      is_open_);
}

void GroupSnapshots::end_save(const Result<void>& result) {
  const std::unique_ptr<Save> save = std::move(save_);
  save->source.reset();
  release_claim(claimed_);
  if (result) margin_ = 1;
  if (result) return save->done(save->info);
  if (!is_measuring_ && save->info.bytes > 0)
    log_.change({.group = id_, .dropped_snapshot = save->info.base.position.index}, {});
  save->done(std::unexpected(result.error()));
}

void GroupSnapshots::read(Index index, std::uint64_t offset, std::size_t max_bytes,
                          Completion<std::vector<std::byte>> done) {
  const auto answer = [&](Result<std::vector<std::byte>> result) {
    log_.executor().post([is_open = is_open_, done = std::move(done), result = std::move(result)]() mutable {
      if (*is_open) done(std::move(result));
    });
  };
  const SnapshotInfo* info = group_.snapshot_at(index);
  if (info == nullptr) return answer(no_snapshot(index));
  if (offset >= info->bytes) return answer({});
  const PlacedPiece* piece = group_.piece_with(index, offset);
  if (piece == nullptr || piece->place.carrier == Index())
    return answer(
        fail(ErrorCode::corrupt, fmt::format("the snapshot at {} is damaged at byte {}", index.value(), offset)));

  log_.read(piece->place, [=, this, is_open = is_open_, skipped = offset - piece->offset,
                           done = std::move(done)](const Result<std::vector<Entry>>& carrier) mutable {
    if (!*is_open) return;
    if (!carrier && carrier.error().code == ErrorCode::compacted)
      return read(index, offset, max_bytes, std::move(done));
    if (!carrier) return done(std::unexpected(carrier.error()));
    ByteView bytes = carrier->front().payload.bytes();
    if (skipped >= bytes.size()) return done(fail(ErrorCode::corrupt, "a piece of a snapshot is too short"));
    bytes = bytes.subspan(skipped, std::min(max_bytes, bytes.size() - skipped));
    done(std::vector(bytes.begin(), bytes.end()));
  });
}

void GroupSnapshots::drop(Index index, Completion<void> done) {
  if (group_.snapshot_at(index) == nullptr) return done(no_snapshot(index));
  log_.change({.group = id_, .dropped_snapshot = index}, std::move(done), is_open_);
}

}  // namespace keel::shared
