#include "core/base/repeat_limit.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace keel {
namespace {

using namespace std::chrono_literals;

TEST(RepeatLimit, LetsFiveOfAKindPassInTenSecondsAndCountsTheOthers) {
  RepeatLimit limit(5);
  const Instant begin{1h};
  const auto pass = [&](int client, Instant now) {
    return limit.pass(without_numbers(fmt::format("client {} at 10.0.0.{}:{}: closed", client, client, 6000 + client)),
                      now);
  };
  for (int client = 0; client < 5; ++client)
    EXPECT_EQ(pass(client, begin), 0u);
  for (int client = 5; client < 100; ++client)
    EXPECT_FALSE(pass(client, begin + 9s));
  EXPECT_EQ(limit.pass("another line", begin + 9s), 0u);
  EXPECT_EQ(pass(100, begin + 10s), 95u);
  EXPECT_EQ(pass(101, begin + 10s), 0u);
}

TEST(RepeatLimit, TakesLinesWithOtherIpv6AddressesForOneKind) {
  RepeatLimit limit(5);
  for (const char* address : {"fe80::1", "fe80::a", "2001:db8::b", "fe80::c1", "fe80::d"})
    EXPECT_TRUE(limit.pass(without_numbers(fmt::format("[{}]:7101 is unknown", address)), Instant{}));
  EXPECT_FALSE(limit.pass(without_numbers("[fe80::ff]:7101 is unknown"), Instant{}));
}

}  // namespace
}  // namespace keel
