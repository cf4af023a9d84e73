// The child of a fork keeps no lock, port or connection of its parent, and does it no harm.
#include "runtime/port/fork.hpp"

#include <fcntl.h>
#include <sys/file.h>

#include <latch>
#include <optional>
#include <thread>
#include <tuple>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "child.hpp"
#include "keel/client.hpp"
#include "keel/host.hpp"
#include "keel/replica.hpp"
#include "keel/storage/snapshot_file.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class Fork : public testing::Test {
 protected:
  struct Tally final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    Reply execute(const Command&) override { return std::to_string(++count); }
    int count = 0;
  };
  static constexpr CallOptions patient{.timeout = std::chrono::minutes(2)};

  [[nodiscard]] std::string address(std::size_t port) const {
    return "127.0.0.1:" + std::to_string(ports_.at(port).number());
  }
  Result<Replica> open_replica(Start start) {
    ReplicaOptions options{.cluster = "shop", .id = 1, .members = {{1, address(0)}}, .directory = directory_};
    options.start = start;
    options.election_timeout = std::chrono::milliseconds(50);
    options.heartbeat_interval = std::chrono::milliseconds(10);
    options.log_levels = LogLevel::off;
    options.clients.listen = address(1);
    options.admin.listen = address(2);
    return Replica::open(std::move(options), *machines_.emplace_back(std::make_unique<Tally>()));
  }
  Result<Host> open_host(Start start) {
    HostOptions options{.cluster = "shop", .id = 1, .hosts = {{1, address(0)}}, .directory = directory_};
    options.make_machine = [](const GroupInfo&) { return std::make_unique<Tally>(); };
    options.start = start;
    options.log_levels = LogLevel::off;
    options.segment_bytes = 1u << 20;
    options.election_timeout = std::chrono::milliseconds(100);
    options.heartbeat_interval = std::chrono::milliseconds(20);
    options.clients.listen = address(1);
    return Host::open(std::move(options));
  }
  Client open_client() { return Client::open({.servers = {address(1)}, .cluster = "shop"}).value(); }
  static std::string submit(auto& to) {
    const auto applied = to.submit("x", patient).get();
    return applied ? applied->reply : applied.error().message;
  }
  [[nodiscard]] std::set<std::string> held_by(const std::string& process) const {
    return sockets_and_files(process, folder_.path());
  }

  TemporaryDirectory folder_;
  const std::filesystem::path directory_ = folder_.path() / "data";
  std::array<ReservedPort, 3> ports_;
  std::vector<std::unique_ptr<Tally>> machines_;
  const std::set<std::string> of_the_test_ = held_by("self");
};

TEST_F(Fork, TheChildHasNothingOfAReplicaOrAClient) {
  auto replica = open_replica(Start::new_cluster).value();
  auto client = open_client();
  EXPECT_EQ(submit(client), "1");
  EXPECT_GE(held_by("self").size(), of_the_test_.size() + 3 + 2 + 2) << "ports, a connection, the lock and the log";
  const ForkedChild child;
  EXPECT_EQ(held_by(child.id()), of_the_test_);
  EXPECT_EQ(submit(client), "2");
}

TEST_F(Fork, TheChildHasNothingOfAHost) {
  std::optional host = open_host(Start::new_cluster).value();
  ASSERT_TRUE(host->create_group({.id = 1, .voters = {1}}, patient).get());
  const ForkedChild child([&] { host.reset(); });
  ASSERT_TRUE(child.has_worked());
  EXPECT_EQ(held_by(child.id()), of_the_test_);
  host.reset();
  const auto again = open_host(Start::existing);
  EXPECT_TRUE(again) << again.error().message;
}

TEST_F(Fork, ClosingDoesNotWaitForAChildToLetGo) {
#ifdef KEEL_SANITIZED
  GTEST_SKIP() << "a sanitizer needs its own fork handlers";
#endif
  auto replica = open_replica(Start::new_cluster).value();
  EXPECT_EQ(submit(replica), "1");
  const ForkedChild child({}, ForkedChild::Kind::without_handlers);
  ASSERT_NE(held_by(child.id()), of_the_test_);
  replica.close();
  auto again = open_replica(Start::existing);
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_EQ(submit(*again), "2");
}

TEST_F(Fork, AKilledServerRestartsBesideItsOrphan) {
  std::optional<Replica> replica;
  std::optional<ForkedChild> worker;
  ForkedChild server([&] {
    replica.emplace(open_replica(Start::new_cluster).value());
    std::ignore = submit(*replica);
    worker.emplace();
  });
  ASSERT_TRUE(server.has_worked());
  EXPECT_EQ(open_replica(Start::existing).error().code, ErrorCode::locked);
  server.kill();
  auto again = open_replica(Start::existing);
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_EQ(submit(*again), "2");
}

TEST_F(Fork, AChildThatDestroysItsCopiesLeavesTheParentAlone) {
  std::optional replica = open_replica(Start::new_cluster).value();
  std::optional client = open_client();
  std::latch is_leading(1);
  std::optional task = replica->while_leading([&](const std::stop_token& stop, const Leadership&) {
    std::latch is_stopped(1);
    const std::stop_callback on_stop(stop, [&] { is_stopped.count_down(); });
    is_leading.count_down();
    is_stopped.wait();
  });
  is_leading.wait();
  EXPECT_EQ(submit(*client), "1");
  EXPECT_TRUE(ForkedChild([&] {
                task.reset();
                client.reset();
                replica->close();
                replica.reset();
              }).has_worked());

  EXPECT_EQ(submit(*client), "2");
  auto new_client = open_client();
  EXPECT_EQ(submit(new_client), "3");
  EXPECT_EQ(open_replica(Start::existing).error().code, ErrorCode::locked);
  const int as_in_older_releases = ::open((directory_ / "LOCK").c_str(), O_RDWR | O_CLOEXEC);
  EXPECT_EQ(::flock(as_in_older_releases, LOCK_EX | LOCK_NB), -1);
  EXPECT_EQ(errno, EWOULDBLOCK);
  ::close(as_in_older_releases);
}

TEST_F(Fork, TheChildNeitherHoldsNorRemovesAnUnfinishedBackup) {
  std::optional writer = SnapshotFileWriter::create(folder_.path() / "backup").value();
  const ForkedChild idle;
  EXPECT_EQ(held_by(idle.id()), of_the_test_);
  EXPECT_TRUE(ForkedChild([&] { writer.reset(); }).has_worked());
  EXPECT_TRUE(std::filesystem::exists(folder_.path() / "backup.part"));
}

TEST_F(Fork, MayComeWhileDescriptorsAreOpenedAndClosed) {
  const std::string file = folder_.path() / "file";
  const auto churn = [&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const auto opened = PrivateDescriptor::open([&] { return ::open(file.c_str(), O_CREAT | O_CLOEXEC, 0600); });
      ASSERT_TRUE(opened.is_open());
    }
  };
  const std::jthread churning(churn);
  for (int i = 0; i < 50; ++i)
    ASSERT_EQ(held_by(ForkedChild().id()), of_the_test_);
}

TEST_F(Fork, LeavesANumberAloneThatTheProgramUsesAgain) {
  const std::string file = folder_.path() / "file";
  const auto open_file = [&] { return ::open(file.c_str(), O_CREAT | O_CLOEXEC, 0600); };
  const int number = PrivateDescriptor::open(open_file).number();
  ASSERT_EQ(open_file(), number);
  EXPECT_EQ(held_by(ForkedChild().id()).size(), of_the_test_.size() + 1);
  ::close(number);
}

}  // namespace
}  // namespace keel::test
