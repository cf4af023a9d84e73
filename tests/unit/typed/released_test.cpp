// Typed commands and snapshots that releases have stored (tests/golden/writers/typed_depot.cpp), opened by this build.
#include <gtest/gtest.h>

#include "../../golden/writers/golden_replica.hpp"
#include "../../golden/writers/typed_depot.hpp"
#include "golden_data.hpp"
#include "keel/replica/restore.hpp"
#include "keel/typed/caller.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class ReleasedTypedData : public testing::TestWithParam<std::string_view> {
 protected:
  ReleasedTypedData() { unpack_golden(GetParam(), "typed", folder_.path()); }

  static void expect_whole(const ReplicaOptions& options, const std::vector<std::string>& names) {
    constexpr std::chrono::minutes patience(2);
    std::vector<depot::Parcel> parcels;
    for (const std::string& name : names) {
      for (const char* const note : {"", "new", "fired"})
        parcels.push_back(depot::parcel(name, note));
    }
    depot::Machine machine;
    Result<Replica> replica = Replica::open(options, machine);
    ASSERT_TRUE(replica) << replica.error().message;
    const auto calls = typed(*replica, machine);
    EXPECT_EQ(calls.read(depot::List(), {.timeout = patience}).get().value(), parcels);
    EXPECT_EQ(replica->status().get().value().timers, names.size());
    EXPECT_EQ(calls.submit(depot::parcel("next"), {.timeout = patience}).get().value(), parcels.size() + 1);
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
};
INSTANTIATE_TEST_SUITE_P(Releases, ReleasedTypedData, testing::Values("0.4.0", "0.5.0", "0.6.0"));

TEST_P(ReleasedTypedData, OpensWithItsSnapshotAndItsLog) {
  expect_whole(golden_options(folder_.path(), port_), {"saved", "logged"});
}

TEST_P(ReleasedTypedData, IsRestoredFromItsBackup) {
  const ReplicaOptions options = golden_options(folder_.path(), port_, "new");
  ASSERT_TRUE(restore_replica(options, SnapshotFile::open(folder_.path() / "backup").value()));
  expect_whole(options, {"saved"});
}

}  // namespace
}  // namespace keel::test
