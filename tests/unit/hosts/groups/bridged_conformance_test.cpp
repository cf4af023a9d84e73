// The stores of a group that runs on another thread than the shared log.
#include <deque>
#include <stdexcept>
#include <string>

#include "../log/shared_disk.hpp"
#include "hosts/replicas/bridged_stores.hpp"
#include "keel/conformance/log_store.hpp"
#include "keel/conformance/snapshot_store.hpp"
#include "keel/wire/frame.hpp"

namespace keel::conformance {
namespace {

// A channel takes it for another thread.
class SameLoop final : public Executor {
 public:
  explicit SameLoop(Executor& inner) : inner_(inner) {}
  void post(Task task) override { inner_.post(std::move(task)); }
  TimerId at(Instant when, Task task) override { return inner_.at(when, std::move(task)); }
  void cancel(TimerId timer) override { inner_.cancel(timer); }
  [[nodiscard]] Instant now() const override { return inner_.now(); }
  [[nodiscard]] WallTime wall_now() const override { return inner_.wall_now(); }

 private:
  Executor& inner_;
};

template <class Interface>
struct AcrossBridge {
  ~AcrossBridge() { close_stores(); }

  std::unique_ptr<Interface> make() {
    close_stores();
    EXPECT_TRUE(shared.open());
    if (!shared.log->groups().contains(group)) {
      EXPECT_TRUE(
          shared.wait<void>([&](Completion<void> done) { shared.log->begin_group(group, {}, std::move(done)); }));
    }
    stores = std::make_shared<multi::GroupStores>(*shared.log, group, true);
    ledger.set_free_bytes(shared.log->stats().free_bytes);
    if constexpr (std::is_same_v<Interface, LogStore>) {
      return std::make_unique<multi::BridgedLog>(bridge, ledger, stores);
    } else {
      return std::make_unique<multi::BridgedSnapshots>(bridge, stores);
    }
  }
  void crash(std::unique_ptr<Interface> /*store*/) {
    close_stores();
    shared.crash();
  }
  bool run_until(const std::function<bool()>& done) { return shared.executor->run_until(done); }
  bool fail_writes() {
    shared.media.fail_all(sim::DiskOp::sync, true);
    return true;
  }
  void close_stores() const {
    if (stores != nullptr) stores->close();
  }

  test::SharedDisk shared{1, 1u << 20};
  SameLoop loop{*shared.executor};
  multi::Bridge bridge{*shared.executor, loop};
  multi::SpaceLedger ledger{1u << 20};
  std::shared_ptr<multi::GroupStores> stores;
};

// Three groups have each appended an entry in the same round of their loop.
class BridgedAppends : public testing::Test, protected AcrossBridge<LogStore> {
 protected:
  void SetUp() override {
    ASSERT_TRUE(shared.open());
    for (std::uint64_t id = 1; id <= 3; ++id) {
      shared.log->begin_group(GroupId(id), {});
      parts.push_back(std::make_shared<multi::GroupStores>(*shared.log, GroupId(id), true));
      Entry entry{Index(1), Term(1), EntryKind::command, {}};
      wire::frame(entry, ClusterId(1), GroupId(id));
      logs.emplace_back(bridge, ledger, parts.back()).append({&entry, 1}, [this, id](const Result<void>& result) {
        if (result) acknowledged += std::to_string(id);
        if (id == throwing) throw std::runtime_error("planned by the test");
      });
    }
  }
  void run_to_first_answer() {
    EXPECT_TRUE(run_until([this] { return !acknowledged.empty(); }));
  }

  std::deque<std::shared_ptr<multi::GroupStores>> parts;
  std::deque<multi::BridgedLog> logs;
  std::string acknowledged;
  std::uint64_t throwing = 0;
};

TEST_F(BridgedAppends, LeaveOutAGroupThatTheHostHasClosed) {
  parts[2]->close();
  run_to_first_answer();
  EXPECT_EQ(acknowledged, "12");
  EXPECT_EQ(shared.log->stored(GroupId(3)).last(), Index());
  EXPECT_EQ(logs[0].stats().bytes, parts[0]->log.stats().bytes);
}

TEST_F(BridgedAppends, DoNotAnswerAGroupThatItsLoopHasClosed) {
  logs[0].close();
  run_to_first_answer();
  EXPECT_EQ(acknowledged, "23");
}

TEST_F(BridgedAppends, AreAllAnsweredThoughACallbackThrows) {
  throwing = 1;
  EXPECT_THROW(run_to_first_answer(), std::runtime_error);
  EXPECT_EQ(acknowledged, "123");
}

}  // namespace

INSTANTIATE_TYPED_TEST_SUITE_P(Bridged, LogStoreConformance, AcrossBridge<LogStore>);
INSTANTIATE_TYPED_TEST_SUITE_P(Bridged, SnapshotStoreConformance, AcrossBridge<SnapshotStore>);

}  // namespace keel::conformance
