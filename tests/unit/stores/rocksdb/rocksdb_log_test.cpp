// The log store of a RocksdbStore: the contract of every log store.
#include "crash_files.hpp"
#include "keel/conformance/log_store.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

struct OnRocksdb {
  std::unique_ptr<LogStore> make() {
    return store.log()(*executor, {conformance::cluster, conformance::group, conformance::node});
  }
  void crash(std::unique_ptr<LogStore> old) {
    test::CrashFiles::get().crash_at(1);  // closing would sync everything
    old.reset();
    test::CrashFiles::get().restart(test::Unsynced::lost);
  }
  bool run_until(const std::function<bool()>& done) { return executor->run_until(done); }
  bool fail_writes() {
    test::CrashFiles::get().crash_at(1);
    return true;
  }
  ~OnRocksdb() { test::CrashFiles::get().crash_at(0); }

  std::unique_ptr<test::TestExecutor> executor = std::make_unique<test::TestExecutor>();
  std::unique_ptr<test::TemporaryDirectory> directory = std::make_unique<test::TemporaryDirectory>();
  RocksdbStore store{{.directory = directory->path() / "db",
                      .column_families = {},
                      .execute = {},
                      .configure = test::CrashFiles::use}};
};

}  // namespace

namespace conformance {
INSTANTIATE_TYPED_TEST_SUITE_P(Rocksdb, LogStoreConformance, OnRocksdb);
}  // namespace conformance
}  // namespace keel
