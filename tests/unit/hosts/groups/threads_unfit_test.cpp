// The rebuild of a replica, with real threads, disks and loopback.
#include <array>
#include <atomic>
#include <semaphore>

#include <gtest/gtest.h>

#include "keel/host.hpp"
#include "key_counters.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class CountersThatMayFail final : public SimpleMachine {
 public:
  explicit CountersThatMayFail(bool fails) : fails_(fails) {}
  Reply execute(const Command& command) override { return fails_ ? throw std::bad_alloc() : own_.execute(command); }
  [[nodiscard]] std::optional<std::string> save() const override { return own_.save(); }
  bool load(std::string_view state) override { return own_.load(state); }

 private:
  const bool fails_;
  Counters own_;
};

TEST(RealRebuild, AFailedReplicaServesAgainAndKeepsItsTasks) {
  constexpr CallOptions patient{.timeout = std::chrono::minutes(1)};
  const TemporaryDirectory folder;
  const std::array<ReservedPort, 2> ports;
  std::atomic<int> machines = 0;  // of host 2
  std::counting_semaphore<> leads_again{0};
  std::vector<Host> hosts;
  for (std::uint64_t id = 1; id <= 2; ++id) {
    HostOptions options{.cluster = "shop", .id = id, .hosts = {}, .directory = folder.path() / std::to_string(id)};
    for (std::uint64_t each = 1; each <= 2; ++each)
      options.hosts[each] = "127.0.0.1:" + std::to_string(ports.at(each - 1).number());
    options.make_machine = [&, id](const GroupInfo&) {
      return std::make_unique<CountersThatMayFail>(id == 2 && ++machines == 1);
    };
    options.start = Start::new_cluster;
    options.log_levels = LogLevel::off;
    options.segment_bytes = 1u << 20;
    options.threads = 2;
    hosts.push_back(Host::open(options).value());
  }
  ASSERT_TRUE(hosts[1].create_group({.id = 7, .voters = {1, 2}}, patient).get());
  const Group failed = hosts[1].group(7).value();
  const LeaderTask task = failed.while_leading([&](const std::stop_token&, const Leadership&) {
    if (machines > 1) leads_again.release();
  });
  EXPECT_FALSE(failed.submit("a", patient).get());
  (void)hosts[0].drain(patient);
  ASSERT_TRUE(leads_again.try_acquire_for(patient.timeout));
  EXPECT_EQ(failed.submit("a", patient).get().value().reply, "2");
  EXPECT_FALSE(failed.status().get().value().failure);
  EXPECT_EQ(hosts[1].group(7)->submit("a", patient).get().value().reply, "3");
}

}  // namespace
}  // namespace keel::test
