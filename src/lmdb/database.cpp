#include "lmdb/database.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "storage/posix_io.hpp"

namespace keel {
namespace {

constexpr std::uint64_t min_bytes = 16u << 20;
constexpr std::uint64_t spare_bytes = 1u << 20;  // for votes, and for the pages that a commit replaces

MDB_val value_of(ByteView bytes) { return {bytes.size(), const_cast<std::byte*>(bytes.data())}; }
MDB_val value_of(std::string_view text) { return value_of(std::as_bytes(std::span(text))); }
ByteView bytes_of(const MDB_val& value) { return {static_cast<const std::byte*>(value.mv_data), value.mv_size}; }

Error error_of(int code, const LmdbOptions& options) {
  const std::string file = options.file.string();
  switch (code) {
    case MDB_MAP_FULL:
      return {ErrorCode::overloaded, fmt::format("{}: the log has reached its limit of {} bytes: raise "
                                                 "LmdbOptions::max_bytes and start again",
                                                 file, options.max_bytes)};
    case ENOSPC:
      return {ErrorCode::overloaded, fmt::format("{}: no space left on the disk: free some and start again", file)};
    case MDB_INVALID:
      return {ErrorCode::invalid, fmt::format("{} is not an LMDB file: use another file or, if it was one, treat this "
                                              "node's data as lost (docs/operating.md)",
                                              file)};
    case MDB_VERSION_MISMATCH:
      return {ErrorCode::wrong_version,
              fmt::format("{}: {}: use a build with that version of LMDB", file, mdb_strerror(code))};
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_PANIC:
      return {ErrorCode::corrupt,
              fmt::format("{}: {}: treat this node's data as lost (docs/operating.md)", file, mdb_strerror(code))};
    default: return {ErrorCode::io, fmt::format("{}: {}", file, mdb_strerror(code))};
  }
}

}  // namespace

LmdbDatabase::~LmdbDatabase() { close_file(); }

Result<bool> LmdbDatabase::open() {
  if (options_.max_bytes < min_bytes)
    return keel::fail(ErrorCode::invalid,
                      fmt::format("LmdbOptions::max_bytes is {}: use at least {}", options_.max_bytes, min_bytes));
  if (!std::filesystem::exists(options_.file)) {
    if (auto created = create_file(); !created) return std::unexpected(std::move(created).error());
  }
  open_file(options_.file);
  begin(Face::log);
  MDB_dbi main = 0;
  MDB_stat found{};
  if (!error_) check(mdb_dbi_open(transaction_, nullptr, 0, &main));
  if (!error_) check(mdb_stat(transaction_, main, &found));
  const bool is_new = found.ms_entries == 0;
  const unsigned flags = is_new ? MDB_CREATE : 0;
  for (const auto& [name, database, kind] :
       {std::tuple("keel_log", &log_, MDB_INTEGERKEY), {"keel_state", &state_, 0}}) {
    const int code = error_ ? 0 : mdb_dbi_open(transaction_, name, flags | static_cast<unsigned>(kind), database);
    if (code == MDB_NOTFOUND || code == MDB_INCOMPATIBLE) {
      return keel::fail(ErrorCode::invalid, options_.file.string() + " has data but no log of Keel: use another file");
    }
    check(code);
  }
  if (error_) return std::unexpected(*error_);
  return is_new;
}

// Under another name until it is durable: an interrupted start leaves no file that LMDB cannot read.
Result<void> LmdbDatabase::create_file() {
  const std::filesystem::path unfinished = options_.file.string() + "-new";
  std::error_code failed;
  std::filesystem::remove(unfinished, failed);
  open_file(unfinished);
  close_file();
  if (!error_) std::filesystem::rename(unfinished, options_.file, failed);
  const Descriptor directory(
      ::open(std::filesystem::absolute(options_.file).parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!error_) check(failed ? failed.value() : until_done([&] { return ::fsync(directory.number); }));
  return status();
}

void LmdbDatabase::open_file(const std::filesystem::path& file) {
  check(mdb_env_create(&env_));
  if (!error_) check(mdb_env_set_maxdbs(env_, 2));
  if (!error_) check(mdb_env_set_mapsize(env_, options_.max_bytes));
  if (!error_) check(mdb_env_open(env_, file.c_str(), MDB_NOSUBDIR | MDB_NOLOCK, 0600));  // the caller has a lock
  if (error_) return;

  // LMDB need not have written unused pages at the end. If others were cut off, it finds zeros there instead of ending the
  // process.
  MDB_envinfo info{};
  MDB_stat stat{};
  mdb_env_info(env_, &info);
  mdb_env_stat(env_, &stat);
  const std::uint64_t size = (info.me_last_pgno + 1) * stat.ms_psize;
  std::error_code failed;
  if (std::filesystem::file_size(file) < size) std::filesystem::resize_file(file, size, failed);
  check(failed ? failed.value() : mdb_env_sync(env_, 1));
}

void LmdbDatabase::close_file() {
  if (transaction_ != nullptr) mdb_txn_abort(std::exchange(transaction_, nullptr));
  if (env_ != nullptr) mdb_env_close(std::exchange(env_, nullptr));
}

Result<void> LmdbDatabase::status() const { return error_ ? Result<void>(std::unexpected(*error_)) : Result<void>(); }

void LmdbDatabase::fail(Error error) {
  if (!error_) error_ = std::move(error);
}

bool LmdbDatabase::check(int code) {
  if (code != 0 && code != MDB_NOTFOUND) fail(error_of(code, options_));
  return code == 0;
}

void LmdbDatabase::begin(Face) {
  if (!error_) check(mdb_txn_begin(env_, nullptr, 0, &transaction_));
}

bool LmdbDatabase::commit() {
  const bool has_changes = std::exchange(has_changes_, false);
  if (transaction_ == nullptr) return false;
  MDB_stat log{};
  if (!error_ && check(mdb_stat(transaction_, log_, &log)))
    used_bytes_ = (log.ms_branch_pages + log.ms_leaf_pages + log.ms_overflow_pages) * log.ms_psize;
  MDB_txn* const ended = std::exchange(transaction_, nullptr);
  if (error_) {
    mdb_txn_abort(ended);
  } else {
    check(mdb_txn_commit(ended));
  }
  return has_changes;
}

Space LmdbDatabase::space() const {
  const std::uint64_t used = used_bytes_ + spare_bytes;
  const Space file{(options_.max_bytes - std::min(options_.max_bytes, used)) / 3, false};
  const Space disk = disk_space(options_.file);
  return disk.bytes < file.bytes ? disk : file;
}

void LmdbDatabase::append(Index index, ByteView frame) {
  std::size_t number = index.value();
  MDB_val key{sizeof number, &number};
  MDB_val value = value_of(frame);
  if (!error_) check(mdb_put(transaction_, log_, &key, &value, MDB_APPEND));
  has_changes_ = true;
}

template <class Act>
void LmdbDatabase::visit(IndexRange range, Act act) {
  MDB_cursor* cursor = nullptr;
  if (error_ || !check(mdb_cursor_open(transaction_, log_, &cursor))) return;
  std::size_t number = range.first.value();
  MDB_val key{sizeof number, &number};
  MDB_val value{};
  bool found = check(mdb_cursor_get(cursor, &key, &value, MDB_SET_RANGE));
  while (found && keel::load<std::uint64_t>(bytes_of(key).data()) <= range.last.value() && act(cursor, key, value))
    found = check(mdb_cursor_get(cursor, &key, &value, MDB_NEXT));
  mdb_cursor_close(cursor);
}

std::uint64_t LmdbDatabase::remove(IndexRange range) {
  std::uint64_t removed = 0;
  visit(range, [&](MDB_cursor* cursor, const MDB_val&, const MDB_val& value) {
    removed += value.mv_size;
    has_changes_ = true;
    return check(mdb_cursor_del(cursor, 0));
  });
  return removed;
}

void LmdbDatabase::scan(IndexRange range, const Take& take) {
  visit(range, [&](MDB_cursor*, const MDB_val& key, const MDB_val& value) {
    return take(Index(keel::load<std::uint64_t>(bytes_of(key).data())), bytes_of(value));
  });
}

void LmdbDatabase::save(std::string_view name, ByteView value) {
  MDB_val key = value_of(name);
  MDB_val stored = value_of(value);
  if (!error_) check(mdb_put(transaction_, state_, &key, &stored, 0));
  has_changes_ = true;
}

std::vector<std::byte> LmdbDatabase::load(std::string_view name) {
  MDB_val key = value_of(name);
  MDB_val value{};
  if (error_ || !check(mdb_get(transaction_, state_, &key, &value))) return {};
  return {bytes_of(value).begin(), bytes_of(value).end()};
}

}  // namespace keel
