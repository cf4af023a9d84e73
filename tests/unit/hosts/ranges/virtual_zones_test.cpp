// Disks, zones and the addresses of hosts, on virtual time.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class RangeZones : public RangesTest {
 protected:
  static sim::HostFarm::Tune in_zones(std::string zones) {
    return [zones = std::move(zones)](HostOptions& options) {
      with_ranges(40'000)(options);
      options.heartbeat_interval = 250ms;
      options.placement = {{.zone = zones.substr(options.id - 1, 1), .dead_after = 10s}};
    };
  }
  void add_host(char zone) {
    HostOptions& options = add_server().options;
    in_zones(std::string(size(), zone))(options);
    server(size()).ranges_take_space = true;
    join(size());
  }
  // Range n has the keys that begin with the nth letter. The last `filled` ones get 30 kB each.
  void create_ranges(std::uint64_t count, std::uint64_t filled) {
    for (std::uint64_t id = 1; id <= count; ++id) {
      const std::string key(1, static_cast<char>('a' + id - 1));
      ASSERT_TRUE(create(new_range(id, {key, std::string(1, static_cast<char>('a' + id))})));
      if (id + filled > count) {
        ASSERT_EQ(run(1, id, "set " + key + " " + std::string(30'000, 'x')), "");
      }
    }
  }
  Remote& client_of(const std::vector<std::string>& seeds) {
    const std::uint64_t id = 220 + clients_.size();
    return clients_.emplace_back(sim::Computer(environment(), address_of(id), sim::Random(id)), seeds, true);
  }
  std::vector<NodeId> catalogue_voters(std::uint64_t id) {
    const std::span<const NodeId> voters = host(id).core().group().node().raft().cluster().incoming();
    return {voters.begin(), voters.end()};
  }

 private:
  std::deque<Remote> clients_;
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeZones, testing::Values(std::size_t{3}));

TEST_P(RangeZones, ANewHostGetsDataAndGivesItBackWhenAnotherProgramFillsItsDisk) {
  found(3, in_zones("abc"));
  create_ranges(8, 4);
  add_host('a');
  run_for(20s);
  EXPECT_EQ(count_stored(*this, 4), 2u);
  EXPECT_EQ(list(4).here, 4u);
  EXPECT_THAT(list(4).groups.back().bytes, testing::Optional(testing::Gt(30'000u)));
  EXPECT_THAT(ask(4, "/groups"), testing::HasSubstr(R"("replica_bytes":600)"));
  EXPECT_THAT(ask(4, "/metrics"), testing::HasSubstr("keel_groups_replica_bytes 600"));
  const auto at_rest = host(1).parts().catalogue.state().groups;
  start(2);
  run_for(15s);
  EXPECT_EQ(host(1).parts().catalogue.state().groups, at_rest);
  sim::SimMedia& disk = server(4).computer.media;
  disk.set_capacity(disk.used_bytes() + 100'000);
  EXPECT_TRUE(poll_until([this] { return count_stored(*this, 1) == 4; }));
}

TEST_P(RangeZones, TheCatalogueOutlivesTheZoneWithTwoOfFourHosts) {
  found(3, in_zones("abc"));
  add_host('a');
  run_for(5s);
  EXPECT_EQ(catalogue_voters(2).size(), 3u);
  kill(1);
  kill(4);
  EXPECT_TRUE(create(new_range(1, {}, {2, 3}), 2));
}

TEST_P(RangeZones, ALearnerWithANewDiskTakesTheVoteOfADeadHost) {
  found(4, in_zones("abca"));
  run_for(3s);
  const std::uint64_t learner = catalogue_voters(2).front() == NodeId(1) ? 4 : 1;
  join(learner);
  run_for(10s);
  start(learner);
  run_for(3s);
  EXPECT_THAT(log, Not(testing::HasSubstr("keelctl promote")));
  kill(5 - learner);
  run_for(15s);
  EXPECT_THAT(catalogue_voters(2), testing::UnorderedElementsAre(NodeId(2), NodeId(3), NodeId(learner)));
}

TEST_P(RangeZones, AVoterWithANewDiskJoinsAlthoughTheCatalogueHasNoVoterToSpare) {
  found(4, in_zones("abca"));
  run_for(3s);
  ASSERT_EQ(catalogue_voters(3).size(), 3u);
  join(2);
  run_for(10s);
  EXPECT_THAT(catalogue_voters(2), testing::AllOf(testing::SizeIs(3), testing::Contains(NodeId(2))));
}

TEST_P(RangeZones, HostsWarnIfTheCatalogueCannotOutliveAZone) {
  found(3, in_zones("aab"));
  run_for(12s);
  EXPECT_THAT(log, testing::HasSubstr("would lose its majority with zone a"));
  EXPECT_THAT(ask(3, "/groups"), testing::HasSubstr("add a host in a third zone"));
  EXPECT_THAT(ask(3, "/metrics"), testing::HasSubstr("keel_groups_catalogue_zone_risk 1"));
}

// The parent of the split is on other hosts than its child.
TEST_P(RangeZones, RestartedHostsNameTheirRangesWithoutTheCatalogue) {
  found(7, with_ranges());
  ASSERT_TRUE(create(new_range(1, {}, {1})));
  ASSERT_TRUE(split(1, {.child = 2, .key = "g"}));
  ASSERT_TRUE(split(2, {.child = 3, .key = "p"}));
  ASSERT_TRUE(move(3, {1, 3}));
  for (std::uint64_t id = 1; id <= 7; ++id)
    kill(id);
  for (std::uint64_t id = 1; id <= 3; ++id)
    start(id);
  Remote& client = client_of({"10.0.0.2:7201"});
  for (const std::string key : {"x", "h", "a"})
    EXPECT_EQ(run(client, key, "add " + key), "1") << key;
  const auto found = wait<GroupStatus>([this](auto done) { host(1).parts().find_range("h", 5s, std::move(done)); });
  EXPECT_EQ(found.value_or(GroupStatus()).range, (KeyRange{"g", "p"}));
}

TEST_P(RangeZones, AClientFollowsTheClusterAwayFromItsOnlySeed) {
  found(3, with_ranges());
  ASSERT_TRUE(create(new_range(1, {}, {1})));
  Remote& client = client_of({"10.0.0.1:7201"});
  ASSERT_EQ(run(client, "a", "add a"), "1");
  with_ranges()(add_server().options);
  server(4).options.clients.listen = "0.0.0.0:7202";
  join(4);
  run_for(12s);
  ASSERT_TRUE(move(1, {1, 4}));
  ASSERT_THAT(ask(2, "/members", R"({"changes":"1 none"})"), testing::StartsWith("200"));
  kill(1);
  EXPECT_EQ(run(client, "a", "add a"), "2");
  run_for(12s);
  EXPECT_THAT(client.connector.hosts().entries(), testing::SizeIs(3));
  Remote& other = client_of({"10.0.0.2:7201"});
  client::RemoteSource source(other.connector, GroupId(1));
  EXPECT_TRUE(wait<void>([&](auto done) { source.hold("index", Index(1000), 10s, std::move(done)); }));
}

TEST_P(RangeZones, AddressesThatAClientCannotReachHoldUpNothing) {
  found_range();
  Remote& client = client_of({"10.0.0.1:7201"});
  for (const std::uint64_t id : {2, 3})
    fabric_.cut(client.computer.host, address_of(id));
  make_leader(2, 1);
  const sim::SimTime began = now();
  for (int count = 1; count <= 20; ++count)
    ASSERT_EQ(run(client, "a", "add a"), std::to_string(count));
  EXPECT_LT(now() - began, 1s);
}

}  // namespace
}  // namespace keel::test
