#include "hosts/formats/imported_state.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "hosts/formats/key_bounds.hpp"
#include "hosts/formats/range_head.hpp"
#include "hosts/formats/records.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/storage/snapshot_file.hpp"
#include "runtime/machine/session_snapshot.hpp"
#include "runtime/machine/timer_table.hpp"
#include "server/group/backup_call.hpp"
#include "stores/storage/database/database.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t checked_at_once = 1u << 20;

// For sources that answer before `read` returns.
Result<std::vector<std::byte>> read_at_once(SnapshotSource& source, std::uint64_t max_bytes) {
  Result<std::vector<std::byte>> piece;
  source.read(std::min<std::uint64_t>(max_bytes, checked_at_once), [&](auto read) { piece = std::move(read); });
  return piece;
}

std::vector<std::byte> take_front(std::vector<std::byte>& bytes, std::size_t max_bytes) {
  const auto end = bytes.begin() + static_cast<std::ptrdiff_t>(std::min(max_bytes, bytes.size()));
  std::vector<std::byte> front(bytes.begin(), end);
  bytes.erase(bytes.begin(), end);
  return front;
}

ImportedState::Opened state_in_file(const std::filesystem::path& path, SnapshotFile opened, SessionChoice sessions) {
  const auto file = std::make_shared<SnapshotFile>(std::move(opened));
  auto state = ImportedState::of({file->info(), file->from()}, [file] { return file->source(); }, sessions);
  if (state) return state;
  return fail(state.error().code, fmt::format("{}: {}", path.string(), state.error().message));
}

}  // namespace

// Turns the snapshot of a range into that of a part of it.
class ImportedState::Cut final : private Load {
 public:
  explicit Cut(KeyRange keys) : keys_(std::move(keys)) {}

  [[nodiscard]] const KeyRange& keys() const { return keys_; }

  Result<Bytes> read(SnapshotSource& whole, std::size_t max_bytes) {
    while (kept_.empty()) {
      KEEL_ASSIGN(const auto piece, read_at_once(whole, checked_at_once));
      KEEL_TRY(piece.empty() ? end() : take(piece));
      if (piece.empty()) break;
    }
    return take_front(kept_, max_bytes);
  }

 private:
  Result<void> begin() override { return {}; }
  Result<void> run(ByteView record) override {
    if (!std::exchange(has_head_, true)) {
      Bytes head;
      FieldWriter out(head);
      put_range_head(out, keys_);
      FieldWriter(kept_).sized_text(as_text(head));
      return {};
    }
    FieldReader in(record);
    const std::string_view key = take_sized_text(in);
    if (!in.ok()) return fail(ErrorCode::corrupt, "the backup has a malformed key");
    if (keys_.contains(key)) FieldWriter(kept_).sized_text(as_text(record));
    return {};
  }

  const KeyRange keys_;
  Bytes kept_;
  bool has_head_ = false;
};

ImportedState::ImportedState(BackupInfo info, Rewind rewind) : info_(std::move(info)), rewind_(std::move(rewind)) {}
ImportedState::~ImportedState() = default;

ImportedState::Opened ImportedState::open(const std::filesystem::path& path, SessionChoice sessions,
                                          const std::atomic<bool>& is_cancelled) {
  KEEL_ASSIGN(auto file, SnapshotFile::open(path));
  for (const auto source = file.source();;) {
    if (is_cancelled) return fail(ErrorCode::stopping, "this host is closed");
    KEEL_ASSIGN(const auto piece, read_at_once(*source, checked_at_once));
    if (piece.empty()) return state_in_file(path, std::move(file), sessions);
  }
}

ImportedState::Opened ImportedState::open_unchecked(const std::filesystem::path& path, SessionChoice sessions) {
  KEEL_ASSIGN(auto file, SnapshotFile::open(path));
  return state_in_file(path, std::move(file), sessions);
}

ImportedState::Opened ImportedState::of(BackupInfo info, Rewind rewind, SessionChoice sessions) {
  auto state = std::make_shared<ImportedState>(std::move(info), std::move(rewind));
  KEEL_TRY(state->find_layout(sessions));
  return state;
}

Result<void> ImportedState::find_layout(SessionChoice sessions) {
  const auto beginning = bytes_at(0, timers_head_size);
  KEEL_ASSIGN(const auto timers, beginning ? size_of_timers(*beginning) : std::unexpected(beginning.error()));
  timers_left_ = timers;
  to_drop_ = is_backup_of_group(info_) ? split_head_bytes : 0;
  if (timers_left_ + to_drop_ > info_.snapshot.bytes) return fail(ErrorCode::corrupt, "the state ends too early");
  KEEL_ASSIGN(const auto head, bytes_at(timers_left_ + to_drop_, sessions_head_size));
  KEEL_ASSIGN(sessions_left_, size_of_sessions(head));
  if (sessions_left_ > 0 && sessions == SessionChoice::without) {
    return fail(ErrorCode::unsupported,
                "this backup has sessions, and these hosts have none yet: run `keelctl settings format_level=5` first");
  }
  KEEL_ASSIGN(const auto own, bytes_at(timers_left_ + to_drop_ + sessions_left_, range_head_bytes));
  range_ = range_in_snapshot(own);
  // An empty table takes the limits of the host that opens its first session.
  if (sessions_left_ == 0 && sessions == SessionChoice::with) to_insert_ = empty_sessions({});
  to_insert_.insert(to_insert_.begin(), split_head_bytes, std::byte{0});
  return {};
}

// Fewer bytes only at the end of the state.
Result<ImportedState::Bytes> ImportedState::bytes_at(std::uint64_t offset, std::size_t size) const {
  Bytes bytes;
  for (const auto source = rewind_(); bytes.size() < size;) {
    const auto piece = read_at_once(*source, offset > 0 ? offset : size - bytes.size());
    if (!piece) return piece;
    if (piece->empty()) break;
    if (offset == 0) bytes.insert(bytes.end(), piece->begin(), piece->end());
    offset -= std::min<std::uint64_t>(offset, piece->size());
  }
  return bytes;
}

Result<void> ImportedState::keep_only(const KeyRange& keys) {
  KEEL_TRY(check_range(keys));
  if (!range_) return fail(ErrorCode::invalid, "the backup is not of a range: give the group no keys");
  if (!covers(*range_, keys)) {
    return fail(ErrorCode::invalid,
                fmt::format("the backup has the keys {}, and so not all {}: choose bounds within it", describe(*range_),
                            describe(keys)));
  }
  cut_ = keys == *range_ ? nullptr : std::make_unique<Cut>(keys);
  return {};
}

// The size of the timers precedes them, so they cannot be cut as they pass. They are divided as by a split.
Result<void> ImportedState::cut_timers() {
  const auto timers = std::make_shared<TimerTable>(false);
  Result<std::unique_ptr<SnapshotSource>> rest;
  load_timers(timers, rewind_(), [&](auto loaded) { rest = std::move(loaded); });
  if (!rest) return std::unexpected(std::move(rest).error());
  const KeyRange& keys = cut_->keys();
  if (keys.begin != range_->begin) timers->remove_between(range_->begin, keys.begin);
  if (keys.end != range_->end) timers->remove_between(keys.end, range_->end);
  kept_timers_ = with_timers(timers, make_snapshot_source([] { return std::string(); }));
  to_drop_ += std::exchange(timers_left_, 0);
  return {};
}

Result<ImportedState::Bytes> ImportedState::read_counted(std::uint64_t& left, std::size_t max_bytes) {
  KEEL_ASSIGN(auto piece, read_at_once(*source_, std::min<std::uint64_t>(left, max_bytes)));
  if (piece.empty()) return fail(ErrorCode::corrupt, "the state ends too early");
  left -= piece.size();
  return piece;
}

Result<std::vector<std::byte>> ImportedState::read(std::size_t max_bytes) {
  if (timers_left_ > 0 && cut_ != nullptr) KEEL_TRY(cut_timers());
  if (timers_left_ > 0) return read_counted(timers_left_, max_bytes);
  if (kept_timers_ != nullptr) {
    if (auto piece = read_at_once(*kept_timers_, max_bytes); !piece || !piece->empty()) return piece;
    kept_timers_.reset();
  }
  while (to_drop_ > 0)
    KEEL_TRY(read_counted(to_drop_, checked_at_once));
  if (!to_insert_.empty()) return take_front(to_insert_, max_bytes);
  if (sessions_left_ > 0) return read_counted(sessions_left_, max_bytes);
  return cut_ == nullptr ? read_at_once(*source_, max_bytes) : cut_->read(*source_, max_bytes);
}

}  // namespace keel::multi
