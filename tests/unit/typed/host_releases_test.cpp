// Releases of a typed machine on a host with real threads and a real disk.
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>

#include <gmock/gmock.h>

#include "keel/host.hpp"
#include "keel/typed/caller.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"
#include "typed_shop.hpp"

namespace keel::test {
namespace {

class HostReleases : public testing::Test {
 protected:
  void TearDown() override { ::unsetenv("KEEL_ACCEPT_RESULTS"); }

  // The second release opens each shop with a hat, so it would answer an earlier `Take` differently.
  Result<Host> open(bool has_hat, std::optional<Duration> closing_time = {}) {
    const auto make = [has_hat](const GroupInfo& /*group*/) {
      Shop<2> shop;
      if (has_hat) shop.execute(Stock<2>{{{"hat"}, {"cap"}}});
      return std::make_unique<ShopMachine>(std::move(shop));
    };
    return Host::open({.cluster = "shops",
                       .id = 1,
                       .hosts = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                       .directory = folder_.path(),
                       .make_machine = make,
                       .log_levels = LogLevel::off,
                       .threads = 2,
                       .closing_snapshot_time = closing_time,
                       .release = has_hat ? "second" : "first"});
  }
  void run_first_release(std::optional<Duration> closing_time) {
    Host host = open(false, closing_time).value();
    ASSERT_TRUE(host.create_group({.id = 7, .voters = {1}}, patient).get());
    for (int count = 0; count < 2; ++count)  // the second follows the record of the first
      ASSERT_FALSE(typed<ShopMachine>(host.group(7).value()).submit(Take{"hat"}, patient).get().value());
  }
  std::string count_with_second_release() {
    Host host = open(true).value();
    const auto count = typed<ShopMachine>(host.group(7).value()).read(Count{}, {.timeout = patient.timeout}).get();
    return count ? std::to_string(*count) : count.error().message;
  }

  static constexpr CallOptions patient{.timeout = std::chrono::minutes(1)};
  TemporaryDirectory folder_;
  ReservedPort port_;
};

TEST_F(HostReleases, ClosingKeepsThePast) {
  run_first_release(std::nullopt);
  EXPECT_EQ(count_with_second_release(), "0");
}

TEST_F(HostReleases, AReplayThatDiffersServesOnlyOnceItIsAccepted) {
  run_first_release(Duration());
  const std::string advice = count_with_second_release();
  ASSERT_THAT(advice, testing::HasSubstr("KEEL_ACCEPT_RESULTS="));
  ::setenv("KEEL_ACCEPT_RESULTS", "yes", 1);
  EXPECT_FALSE(open(true));
  ::setenv("KEEL_ACCEPT_RESULTS", std::to_string(std::stoull(advice.substr(advice.find('=') + 1))).c_str(), 1);
  EXPECT_EQ(count_with_second_release(), "1");
  EXPECT_EQ(count_with_second_release(), "1");
}

}  // namespace
}  // namespace keel::test
