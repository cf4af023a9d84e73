// Power cuts under a real file system, for the log that the groups of a host share, while it is cleaned.
#include <cstdio>
#include <random>
#include <sstream>

#include <fmt/format.h>

#include "cached_disk.hpp"
#include "keel/host.hpp"
#include "keelkv_cluster.hpp"
#include "key_counters.hpp"

namespace keel::test {
namespace {

constexpr std::uint64_t powered_groups = 12;
constexpr const char* host_variable = "KEEL_TEST_HOST";  // its directory
constexpr CallOptions powered_call{.timeout = patience};

Result<Host> open_powered_host(const std::filesystem::path& directory) {
  HostOptions options{.cluster = "power", .id = 1, .hosts = {{1, "127.0.0.1:1"}}, .directory = directory};
  options.listen = "127.0.0.1:0";
  options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
  options.election_timeout = std::chrono::milliseconds(150);
  options.heartbeat_interval = std::chrono::milliseconds(20);
  options.start = Start::new_cluster;
  options.log_levels = LogLevel::off;
  options.log_bytes = 0;
  options.segment_bytes = 128u << 10;
  options.threads = 2;
  return Host::open(options);
}

// Until its disk fails: adds to the counters of a few busy groups and many quiet ones, and prints each count that is acknowledged.
void count_until_failure(Host& host) {
  for (std::uint64_t id = 1; id <= powered_groups; ++id) {
    if (!host.create_group({.id = id, .voters = {1}}, powered_call).get()) return;
  }
  for (std::uint64_t round = 0;; ++round) {
    std::map<std::uint64_t, std::future<Result<Applied>>> calls;
    for (const std::uint64_t id : {std::uint64_t{1}, std::uint64_t{2}, 3 + round % (powered_groups - 2)}) {
      const auto group = host.group(id);
      if (!group) return;
      calls[id] = group->submit("a" + std::string(id <= 2 ? 5000 : 0, ' '), powered_call);
    }
    for (auto& [id, call] : calls) {
      const Result<Applied> applied = call.get();
      if (!applied) return;
      fmt::print("{} {}\n", id, applied->reply);
    }
    std::fflush(stdout);
  }
}

// With that variable, this program is the one whose disk fails.
class PoweredHost final : public testing::Environment {
  void SetUp() override {
    const char* const directory = std::getenv(host_variable);  // NOLINT(concurrency-mt-unsafe)
    if (directory == nullptr) return;
    auto host = open_powered_host(directory);
    host ? count_until_failure(*host) : fmt::print(stderr, "{}\n", host.error().message);
    std::fflush(stdout);
    std::_Exit(1);
  }
};
const testing::Environment* const powered_host = testing::AddGlobalTestEnvironment(new PoweredHost);

TEST(HostPower, CutsLoseNothingAcknowledged) {
  const TemporaryDirectory folder;
  const std::filesystem::path data = folder.path() / "data";
  CachedDisk disk(folder.path() / "disk", data);
  if (!disk.is_ready()) GTEST_SKIP() << "this process may not create disks";
  std::mt19937 random(power_seed());
  std::map<std::uint64_t, long> counts;
  std::size_t lost_sectors = 0;
  for (int cut = 0; cut < 2 * power_cuts(); ++cut) {
    SCOPED_TRACE(testing::Message() << "power cut " << cut << " of KEEL_SEED_BASE=" << power_seed());
    ChildProcess child({"env", fmt::format("{}={}", host_variable, (data / "host").string()),
                        std::filesystem::read_symlink("/proc/self/exe")});
    ASSERT_TRUE(child.out().wait_for([](std::string_view text) { return text.contains("\n2 "); }, in(patience)))
        << child.err().text();
    disk.cut_power_after(1 + random() % 8000, random);
    ASSERT_TRUE(child.wait(in(patience))) << "it did not notice that its disk fails";
    lost_sectors += disk.lost_sectors();
    child.out().wait_for([](std::string_view) { return false; }, in(patience));  // to its end
    ASSERT_TRUE(disk.restore_power());

    std::istringstream lines(child.out().text());
    for (std::string line; std::getline(lines, line);) {
      std::istringstream words(line);
      if (std::uint64_t id = 0; words >> id) words >> counts[id];
    }
    const auto host = open_powered_host(data / "host");
    ASSERT_TRUE(host) << host.error().message;
    for (std::uint64_t id = 1; id <= powered_groups; ++id) {
      const auto found = host->group(id)
                             .value()
                             .read<Counters>([](const Counters& all) { return all.get("a"); }, {.timeout = patience})
                             .get();
      ASSERT_TRUE(found) << found.error().message;
      ASSERT_GE(std::stol(*found), counts[id]) << "group " << id;
      ASSERT_LE(std::stol(*found), counts[id] + 1) << "group " << id;
      counts[id] = std::stol(*found);
    }
  }
  fmt::print("{} power cuts, {} written sectors lost, {} commands kept in the first group\n", 2 * power_cuts(),
             lost_sectors, counts[1]);
}

}  // namespace
}  // namespace keel::test
