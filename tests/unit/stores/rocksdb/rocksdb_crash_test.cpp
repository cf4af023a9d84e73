// Log, applied index and column families agree after a crash at every single write.
#include "bank.hpp"
#include "store_crashes.hpp"

namespace keel {
namespace {

using test::CrashFiles;
using test::Unsynced;

struct Bank {
  using Life = test::BankLife;
  static std::string state(Life& life) { return life.state(); }
  static void rewrite(const std::filesystem::path&, Life&) {}  // each start does
  static CrashFiles& disk() { return CrashFiles::get(); }
};
using Crashes = test::StoreCrashes<Bank>;

class RocksdbCrash : public testing::TestWithParam<Unsynced> {};
TEST_P(RocksdbCrash, AtAnyWriteLeavesLogAndStateTogether) { Crashes::at_any_write(GetParam()); }
TEST_P(RocksdbCrash, WhileASnapshotIsRestored) { Crashes::while_a_snapshot_is_restored(GetParam()); }

INSTANTIATE_TEST_SUITE_P(Any, RocksdbCrash,
                         testing::Values(Unsynced::kept, Unsynced::lost, Unsynced::every_other_kept,
                                         Unsynced::end_zeroed));

}  // namespace
}  // namespace keel
