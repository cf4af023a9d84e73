// Log, applied index and tables agree after a crash at every single write.
#include "bank.hpp"
#include "crash_vfs.hpp"
#include "store_crashes.hpp"

namespace keel {
namespace {

using test::CrashVfs;
using test::query;
using test::Unsynced;

CrashVfs& vfs = CrashVfs::get();  // before the first database is opened

struct Bank {
  struct Life : test::BankLife {
    explicit Life(const std::filesystem::path& directory) : BankLife(directory / "bank.db") {}
  };
  static std::string state(Life& life) {
    sqlite3* const db = life.store.reader();
    return query(db, "SELECT * FROM account") + ", " + query(db, "SELECT position FROM history");
  }
  static void rewrite(const std::filesystem::path& directory, Life&) {
    sqlite3* db = nullptr;
    sqlite3_open((directory / "bank.db").c_str(), &db);
    sqlite3_exec(db, "PRAGMA wal_checkpoint(TRUNCATE)", nullptr, nullptr, nullptr);
    sqlite3_close(db);
  }
  static CrashVfs& disk() { return vfs; }
};
using Crashes = test::StoreCrashes<Bank>;

class SqliteCrash : public testing::TestWithParam<Unsynced> {};
TEST_P(SqliteCrash, AtAnyWriteLeavesLogAndTablesTogether) { Crashes::at_any_write(GetParam()); }
TEST_P(SqliteCrash, WhileASnapshotIsRestored) { Crashes::while_a_snapshot_is_restored(GetParam()); }

INSTANTIATE_TEST_SUITE_P(Any, SqliteCrash, testing::Values(Unsynced::kept, Unsynced::lost, Unsynced::every_other_kept));

}  // namespace
}  // namespace keel
