// Real files and sockets under a low limit of open files.
#include <array>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "few_files.hpp"
#include "keel/client.hpp"
#include "keel/replica/lite.hpp"
#include "keel/storage/posix_disk.hpp"
#include "reserved_port.hpp"
#include "runtime/net/system/blocking_stream.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

struct Counter final : SimpleMachine {
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Reply execute(const Command&) override { return std::to_string(++count); }
  int count = 0;
};

class LowLimit : public testing::Test {
 protected:
  void start() {
    replica_.reset();
    ReplicaOptions options{.cluster = "few", .id = 1, .members = {{1, peers_}}, .directory = folder_.path() / "data"};
    options.admin.listen = options.clients.listen = "127.0.0.1:0";
    options.tune = [](ReplicaSettings& settings) { settings.log.segment_bytes = 8192; };
    options.log = [this](const LogLine& line) {
      if (line.text.contains(awaited_) && !has_warned_.exchange(true)) warned_.set_value();
    };
    auto opened = Replica::open(options, machine_.emplace());
    ASSERT_TRUE(opened) << opened.error().message;
    replica_.emplace(std::move(*opened));
  }
  auto fill_segment() { return replica_->submit(std::string(5000, 'x'), {.timeout = 60s}); }
  [[nodiscard]] bool warns() { return warned_.get_future().wait_for(20s) == std::future_status::ready; }
  [[nodiscard]] Client client() {
    return Client::open({.servers = {replica_->client_address()}, .cluster = "few"}).value();
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
  const std::string peers_ = "127.0.0.1:" + std::to_string(port_.number());
  std::string awaited_;
  std::atomic<bool> has_warned_ = false;
  std::promise<void> warned_;
  std::optional<Counter> machine_;
  std::optional<Replica> replica_;
};

TEST_F(LowLimit, ProbingFindsEveryDescriptor) {
  const auto listed = std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  EXPECT_EQ(probe_descriptors(count_open_files().limit), listed - 1);
}

TEST_F(LowLimit, ALogMayHaveMoreSegmentsThanThereAreDescriptors) {
  const FewFiles few(64);
  ASSERT_NO_FATAL_FAILURE(start());
  for (int count = 0; count < 80; ++count)
    ASSERT_TRUE(fill_segment().get()) << count;
  ASSERT_NO_FATAL_FAILURE(start());
  EXPECT_EQ(fill_segment().get().value().reply, "81");
}

TEST_F(LowLimit, AFileWithoutADescriptorKeepsItsBytes) {
  TestExecutor executor;
  const auto disk = PosixDisk::open(folder_.path(), executor).value();
  const FewFiles few(30);
  std::vector<std::unique_ptr<File>> files;
  for (std::size_t size = 0; size < 40; ++size) {
    ASSERT_TRUE(disk->replace_now(std::to_string(size), std::vector<std::byte>(size)));
    files.push_back(disk->open(std::to_string(size)).value());
  }
  ASSERT_TRUE(disk->replace_now("1", {}));
  std::filesystem::remove(folder_.path() / "0");
  for (std::size_t size = 2; size < 40; ++size)
    disk->rename(*files[size], "new-" + std::to_string(size), [](const Result<void>&) {});
  for (std::size_t size = 39; size > 0; --size)
    EXPECT_EQ(disk->size(*files[size]), size);
  const auto lost = disk->size(*files[0]);
  ASSERT_FALSE(lost);
  EXPECT_EQ(lost.error().code, ErrorCode::corrupt);
}

TEST_F(LowLimit, TheLogWaitsForADescriptor) {
  awaited_ = "almost out of file descriptors";
  ASSERT_NO_FATAL_FAILURE(start());
  ASSERT_TRUE(fill_segment().get());
  std::optional<FewFiles> none(0);
  std::array writes{fill_segment(), fill_segment(), fill_segment(), fill_segment()};
  EXPECT_TRUE(warns());
  none.reset();
  for (auto& write : writes)
    EXPECT_TRUE(write.get());
}

TEST_F(LowLimit, TheNewestClientsGiveWayAndLearnWhy) {
  awaited_ = "disconnected 2 of 10 clients";
  ASSERT_NO_FATAL_FAILURE(start());
  std::vector<Client> clients;
  for (int count = 0; count < 10; ++count)
    ASSERT_TRUE(clients.emplace_back(client()).submit("a", {.timeout = 60s}).get());
  const FewFiles few(12);
  ASSERT_TRUE(warns());
  EXPECT_TRUE(clients.front().submit("a", {.timeout = 60s}).get());
  const auto refused = clients.back().read("a", {.timeout = 1s}).get();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::overloaded);
  EXPECT_TRUE(refused.error().message.contains("ulimit -n")) << refused.error().message;
}

// Both ends of 25 connections do not fit.
TEST_F(LowLimit, SilentConnectionsGiveWayAtEveryPort) {
  ASSERT_NO_FATAL_FAILURE(start());
  for (const std::string& address : {replica_->admin_address(), replica_->client_address(), peers_}) {
    const auto deadline = std::chrono::steady_clock::now() + 5s;
    const FewFiles few(45);
    std::vector<net::BlockingStream> silent;
    while (silent.size() < 25)
      silent.push_back(net::BlockingStream::connect(net::Address::parse(address).value(), deadline).value());
    std::array<std::byte, 1024> space{};
    const auto read = silent.front().read_some(space, deadline);
    ASSERT_FALSE(read) << address;
    EXPECT_NE(read.error().code, ErrorCode::timed_out) << address;
  }
}

}  // namespace
}  // namespace keel::test
