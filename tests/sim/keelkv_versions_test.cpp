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

}  // namespace
}  // namespace keelkv
