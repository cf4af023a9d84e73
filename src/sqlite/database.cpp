#include "sqlite/database.hpp"

#include <sys/stat.h>

#include <utility>

#include "sqlite/dump.hpp"

namespace keel {

SqliteDatabase::~SqliteDatabase() {
  // After a failed sync the page cache may have lost what SQLite would copy to the database now (H50).
  if (!db_.ok()) sqlite3_db_config(db_.handle(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
}

Result<bool> SqliteDatabase::open() {
  ::mknod(options_.file.c_str(), S_IFREG | 0600, 0);  // SQLite would let everybody read it; it reports errors
  const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
  if (auto opened = db_.open(options_.file, flags, vfs_with_log_time()); !opened)
    return std::unexpected(opened.error());
  db_.execute(
      "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA wal_checkpoint(TRUNCATE); PRAGMA foreign_keys = ON;"
      // A command then writes nothing to the disk before the commit, so a full disk cannot make it fail.
      "PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY; BEGIN IMMEDIATE");
  const auto is_new = create_tables();
  if (!is_new) return is_new;
  commands_.guard();
  if (auto opened = reader_.open(options_.file, SQLITE_OPEN_READONLY); !opened) return std::unexpected(opened.error());
  return is_new;
}

// False if they exist.
Result<bool> SqliteDatabase::create_tables() {
  Statement tables(db_, "SELECT count(*), total(name = 'keel_state') FROM sqlite_schema WHERE type = 'table'");
  const bool found = tables.with().next();
  const bool is_empty = found && tables.number(0) == 0;
  const bool is_ours = found && tables.number(1) == 1;
  tables.reset();
  if (found && !is_empty && !is_ours)
    return keel::fail(ErrorCode::invalid, db_.name() + " has tables but no log of Keel: use another file");
  if (is_empty) {
    db_.execute(
        "CREATE TABLE keel_log(position INTEGER PRIMARY KEY, frame BLOB NOT NULL) STRICT;"
        "CREATE TABLE keel_state(name TEXT PRIMARY KEY, value BLOB NOT NULL) STRICT, WITHOUT ROWID;");
    db_.execute(options_.schema);
  }
  if (auto done = db_.status(); !done) return std::unexpected(std::move(done).error());
  return is_empty;
}

sqlite3* SqliteDatabase::reader() {
  reader_.reset_statements();
  return reader_.handle();
}

void SqliteDatabase::begin(Face face) {
  if (std::exchange(face_, face) != face)
    db_.execute(face == Face::log ? "PRAGMA synchronous = FULL" : "PRAGMA synchronous = NORMAL");
  db_.execute("BEGIN");
}

bool SqliteDatabase::commit() {
  const bool syncs = face_ == Face::log && sqlite3_txn_state(db_.handle(), "main") == SQLITE_TXN_WRITE;
  db_.execute("COMMIT");
  return syncs;
}

std::uint64_t SqliteDatabase::remove(IndexRange range) {
  std::uint64_t bytes = 0;
  if (range.empty()) return bytes;
  remove_.with(range.first, range.last);
  while (remove_.next())
    bytes += remove_.number(0);
  return bytes;
}

void SqliteDatabase::scan(IndexRange range, const Take& take) {
  scan_.with(range.first, range.last);
  while (scan_.next() && take(Index(scan_.number(0)), scan_.bytes(1))) {
  }
  scan_.reset();
}

std::vector<std::byte> SqliteDatabase::load(std::string_view name) {
  std::vector<std::byte> value;
  if (load_.with(name).next()) value.assign(load_.bytes(0).begin(), load_.bytes(0).end());
  load_.reset();
  return value;
}

std::vector<std::string> SqliteDatabase::names(std::string_view prefix) {
  std::vector<std::string> names;
  std::string last(prefix);
  ++last.back();
  names_.with(prefix, std::string_view(last));
  while (names_.next())
    names.push_back(names_.text(0));
  return names;
}

Reply SqliteDatabase::run(const Command& command) {
  return commands_.run(command, [&] { return call([&] { return options_.execute(db_.handle(), command); }); });
}

std::unique_ptr<Dump> SqliteDatabase::dump() { return std::make_unique<SqlDump>(options_.file); }
std::unique_ptr<Load> SqliteDatabase::load_snapshot() { return std::make_unique<SqlLoad>(db_); }

}  // namespace keel
