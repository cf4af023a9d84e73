// Recipes that releases have stored (tests/golden/writers/recipes.cpp), opened by this build.
#include <gtest/gtest.h>

#include "../../golden/writers/golden_replica.hpp"
#include "golden_data.hpp"
#include "keel/recipes.hpp"
#include "keel/replica/restore.hpp"
#include "key_counters.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class ReleasedRecipes : public testing::TestWithParam<std::string_view> {
 protected:
  // The numbers that each release gave the writer. Programs keep such numbers, so replaying the log must give the same.
  struct Given {
    const char* name;
    std::array<std::uint64_t, 5> versions;
    JobReceipt taken;
    std::uint64_t lock_token;
  };
  static constexpr Given saved{"saved", {5, 6, 8, 9, 10}, {12, 17}, 25};
  static constexpr Given logged{"logged", {28, 29, 31, 32, 33}, {35, 40}, 48};
  static constexpr CallOptions patient{.timeout = std::chrono::minutes(2)};

  ReleasedRecipes() { unpack_golden(GetParam(), "recipes", folder_.path()); }

  static WaitOptions at_once() { return {.wait = {}, .timeout = patient.timeout}; }
  static std::vector<MapItem> changes_after_first(const Given& given) {
    return {{"plain", std::string("\0\xff", 2), given.versions[1]},
            {"leased", given.name, given.versions[2]},
            {"brief", "x", given.versions[3]},
            {"brief", std::nullopt, given.versions[4]}};
  }
  static void expect_whole(const Recipes& all, const Given& given) {
    SCOPED_TRACE(given.name);
    const std::vector<MapItem> changes = changes_after_first(given);
    EXPECT_EQ(all.map(given.name).list("", "", patient).get().value().items, (std::vector{changes[1], changes[0]}));
    EXPECT_EQ(all.counter(given.name).get(patient).get().value(), -5'000'000'000);
    EXPECT_EQ(all.lock(given.name).holder(patient).get().value(), (LockHolder{given.lock_token, given.name}));

    const WorkQueue queue = all.queue(given.name);
    EXPECT_EQ(queue.size(patient).get().value(), (QueueSize{.ready = 1, .delayed = 1, .taken = 1}));
    EXPECT_TRUE(queue.acknowledge(given.taken, patient).get().value());
    const Job job = queue.take(std::chrono::hours(1), at_once()).get().value().value();
    EXPECT_EQ(job.payload, "retried");
    EXPECT_EQ(job.deliveries, 2u);
    EXPECT_GT(job.token, logged.lock_token);
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
  Counters own_;
  RecipeMachine machine_{own_};
};
INSTANTIATE_TEST_SUITE_P(Releases, ReleasedRecipes, testing::Values("0.4.0", "0.5.0", "0.6.0"));

TEST_P(ReleasedRecipes, OpenWithTheirSnapshotAndTheirLog) {
  Result<Replica> replica = Replica::open(golden_options(folder_.path(), port_), machine_);
  ASSERT_TRUE(replica) << replica.error().message;
  const Recipes all(*replica, machine_);
  for (const Given& given : {saved, logged}) {
    expect_whole(all, given);
    EXPECT_EQ(all.map(given.name).changes("", given.versions[0], at_once()).get().value().items,
              changes_after_first(given));
  }
  EXPECT_EQ(all.counter("both").get(patient).get().value(), 42);
  EXPECT_FALSE(all.map("both").get("erased", patient).get().value());
  EXPECT_EQ(replica->submit("own", patient).get().value().reply, "3");
}

TEST_P(ReleasedRecipes, AreRestoredFromTheirBackup) {
  const ReplicaOptions options = golden_options(folder_.path(), port_, "new");
  ASSERT_TRUE(restore_replica(options, SnapshotFile::open(folder_.path() / "backup").value()));
  Result<Replica> replica = Replica::open(options, machine_);
  ASSERT_TRUE(replica) << replica.error().message;
  const Recipes all(*replica, machine_);
  expect_whole(all, saved);
  EXPECT_EQ(all.counter("both").get(patient).get().value(), 21);
  EXPECT_EQ(all.map("both").get("erased", patient).get().value().value().value, "later");
  EXPECT_EQ(replica->submit("own", patient).get().value().reply, "2");
}

}  // namespace
}  // namespace keel::test
