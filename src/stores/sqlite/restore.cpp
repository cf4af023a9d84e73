#include "stores/sqlite/restore.hpp"

#include <sys/stat.h>

#include <array>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"

namespace keel {
namespace {

constexpr std::int64_t page_count_offset = 28;        // in the file's header
constexpr std::uint32_t lock_byte_offset = 1u << 30;  // SQLite leaves the page at this offset unused

}  // namespace

std::filesystem::path StagingDatabase::file_beside(const std::filesystem::path& database) {
  return database.string() + "-restore";
}

StagingDatabase::StagingDatabase(std::filesystem::path file, std::uint32_t page_size)
    : file_(std::move(file)), page_size_(page_size) {
  std::error_code ignored;
  std::filesystem::remove(file_, ignored);
  // SQLite would make the file readable by everybody. Opening the database reports any error.
  ::mknod(file_.c_str(), S_IFREG | 0600, 0);
  reopen();
  db_->execute(
      fmt::format("PRAGMA page_size = {}; PRAGMA auto_vacuum = NONE; BEGIN; {} COMMIT", page_size, keel_tables_sql));
  last_page_ = static_cast<std::uint32_t>(db_->number("PRAGMA page_count"));
}

StagingDatabase::~StagingDatabase() {
  db_.reset();
  std::error_code ignored;
  std::filesystem::remove(file_, ignored);
}

// Pages are written directly to the file, bypassing SQLite's cache. A new connection has no stale pages in its cache.
void StagingDatabase::reopen() {
  if (db_ && !db_->ok()) return;
  if (db_.emplace().open(file_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE))
    db_->execute("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF");
}

std::uint32_t StagingDatabase::allocate() {
  if (last_page_ == lock_byte_offset / page_size_) ++last_page_;
  return ++last_page_;
}

void StagingDatabase::write(std::uint32_t number, ByteView page) {
  write_at((std::int64_t{number} - 1) * page_size_, page);
}

void StagingDatabase::write_at(std::int64_t offset, ByteView bytes) {
  if (!db_->ok()) return;
  sqlite3_file* const file = db_->file();
  db_->check_code(file->pMethods->xWrite(file, bytes.data(), static_cast<int>(bytes.size()), offset));
}

Result<void> StagingDatabase::complete(const PageSnapshotHead& head, std::span<const SchemaObject> objects,
                                       Connection& real) {
  std::array<std::byte, 4> page_count{};
  store_big_endian(page_count, last_page_);
  write_at(page_count_offset, page_count);
  reopen();
  db_->execute(fmt::format("PRAGMA writable_schema = ON; BEGIN; PRAGMA user_version = {}; PRAGMA application_id = {}",
                           static_cast<std::int32_t>(head.user_version),
                           static_cast<std::int32_t>(head.application_id)));
  copy_rows(real, "keel_log");
  copy_rows(real, "keel_state");
  {
    Statement insert(
        *db_,
        "INSERT INTO sqlite_schema(rowid, type, name, tbl_name, rootpage, sql) VALUES(?, ?, ?, ?, ?, nullif(?, ''))");
    for (const SchemaObject& object : objects) {
      insert
          .with(object.rowid, std::string_view(object.type), std::string_view(object.name),
                std::string_view(object.table), std::uint64_t{object.root_page}, std::string_view(object.sql))
          .run();
    }
  }
  db_->execute("COMMIT");
  reopen();
  db_->execute(
      "SELECT 1 FROM sqlite_schema LIMIT 0");  // with a schema that SQLite cannot read, the log would be lost too
  if (!real.ok()) return real.status();
  const Result<void> found = db_->status();
  if (found || (found.error().code != ErrorCode::invalid && found.error().code != ErrorCode::corrupt)) return found;
  return fail(ErrorCode::corrupt, fmt::format("SQLite {} cannot read the snapshot's schema: {}", sqlite3_libversion(),
                                              sqlite3_errmsg(db_->handle())));
}

void StagingDatabase::copy_rows(Connection& real, const char* table) {
  Statement rows(real, fmt::format("SELECT * FROM main.{} ORDER BY 1", table));
  Statement insert(*db_, fmt::format("INSERT INTO {} VALUES(?, ?)", table));
  rows.with();
  while (db_->ok() && rows.next()) {
    insert.with();
    for (int column = 0; column < 2 && db_->ok(); ++column)
      db_->check(sqlite3_bind_value(insert.handle(), column + 1, sqlite3_column_value(rows.handle(), column)));
    insert.run();
  }
}

void StagingDatabase::copy_to(Connection& real) {
  if (!real.ok()) return;
  sqlite3_backup* const backup = sqlite3_backup_init(real.handle(), "main", db_->handle(), "main");
  if (backup == nullptr) return (void)real.check(sqlite3_errcode(real.handle()));
  real.check_code(sqlite3_backup_step(backup, -1));
  real.check_code(sqlite3_backup_finish(backup));
}

Result<void> SqliteRestore::begin() {
  clear();
  page_size_ = static_cast<std::uint32_t>(db_.number("PRAGMA page_size"));
  return db_.status();
}

Result<void> SqliteRestore::take(ByteView record) {
  Result<void> taken;
  if (!pages_ && !statements_) {
    staging_.emplace(StagingDatabase::file_beside(file_), page_size_);
    if (PageLoad::begins_with(record)) {
      pages_.emplace(*staging_);
    } else {
      taken = begin_statements();
    }
  }
  if (taken) taken = statements_ ? statements_->run(record) : take_pages(record);
  if (!taken) clear();
  return taken;
}

Result<void> SqliteRestore::end() {
  Result<void> ended;
  if (statements_) {
    statements_.reset();
    use_disk(false);
    commands_.pragmas().capture();
  } else if (pages_ && pages_->is_complete()) {
    ended = replace(pages_->head(), pages_->objects());
    if (ended) commands_.pragmas().set(pages_->head().pragmas);
  } else {
    ended = fail(ErrorCode::corrupt, "the snapshot ends too early");
  }
  clear();
  commands_.refresh();
  return ended ? db_.status() : ended;
}

Result<void> SqliteRestore::drop_state() {
  KEEL_TRY(begin());
  staging_.emplace(StagingDatabase::file_beside(file_), page_size_);
  auto emptied = replace_with_empty();
  clear();
  commands_.refresh();
  return emptied;
}

// Replaces the state by an empty database. Dropping the old tables would need the application's modules, and would
// leave SQLite's own tables.
Result<void> SqliteRestore::replace_with_empty() {
  auto emptied = replace({}, {});
  if (emptied) commands_.pragmas().set({});
  return emptied;
}

Result<void> SqliteRestore::begin_statements() {
  KEEL_TRY(replace_with_empty());
  use_disk(true);
  statements_.emplace(db_, commands_.pragmas().ignores_checks());
  return db_.status();
}

Result<void> SqliteRestore::take_pages(ByteView record) {
  KEEL_TRY(pages_->take(record));
  if (pages_->head().page_size == page_size_) return staging_->status();
  return fail(ErrorCode::wrong_version,
              fmt::format("the snapshot has pages of {} bytes, and {} has {}: build SQLite with the same "
                          "SQLITE_DEFAULT_PAGE_SIZE for all members",
                          pages_->head().page_size, db_.name(), page_size_));
}

// Only this thread writes, so the copy of the log is still the newest when it replaces the original.
Result<void> SqliteRestore::replace(const PageSnapshotHead& head, std::span<const SchemaObject> objects) {
  KEEL_TRY(staging_->complete(head, objects, db_));
  db_.execute("COMMIT; PRAGMA cache_spill = ON");
  staging_->copy_to(db_);
  staging_.reset();  // removes the staging file before a checkpoint needs the space
  db_.execute("PRAGMA cache_spill = OFF; BEGIN IMMEDIATE");
  return db_.status();
}

void SqliteRestore::clear() {
  pages_.reset();
  staging_.reset();
  if (!statements_) return;
  statements_.reset();
  use_disk(false);
  commands_.refresh();
}

// Lets SQLite spill to disk during large changes, because an index may be larger than the memory.
void SqliteRestore::use_disk(bool for_large_changes) {
  db_.execute(for_large_changes ? "COMMIT; PRAGMA cache_spill = ON; PRAGMA temp_store = FILE; BEGIN IMMEDIATE"
                                : "COMMIT; PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY; BEGIN IMMEDIATE");
}

}  // namespace keel
