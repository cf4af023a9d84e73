// Hosts that decide where replicas are, on virtual time.
#include <map>
#include <set>

#include "seeds.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

class PlacingHosts : public VirtualHosts {
 public:
  static constexpr std::uint64_t max_moves = 2;

  explicit PlacingHosts(std::uint64_t seed = 1, std::size_t threads = 1) : VirtualHosts(seed, threads) {}

  // One host for each letter, which is its zone.
  void found_in(std::string_view zones) {
    found(zones.size(), [&](HostOptions& options) { options.placement = in_zone(zones[options.id - 1]); });
  }
  void add_host(char zone) {
    add_server().options.placement = in_zone(zone);
    join(size());
  }
  std::optional<ErrorCode> place(NewGroup group, std::uint64_t through = 1) {
    const auto created =
        wait<void>([&](Completion<void> done) { host(through).parts().placer.create(group, 20s, std::move(done)); });
    return created ? std::nullopt : std::optional(created.error().code);
  }
  // Each group gets one command.
  void place_many(std::uint64_t count) {
    for (std::uint64_t id = 1; id <= count; ++id) {
      ASSERT_EQ(place({.id = id}), std::nullopt) << log;
      ASSERT_EQ(add(voters_of(id).front(), id, "a"), "1");
    }
  }
  std::uint64_t any_host() {
    std::uint64_t id = 1;
    while (!runs(id))
      ++id;
    return id;
  }
  std::vector<std::uint64_t> voters_of(std::uint64_t group) {
    return list(any_host(), {.limit = 1, .after = group - 1}).groups.at(0).voters;
  }
  PlacementStatus placement() { return list(any_host(), {.limit = 0}).placement; }
  std::map<std::uint64_t, int> loads() {
    std::map<std::uint64_t, int> counts;
    for (const auto& [id, listing] : host(any_host()).parts().catalogue.state().groups) {
      for (const NodeId voter : listing.voters)
        ++counts[voter.value()];
    }
    return counts;
  }
  // Waits until the catalogue has not changed, and no host has been on probation, for longer than a host needs to die.
  // Returns the most moves seen at once.
  std::uint64_t come_to_rest() {
    std::uint64_t most = 0;
    Index index;
    sim::SimTime changed = now();
    const auto rests = [&] {
      const multi::HostParts& parts = host(any_host()).parts();
      most = std::max(most, parts.placer.status().moving);
      if (std::exchange(index, parts.catalogue.state().index) != index || has_probation()) changed = now();
      return now() - changed > 25s;
    };
    EXPECT_TRUE(poll_until(rests, 20min)) << "placement does not come to rest";
    return most;
  }

 private:
  bool has_probation() {
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (!runs(id)) continue;
      const multi::HostLinks& links = host(id).parts().links;
      for (const auto& [other, peer] : links.peers()) {
        if (peer.is_up && links.is_on_probation(peer)) return true;
      }
    }
    return false;
  }
  static PlacementOptions in_zone(char zone) {
    return {.zone = std::string(1, zone), .dead_after = 10s, .max_moves = max_moves};
  }
};

class Placement : public testing::Test, protected PlacingHosts {
 protected:
  using Loads = std::map<std::uint64_t, int>;

  void TearDown() override {
    if (HasFailure()) fmt::print("{}", log.substr(log.size() - std::min<std::size_t>(log.size(), 3000)));
  }
  std::string remove_host(std::uint64_t id) {
    return ask(1, "/members", fmt::format(R"({{"changes":"{} none"}})", id));
  }
};

TEST_F(Placement, GrowsToFiveHostsAndOutlivesOneWithoutAnOperator) {
  found_in("abc");
  place_many(10);
  add_host('d');
  add_host('e');
  EXPECT_EQ(come_to_rest(), max_moves);
  EXPECT_EQ(loads(), (Loads{{1, 6}, {2, 6}, {3, 6}, {4, 6}, {5, 6}}));
  kill(1);
  run_for(9s);
  EXPECT_EQ(loads()[1], 6);
  come_to_rest();
  EXPECT_THAT(placement().dead, testing::ElementsAre(1));
  EXPECT_FALSE(loads().contains(1));
  kill(2);
  for (std::uint64_t group = 1; group <= 10; ++group)
    EXPECT_EQ(get(voters_of(group).back(), group, "a"), "1");
}

TEST_F(Placement, ACreationIsRepeatableAndKeepsToTheZones) {
  found_in("aabc");
  place_many(4);
  EXPECT_EQ(loads(), (Loads{{1, 2}, {2, 2}, {3, 4}, {4, 4}}));
  EXPECT_EQ(place({.id = 1}, 2), std::nullopt);
  EXPECT_EQ(place({.id = 1, .data = "other"}), ErrorCode::exists);
  EXPECT_EQ(place({.id = 5, .voters = {1, 2, 3}}), ErrorCode::invalid);
  const std::uint64_t spare = voters_of(1).front() == 1 ? 2 : 1;
  EXPECT_EQ(move(1, {3, spare}).error().code, ErrorCode::invalid);
  EXPECT_THAT(ask(2, "/groups/create", R"({"id": 5})"), testing::StartsWith("200"));
  EXPECT_EQ(list(1).in_cluster, 5u);
}

TEST_F(Placement, TooFewZonesAreRefusedAtOnce) {
  found_in("aab");
  const sim::SimTime began = now();
  EXPECT_EQ(place({.id = 1}), ErrorCode::invalid);
  EXPECT_LT(now() - began, 1s);
  EXPECT_EQ(list(1).in_cluster, 0u);
  server(3).options.placement = {{.zone = "a, b"}};
  EXPECT_EQ(multi::MultiHost::check(server(3).options).error().code, ErrorCode::invalid);
}

TEST_F(Placement, BeginsWhenMostHostsHaveItAndWritesNothingBefore) {
  found(3);
  create_many(1);
  EXPECT_EQ(place({.id = 2}), ErrorCode::invalid);
  EXPECT_FALSE(host(1).parts().catalogue.state().placement.is_used());
  for (std::uint64_t id = 1; id <= 3; ++id) {
    server(id).options.placement.emplace();
    start(id);
    run_for(5s);
    EXPECT_EQ(placement().is_on, id > 1);
    EXPECT_EQ(placement().problem.has_value(), id < 3);
  }
  EXPECT_EQ(place({.id = 2}), std::nullopt);
}

TEST_F(Placement, APauseOutlastsRestartsAndShowsWhatIsPlanned) {
  found_in("abc");
  place_many(4);
  ASSERT_THAT(ask(2, "/groups/pause", "{}"), testing::StartsWith("200"));
  add_host('d');
  for (std::uint64_t id = 1; id <= 3; ++id)
    start(id);
  come_to_rest();
  EXPECT_FALSE(loads().contains(4));
  EXPECT_THAT(ask(1, "/groups"), testing::HasSubstr(R"("to":4,"reason":"uneven")"));
  ASSERT_THAT(ask(3, "/groups/resume", "{}"), testing::StartsWith("200"));
  come_to_rest();
  EXPECT_EQ(loads()[4], 3);
}

TEST_F(Placement, ARemovedHostIsEmptiedFirstUnlessTheOthersAreTooFew) {
  found_in("abcd");
  place_many(4);
  EXPECT_THAT(remove_host(4), testing::StartsWith("200"));
  EXPECT_EQ(loads(), (Loads{{1, 4}, {2, 4}, {3, 4}}));
  EXPECT_THAT(remove_host(3), testing::HasSubstr("add a host first"));
  EXPECT_THAT(placement().leaving, testing::IsEmpty());
  ASSERT_THAT(ask(1, "/members", R"({"changes":"4 admit"})"), testing::StartsWith("200"));
  join(4);
  come_to_rest();
  EXPECT_EQ(loads()[4], 3);
}

TEST_F(Placement, ARemovalThatIsOutOfDateEmptiesNothing) {
  found_in("abc");
  place_many(4);
  add_host('d');
  come_to_rest();
  EXPECT_THAT(ask(1, "/members", R"({"changes":"4 none","expected":1})"), testing::StartsWith("409"));
  come_to_rest();
  EXPECT_EQ(loads()[4], 3);
}

TEST_F(Placement, AnUnfinishedRemovalGoesOnUntilItIsCancelled) {
  found_in("abcd");
  place_many(4);
  ASSERT_THAT(ask(1, "/groups/pause", "{}"), testing::StartsWith("200"));
  const sim::SimTime began = now();
  EXPECT_THAT(remove_host(4), testing::HasSubstr("keelctl groups keep 4"));
  EXPECT_LT(now() - began, 1s);
  ASSERT_THAT(ask(1, "/groups/resume", "{}"), testing::StartsWith("200"));
  come_to_rest();
  EXPECT_FALSE(loads().contains(4));
  ASSERT_THAT(ask(2, "/groups/keep", R"({"host": 4})"), testing::StartsWith("200"));
  come_to_rest();
  EXPECT_EQ(loads()[4], 3);
}

TEST_F(Placement, AHostThatLagsCanKeepAHostThatHasJustJoined) {
  found_in("abc");
  kill(3);
  add_host('d');
  run_for(3s);
  start(3);
  EXPECT_THAT(ask(3, "/groups/keep", R"({"host": 4})"), testing::StartsWith("200"));
  EXPECT_THAT(ask(3, "/groups/keep", R"({"host": 5})"), testing::HasSubstr("there is no host 5"));
}

TEST_F(Placement, ARemovalCountsNeitherOnDeadHostsNorOnSmallGroups) {
  found_in("abcd");
  place_many(4);
  ASSERT_EQ(place({.id = 5, .voters = {1, 2, 3, 4}}), std::nullopt);
  EXPECT_THAT(remove_host(4), testing::HasSubstr("needs 4 hosts"));
  ASSERT_TRUE(remove(5));
  kill(3);
  run_for(15s);
  EXPECT_THAT(remove_host(4), testing::HasSubstr("needs 3 zones"));
  EXPECT_THAT(placement().leaving, testing::IsEmpty());
}

TEST_F(Placement, ARemovalThatCannotFinishSaysWhy) {
  found_in("abcde");
  ASSERT_EQ(place({.id = 1, .voters = {1, 4, 5}}), std::nullopt);
  kill(4);
  kill(5);
  EXPECT_THAT(remove_host(4), testing::HasSubstr("most of its hosts are down"));
}

TEST_F(Placement, AHostThatWasRemovedBeforeItJoinedGetsItsShare) {
  found_in("abcd");
  place_many(4);
  ASSERT_THAT(ask(1, "/members", R"({"changes":"4 none, 5 none"})"), testing::StartsWith("200"));
  ASSERT_THAT(ask(1, "/members", R"({"changes":"5 admit"})"), testing::StartsWith("200"));
  add_host('e');
  come_to_rest();
  EXPECT_EQ(loads()[5], 3);
}

TEST_F(Placement, AFullHostIsEmptiedAlthoughItLeadsTheCatalogue) {
  found_in("abcd");
  place_many(80);
  server(4).computer.media.set_capacity(0);
  for (std::uint64_t round = 3; !host(4).parts().links.is_cut_off(); ++round) {  // elections use the last space
    ASSERT_LT(round, 90u);
    start(round == 3 ? 4 : 1 + (round % 3));
    run_for(3s);
  }
  const auto catalogue_on = [this](std::uint64_t id) -> Node& { return host(id).parts().catalogue_replica.node(); };
  catalogue_on(catalogue_on(4).raft().leader().value()).transfer_leadership(NodeId(4), {});
  run_for(2s);
  ASSERT_EQ(catalogue_on(4).raft().role(), RoleName::leader);
  come_to_rest();
  // The moves free space, so the host may come back before it is empty.
  EXPECT_FALSE(loads().contains(4) && host(4).parts().links.is_cut_off());
  EXPECT_LT(loads()[4], 30u) << "it had 60";
}

TEST_F(Placement, AReplicaIsRebuiltElsewhereIfItsFirstTargetNeverWorks) {
  found(5, [](HostOptions& options) {
    options.placement = {{.dead_after = 10s}};
    options.heartbeat_interval = 250ms;
    if (options.id == 4) options.make_machine = [](const GroupInfo&) { return nullptr; };
  });
  place_many(1);
  kill(3);
  run_for(9min);
  EXPECT_THAT(voters_of(1), testing::ElementsAre(1, 2, 4));
  run_for(2min);
  kill(2);
  EXPECT_EQ(get(5, 1, "a"), "1");
}

TEST_F(Placement, NamesTheHostThatItWaitsForAfterRepeatedFailures) {
  found_in("abcd");
  ASSERT_EQ(place({.id = 1, .voters = {1, 2, 3}}), std::nullopt);
  for (int restart = 0; restart < 4; ++restart) {
    start(4);
    run_for(2s);
  }
  kill(3);
  run_for(40s);
  EXPECT_THAT(placement().problem.value_or(Error()).message, testing::HasSubstr("waits for host 4"));
  come_to_rest();
  EXPECT_THAT(voters_of(1), testing::ElementsAre(1, 2, 4));
  EXPECT_FALSE(placement().problem);
}

TEST_F(Placement, WarnsAgainWhenTheHostThatItWaitsForIsGone) {
  found_in("abcdef");
  ASSERT_EQ(place({.id = 1, .voters = {1, 2, 3, 5, 6}}), std::nullopt);
  for (int restart = 0; restart < 4; ++restart) {
    start(4);
    run_for(2s);
  }
  kill(3);
  run_for(40s);
  ASSERT_THAT(std::exchange(log, {}), testing::HasSubstr("waits for host 4"));
  kill(4);
  run_for(8s);
  EXPECT_THAT(log, testing::HasSubstr("add a healthy host"));
}

TEST_F(Placement, HostsThatVanishTogetherRaiseAnAlarmAndKeepTheirReplicas) {
  found_in("abcde");
  place_many(5);
  const Loads before = loads();
  kill(4);
  kill(5);
  come_to_rest();
  EXPECT_EQ(loads(), before);
  EXPECT_THAT(log, testing::HasSubstr("hosts 4, 5 are down together"));
  EXPECT_THAT(ask(1, "/metrics"), testing::HasSubstr("keel_groups_placement_problem 1"));
}

TEST_F(Placement, ALatePlanOfADeposedLeaderIsRefused) {
  found_in("abcd");
  place_many(1);
  const multi::Request late{.kind = multi::Request::Kind::move,
                            .group = GroupId(1),
                            .from = NodeId(1),
                            .to = NodeId(4),
                            .voters = {NodeId(1), NodeId(2), NodeId(5)},
                            .is_planned = true};
  EXPECT_FALSE(wait<void>([&](Completion<void> done) { on(1).record(late, 10s, std::move(done)); }));
  const multi::Listings& state = host(1).parts().catalogue.state();
  EXPECT_EQ(multi::decode_record<multi::Listings>(multi::bytes_in(multi::encode_record(state))), state);
}

// Hosts join, restart, lose their disks, are cut off, emptied and die, while a client writes and groups split.
class PlacementRun : private PlacingHosts {
 public:
  explicit PlacementRun(std::uint64_t seed) : PlacingHosts(seed, seed % 3 == 0 ? 2 : 1), random_(seed) {}

  void run() {
    found_in("abcd");
    place_many(groups);
    add_host(random_.pick(std::array{'a', 'e'}));
    Remote& client = add_client(false);
    write(client);
    for (int fault = 0; fault < 6; ++fault)
      strike();
    if (random_.chance(0.7)) kill_for_good(random_.between(std::uint64_t{1}, size()));
    later(15s, [this] { is_ending_ = true; });
    come_to_rest();
    EXPECT_EQ(placement().problem.value_or(Error()).message, "");
    EXPECT_THAT(placement().leaving, testing::IsEmpty());
    for (const GroupStatus& group : list(any_host()).groups)
      check(group);
  }

 private:
  static constexpr std::uint64_t groups = 6;

  void write(Remote& client) {
    const std::uint64_t group = random_.between(std::uint64_t{1}, groups);
    ++sent_[group];
    client.call(client::RequestKind::command, group, "a" + std::string(500, ' '), 2s,
                [this, &client, group](const Result<std::string>& reply) {
                  acknowledged_[group] += reply ? 1 : 0;
                  if (!is_ending_) later(100ms, [this, &client] { write(client); });
                });
  }

  void strike() {
    const std::uint64_t id = random_.between(std::uint64_t{1}, size());
    const std::uint64_t other = id % size() + 1;
    const std::uint64_t kind = random_.below(std::uint64_t{8});
    const GroupId parent(random_.between(std::uint64_t{1}, groups));
    if (kind == 0) on(id).split(parent, {++last_group_, "z"}, 5s, [](const Result<void>&) {});
    if (kind == 1) kill(id);
    if (kind == 2 || kind == 3) cut_power(id);
    if (kind == 3) cut_power(other);
    if (kind == 4) set_isolated(id, true);
    if (kind == 5) set_cut(id, other, true);
    if (kind == 6) empty_for_a_while(id, other);
    if (kind == 7) replace_disk(id);
    run_for(random_.chance(0.5) ? random_.between(10ms, 2s) : random_.between(10s, 14s));
    set_isolated(id, false);
    for (const std::uint64_t each : {id, other}) {
      if (!runs(each)) start(each);
    }
    run_for(random_.between(10ms, 3s));
  }

  void empty_for_a_while(std::uint64_t id, std::uint64_t through) {
    const Duration time = random_.between(10ms, 2s);
    (void)wait<void>([&](auto done) { host(through).parts().placer.empty({NodeId(id)}, time, std::move(done)); });
    (void)ask(through, "/groups/keep", fmt::format(R"({{"host": {}}})", id));  // fails while the host is joining
  }

  // A second lost disk before the rebuild may cost a group its majority.
  void replace_disk(std::uint64_t id) {
    if (!new_disk_) join(new_disk_.emplace(id));
  }

  // So may a host that never returns.
  void kill_for_good(std::uint64_t id) {
    const auto is_rebuilt = [this](std::uint64_t on) {
      const multi::HostParts& parts = host(on).parts();
      return parts.reconciler.is_enrolled() &&
             std::ranges::none_of(parts.catalogue.state().groups, [on](const auto& each) {
               return each.second.is_changing() && each.second.holders.contains(NodeId(on));
             });
    };
    EXPECT_TRUE(poll_until([&] { return !new_disk_ || new_disk_ == id || is_rebuilt(*new_disk_); }, 20min));
    kill(id);
  }

  void check(const GroupStatus& group) {
    const std::uint64_t id = group.info.id;
    std::set<std::string> zones;
    for (const std::uint64_t voter : group.voters) {
      ASSERT_TRUE(runs(voter)) << "group " << id;
      zones.insert(server(voter).options.placement.value_or(PlacementOptions()).zone);
    }
    EXPECT_TRUE(zones.size() == 3 && !group.is_changing) << "group " << id;
    for (const std::uint64_t voter : id <= groups ? group.voters : std::vector<std::uint64_t>()) {
      const int added = std::stoi(get(voter, id, "a")) - 1;
      EXPECT_TRUE(added >= acknowledged_[id] && added <= sent_[id]) << "group " << id;
    }
  }

  sim::Random random_;
  std::uint64_t last_group_ = groups;
  std::map<std::uint64_t, int> sent_;
  std::map<std::uint64_t, int> acknowledged_;
  std::optional<std::uint64_t> new_disk_;  // the host that has got one
  bool is_ending_ = false;
};

// KEEL_PLACEMENT_SEEDS sets the number of seeds.
TEST(RandomPlacement, ComesToRestWithEveryWriteAndFullRedundancy) {
  const std::uint64_t first = number_in_environment("KEEL_SEED_BASE", 1);
  for (std::uint64_t seed = first; seed < first + number_in_environment("KEEL_PLACEMENT_SEEDS", seed_count(4));
       ++seed) {
    ASSERT_NO_THROW(PlacementRun(seed).run()) << "seed " << seed;
    ASSERT_FALSE(HasFailure()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace keel::test
