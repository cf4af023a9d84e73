// keel::Host with its threads, real disks and loopback.
#include <array>
#include <fstream>
#include <future>
#include <latch>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "certificates.hpp"
#include "golden_data.hpp"
#include "keel/client.hpp"
#include "keel/host.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/replica.hpp"
#include "keel/replica/restore.hpp"
#include "key_counters.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

// The parameter is HostOptions::threads.
class RealHosts : public testing::TestWithParam<std::size_t> {
 protected:
  static constexpr CallOptions patient{.timeout = std::chrono::minutes(2)};

  HostOptions options_of(std::uint64_t id, std::uint64_t size) {
    HostOptions options{.cluster = "shop", .id = id, .hosts = {}, .directory = folder_.path() / std::to_string(id)};
    for (std::uint64_t each = 1; each <= size; ++each)
      options.hosts[each] = "127.0.0.1:" + std::to_string(ports_.at(each - 1).number());
    options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
    options.sessions.emplace();
    options.start = Start::new_cluster;
    options.log_levels = LogLevel::off;
    options.segment_bytes = 1u << 20;
    options.threads = GetParam();
    options.clients.listen = "127.0.0.1:0";
    options.answer = [](const GroupInfo&, const StateMachine& machine, std::string_view key) {
      return dynamic_cast<const Counters&>(machine).get(std::string(key));
    };
    return options;
  }
  static Result<std::string> count_of(const Group& group, const std::string& key) {
    return group
        .read<Counters>([&](const Counters& counters) { return counters.get(key); }, {.timeout = patient.timeout})
        .get();
  }

  TemporaryDirectory folder_;
  std::array<ReservedPort, 3> ports_;
};

TEST_P(RealHosts, GroupsHaveSessionsConsumersAndChecksOverTls) {
  const Authority authority("shop");
  const std::filesystem::path certificates = folder_.path() / "certs";
  authority.trust_in(certificates);
  std::vector<Host> hosts;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    authority.node(certificates, id);
    HostOptions options = options_of(id, 3);
    options.tls.directory = certificates;
    hosts.push_back(Host::open(options).value());
  }
  ASSERT_TRUE(hosts[0].create_group({.id = 7, .voters = {1, 2, 3}}, patient).get());
  const Group group = hosts[0].group(7).value();
  const Group::Session session = group.open_session(patient).get().value();
  EXPECT_EQ(session.submit("z", patient).get().value().reply, "1");
  ASSERT_TRUE(group.split({.child = 8, .data = "m"}, patient).get());
  EXPECT_EQ(session.submit("a", patient).get().value().reply, "1");
  EXPECT_EQ(count_of(hosts[0].group(8).value(), "z"), "1");

  std::string followed;
  for (Consumer consumer = group.follow(Index(1)); followed.size() < 2;) {
    const FollowedBatch batch = consumer.next().get().value();
    for (const FollowedCommand& command : batch)
      followed += command.text();
  }
  EXPECT_EQ(followed, "za");
  Consumer of_child = hosts[0].group(8)->follow(Index(1));
  EXPECT_EQ(of_child.next().get().error().code, ErrorCode::compacted);
  EXPECT_EQ(of_child.read_snapshot().get().value().bytes, "~ z 1");
  EXPECT_TRUE(group.verify(patient).get());
  EXPECT_TRUE(hosts[1].drain(patient).get());

  ASSERT_TRUE(
      hosts[0].change_user({.name = "root", .role = UserRole::admin, .password = "of the root"}, patient).get());
  ASSERT_TRUE(hosts[0].change_user({.name = "ann", .role = UserRole::read, .password = "of a reader"}, patient).get());
  std::ofstream(folder_.path() / "password") << "of a reader";
  Client client = Client::open({.servers = {hosts[0].client_address()},
                                .cluster = "shop",
                                .tls = {.directory = certificates},
                                .user = "ann",
                                .password_file = folder_.path() / "password"})
                      .value();
  EXPECT_EQ(client.group(8).read("z", {.timeout = patient.timeout}).get(), "1");
  EXPECT_EQ(client.group(8).submit("z", patient).get().error().code, ErrorCode::denied);
  EXPECT_EQ(hosts[0].groups().get().value().in_cluster, 2u);
}

TEST_P(RealHosts, AConsumerReadsOnlyTheMachinesOwnBytesOfASnapshot) {
  HostOptions options = options_of(1, 1);
  options.sessions.reset();
  Host host = Host::open(options).value();
  ASSERT_TRUE(host.create_group({.id = 1, .voters = {1}}, patient).get());
  const Group group = host.group(1).value();
  ASSERT_TRUE(group.submit("a", patient).get());
  ASSERT_EQ(group.submit("b 3600000", patient).get().value().reply, "later");
  EXPECT_EQ(group.follow(Index(1)).read_snapshot().get().value().bytes, "~ a 1");
}

TEST_P(RealHosts, HandlesOutliveTheirGroupAndTheirHost) {
  std::optional<Host> host = Host::open(options_of(1, 1)).value();
  ASSERT_TRUE(host->create_group({.id = 1, .voters = {1}}).get());
  ASSERT_TRUE(host->create_group({.id = 2, .voters = {1}}).get());
  const Group kept = host->group(1).value();
  const Group removed = host->group(2).value();
  const Group::Session session = kept.open_session(patient).get().value();
  EXPECT_EQ(session.submit("a", patient).get().value().reply, "1");
  EXPECT_EQ(kept.read<ForwardingMachine>([](const ForwardingMachine&) {}).get().error().code, ErrorCode::invalid);
  ASSERT_TRUE(host->remove_group(2).get());
  EXPECT_EQ(removed.submit("a").get().error().code, ErrorCode::not_found);
  EXPECT_EQ(removed.status().get().error().code, ErrorCode::not_found);

  host->close();
  EXPECT_EQ(host->create_group({.id = 3, .voters = {1}}).get().error().code, ErrorCode::stopping);
  EXPECT_EQ(host->groups().get().error().code, ErrorCode::stopping);
  EXPECT_EQ(host->group(1).error().code, ErrorCode::stopping);
  host.reset();
  EXPECT_EQ(kept.submit("a").get().error().code, ErrorCode::stopping);
  EXPECT_EQ(session.submit("a").get().error().code, ErrorCode::stopping);
  EXPECT_EQ(kept.follow(Index(1)).next().get().error().code, ErrorCode::stopping);

  host = Host::open(options_of(1, 1)).value();
  EXPECT_EQ(count_of(host->group(1).value(), "a"), "1");
  EXPECT_EQ(host->group(2).error().code, ErrorCode::not_found);
  std::promise<void> destroyed;
  host->group(1)->submit("a", patient, [&](const Result<Applied>&) { host.reset(), destroyed.set_value(); });
  destroyed.get_future().wait();
}

TEST_P(RealHosts, RefuseBadOptionsAndAReplicasDirectory) {
  HostOptions options = options_of(1, 1);
  options.make_machine = {};
  EXPECT_EQ(Host::open(options).error().code, ErrorCode::invalid);
  for (const auto spoil :
       {+[](HostOptions& bad) { bad.segment_bytes = 1000; }, +[](HostOptions& bad) { bad.threads = 0; },
        +[](HostOptions& bad) { bad.threads = ~std::size_t{0}; }, +[](HostOptions& bad) { bad.memory_bytes = 1000; },
        +[](HostOptions& bad) { bad.clients.answer = [](std::string_view) { return ""; }; }}) {
    options = options_of(1, 1);
    spoil(options);
    EXPECT_EQ(Host::open(options).error().code, ErrorCode::invalid);
  }
  Counters machine;
  ASSERT_TRUE(
      Replica::open({.cluster = "shop", .id = 1, .members = options.hosts, .directory = options.directory}, machine));
  EXPECT_EQ(Host::open(options_of(1, 1)).error().code, ErrorCode::wrong_node);
}

TEST_P(RealHosts, AClientWritesReadsAndFollowsManyGroups) {
  constexpr std::uint64_t groups = 8;
  std::vector<Host> hosts;
  ClientOptions options{.servers = {}, .cluster = "shop", .exactly_once = true};
  for (std::uint64_t id = 1; id <= 3; ++id)
    options.servers.push_back(hosts.emplace_back(Host::open(options_of(id, 3)).value()).client_address());
  for (std::uint64_t id = 1; id <= groups; ++id)
    ASSERT_TRUE(hosts[0].create_group({.id = id, .voters = {id % 3 + 1, (id + 1) % 3 + 1}}, patient).get());
  Client client = Client::open(options).value();
  std::vector<std::future<Result<Applied>>> calls;
  for (std::uint64_t count = 0; count < 20 * groups; ++count)
    calls.push_back(client.group(count % groups + 1).submit("a", patient));
  for (auto& call : calls)
    ASSERT_TRUE(call.get());
  for (std::uint64_t id = 1; id <= groups; ++id)
    EXPECT_EQ(client.group(id).read("a", {.timeout = patient.timeout}).get(), "20");
  EXPECT_EQ(client.group(5).follow(Index(1), {.timeout = patient.timeout}).next().get().value().begin()->text(), "a");
  std::promise<Result<Applied>> answered;
  client.group(99).submit("a", patient, [&](Result<Applied> result) { answered.set_value(std::move(result)); });
  EXPECT_EQ(answered.get_future().get().error().code, ErrorCode::not_found);
  EXPECT_EQ(client.submit("a", patient).get().error().code, ErrorCode::invalid);
}

TEST_P(RealHosts, ABackupOfAReplicaBecomesAGroupAndThatOfAGroupNoReplica) {
  const std::filesystem::path of_replica = folder_.path() / "replica.backup";
  const std::filesystem::path of_group = folder_.path() / "group.backup";
  ReplicaOptions old{.cluster = "old", .id = 1, .members = options_of(1, 1).hosts, .directory = folder_.path() / "old"};
  old.start = Start::new_cluster;
  old.clients.listen = "127.0.0.1:0";
  {
    Counters counters;
    Replica replica = Replica::open(old, counters).value();
    ASSERT_TRUE(replica.submit("a", patient).get());
    ASSERT_EQ(replica.submit("b 3600000", patient).get().value().reply, "later");
    ASSERT_TRUE(replica.backup(of_replica, {.timeout = patient.timeout}).get());
    Client client = Client::open({.servers = {replica.client_address()}, .cluster = "old"}).value();
    EXPECT_EQ(client.group(1).submit("a", patient).get().error().code, ErrorCode::invalid);
  }
  Host host = Host::open(options_of(1, 1)).value();
  ASSERT_TRUE(host.import_group({.id = 1, .voters = {1}}, of_replica, {}, patient).get());
  EXPECT_EQ(host.group(1)->submit("a", patient).get().value().reply, "2");
  ASSERT_TRUE(host.group(1)->backup(of_group, {.timeout = patient.timeout}).get());
  EXPECT_EQ(host.group(1)->backup(of_group).get().error().code, ErrorCode::exists);
  ASSERT_TRUE(host.import_group({.id = 2, .voters = {1}}, of_group, {}, patient).get());
  EXPECT_EQ(count_of(host.group(2).value(), "a"), "2");
  EXPECT_EQ(host.group(2)->status().get().value().timers, 1u);
  old.directory = folder_.path() / "new";
  EXPECT_EQ(restore_replica(old, SnapshotFile::open(of_group).value()).error().code, ErrorCode::unsupported);
}

TEST_P(RealHosts, ATaskRunsWhileItsGroupIsLedHereAndEndsWithTheReplicaOrTheHost) {
  Host host = Host::open(options_of(1, 1)).value();
  std::array<std::promise<std::uint64_t>, 2> started;
  std::array<std::promise<void>, 2> ended;
  std::vector<LeaderTask> tasks;
  for (std::uint64_t id = 1; id <= 2; ++id) {
    ASSERT_TRUE(host.create_group({.id = id, .voters = {1}}, patient).get());
    const Group group = host.group(id).value();
    tasks.push_back(group.while_leading([&, group, id](const std::stop_token& stop, const Leadership& lead) {
      std::promise<void> stopped;
      const std::stop_callback on_stop(stop, [&] { stopped.set_value(); });
      EXPECT_TRUE(group.submit("a", patient).get());
      started.at(id - 1).set_value(lead.token);
      stopped.get_future().wait();
      ended.at(id - 1).set_value();
    }));
    EXPECT_GT(started.at(id - 1).get_future().get(), 0u);
  }
  const Group removed = host.group(1).value();
  ASSERT_TRUE(host.remove_group(1, patient).get());
  ended[0].get_future().wait();
  tasks.push_back(removed.while_leading([](const std::stop_token&, const Leadership&) { FAIL(); }));
  auto second = ended[1].get_future();
  EXPECT_EQ(second.wait_for(Duration()), std::future_status::timeout);
  host.close();
  EXPECT_EQ(second.wait_for(Duration()), std::future_status::ready);
}

TEST_P(RealHosts, ALeaderTaskMayDestroyTheHostWhileAnotherWaitsForIt) {
  std::optional<Host> host = Host::open(options_of(1, 1)).value();
  ASSERT_TRUE(host->create_group({.id = 7, .voters = {1}}, patient).get());
  const Group group = host->group(7).value();
  std::latch started(1);
  std::latch destroyed(1);
  const LeaderTask waiting = group.while_leading([&](const std::stop_token&, const Leadership&) {
    started.count_down();
    destroyed.wait();
  });
  started.wait();
  const LeaderTask destroying = group.while_leading([&](const std::stop_token&, const Leadership&) {
    host.reset();
    destroyed.count_down();
  });
  destroyed.wait();
  EXPECT_EQ(group.submit("a").get().error().code, ErrorCode::stopping);
}

TEST_P(RealHosts, AGroupsMachineMayHaveAThreadOfItsOwn) {
  struct Parts {
    Counters counters;
    ThreadedMachine threaded{counters};
  };
  struct OnThread final : Parts, ForwardingMachine, Splittable {
    OnThread() : ForwardingMachine(threaded) {}
    Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override { return counters.split(info); }
  };
  HostOptions options = options_of(1, 1);
  options.make_machine = [](const GroupInfo&) { return std::make_unique<OnThread>(); };
  for (int count = 1; count <= 2; ++count) {
    Host host = Host::open(options).value();
    ASSERT_TRUE(host.create_group({.id = 1, .voters = {1}}, patient).get());
    const Group group = host.group(1).value();
    ASSERT_TRUE(group.open_session(patient).get().value().submit("a", patient).get());
    EXPECT_EQ(group.read<OnThread>([](const OnThread& own) { return own.counters.get("a"); }).get(),
              std::to_string(count));
    EXPECT_TRUE(group.backup(folder_.path() / fmt::format("backup-{}", count)).get());
    const std::string first_key = count == 1 ? "t" : "m";
    ASSERT_TRUE(group.submit(first_key, patient).get());
    ASSERT_TRUE(group.split({.child = 1u + count, .data = first_key}).get());
    EXPECT_EQ(host.group(1u + count).value().submit(first_key, patient).get().value().reply, "2");
  }
}

// tests/golden/writers/host.cpp has written it.
TEST_P(RealHosts, OpenADirectoryOfTheFirstFormat) {
  unpack_golden("host", "format-1", folder_.path());
  HostOptions options = options_of(1, 1);
  options.directory = folder_.path() / "host";
  options.segment_bytes = 64u << 10;
  Host host = Host::open(options).value();
  EXPECT_EQ(count_of(host.group(1).value(), "a"), "60");
  EXPECT_EQ(count_of(host.group(1).value(), "z"), "elsewhere");
  EXPECT_EQ(host.group(1)->status().get().value().timers, 1u);
  EXPECT_EQ(count_of(host.group(2).value(), "z"), "2");
  EXPECT_EQ(host.group(2)->info().data, "m");
  EXPECT_EQ(host.create_group({.id = 3, .voters = {1}}, patient).get().error().code, ErrorCode::exists);
}

INSTANTIATE_TEST_SUITE_P(Threads, RealHosts, testing::Values(std::size_t{1}, std::size_t{3}));

}  // namespace
}  // namespace keel::test
