// The log store of a SqliteStore: the contract of every log store.
#include "crash_vfs.hpp"
#include "keel/conformance/log_store.hpp"
#include "keel/sqlite/sqlite_store.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

struct OnSqlite {
  std::unique_ptr<LogStore> make() {
    return store.log()(*executor, {conformance::cluster, conformance::group, conformance::node});
  }
  void crash(std::unique_ptr<LogStore> old) { old.reset(); }
  bool run_until(const std::function<bool()>& done) { return executor->run_until(done); }
  bool fail_writes() {
    files.crash_at(1);
    return true;
  }
  ~OnSqlite() { files.crash_at(0); }

  test::CrashVfs& files = test::CrashVfs::get();  // registered before the database is opened
  std::unique_ptr<test::TestExecutor> executor = std::make_unique<test::TestExecutor>();
  std::unique_ptr<test::TemporaryDirectory> directory = std::make_unique<test::TemporaryDirectory>();
  SqliteStore store{{.file = directory->path() / "log.db", .schema = {}, .execute = {}}};
};

}  // namespace

namespace conformance {
INSTANTIATE_TYPED_TEST_SUITE_P(Sqlite, LogStoreConformance, OnSqlite);
}  // namespace conformance
}  // namespace keel
