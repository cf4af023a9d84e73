#include "keel/sqlite/sqlite_store.hpp"

#include <sys/stat.h>

#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "runtime/machine/default_release.hpp"
#include "stores/sqlite/catalog.hpp"
#include "stores/sqlite/commands.hpp"
#include "stores/sqlite/connection.hpp"
#include "stores/sqlite/digest.hpp"
#include "stores/sqlite/restore.hpp"
#include "stores/sqlite/use_marks.hpp"
#include "stores/storage/database/database.hpp"

namespace keel {

// The log, Raft's state and the application's tables in one SQLite database. Raft has two tables:
//
//   keel_log(position, frame)     one row per entry
//   keel_state(name, value)
//
// Statements name them with `main.`, because at format level 1 a TEMP table can be renamed to hide one.
class SqliteDatabase final : public StateDatabase {
 public:
  explicit SqliteDatabase(const SqliteOptions& options) : options_(options) {}
  ~SqliteDatabase() override;

  // A read-only connection for use on the executor. Each call resets the connection's statements.
  [[nodiscard]] sqlite3* reader();

  [[nodiscard]] const std::filesystem::path& path() const override { return options_.file; }
  [[nodiscard]] DatabaseKind kind() const override { return DatabaseKind::sqlite; }
  Result<bool> open() override;
  [[nodiscard]] Result<void> status() const override { return db_.status(); }
  void fail(Error error) override { db_.fail(std::move(error)); }
  void stop_waiting() override { db_.stop_waiting(); }

  void begin(Face face) override;
  bool commit() override;
  [[nodiscard]] Space space() const override { return disk_space(options_.file); }

  void append(Index index, ByteView frame) override { append_.with(index, frame).run(); }
  void append_all(std::span<const Entry> entries) override;
  std::uint64_t remove(IndexRange range) override;
  void scan(IndexRange range, const Take& take) override;
  void save(std::string_view name, ByteView value) override { save_.with(name, value).run(); }
  std::vector<std::byte> load(std::string_view name) override;

  [[nodiscard]] Replies run_batch(std::span<const Command> commands, const CommitThrough& commit_through) override;
  void erase(std::string_view name) override { erase_.with(name).run(); }
  [[nodiscard]] std::vector<std::string> names(std::string_view prefix) override;
  [[nodiscard]] std::unique_ptr<Dump> dump(std::uint32_t format_level) override;
  [[nodiscard]] std::unique_ptr<Load> load_snapshot() override;
  void reset_state() override;
  [[nodiscard]] std::unique_ptr<Digester> digester() override;

 private:
  static std::string append_many_sql();
  void prepare(Connection& connection);
  void make_durable();
  Result<bool> create_tables();
  void create_schema();

  const SqliteOptions& options_;
  UseMarks marks_;  // outlasts the connections
  Connection db_;
  SqliteCommands commands_{db_};
  SqliteRestore restore_{db_, commands_, options_.file};
  Face face_ = Face::log;
  std::int64_t earlier_changes_ = 0;  // before this transaction
  Connection reader_;

  Statement begin_{db_, "BEGIN IMMEDIATE"};
  Statement commit_{db_, "COMMIT"};
  Statement save_{db_, "INSERT OR REPLACE INTO main.keel_state VALUES(?, ?)"};
  Statement load_{db_, "SELECT value FROM main.keel_state WHERE name = ?"};
  Statement erase_{db_, "DELETE FROM main.keel_state WHERE name = ?"};
  Statement names_{db_, "SELECT name FROM main.keel_state WHERE name BETWEEN ? AND ? ORDER BY name"};
  Statement append_{db_, "INSERT INTO main.keel_log VALUES(?, ?)"};
  Statement append_many_{db_, append_many_sql()};
  Statement remove_{db_, "DELETE FROM main.keel_log WHERE position BETWEEN ? AND ? RETURNING length(frame)"};
  Statement scan_{db_, "SELECT position, frame FROM main.keel_log WHERE position BETWEEN ? AND ? ORDER BY position"};
};

namespace {

// One statement for this many entries takes half the time of one statement per entry.
constexpr std::size_t appended_at_once = 16;

// Passes a snapshot's records to SqliteRestore. This class has no state that uses the connection, because any thread
// may destroy it.
class SqliteLoad final : public Load {
 public:
  explicit SqliteLoad(SqliteRestore& restore) : restore_(restore) {}
  Result<void> begin() override { return restore_.begin(); }
  Result<void> end() override {
    const Result<void> whole = Load::end();
    if (whole) return restore_.end();
    restore_.clear();
    return whole;
  }

 private:
  Result<void> run(ByteView record) override { return restore_.take(record); }

  SqliteRestore& restore_;
};

// The store chooses these two pragmas. On a connection that only reads, they would fail or lock the writer out.
int ignore_locking_pragmas(void*, int action, const char* name, const char* value, const char*, const char*) {
  const bool is_set = action == SQLITE_PRAGMA && value != nullptr;
  return is_set && (is_same_name(name, "journal_mode") || is_same_name(name, "locking_mode")) ? SQLITE_IGNORE
                                                                                              : SQLITE_OK;
}

}  // namespace

SqliteDatabase::~SqliteDatabase() {
  marks_.clear();
  // After a failed sync the page cache may have lost what SQLite would copy to the database now (H50).
  if (!db_.ok()) sqlite3_db_config(db_.handle(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
}

Result<bool> SqliteDatabase::open() {
  // SQLite would delete the journal, which may have the only copy of the newest writes.
  std::error_code ignored;
  const auto has_bytes = [&](const std::filesystem::path& file) {
    return std::filesystem::exists(file, ignored) && !std::filesystem::is_empty(file, ignored);
  };
  if (const std::string journal = options_.file.string() + "-wal"; has_bytes(journal) && !has_bytes(options_.file)) {
    return keel::fail(ErrorCode::invalid,
                      fmt::format("{}: this journal has no database: put the database back, or move the "
                                  "journal aside too",
                                  journal));
  }
  // SQLite would make the file readable by everybody. Opening the database reports any error.
  ::mknod(options_.file.c_str(), S_IFREG | 0600, 0);
  const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
  KEEL_TRY(db_.open(options_.file, flags, vfs_with_log_time()));
  std::filesystem::remove(StagingDatabase::file_beside(options_.file), ignored);
  db_.wait_for_locks(options_.lock_timeout);
  db_.execute("PRAGMA journal_mode = WAL; PRAGMA foreign_keys = ON; PRAGMA journal_size_limit = 67108864");
  if (db_.ok()) commands_.install([this] { prepare(db_); });
  db_.execute(
      "PRAGMA locking_mode = NORMAL; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;"
      // A command then writes nothing to the disk before the commit, so lack of space cannot make it fail.
      "PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY; PRAGMA max_page_count = 2147483646");
  make_durable();
  begin(Face::log);
  KEEL_ASSIGN(const bool is_new, create_tables());
  marks_.set(sqlite3_db_filename(db_.handle(), "main"));
  if (reader_.open(options_.file, SQLITE_OPEN_READONLY)) {
    sqlite3_set_authorizer(reader_.handle(), ignore_locking_pragmas, nullptr);
    prepare(reader_);
  }
  KEEL_TRY(reader_.status());
  return is_new;
}

// SqliteOptions::prepare may not write: its writes would not be replicated, and a TEMP table would carry rows from one
// command to the next.
void SqliteDatabase::prepare(Connection& connection) {
  if (!options_.prepare) return;
  connection.execute("PRAGMA query_only = ON");
  const Result<Reply> prepared = call([&]() -> Result<Reply> {
    KEEL_TRY(options_.prepare(connection.handle()));
    return Reply();
  });
  if (!prepared) {
    connection.fail({prepared.error().code,
                     fmt::format("{}: `SqliteOptions::prepare`: {}", connection.name(), prepared.error().message)});
  }
  connection.reset_statements();
  connection.execute("PRAGMA query_only = OFF");
}

// A checkpoint syncs the write-ahead log only if it can copy something, which another program's reader may prevent.
void SqliteDatabase::make_durable() {
  db_.wait_for_locks({});
  db_.execute("PRAGMA wal_checkpoint(TRUNCATE)");
  if (!db_.ok()) return;
  sqlite3_file* const log = db_.file(SQLITE_FCNTL_JOURNAL_POINTER);
  if (log != nullptr && log->pMethods != nullptr) db_.check_code(log->pMethods->xSync(log, SQLITE_SYNC_NORMAL));
}

// Returns false if the tables exist already.
Result<bool> SqliteDatabase::create_tables() {
  Statement tables(db_, "SELECT count(*), total(name = 'keel_state') FROM sqlite_schema WHERE type = 'table'");
  const bool found = tables.with().next();
  const bool is_empty = found && tables.number(0) == 0;
  const bool is_ours = found && tables.number(1) == 1;
  tables.reset();
  if (found && !is_empty && !is_ours)
    return keel::fail(ErrorCode::invalid, db_.name() + " has tables but no log of Keel: use another file");
  if (is_empty && db_.number("SELECT encoding = 'UTF-8' FROM pragma_encoding") == 0 && db_.ok())
    return keel::fail(ErrorCode::invalid, db_.name() + " must be UTF-8, as snapshots are: do not set PRAGMA encoding");
  if (is_empty) db_.execute(keel_tables_sql);
  if (db_.ok()) commands_.refresh();
  if (is_empty) create_schema();
  KEEL_TRY(db_.status());
  return is_empty;
}

void SqliteDatabase::create_schema() {
  if (!db_.ok()) return;
  if (auto created = commands_.run_schema(options_.schema); !created) db_.fail(std::move(created).error());
}

void SqliteDatabase::reset_state() {
  if (auto emptied = restore_.drop_state(); !emptied) db_.fail(std::move(emptied).error());
  create_schema();
}

sqlite3* SqliteDatabase::reader() {
  reader_.reset_statements();
  return reader_.handle();
}

void SqliteDatabase::begin(Face face) {
  if (std::exchange(face_, face) != face)
    db_.execute(face == Face::log ? "PRAGMA synchronous = FULL" : "PRAGMA synchronous = NORMAL");
  // The lock is taken now, because SQLite cannot wait for it in a transaction that has read.
  db_.wait_for_locks(options_.lock_timeout);  // a command may have set another way to wait
  begin_.with().run();
  earlier_changes_ = sqlite3_total_changes64(db_.handle());
}

bool SqliteDatabase::commit() {
  const bool syncs = face_ == Face::log && sqlite3_total_changes64(db_.handle()) != earlier_changes_;
  commit_.with().run();
  return syncs;
}

// With OR FAIL, SQLite keeps no copies of pages to undo the statement. After an error nothing is committed anyway.
std::string SqliteDatabase::append_many_sql() {
  std::string sql = "INSERT OR FAIL INTO main.keel_log VALUES(?, ?)";
  for (std::size_t row = 1; row < appended_at_once; ++row)
    sql += ", (?, ?)";
  return sql;
}

void SqliteDatabase::append_all(std::span<const Entry> entries) {
  for (; entries.size() >= appended_at_once; entries = entries.subspan(appended_at_once)) {
    append_many_.with();
    for (const Entry& entry : entries.first(appended_at_once))
      append_many_.and_with(entry.index, entry.payload.frame());
    append_many_.run();
  }
  StateDatabase::append_all(entries);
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

Replies SqliteDatabase::run_batch(std::span<const Command> commands, const CommitThrough& commit_through) {
  const auto execute = [this](const Command& command) {
    return call([&] { return options_.execute(db_.handle(), command); });
  };
  return commands_.run(commands, execute, commit_through);
}

std::unique_ptr<Dump> SqliteDatabase::dump(std::uint32_t /*format_level*/) {
  return std::make_unique<PageDump>(options_.file, commands_.pragmas().changes());
}

std::unique_ptr<Load> SqliteDatabase::load_snapshot() { return std::make_unique<SqliteLoad>(restore_); }
std::unique_ptr<Digester> SqliteDatabase::digester() { return std::make_unique<SqliteDigester>(options_.file); }

SqliteStore::SqliteStore(SqliteOptions options) : DatabaseStore(options.versions), options_(std::move(options)) {
  std::error_code failed;  // snapshots and digests open the file again, perhaps after a `chdir`
  if (auto file = std::filesystem::absolute(options_.file, failed); !failed) options_.file = std::move(file);
  declare_code(*this, code_of(options_.execute));
}
SqliteStore::~SqliteStore() { forget_code(*this); }

std::unique_ptr<StateDatabase> SqliteStore::make_database() const { return std::make_unique<SqliteDatabase>(options_); }

void SqliteStore::note_error(int code) { ErrorWatch::note_on_this_thread(code); }

sqlite3* SqliteStore::reader() {
  const auto open = std::static_pointer_cast<SqliteDatabase>(database());
  return open == nullptr ? nullptr : open->reader();
}

}  // namespace keel
