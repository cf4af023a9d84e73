// What a group does not promise is refused with a named error.
#include "guarantees.hpp"
#include "keel/storage/database_store.hpp"
#include "stores/storage/database/database.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

struct DatabaseStub final : DatabaseStore {
  [[nodiscard]] std::unique_ptr<StateDatabase> make_database() const override { return nullptr; }
};

struct MachineWithFiles final : SimpleMachine, Splittable {
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Reply execute(const Command& /*command*/) override { return {}; }
  [[nodiscard]] bool state_is_in_memory() const override { return false; }
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& /*child*/) override { return nullptr; }
};

class GroupRefusals : public Guarantees {
 protected:
  template <class Machine>
  void found_with() {
    deploy({.members = 1});
    farm().server(1).options.make_machine = [](const GroupInfo&) { return std::make_unique<Machine>(); };
    farm().server(1).options.exactly_once = false;
    cluster().found();
  }
  Result<void> split() {
    return farm().wait<void>([&](auto done) { farm().on(1).split(GroupId(1), {2, "m"}, 10s, std::move(done)); });
  }
};
INSTANTIATE_TEST_SUITE_P(Group, GroupRefusals, testing::Values(DeploymentKind{1}));

TEST_P(GroupRefusals, ADatabaseStoreDoesNotStart) {
  found_with<DatabaseStub>();
  const auto member = cluster().member(1);
  ASSERT_FALSE(member);
  EXPECT_THAT(member.error().message, HasSubstr("has a log of its own"));
}

TEST_P(GroupRefusals, AMachineWithItsOwnFilesIsNeitherSplitNorRecoveredFromItsWholeLog) {
  found_with<MachineWithFiles>();
  await_ready(1);
  EXPECT_EQ(code_of(split()), "unsupported");
  EXPECT_EQ(code_of(cluster().back_up(1, {.whole_log = true})), "unsupported");
}

template <bool Declares>
struct WrappedShard final : ForwardingMachine {
  struct Shard final : SimpleMachine, Splittable {
    Reply execute(const Command& /*command*/) override { return {}; }
    [[nodiscard]] std::optional<std::string> save() const override { return "state"; }
    bool load(std::string_view /*state*/) override { return true; }
    Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& /*child*/) override { return snapshot(); }
    MachineTraits machine_traits() override { return {.splittable = Declares ? this : nullptr}; }
  };
  explicit WrappedShard(std::unique_ptr<Shard> made = std::make_unique<Shard>())
      : ForwardingMachine(*made), shard(std::move(made)) {}
  std::unique_ptr<Shard> shard;
};

// An older wrapper may change snapshots, and could then not restore the child.
TEST_P(GroupRefusals, AMachineInAWrapperIsNotSplitUnasked) {
  found_with<WrappedShard<false>>();
  await_ready(1);
  EXPECT_EQ(code_of(split()), "unsupported");
}

TEST_P(GroupRefusals, AMachineInAWrapperIsSplitIfItsTraitsSaySo) {
  found_with<WrappedShard<true>>();
  await_ready(1);
  EXPECT_TRUE(split());
}

// A Replica starts, and fetches the rest from its leader. But in a shared log, the lost records may have had votes.
TEST_P(GroupRefusals, AHostWhoseLogHasLostItsEndMustJoinAgain) {
  found();
  write(5, large);
  farm().run_for(1min);
  kill_all();
  const Place place = place_of_write(1, 4);
  std::vector<std::byte> bytes = disk(1).contents(place.file);
  std::ranges::fill(std::span(bytes).subspan(place.offset), std::byte{0});
  disk(1).put(place.file, bytes);
  EXPECT_EQ(code_of(cluster().start(1)), "corrupt");
  start(2);
  start(3);
  farm().lose_disk(1);
  farm().run_for(5s);
  start(1);
  expect_all_writes();
}

TEST_P(GroupRefusals, AWholeHostHasNoBackup) {
  found({.members = 1});
  const auto saved =
      farm().wait<BackupInfo>([&](auto done) { farm().host(1).core().group().save_for_backup({}, std::move(done)); });
  EXPECT_EQ(code_of(saved), "unsupported");
}

TEST_P(GroupRefusals, ABackupOfAGroupIsNotRestoredAsReplicas) {
  found({.members = 1});
  const SavedState backup = must(cluster().back_up(1, {}));
  EXPECT_THAT([&] { deploy_replicas({})->restore(backup); },
              testing::ThrowsMessage<std::runtime_error>(HasSubstr("backup of a group")));
}

TEST_P(GroupRefusals, AHostsDirectoryIsNotRecoveredAsAReplica) {
  found({.members = 1});
  kill_all();
  EXPECT_THAT([&] { deploy_replicas({.members = 1})->recover(cluster()); },
              testing::ThrowsMessage<std::runtime_error>(HasSubstr("Host")));
}

}  // namespace
}  // namespace keel::test
