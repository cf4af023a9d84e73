#include "keel/conformance/log_store.hpp"
#include "keel/conformance/snapshot_store.hpp"
#include "shared_disk.hpp"

namespace keel::conformance {
namespace {

template <class Interface, class Store>
struct InSharedLog {
  std::unique_ptr<Interface> make() {
    EXPECT_TRUE(shared.open());
    if (!shared.log->groups().contains(group)) {
      EXPECT_TRUE(
          shared.wait<void>([&](Completion<void> done) { shared.log->begin_group(group, {}, std::move(done)); }));
    }
    return std::make_unique<Store>(*shared.log, group);
  }
  void crash(std::unique_ptr<Interface> /*store*/) { shared.crash(); }
  bool run_until(const std::function<bool()>& done) { return shared.executor->run_until(done); }
  bool fail_writes() {
    shared.media.fail_all(sim::DiskOp::sync, true);
    return true;
  }

  test::SharedDisk shared{1, 1u << 20};
};
using OfOneGroup = InSharedLog<LogStore, shared::GroupLog>;
using SnapshotsOfOneGroup = InSharedLog<SnapshotStore, shared::GroupSnapshots>;

}  // namespace

INSTANTIATE_TYPED_TEST_SUITE_P(Shared, LogStoreConformance, OfOneGroup);
INSTANTIATE_TYPED_TEST_SUITE_P(Shared, SnapshotStoreConformance, SnapshotsOfOneGroup);

}  // namespace keel::conformance
