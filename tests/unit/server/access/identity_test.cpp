// Names in certificates, password hashes, and the bytes of the access list.
#include "core/raft/access_list.hpp"
#include "runtime/tls/password.hpp"
#include "virtual_cluster.hpp"

namespace keel::test {
namespace {

tls::Identity identity_for(std::string_view map, std::vector<std::string> names) {
  net::Certificate certificate;
  certificate.names = std::move(names);
  return tls::IdentityMap::parse(map).value().of(certificate);
}

TEST(Identity, SurvivesACertificateWithAnyName) {
  const tls::Validity validity{real_wall_time(), 1h};
  const std::string cluster = "größe / 100%, \"x\"";
  const tls::KeyPair authority = tls::make_authority(cluster, validity).value();
  for (const tls::Identity& identity :
       {tls::Identity{.cluster = cluster, .node = NodeId(~0ULL)},
        tls::Identity{.cluster = cluster, .user = "zoë/../node/1,%00", .role = UserRole::write}}) {
    const auto read =
        tls::read_certificates(tls::issue(authority, identity, {"::1", "*.example.com"}, validity).value().certificate);
    EXPECT_EQ(tls::identity_in_uris(read.value().front()), identity);
    EXPECT_EQ(read->front().issued, validity.now);
  }
  EXPECT_FALSE(tls::issue(authority, {.cluster = "a", .node = NodeId(1)}, {"a,URI:keel://a/node/2"}, validity));
}

TEST(Identity, UrisThatAreUnclearNameNobody) {
  const std::vector<std::vector<std::string>> unclear = {{"uri:keel://a/node/1", "uri:keel://a/node/2"},
                                                         {"uri:keel://a/user/x", "uri:keel://a/node/1"},
                                                         {"uri:keel://a/user/x", "uri:keel://b/role/admin"},
                                                         {"uri:keel:///node/1"},
                                                         {"uri:keel://a/node/1/x"},
                                                         {"uri:keel://a/node/-1"},
                                                         {"uri:keel://a/user/%0"},
                                                         {"uri:keel://a/user/x%00y"},
                                                         {"uri:keel://a/role/admin"}};
  for (std::vector<std::string> names : unclear) {
    names.emplace_back("cn:1");
    EXPECT_TRUE(identity_for("node * cn:*", names).is_nobody()) << names[0];
  }
  EXPECT_EQ(identity_for("node * cn:*", {"uri:keel://a/user/1", "cn:1"}).node, nobody)
      << "a mapping makes no user a node";
}

TEST(Identity, AMappingNamesTheHoldersOfOtherCertificates) {
  const std::string map =
      "\xef\xbb\xbf# ours\r\nNode 1  DNS:Db1.example.com   # the first\r\n\r\nnode * dns:keel-*.example.com\n"
      "user alice ADMIN CN=Alice Smith\nuser * read email:*@example.com";
  EXPECT_EQ(identity_for(map, {"dns:other", "dns:db1.EXAMPLE.com"}).node, NodeId(1));
  EXPECT_EQ(identity_for(map, {"dns:keel-12.example.com"}).node, NodeId(12));
  EXPECT_EQ(identity_for(map, {"email:a@example.com", "cn:Alice Smith"}),
            (tls::Identity{.user = "alice", .role = UserRole::admin}));
  EXPECT_EQ(identity_for(map, {"email:bob@example.com"}), (tls::Identity{.user = "bob", .role = UserRole::read}));
  for (const char* name :
       {"cn:db1.example.com", "dns:keel-1.evil.example.com", "dns:keel-x.example.com", "dns:keel-.example.com",
        "dns:*.example.com", "email:a@evil@example.com", "email:@example.com", "cn:alice smith"})
    EXPECT_TRUE(identity_for(map, {name}).is_nobody()) << name;
  for (const char* line : {"peer 1 dns:a", "node 0 dns:a", "node 1", "node 1 host:a", "node * dns:a", "node 1 dns:*",
                           "user a dns:a", "user * read cn:**"})
    EXPECT_THAT(tls::IdentityMap::parse(std::string("\n") + line).error().message, testing::StartsWith("line 2: "))
        << line;
}

TEST(Identity, AnAddressOrHostMatchesInEverySpelling) {
  for (const std::string name :
       {"ip:fd00::7", "IP:[FD00::0007]", "ip:fd00:0:0:0:0:0:0:7", "ip:fd00::7%eth0", "ip:fd00::*", "ip:FD00:*",
        "IP Address:FD00:0::7", "dns:DB.example.", "email:Ann@EXAMPLE.com"}) {
    const std::string map = "user a read " + name;
    EXPECT_EQ(identity_for(map, {"ip:fd00:0:0:0:0:0:0:7", "dns:db.example", "email:Ann@example.com"}).user, "a")
        << name;
    EXPECT_EQ(identity_for(map, {"ip:fd01:0:0:0:0:0:0:7", "email:ann@example.com"}).user, "") << name;
  }
  EXPECT_EQ(identity_for("node * ip:::*", {"ip:0:0:0:0:0:0:0:3"}).node, NodeId(3));
  for (const std::string name : {"fd00::1::7", "fd00:7", "10.0.0.0/8", "10.0.0.300", "db.example"})
    EXPECT_FALSE(tls::IdentityMap::parse("node 1 ip:" + name)) << name;
}

TEST(Identity, AMappingMayBePastedOrSavedByAnyEditor) {
  for (const char* map :
       {"# ours\rnode 1 dns:a\ruser al read cn:Al B\r", "user\u00a0al\u00a0read cn:Al\u00a0B\u00a0# he",
        "node 1 dns:a\n\ufeffuser al read cn:\"Al B\""})
    EXPECT_EQ(identity_for(map, {"cn:Al B"}).user, "al") << map;
  EXPECT_THAT(tls::IdentityMap::parse("\r\n\rnode").error().message, testing::StartsWith("line 3: "));
}

TEST(Password, IsSaltedAndMatchesOnlyItself) {
  const std::string digest = tls::digest_of("abc");
  EXPECT_EQ(digest, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");  // FIPS 180-2
  const std::string hash = tls::hash_password(digest).value();
  EXPECT_NE(hash, tls::hash_password(digest).value());
  EXPECT_TRUE(tls::matches_hash(hash, digest));
  EXPECT_FALSE(tls::matches_hash(hash, tls::digest_of("abd")));
  for (const char* bad : {"", "$scrypt$", "$scrypt$ln=60,r=8,p=2$00$00", "$scrypt$ln=1,r=1,p=1$00$"})
    EXPECT_FALSE(tls::matches_hash(bad, digest)) << bad;
  // RFC 7914, section 12, so that stored hashes keep their meaning.
  EXPECT_TRUE(tls::matches_hash(
      "$scrypt$ln=14,r=8,p=1$SodiumChloride$7023bdcb3afd7348461c06cd81fd38ebfda8fbba904f8e3ea9b543f6545da1f2",
      "pleaseletmein"));
}

TEST(AccessListBytes, AreAsDocumentedAndOnlyFromLevelTwo) {
  Configuration configuration{.members = {{.id = NodeId(1)}}, .format_level = 2, .changed_at = Index(3)};
  const std::size_t without = encode(configuration).size();
  configuration.access = {.users = {{"al", UserRole::write, true, {"h"}, "r"}},
                          .revoked = {{.node = NodeId(2), .issued_until = WallTime(5ms), .removed_at = Index(7)}},
                          .requires_tls = true};
  const Payload bytes = encode(configuration);
  EXPECT_EQ(bytes.bytes()[0], std::byte{6});
  std::string hex;
  for (const std::byte byte : bytes.bytes().subspan(without))
    hex += fmt::format("{:02x}", std::to_integer<int>(byte));
  EXPECT_EQ(hex,
            "01010002616c0201010168010000007201000200000000000000000500000000000000"
            "0700000000000000");
  EXPECT_TRUE(decode_configuration(bytes.bytes()) == configuration);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(decode_configuration(bytes.bytes().first(size))) << size;
  configuration.format_level = 1;
  configuration.changed_at = {};
  EXPECT_FALSE(validate(configuration));
}

TEST(Revocations, AnEarlierHolderOfAnIdStaysOutWhileALaterOneLeaves) {
  AccessList access;
  revoke_leaving(access, {.id = NodeId(3)}, WallTime(100ms), Index(10));
  revoke_leaving(access, {.id = NodeId(3), .added = Index(20)}, WallTime(200ms), Index(30));
  EXPECT_TRUE(access.revoked ==
              (std::vector<Revocation>{{.node = NodeId(3), .issued_until = WallTime(100ms)},
                                       {.node = NodeId(3), .issued_until = WallTime(200ms), .removed_at = Index(30)}}));
}

}  // namespace
}  // namespace keel::test
