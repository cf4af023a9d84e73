#include "runtime/net/address.hpp"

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

TEST(Address, MayBeTypedAsAUrlWhereThePortSpeaksThatProtocol) {
  for (const char* text : {"node-1:9101", " node-1:09101\r", "http://node-1:9101", "HTTP://node-1:9101/"})
    EXPECT_EQ(Address::parse_typed(text, "http"), (Address{"node-1", 9101})) << text;
  EXPECT_EQ(Address::parse_typed("http://[::1]:9101", "http"), (Address{"::1", 9101}));
  EXPECT_EQ(Address::parse_typed("http://a:1").error().message,
            "invalid address 'http://a:1': expected HOST:PORT, without http://");
  for (const char* text : {"https://a:1", "redis://a:1", "http://a", "http://a:1/status", "a:1 b:2", "a\x1b:1", "a :1"})
    EXPECT_FALSE(Address::parse_typed(text, "http")) << text;
  EXPECT_FALSE(Address::parse_typed(std::string(256, 'a') + ":1"));
}

TEST(Address, ATypedOneIsNeverReadAsOctal) {
  for (const char* text : {"10.0.0.010:1", "010.0.0.1:1", "10.0.0.08:1"})
    EXPECT_FALSE(Address::parse_typed(text)) << text;
  for (const char* text : {"10.0.0.100:1", "127.000.000.001:1", "0.0.0.0:1", "010.example:1"})
    EXPECT_EQ(Address::parse_typed(text).value().text(), text);
}

}  // namespace
}  // namespace keel::net
