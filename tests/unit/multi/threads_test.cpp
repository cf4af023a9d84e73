// keel::Host with its thread, real disks and loopback.
#include <array>
#include <future>

#include <gtest/gtest.h>

#include "certificates.hpp"
#include "counters.hpp"
#include "keel/host.hpp"
#include "keel/replica.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class RealHosts : public testing::Test {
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

TEST_F(RealHosts, GroupsHaveSessionsConsumersAndChecksOverTls) {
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
  EXPECT_EQ(hosts[0].groups().get().value().in_cluster, 2u);
}

TEST_F(RealHosts, AConsumerReadsOnlyTheMachinesOwnBytesOfASnapshot) {
  HostOptions options = options_of(1, 1);
  options.sessions.reset();
  Host host = Host::open(options).value();
  ASSERT_TRUE(host.create_group({.id = 1, .voters = {1}}, patient).get());
  const Group group = host.group(1).value();
  ASSERT_TRUE(group.submit("a", patient).get());
  ASSERT_EQ(group.submit("b 3600000", patient).get().value().reply, "later");
  EXPECT_EQ(group.follow(Index(1)).read_snapshot().get().value().bytes, "~ a 1");
}

TEST_F(RealHosts, HandlesOutliveTheirGroupAndTheirHost) {
  std::optional<Host> host = Host::open(options_of(1, 1)).value();
  ASSERT_TRUE(host->create_group({.id = 1, .voters = {1}}).get());
  ASSERT_TRUE(host->create_group({.id = 2, .voters = {1}}).get());
  const Group kept = host->group(1).value();
  const Group removed = host->group(2).value();
  const Group::Session session = kept.open_session(patient).get().value();
  EXPECT_EQ(session.submit("a", patient).get().value().reply, "1");
  EXPECT_EQ(kept.read<SessionMachine>([](const SessionMachine&) {}).get().error().code, ErrorCode::invalid);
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

TEST_F(RealHosts, RefuseBadOptionsAndAReplicasDirectory) {
  HostOptions options = options_of(1, 1);
  options.make_machine = {};
  EXPECT_EQ(Host::open(options).error().code, ErrorCode::invalid);
  options = options_of(1, 1);
  options.segment_bytes = 1000;
  EXPECT_EQ(Host::open(options).error().code, ErrorCode::invalid);
  Counters machine;
  ASSERT_TRUE(
      Replica::open({.cluster = "shop", .id = 1, .members = options.hosts, .directory = options.directory}, machine));
  EXPECT_EQ(Host::open(options_of(1, 1)).error().code, ErrorCode::wrong_node);
}

}  // namespace
}  // namespace keel::test
