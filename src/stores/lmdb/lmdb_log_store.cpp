#include "keel/lmdb/lmdb_log_store.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "runtime/port/disk_space.hpp"
#include "stores/lmdb/file.hpp"
#include "stores/storage/database/rounds.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {

// A log in an LMDB file of limited size.
//
// LMDB can be full with most of its pages free: a large entry needs adjacent ones, freed pages can be reused only two
// commits later, and even a removal needs some. So a transaction that does not fit is repeated in a copy of the file,
// without gaps and without the entries that it removes. The copy replaces the file at the commit. A copy also gives
// free pages back to the disk.
class LmdbDatabase final : public LogDatabase {
 public:
  explicit LmdbDatabase(LmdbOptions options) : options_(std::move(options)) {}
  ~LmdbDatabase() override { drop_copy(); }
  LmdbDatabase(const LmdbDatabase&) = delete;
  LmdbDatabase& operator=(const LmdbDatabase&) = delete;

  [[nodiscard]] const std::filesystem::path& path() const override { return options_.file; }
  [[nodiscard]] DatabaseKind kind() const override { return DatabaseKind::lmdb; }
  Result<bool> open() override;

  void begin(Face face) override;
  bool commit() override;
  [[nodiscard]] Space space() const override;

  void append(Index index, ByteView frame) override;
  std::uint64_t remove(IndexRange range) override;
  void scan(IndexRange range, const Take& take) override;
  void save(std::string_view name, ByteView value) override;
  std::vector<std::byte> load(std::string_view name) override;

 private:
  // What the current transaction has done.
  struct Changes {
    std::vector<IndexRange> removed;
    std::map<Index, std::vector<std::byte>> appended;  // without the entries that were removed again
    std::map<std::string, std::vector<std::byte>> saved;
  };

  [[nodiscard]] LmdbFile& current() { return copy_ != nullptr ? *copy_ : *file_; }
  [[nodiscard]] std::filesystem::path copy_path() const { return real_path_.string() + "-new"; }
  [[nodiscard]] std::uint64_t free_page_bytes() const;
  void check_change();
  void check(int code);
  void commit_current();
  void continue_in_copy();
  void replace_by_copy();
  void drop_copy();
  void release_pages();

  const LmdbOptions options_;
  std::filesystem::path real_path_;  // without symbolic links, which a copy must not replace
  std::unique_ptr<LmdbFile> file_;
  std::unique_ptr<LmdbFile> copy_;
  Changes changes_;
  bool may_copy_ = false;         // false once a further copy would be no smaller
  LmdbFile::Usage usage_;         // LmdbFile::usage after the last commit
  std::uint64_t page_bytes_ = 0;  // LmdbFile::page_bytes after the last commit
  std::uint64_t least_used_bytes_ = 0;
};

namespace {

constexpr std::uint64_t min_bytes = 16u << 20;
constexpr std::uint64_t spare_bytes = 1u << 20;      // for votes, and for the pages that a commit replaces
constexpr std::uint64_t copied_at_once = 16u << 20;  // a transaction keeps its pages in memory

// An entry takes up to 2.04 times its size: one of 2023 bytes gets a page of 4096, and 26 bytes that point there.
constexpr std::uint64_t entry_bytes_in(std::uint64_t page_bytes) { return page_bytes / 21 * 10; }

Error error_of(int code, const LmdbOptions& options) {
  const std::string file = options.file.string();
  switch (code) {
    case MDB_MAP_FULL:
      return {ErrorCode::overloaded, fmt::format("{}: the log has reached its limit of {} bytes: raise "
                                                 "LmdbOptions::max_bytes and start again",
                                                 file, options.max_bytes)};
    case EDQUOT:
    case ENOSPC:
      return {ErrorCode::overloaded, fmt::format("{}: no space left on the disk: free some and start again", file)};
    case MDB_INVALID:
      return {ErrorCode::invalid, fmt::format("{} is not an LMDB file: use another file or, if it was one, treat this "
                                              "node's data as lost (docs/guide/troubleshooting.md)",
                                              file)};
    case MDB_INCOMPATIBLE: return {ErrorCode::invalid, file + " has data but no log of Keel: use another file"};
    case ENOMEM:
      return {ErrorCode::io,
              fmt::format("{}: out of memory or address space: lower LmdbOptions::max_bytes, which is {}", file,
                          options.max_bytes)};
    case MDB_VERSION_MISMATCH:
      return {ErrorCode::wrong_version,
              fmt::format("{}: {}: use a build with that version of LMDB", file, mdb_strerror(code))};
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_PANIC:
      return {ErrorCode::corrupt, fmt::format("{}: {}: treat this node's data as lost (docs/guide/troubleshooting.md)",
                                              file, mdb_strerror(code))};
    default: return {ErrorCode::io, fmt::format("{}: {}", file, mdb_strerror(code))};
  }
}

}  // namespace

Result<bool> LmdbDatabase::open() {
  if (options_.max_bytes < min_bytes)
    return keel::fail(ErrorCode::invalid,
                      fmt::format("LmdbOptions::max_bytes is {}: use at least {}", options_.max_bytes, min_bytes));
  std::error_code failed;
  real_path_ = std::filesystem::weakly_canonical(std::filesystem::absolute(options_.file), failed);
  if (failed) return std::unexpected(error_of(failed.value(), options_));
  drop_copy();
  if (std::filesystem::exists(real_path_)) {
    file_ = std::make_unique<LmdbFile>(real_path_, options_.max_bytes);
  } else {  // a new file has another name until it is durable, so that a crash leaves no file that LMDB cannot read
    copy_ = std::make_unique<LmdbFile>(copy_path(), options_.max_bytes);
    check(copy_->error());
    replace_by_copy();
  }
  KEEL_TRY(status());
  file_->begin();
  const bool is_new = file_->open_databases();
  usage_ = file_->usage();
  least_used_bytes_ = usage_.used_bytes;
  check(file_->error());
  KEEL_TRY(status());
  return is_new;
}

void LmdbDatabase::check(int code) {
  if (code != 0) fail(error_of(code, options_));
}

void LmdbDatabase::begin(Face) {
  if (has_failed()) return;
  may_copy_ = true;
  file_->begin();
  const LmdbFile::Usage found = file_->usage();
  check(file_->error());
  usage_.has_other_data = found.has_other_data;
  if (found.entries == usage_.entries) return;
  fail({ErrorCode::corrupt, fmt::format("{}: another program has changed the log: treat this node's data as lost "
                                        "(docs/guide/troubleshooting.md)",
                                        options_.file.string())});
}

bool LmdbDatabase::commit() {
  if (!has_failed()) commit_current();
  if (!has_failed() && current().error() == MDB_MAP_FULL && may_copy_ && !usage_.has_other_data) {
    continue_in_copy();
    commit_current();
  }
  if (!has_failed()) check(current().error());
  if (copy_ != nullptr) replace_by_copy();
  const Changes done = std::exchange(changes_, {});
  if (!has_failed() && !done.removed.empty()) release_pages();
  if (!has_failed()) file_->reserve_pages();
  return !done.removed.empty() || !done.appended.empty() || !done.saved.empty();
}

void LmdbDatabase::commit_current() {
  const LmdbFile::Usage usage = current().usage();
  current().commit();
  if (current().error() != 0) return;
  usage_ = usage;
  page_bytes_ = current().page_bytes();
  least_used_bytes_ = std::min(least_used_bytes_, usage.used_bytes);
}

// A full file is not copied if other programs have put data into it, because the copy would lose that data.
void LmdbDatabase::check_change() {
  if (current().error() == MDB_MAP_FULL && may_copy_ && !usage_.has_other_data) continue_in_copy();
  check(current().error());
}

// A log that was over the limit at the start gets a little more than it has, so that the node can vote and compact.
void LmdbDatabase::continue_in_copy() {
  may_copy_ = false;
  drop_copy();
  file_->abort();
  copy_ = std::make_unique<LmdbFile>(copy_path(), std::max(options_.max_bytes, least_used_bytes_ + spare_bytes / 2));
  copy_->begin();
  copy_->open_databases();
  file_->begin();
  file_->scan_values([this](std::string_view name, ByteView value) { copy_->save(name, value); });
  std::uint64_t bytes = 0;
  file_->scan({Index(0), Index(UINT64_MAX)}, [&](Index index, ByteView frame) {
    const auto has_index = [index](IndexRange range) { return range.first <= index && index <= range.last; };
    if (std::ranges::any_of(changes_.removed, has_index)) return true;
    copy_->append(index, frame);
    bytes += frame.size();
    if (bytes >= copied_at_once) {
      bytes = 0;
      copy_->commit();
      copy_->begin();
    }
    return copy_->error() == 0;
  });
  check(file_->error());
  file_->abort();
  for (const auto& [index, frame] : changes_.appended)
    copy_->append(index, frame);
  for (const auto& [name, value] : changes_.saved)
    copy_->save(name, value);
}

// The copy must be durable before this call.
void LmdbDatabase::replace_by_copy() {
  if (has_failed()) return drop_copy();
  std::error_code failed;
  if (const auto old = std::filesystem::status(real_path_, failed); !failed)
    std::filesystem::permissions(copy_path(), old.permissions(), failed);
  std::filesystem::rename(copy_path(), real_path_, failed);
  check(failed ? failed.value() : sync_directory(real_path_.parent_path()));
  file_ = std::move(copy_);
}

void LmdbDatabase::drop_copy() {
  copy_.reset();
  std::error_code none;
  if (!real_path_.empty()) std::filesystem::remove(copy_path(), none);
}

// Frees unused pages after a removal. LMDB's file never shrinks, but the limit may have been lowered, or snapshots may
// need the disk.
void LmdbDatabase::release_pages() {
  const std::uint64_t needed = usage_.used_bytes + spare_bytes;
  const std::uint64_t disk = 2 * disk_space(real_path_).bytes;
  const bool is_disk_short = disk < free_page_bytes();
  std::error_code none;
  const bool is_too_large =
      std::filesystem::file_size(real_path_, none) > options_.max_bytes && needed <= options_.max_bytes;
  const bool can_copy = usage_.used_bytes + spare_bytes / 16 < disk && !usage_.has_other_data;
  if (can_copy && (is_too_large || (is_disk_short && needed < free_page_bytes()))) {
    continue_in_copy();
    if (!has_failed()) commit_current();
    if (copy_->error() == 0) return replace_by_copy();
    drop_copy();  // the file is still good
  }
  if (!is_disk_short || has_failed()) return;
  // The next write cannot count on the disk. One more commit lets it reuse the freed pages.
  file_->begin();
  file_->save("owner", file_->load("owner"));
  file_->commit();
  file_->error() == MDB_MAP_FULL ? file_->abort() : check(file_->error());
}

std::uint64_t LmdbDatabase::free_page_bytes() const {
  return usage_.has_other_data ? 0 : above(page_bytes_, usage_.used_bytes + spare_bytes);
}

// Free pages need no more of the disk. They count for less, because large entries cannot use all of them.
Space LmdbDatabase::space() const {
  const Space file{entry_bytes_in(above(options_.max_bytes, usage_.used_bytes + spare_bytes)), false};
  const Space disk{disk_space(real_path_).bytes + free_page_bytes() / 3, true};
  return disk.bytes < file.bytes ? disk : file;
}

void LmdbDatabase::append(Index index, ByteView frame) {
  if (has_failed()) return;
  changes_.appended[index].assign(frame.begin(), frame.end());
  current().append(index, frame);
  check_change();
}

std::uint64_t LmdbDatabase::remove(IndexRange range) {
  const std::uint64_t removed = frame_bytes_in(range);
  if (has_failed() || removed == 0) return 0;
  changes_.removed.push_back(range);
  changes_.appended.erase(changes_.appended.lower_bound(range.first), changes_.appended.upper_bound(range.last));
  may_copy_ = true;
  current().remove(range);
  check_change();
  return removed;
}

void LmdbDatabase::scan(IndexRange range, const Take& take) {
  if (has_failed()) return;
  current().scan(range, take);
  check(current().error());
}

void LmdbDatabase::save(std::string_view name, ByteView value) {
  if (has_failed()) return;
  changes_.saved[std::string(name)].assign(value.begin(), value.end());
  current().save(name, value);
  check_change();
}

std::vector<std::byte> LmdbDatabase::load(std::string_view name) {
  if (has_failed()) return {};
  std::vector<std::byte> value = current().load(name);
  check(current().error());
  return value;
}

LmdbLogStore::LmdbLogStore(LmdbOptions options, Executor& executor, const LogIdentity& owner)
    : DatabaseLog(std::make_shared<LogRounds>(std::make_shared<LmdbDatabase>(std::move(options)), executor), owner) {}

}  // namespace keel
