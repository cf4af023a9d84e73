#include "keelctl/cert_values.hpp"

#include <gmock/gmock.h>

#include "keelctl/tls_state.hpp"

namespace keelctl {
namespace {

using std::chrono::days;
using testing::ElementsAre;

TEST(CertValues, ALifetimeIsInDaysUnlessItHasAUnit) {
  for (const char* text : {"730", " 730d", "730 Days", "2y", "2 years", "17520h"})
    EXPECT_EQ(parse_lifetime(text), days(730)) << text;
  EXPECT_EQ(parse_lifetime("90min"), std::chrono::minutes(90));
  for (const char* text : {"", "0", "-1", "y", "6m", "101y", "5ms", "soon", "99999999999999999999", "106751y"})
    EXPECT_FALSE(parse_lifetime(text)) << text;
}

TEST(CertValues, HostsLoseSchemesBracketsPortsAndRepetitions) {
  EXPECT_THAT(
      parse_hosts("https://DB1.example.:9101/, db1.example\n[fd00::1]:7 [fd00::2];fe80::3%eth0,*.kv,[::1]").value(),
      ElementsAre("db1.example", "fd00::1", "fd00::2", "fe80::3", "*.kv", "::1", "localhost", "127.0.0.1"));
  for (const char* text : {"0.0.0.0:6379", "[::]", "a:b", "10.0.0.010", "10.0.0.0/8", "[a", ":1"})
    EXPECT_FALSE(parse_hosts(text)) << text;
}

TEST(CertValues, HostsOfACertificateAreAsPeopleWriteThem) {
  keel::net::Certificate certificate;
  certificate.names = {"uri:keel://a",      "dns:a", "ip:10.0.0.1", "ip:0:0:0:0:0:0:0:1", "ip:1:0:0:2:0:0:0:0",
                       "ip:1:0:3:4:5:6:7:8"};
  EXPECT_THAT(hosts_of(certificate), ElementsAre("a", "10.0.0.1", "::1", "1:0:0:2::", "1:0:3:4:5:6:7:8"));
}

TEST(TlsState, ANodeIsReadyOnlyIfAllItsConnectionsAreEncrypted) {
  keel::NodeReport node;
  node.id = 1;
  node.members.resize(2);
  node.members[0].id = 1;
  node.members[1].id = 2;
  EXPECT_THAT(why_not_all_tls(node).value(), testing::HasSubstr("node 1 has no TLS"));
  node.tls = "optional";
  EXPECT_THAT(why_not_all_tls(node).value(), testing::HasSubstr("not connected to node 2"));
  node.members[1].connected = true;
  node.members[1].encrypted = false;
  EXPECT_THAT(why_not_all_tls(node).value(), testing::HasSubstr("plain text with node 2"));
  node.members[1].encrypted = true;
  EXPECT_EQ(why_not_all_tls(node), std::nullopt);
}

}  // namespace
}  // namespace keelctl
