// What busy groups leave for the others, and what more hosts cost.
#include "hosts/links/host_links.hpp"
#include "keel/wire/frame.hpp"
#include "seeds.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

PeerMessage bytes_of_group(std::uint64_t group, std::size_t size, std::uint64_t tag = 0) {
  return {GroupId(group), NodeId(1), NodeId(2),
          ForwardRequest{.tag = tag, .expected_term = {}, .command = Payload::with_size(size)}};
}

TEST(FairQueue, GivesGroupsEqualBytesAndKeepsTheOrderOfEach) {
  multi::FairQueue queue;
  for (std::uint64_t tag = 0; tag < 20; ++tag)
    queue.push(GroupId(1), bytes_of_group(1, 100'000, tag));
  for (std::uint64_t tag = 0; tag < 2000; ++tag)
    queue.push(GroupId(2), bytes_of_group(2, 1000, tag));
  std::array<std::uint64_t, 2> tags{};
  std::array<double, 2> bytes{};
  while (tags[0] < 20) {
    const PeerMessage next = std::get<PeerMessage>(queue.pop());
    const std::size_t place = next.group.value() - 1;
    ASSERT_EQ(std::get<ForwardRequest>(next.body).tag, tags.at(place)++);
    bytes.at(place) += static_cast<double>(multi::weight_of(next));
    ASSERT_NEAR(bytes[0], bytes[1], 120'000);
  }
}

TEST(FairQueue, DropsOnlyTheLargestQueue) {
  multi::FairQueue queue;
  queue.push(GroupId(1), bytes_of_group(1, 10));
  queue.push(GroupId(2), bytes_of_group(2, 5000));
  queue.push(GroupId(1), bytes_of_group(1, 10));
  EXPECT_EQ(queue.drop_largest(), GroupId(2));
  EXPECT_EQ(std::get<PeerMessage>(queue.pop()).group, GroupId(1));
  EXPECT_EQ(std::get<PeerMessage>(queue.pop()).group, GroupId(1));
  EXPECT_TRUE(queue.empty());
  EXPECT_EQ(queue.bytes(), 0u);
}

// Two hosts, 10 ms apart, whose connections carry 25 MB per second. The first leads all groups.
class GroupLoad : public HostsTest {
 protected:
  explicit GroupLoad(std::size_t bytes_per_round_trip = 256u << 10)
      : HostsTest({.delay = 5ms, .window = bytes_per_round_trip}) {}

  void begin(std::uint64_t groups) {
    found(2, [](HostOptions& options) {
      options.memory_bytes = multi::MemoryBudget::least_bytes;
      options.log_bytes = 1u << 30;
      options.segment_bytes = 8u << 20;
    });
    create_many(groups, {1, 2});
    ASSERT_TRUE(wait<void>([&](Completion<void> done) { on(2).drain(5s, std::move(done)); }));
    run_for(1s);
  }
  // Groups from 2 on get 2 MB each.
  void flood(std::uint64_t last) {
    for (std::uint64_t group = 2; group <= last; ++group) {
      for (int count = 0; count < 20; ++count, ++open_) {
        begin_add(1, group, "a" + std::string(100'000, ' '), 30s, [this](const Result<std::string>& reply) {
          EXPECT_TRUE(reply);
          --open_;
        });
      }
    }
  }
  Duration latency() {
    const sim::SimTime began = now();
    EXPECT_THAT(add(1, 1, "a"), testing::MatchesRegex("[0-9]+"));
    return now() - began;
  }

  int open_ = 0;
};

TEST_P(GroupLoad, AQuietGroupPassesTheQueuesOfBusyOnes) {
  begin(6);
  const Duration alone = latency();
  flood(6);
  run_for(20ms);
  EXPECT_LT(latency(), 5 * alone);
  EXPECT_GT(open_, 50);
  EXPECT_TRUE(run_until([&] { return open_ == 0; }));
}

TEST_P(GroupLoad, TooManyWaitingMessagesCostOnlyTheLargestQueuesAndNoCommand) {
  begin(13);
  const Duration alone = latency();
  flood(13);
  run_for(20ms);
  EXPECT_GT(host(1).parts().links.dropped_queues(), 0u);
  EXPECT_LT(latency(), 8 * alone);
  EXPECT_TRUE(run_until([&] { return open_ == 0; }));
}

// Loops encode the small commands, and hand over the large ones as they are.
TEST_P(GroupLoad, ForwardedCommandsOfAllSizesKeepTheirOrderBeyondAFullWindow) {
  begin(1);
  (void)latency();
  int answered = 0;
  for (int count = 1; count <= 80; ++count) {
    const std::string command = "b" + std::string(count % 40 == 4 ? 20'000 : 10'000, ' ');
    begin_add(2, 1, command, 500ms, [&, count](const Result<std::string>& reply) {
      EXPECT_EQ(reply.value_or("none"), std::to_string(count));
      ++answered;
    });
  }
  EXPECT_TRUE(run_until([&] { return answered == 80; }));
}

TEST_P(GroupLoad, AnEntryThatIsDamagedOnItsWayClosesTheConnection) {
  begin(1);
  Entry entry{Index(1), Term(1), EntryKind::command, Payload::copy_of(multi::bytes_in("command"))};
  wire::frame(entry, ClusterId(), GroupId(1));
  entry.payload.mutable_bytes().front() ^= std::byte{1};
  AppendRequest append;
  append.entries.push_back(entry);
  host(1).parts().links.send(Message{GroupId(1), NodeId(1), NodeId(2), Term(1), append}, Sender());
  run_for(200ms);
  EXPECT_THAT(log, testing::ContainsRegex("closed the connection from node 1 .*payload checksum mismatch"));
  EXPECT_EQ(add(1, 1, "a"), "1");
}

INSTANTIATE_TEST_SUITE_P(Threads, GroupLoad, one_thread_and_three);

// The connections carry 400 kB per second, so an append with two of the large commands takes half a second.
class SlowLink : public GroupLoad {
 protected:
  SlowLink() : GroupLoad(4000) {}
};

TEST_P(SlowLink, AQuietGroupWaitsForOneAppendOfEachBusyOneAndTheLinkStaysFull) {
  begin(3);
  const sim::SimTime began = now();
  flood(3);
  run_for(2s);
  Duration longest{};
  for (int count = 0; count < 8; ++count) {
    longest = std::max(longest, latency());
    run_for(70ms);
  }
  EXPECT_LT(longest / 1ms, 1100);
  EXPECT_GT(open_, 0);
  EXPECT_TRUE(run_until([&] { return open_ == 0; }));
  EXPECT_LT((now() - began) / 1ms, 11'000);
}

INSTANTIATE_TEST_SUITE_P(Threads, SlowLink, one_thread_and_three);

// Three hosts lead five groups each. A slow route is open only for a moment now and then, and passes 16 kB each time.
class OneSlowHost : public HostsTest {
 protected:
  using Routes = std::vector<std::pair<std::uint64_t, std::uint64_t>>;

  OneSlowHost() : HostsTest({.window = 16'000}) {}
  void begin() {
    found(3, [](HostOptions& options) {
      options.log_bytes = 1u << 30;
      options.segment_bytes = 8u << 20;
    });
    create_many(15);
    run_for(10s);
  }
  std::uint64_t leads(std::uint64_t id) { return host(id).parts().loops.leads(); }
  std::uint64_t group_led_by(std::uint64_t id) {
    return *std::ranges::find(std::views::iota(std::uint64_t{1}, std::uint64_t{16}), id,
                              [this](std::uint64_t group) { return leader_of(group); });
  }
  // Each busy group gets 30 kB whenever the routes open.
  void run_load(const std::vector<std::uint64_t>& busy, const Routes& slow, Duration interval, Duration time) {
    for (const sim::SimTime end = now() + time; now() < end;) {
      for (const auto& [from, to] : slow)
        set_cut(from, to, true);
      for (const std::uint64_t group : busy) {
        if (const std::uint64_t leader = leader_of(group))
          begin_add(leader, group, "a" + std::string(30'000, ' '), 5s, [](const Result<std::string>&) {});
      }
      run_for(interval);
      for (const auto& [from, to] : slow)
        set_cut(from, to, false);
    }
  }
};

TEST_P(OneSlowHost, LeadsNothingWhileItsLinkIsFullAndGetsItsShareBackLater) {
  begin();
  for (const auto& [senders, interval] : {std::pair(2, 20ms), {1, 20ms}, {2, 150ms}}) {
    SCOPED_TRACE(fmt::format("{} senders, every {} ms", senders, interval.count()));
    ASSERT_GE(leads(3), 3u);
    std::vector busy{group_led_by(1)};
    if (senders == 2) busy.push_back(group_led_by(2));
    run_load(busy, {{1, 3}, {2, 3}}, interval, 6s);
    for (int second = 0; second < 5; ++second) {
      EXPECT_EQ(leads(3), 0u);
      run_load(busy, {{1, 3}, {2, 3}}, interval, 1s);
    }
    run_for(70s);
  }
  EXPECT_GE(leads(3), 3u);
  EXPECT_THAT(log, testing::HasSubstr("host 3: the link to this host is too slow"));
}

TEST(SlowLinkWatch, HealsEverMoreSlowlyIfTheLinkIsSlowWheneverItIsUsed) {
  multi::SlowLinkWatch watch;
  const TrafficByPeer slow{{NodeId(2), {.waited = 1s, .awaited_bytes = 1000}}};
  const auto periods_to_heal = [&] {
    while (!watch.hears_any_slowly())
      watch.end_period(slow, 1s);
    int periods = 0;
    for (; watch.hears_any_slowly(); ++periods)
      watch.end_period({}, 1s);
    return periods;
  };
  for (const int expected : {30, 60, 120})
    EXPECT_EQ(periods_to_heal(), expected);
  for (int period = 0; period < 120; ++period)
    watch.end_period({}, 1s);
  EXPECT_EQ(periods_to_heal(), 30);
}

TEST_P(OneSlowHost, GetsNoLeadershipsBecauseItSendsSlowly) {
  begin();
  const std::uint64_t before = leads(3);
  run_load({group_led_by(3)}, {{3, 1}, {3, 2}}, 50ms, 10s);
  EXPECT_LE(leads(3), before);
  EXPECT_THAT(log, testing::Not(testing::HasSubstr("too slow")));
}

INSTANTIATE_TEST_SUITE_P(Threads, OneSlowHost, one_thread_and_three);

TEST(GroupMemory, TheCachesOfBusyGroupsShareTheirBudget) {
  constexpr std::uint64_t groups = 48;
  VirtualHosts hosts;
  hosts.found(1, [](HostOptions& options) {
    options.memory_bytes = multi::MemoryBudget::least_bytes;
    options.log_bytes = 1u << 30;
    options.segment_bytes = 8u << 20;
  });
  hosts.create_many(groups, {1});
  for (const std::size_t size : {900'000u, 0u}) {
    for (std::uint64_t group = 1; group <= groups; ++group)
      hosts.begin_add(1, group, "a" + std::string(size, ' '), 5s, [](const Result<std::string>&) {});
    hosts.run_for(100ms);
  }
  std::size_t cached = 0;
  for (std::uint64_t group = 1; group <= groups; ++group) {
    ASSERT_FALSE(hosts.replica(1, group)->raft()->is_asleep());
    cached += hosts.replica(1, group)->raft()->log().cache_bytes();
  }
  EXPECT_LE(cached, multi::MemoryBudget(multi::MemoryBudget::least_bytes).caches);
}

TEST(GroupMemory, AHostReceivesFewLargeSnapshotsAtATime) {
  constexpr std::uint64_t groups = 10;
  VirtualHosts hosts(1, 1, {.delay = 5ms});
  hosts.found(3, [](HostOptions& options) { options.segment_bytes = 1u << 20; });
  hosts.create_many(groups);
  hosts.kill(3);
  for (std::uint64_t group = 1; group <= groups; ++group) {
    for (int count = 1; count <= 5; ++count)
      ASSERT_EQ(hosts.add(1, group, std::string(150'000, 'a')), std::to_string(count));
  }
  hosts.run_for(10s);
  hosts.start(3);
  std::size_t most = 0;
  for (int look = 0; look < 1000; ++look) {
    hosts.run_for(5ms);
    std::size_t receiving = 0;
    for (std::uint64_t group = 1; group <= groups; ++group) {
      const Node* const node = hosts.replica(3, group)->node();
      receiving += node != nullptr && node->status().snapshot_bytes_wanted > 0 ? 1 : 0;
    }
    most = std::max(most, receiving);
  }
  EXPECT_EQ(most, multi::GroupLoop::max_receiving);
  EXPECT_TRUE(hosts.list(3, {.only = GroupFilter::unhealthy}).groups.empty());
}

TEST(GroupMemory, TransfersFromDeadHostsMakeWayForOthers) {
  constexpr std::uint64_t stuck = multi::GroupLoop::max_receiving;
  const std::string key(150'000, 'a');
  VirtualHosts hosts(1, 1, {.delay = 20ms});
  hosts.found(5, [](HostOptions& options) { options.segment_bytes = 1u << 20; });
  hosts.create_many(stuck, {3, 4, 5});
  ASSERT_TRUE(hosts.create({stuck + 1, {1, 2, 3}}));
  hosts.kill(3);
  for (std::uint64_t group = 1; group <= stuck + 1; ++group) {
    for (int count = 1; count <= 5; ++count)
      ASSERT_EQ(hosts.add(group <= stuck ? 4 : 1, group, key), std::to_string(count));
  }
  hosts.kill(1);
  hosts.kill(2);
  hosts.run_for(10s);
  hosts.server(4).computer.media.slow_down(500ms);
  hosts.server(5).computer.media.slow_down(500ms);
  hosts.start(3);
  const auto receives = [&](std::uint64_t group) {
    const Node* const node = hosts.replica(3, group)->node();
    return node != nullptr && node->status().snapshot_bytes_wanted > 0;
  };
  ASSERT_TRUE(
      hosts.run_until([&] { return std::ranges::all_of(std::views::iota(std::uint64_t{1}, stuck + 1), receives); }));
  hosts.kill(4);
  hosts.kill(5);
  hosts.start(1);
  hosts.start(2);
  EXPECT_EQ(hosts.get(3, stuck + 1, key, 20s), "5");
}

struct CostOfHost {
  double messages = 0;  // per second, like the rest
  double heartbeats = 0;
  double steps = 0;
};

// Each host has 12 replicas, and takes 2,000 commands per second. Its groups have their other voters on four other hosts.
CostOfHost cost_with(std::uint64_t size) {
  VirtualHosts hosts;
  hosts.found(size, [](HostOptions& options) { options.log_bytes = options.segment_bytes = 8u << 20; });
  for (std::uint64_t group = 1; group <= 4 * size; ++group) {
    const NewGroup next{group, {group % size + 1, (group + 1) % size + 1, (group + 2) % size + 1}};
    hosts.on(1).create(next, 1min, [](const Result<void>& created) { EXPECT_TRUE(created); });
  }
  hosts.run_for(2s);
  const auto sent = [&] {
    std::uint64_t all = 0;
    for (std::uint64_t id = 1; id <= size; ++id)
      all += hosts.host(id).parts().links.sent_messages();
    return all;
  };
  const auto per_host = [size](std::uint64_t count) {
    return static_cast<double>(count) * 5 / static_cast<double>(size);
  };
  const std::uint64_t idle = sent();
  hosts.run_for(200ms);
  const std::uint64_t before = sent();
  const std::uint64_t steps = hosts.steps();
  for (int round = 0; round < 100; ++round) {
    for (std::uint64_t group = 1; group <= 4 * size; ++group)
      hosts.begin_add(hosts.leader_of(group), group, "a", 1s, [](const auto& reply) { EXPECT_TRUE(reply); });
    hosts.run_for(2ms);
  }
  const CostOfHost cost{per_host(sent() - before), per_host(before - idle), per_host(hosts.steps() - steps)};
  hosts.run_for(10ms);
  fmt::print("{} hosts, per host and second: {:.0f} messages, of which {:.0f} are heartbeats; {:.0f} events\n", size,
             cost.messages, cost.heartbeats, cost.steps);
  return cost;
}

TEST(GroupScale, MessagesAndWorkPerHostStayFlatFromFiveToFiftyHosts) {
  if (!all_seeds) GTEST_SKIP() << "too slow with sanitizers";
  const CostOfHost few = cost_with(5);
  const CostOfHost many = cost_with(50);
  EXPECT_LT(many.messages - many.heartbeats, 1.02 * (few.messages - few.heartbeats));
  EXPECT_LT(many.messages, 1.1 * few.messages);
  EXPECT_LT(many.steps, 1.2 * few.steps);
}

}  // namespace
}  // namespace keel::test
