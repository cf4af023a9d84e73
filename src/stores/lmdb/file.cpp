#include "stores/lmdb/file.hpp"

#include <fcntl.h>

#include <tuple>
#include <utility>

#include "core/base/byte_text.hpp"

namespace keel {
namespace {

constexpr std::uint64_t reserved_bytes = 512u << 10;

MDB_val value_of(ByteView bytes) { return {bytes.size(), const_cast<std::byte*>(bytes.data())}; }
MDB_val value_of(std::string_view text) { return value_of(as_bytes(text)); }
ByteView bytes_of(const MDB_val& value) { return {static_cast<const std::byte*>(value.mv_data), value.mv_size}; }

std::uint64_t size_of(const MDB_stat& stat) {
  return (stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages) * stat.ms_psize;
}

}  // namespace

// Without LMDB's locks, readers in other programs cannot keep pages from being reused.
LmdbFile::LmdbFile(const std::filesystem::path& path, std::uint64_t map_bytes) {
  check(mdb_env_create(&env_));
  if (error_ == 0) check(mdb_env_set_maxdbs(env_, 2));
  if (error_ == 0) check(mdb_env_set_mapsize(env_, map_bytes));
  if (error_ == 0) check(mdb_env_open(env_, path.c_str(), MDB_NOSUBDIR | MDB_NOLOCK, 0600));
  if (error_ != 0) return;
  // LMDB has no flag to open its data file close-on-exec.
  if (int data = -1; mdb_env_get_fd(env_, &data) == 0) ::fcntl(data, F_SETFD, FD_CLOEXEC);

  // LMDB need not have written unused pages at the end. The file is extended, so that if used pages were cut off, LMDB
  // finds zeros there instead of ending the process.
  const std::uint64_t size = page_bytes();
  std::error_code failed;
  if (std::filesystem::file_size(path, failed) < size) std::filesystem::resize_file(path, size, failed);
  check(failed ? failed.value() : mdb_env_sync(env_, 1));
}

LmdbFile::~LmdbFile() {
  abort();
  if (env_ != nullptr) mdb_env_close(env_);
}

bool LmdbFile::check(int code) {
  if (code != MDB_NOTFOUND && error_ == 0) error_ = code;
  return code == 0;
}

void LmdbFile::begin() {
  if (error_ != 0) return;
  int code = mdb_txn_begin(env_, nullptr, 0, &transaction_);
  if (code == MDB_MAP_RESIZED) {  // another program has grown the file
    code = mdb_env_set_mapsize(env_, 0);
    if (code == 0) code = mdb_txn_begin(env_, nullptr, 0, &transaction_);
  }
  check(code);
}

bool LmdbFile::open_databases() {
  MDB_stat found{};
  if (error_ == 0) check(mdb_dbi_open(transaction_, nullptr, 0, &main_));
  if (error_ == 0) check(mdb_stat(transaction_, main_, &found));
  const bool is_new = found.ms_entries == 0;
  const unsigned flags = is_new ? MDB_CREATE : 0;
  for (const auto& [name, database, kind] :
       {std::tuple("keel_log", &log_, MDB_INTEGERKEY), {"keel_state", &state_, 0}}) {
    const int code = error_ != 0 ? 0 : mdb_dbi_open(transaction_, name, flags | static_cast<unsigned>(kind), database);
    check(code == MDB_NOTFOUND ? MDB_INCOMPATIBLE : code);
  }
  return is_new;
}

void LmdbFile::commit() {
  if (error_ == 0) check(mdb_txn_commit(std::exchange(transaction_, nullptr)));
}

void LmdbFile::abort() {
  if (transaction_ != nullptr) mdb_txn_abort(std::exchange(transaction_, nullptr));
  error_ = 0;
}

LmdbFile::Usage LmdbFile::usage() {
  MDB_stat main{};
  MDB_stat log{};
  MDB_stat state{};
  for (const auto& [database, stat] : {std::pair(main_, &main), {log_, &log}, {state_, &state}}) {
    if (error_ != 0 || !check(mdb_stat(transaction_, database, stat))) return {};
  }
  return {log.ms_entries, size_of(log) + size_of(state), main.ms_entries > 2};
}

std::uint64_t LmdbFile::page_bytes() const {
  MDB_envinfo info{};
  MDB_stat stat{};
  mdb_env_info(env_, &info);
  mdb_env_stat(env_, &stat);
  return (info.me_last_pgno + 1) * stat.ms_psize;
}

void LmdbFile::reserve_pages() {
  const std::uint64_t end = page_bytes();
  int file = -1;
  if (end + reserved_bytes / 2 <= reserved_end_ || mdb_env_get_fd(env_, &file) != 0) return;
  if (::fallocate(file, FALLOC_FL_KEEP_SIZE, static_cast<off_t>(end), reserved_bytes) == 0)
    reserved_end_ = end + reserved_bytes;
}

void LmdbFile::append(Index index, ByteView frame) {
  std::size_t number = index.value();
  MDB_val key{sizeof number, &number};
  MDB_val value = value_of(frame);
  if (error_ != 0) return;
  const int code = mdb_put(transaction_, log_, &key, &value, MDB_APPEND);
  const bool has_later_entries = code == MDB_KEYEXIST;
  value = value_of(frame);
  check(has_later_entries ? mdb_put(transaction_, log_, &key, &value, MDB_NOOVERWRITE) : code);
}

template <class Act>
void LmdbFile::visit(IndexRange range, Act act) {
  MDB_cursor* cursor = nullptr;
  if (error_ != 0 || !check(mdb_cursor_open(transaction_, log_, &cursor))) return;
  std::size_t number = range.first.value();
  MDB_val key{sizeof number, &number};
  MDB_val value{};
  for (auto move = MDB_SET_RANGE; check(mdb_cursor_get(cursor, &key, &value, move)); move = MDB_NEXT) {
    const Index index(keel::load<std::uint64_t>(bytes_of(key).data()));
    if (index > range.last || !act(cursor, index, bytes_of(value))) break;
  }
  mdb_cursor_close(cursor);
}

void LmdbFile::remove(IndexRange range) {
  visit(range, [this](MDB_cursor* cursor, Index, ByteView) { return check(mdb_cursor_del(cursor, 0)); });
}

void LmdbFile::scan(IndexRange range, const LogDatabase::Take& take) {
  visit(range, [&take](MDB_cursor*, Index index, ByteView frame) { return take(index, frame); });
}

void LmdbFile::save(std::string_view name, ByteView value) {
  MDB_val key = value_of(name);
  MDB_val stored = value_of(value);
  if (error_ == 0) check(mdb_put(transaction_, state_, &key, &stored, 0));
}

std::vector<std::byte> LmdbFile::load(std::string_view name) {
  MDB_val key = value_of(name);
  MDB_val value{};
  if (error_ != 0 || !check(mdb_get(transaction_, state_, &key, &value))) return {};
  return {bytes_of(value).begin(), bytes_of(value).end()};
}

void LmdbFile::scan_values(const std::function<void(std::string_view, ByteView)>& take) {
  MDB_cursor* cursor = nullptr;
  if (error_ != 0 || !check(mdb_cursor_open(transaction_, state_, &cursor))) return;
  MDB_val key{};
  MDB_val value{};
  while (check(mdb_cursor_get(cursor, &key, &value, MDB_NEXT)))
    take({static_cast<const char*>(key.mv_data), key.mv_size}, bytes_of(value));
  mdb_cursor_close(cursor);
}

}  // namespace keel
