// SnapshotMaps and recorded results that releases have stored (tests/golden/writers/recorded_stock.cpp), opened by this build.
#include <gtest/gtest.h>

#include "../../golden/writers/golden_replica.hpp"
#include "../../golden/writers/recorded_stock.hpp"
#include "golden_data.hpp"
#include "keel/replica/restore.hpp"
#include "keel/typed/caller.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class ReleasedResults : public testing::TestWithParam<std::string_view> {
 protected:
  static constexpr std::chrono::minutes patience{2};

  ReleasedResults() { unpack_golden(GetParam(), "results", folder_.path()); }

  static stock::Shelves saved_shelves() {
    stock::Shelves shelves{{"cleared", {{0, 1}}}, {"empty", {}}};
    for (std::uint32_t bin = 0; bin < stock::saved_bins; ++bin)
      shelves["large"][bin] = 1;
    return shelves;
  }
  static stock::Shelves last_shelves() {
    stock::Shelves shelves = saved_shelves();
    shelves["large"][stock::saved_bins - 1] = 2;
    shelves["large"][stock::saved_bins] = 1;
    shelves.erase("cleared");
    shelves["logged"][7] = 2;
    return shelves;
  }
  [[nodiscard]] ReplicaOptions options_of(std::string_view release, const std::string& cluster = "released") const {
    ReplicaOptions options = golden_options(folder_.path(), port_, cluster);
    options.release = release;
    return options;
  }
  static void expect_whole(const ReplicaOptions& options, const stock::Shelves& shelves) {
    stock::Machine machine;
    Result<Replica> replica = Replica::open(options, machine);
    ASSERT_TRUE(replica) << replica.error().message;
    const auto calls = typed(*replica, machine);
    EXPECT_EQ(calls.read(stock::List(), {.timeout = patience}).get().value(), shelves);
    EXPECT_EQ(calls.submit(stock::Fill{"large", 0, 1}, {.timeout = patience}).get().value(),
              shelves.at("large").size());
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
};
INSTANTIATE_TEST_SUITE_P(Releases, ReleasedResults, testing::Values("0.5.0", "0.6.0"));

TEST_P(ReleasedResults, OpenWithTheReleaseThatWroteThem) { expect_whole(options_of(stock::release), last_shelves()); }

TEST_P(ReleasedResults, OpenWithAnotherReleaseThatGivesTheSameResults) {
  expect_whole(options_of("stock 1.1"), last_shelves());
}

// Only the results differ, so nothing but their records can show the change.
TEST_P(ReleasedResults, KeepAReleaseWithOtherResultsFromChangingThePast) {
  {
    stock::ChangedMachine machine;
    Result<Replica> replica = Replica::open(options_of("stock 2.0"), machine);
    ASSERT_TRUE(replica) << replica.error().message;
    const auto end = std::chrono::steady_clock::now() + patience;
    for (Readiness found = Readiness::no_leader; found != Readiness::results_changed;) {
      found = replica->status().get().value().readiness;
      ASSERT_NE(found, Readiness::ready);
      ASSERT_LT(std::chrono::steady_clock::now(), end) << describe(found);
    }
  }
  expect_whole(options_of(stock::release), last_shelves());
}

TEST_P(ReleasedResults, AreRestoredFromTheirBackup) {
  const ReplicaOptions options = options_of(stock::release, "new");
  ASSERT_TRUE(restore_replica(options, SnapshotFile::open(folder_.path() / "backup").value()));
  expect_whole(options, saved_shelves());
}

}  // namespace
}  // namespace keel::test
