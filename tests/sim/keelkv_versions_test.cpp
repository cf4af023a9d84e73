// What a cluster offers while one of its members has an earlier version of the state machine.
#include "keelkv_servers.hpp"

namespace keelkv {
namespace {

TEST(KeelkvVersions, AMemberWithoutLuaKeepsOnlyScriptsFromTheCluster) {
  VirtualKeelkv cluster(1, 2, 5s, first_version_with_scripts - 1);
  auto client = cluster.connect(0);
  EXPECT_EQ(client("XADD s 1 f v\r\nRPUSH q a\r\nPUBLISH c m\r\nSORT q ALPHA"), "1-0 :1 :0 *1 a");
  EXPECT_EQ(client("BLPOP q 0"), "*2 q a");
  for (const std::string_view command : {"EVAL return 0", "SCRIPT LOAD return", "MULTI\r\nEVAL return 0\r\nEXEC"})
    EXPECT_THAT(client(command), testing::HasSubstr("version 3")) << command;
}

TEST(KeelkvVersions, RestoreWaitsForAllMembersAndDumpDoesNot) {
  VirtualKeelkv cluster(1, 2, 5s, 3);
  auto client = cluster.connect(0);
  EXPECT_EQ(client("SET a value"), "+OK");
  EXPECT_THAT(client("DUMP a"), testing::HasSubstr("value"));
  for (const std::string_view command : {"RESTORE b 0 x", "MULTI\r\nDUMP a\r\nEXEC"})
    EXPECT_THAT(client(command), testing::HasSubstr("version 4")) << command;
}

TEST(KeelkvVersions, APipelineThatArrivesBeforeTheVersionHasRisenWaits) {
  VirtualKeelkv cluster(1, VirtualKeelkv::nodes, {});
  auto plain = cluster.connect(0);
  auto queued = cluster.connect(1);
  plain.send("SET a 1\r\nXADD s 1 f v\r\nXADD s 2 f v\r\nINCR a");
  queued.send("SET b 1\r\nMULTI\r\nXADD t 1 f v\r\nEXEC\r\nINCR b");
  EXPECT_EQ(plain.after(5s), "+OK 1-0 2-0 :2");
  EXPECT_EQ(queued.take(), "+OK +OK +QUEUED *1 1-0 :2");
}

}  // namespace
}  // namespace keelkv
