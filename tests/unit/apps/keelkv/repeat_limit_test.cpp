#include "keelkv/server/repeat_limit.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace keelkv {
namespace {

using namespace std::chrono_literals;

TEST(RepeatLimit, LetsFiveOfAKindPassInTenSecondsAndCountsTheOthers) {
  RepeatLimit limit;
  const Instant begin{1h};
  const auto pass = [&](int client, Instant now) {
    return limit.pass(fmt::format("client {} at 10.0.0.{}:{}: closed", client, client, 6000 + client), now);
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
  RepeatLimit limit;
  for (const char* address : {"fe80::1", "fe80::a", "2001:db8::b", "fe80::c1", "fe80::d"})
    EXPECT_TRUE(limit.pass(fmt::format("[{}]:7101 is unknown", address), Instant{}));
  EXPECT_FALSE(limit.pass("[fe80::ff]:7101 is unknown", Instant{}));
}

}  // namespace
}  // namespace keelkv
