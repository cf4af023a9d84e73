// Versions and the floor under the voters, with threads, real disks and loopback.
#include <array>

#include <gmock/gmock.h>

#include "keel/host.hpp"
#include "keel/replica/restore.hpp"
#include "key_counters.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class RealFacts : public testing::Test {
 protected:
  static constexpr CallOptions patient{.timeout = std::chrono::minutes(2)};

  [[nodiscard]] ReplicaOptions options_of(std::uint64_t id, std::uint32_t floor) const {
    ReplicaOptions options{
        .cluster = "shop", .id = id, .members = {}, .directory = folder_.path() / std::to_string(id)};
    for (const std::uint64_t each : {1, 2, 3})
      options.members[each] = address_of(each);
    options.start = Start::new_cluster;
    options.log_levels = LogLevel::off;
    options.admin.listen = "127.0.0.1:0";
    options.tune = [](ReplicaSettings& settings) { settings.log.segment_bytes = 1u << 20; };
    options.min_election_voters = floor;
    return options;
  }
  [[nodiscard]] std::string address_of(std::uint64_t id) const {
    return "127.0.0.1:" + std::to_string(ports_.at(id - 1).number());
  }
  static std::string refusal_of(const ReplicaOptions& options) {
    Counters machine;
    const auto opened = Replica::open(options, machine);
    return opened ? "" : opened.error().message;
  }

  TemporaryDirectory folder_;
  std::array<ReservedPort, 4> ports_;
};

TEST_F(RealFacts, ReplicasKeepTheFloorThatTheyWereFoundedWith) {
  using testing::HasSubstr;
  EXPECT_THAT(refusal_of(options_of(1, 4)), HasSubstr("from 1 to 3"));
  EXPECT_EQ(refusal_of(options_of(1, 1)), "") << "a mistake that the next start corrects";
  std::array<Counters, 3> machines;
  std::vector<Replica> replicas;
  for (const std::uint64_t id : {3, 2, 1})
    replicas.insert(replicas.begin(), Replica::open(options_of(id, 3), machines.at(id - 1)).value());
  ASSERT_TRUE(replicas[0].submit("a", patient).get());
  const auto removed = replicas[0].change_members({{.id = NodeId(3), .role = MemberRole::none}}).get();
  ASSERT_FALSE(removed);
  EXPECT_THAT(removed.error().message, HasSubstr("a minimum of 3"));

  ReplicaOptions joiner = options_of(4, 2);
  joiner.members = {{4, address_of(4)}};
  joiner.start = Start::existing;
  joiner.join_through = {replicas[0].admin_address()};
  EXPECT_THAT(refusal_of(joiner), HasSubstr("founded with 3"));
  ASSERT_TRUE(replicas[0].backup(folder_.path() / "backup").get());
  replicas.clear();
  EXPECT_THAT(refusal_of(options_of(1, 2)), HasSubstr("founded with 3"));
  EXPECT_EQ(refusal_of(options_of(1, 0)), "");

  ReplicaOptions restored = options_of(1, 1);
  restored.cluster = "restored";
  restored.directory = folder_.path() / "restored";
  ASSERT_TRUE(restore_replica(restored, SnapshotFile::open(folder_.path() / "backup").value()));
  restored.min_election_voters = 3;
  EXPECT_THAT(refusal_of(restored), HasSubstr("founded with 1"));

  restored.directory = folder_.path() / "restored without the option";
  restored.min_election_voters = 0;
  ASSERT_TRUE(restore_replica(restored, SnapshotFile::open(folder_.path() / "backup").value()));
  restored.min_election_voters = 3;
  EXPECT_EQ(refusal_of(restored), "");
}

struct SecondRelease final : SimpleMachine {
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Reply execute(const Command& command) override { return std::to_string(command.version); }
  [[nodiscard]] std::uint32_t machine_version() const override { return 2; }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView /*command*/) const override { return 2; }
};

TEST_F(RealFacts, AGroupTakesNewCommandsAlthoughAHostWasDownAtItsCreation) {
  std::vector<Host> hosts;
  for (const std::uint64_t id : {1, 2, 3}) {
    const ReplicaOptions same = options_of(id, 0);
    HostOptions options{.cluster = "shop", .id = id, .hosts = same.members, .directory = same.directory};
    options.make_machine = [](const GroupInfo&) { return std::make_unique<SecondRelease>(); };
    options.start = Start::new_cluster;
    options.log_levels = LogLevel::off;
    options.segment_bytes = 1u << 20;
    options.threads = 2;
    hosts.push_back(Host::open(options).value());
  }
  ASSERT_TRUE(hosts[2].create_group({.id = 1, .voters = {3}}, patient).get());
  ASSERT_TRUE(hosts[2].group(1)->submit("a", patient).get());
  ASSERT_TRUE(hosts[2].remove_group(1, patient).get());  // follows the host's record into the catalogue
  hosts.pop_back();
  ASSERT_TRUE(hosts[0].create_group({.id = 2, .voters = {1, 2, 3}, .min_election_voters = 3}, patient).get());
  const auto applied = hosts[0].group(2)->submit("a", patient).get();
  EXPECT_EQ(applied ? applied->reply : applied.error().message, "2");
}

}  // namespace
}  // namespace keel::test
