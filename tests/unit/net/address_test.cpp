#include "net/address.hpp"

#include <gtest/gtest.h>

namespace keel::net {
namespace {

TEST(Address, ParsesWhatItPrints) {
  EXPECT_EQ(Address::parse("node-1:7101"), (Address{"node-1", 7101}));
  EXPECT_EQ(Address::parse("[fe80::1%eth0]:0"), (Address{"fe80::1%eth0", 0}));
  for (const char* text : {"node-1:7101", "10.0.0.1:65535", "[::1]:0"})
    EXPECT_EQ(Address::parse(text).value().text(), text);
}

TEST(Address, RefusesTextWithoutHostOrPort) {
  for (const char* text :
       {"", "7101", "host", "host:", ":7101", "host:65536", "host:-1", "host:1x", "::1:7101", "[]:1"}) {
    const auto address = Address::parse(text);
    ASSERT_FALSE(address) << text;
    EXPECT_EQ(address.error().code, ErrorCode::invalid);
  }
}

TEST(Address, KnowsNumericAndLoopbackHosts) {
  for (const char* host : {"127.0.0.1", "127.1.2.3", "::1", "::ffff:127.0.0.1"})
    EXPECT_TRUE(Address{host}.is_numeric() && Address{host}.is_loopback()) << host;
  for (const char* host : {"10.0.0.1", "0.0.0.0", "::", "::ffff:10.0.0.1", "::127.0.0.1", "fe80::1%eth0"})
    EXPECT_TRUE(Address{host}.is_numeric() && !Address{host}.is_loopback()) << host;
  for (const char* host : {"", "localhost", "127.0.0.1.example", "127.1", "127.0.0.1%x"})
    EXPECT_FALSE(Address{host}.is_numeric() || Address{host}.is_loopback()) << host;
}

}  // namespace
}  // namespace keel::net
