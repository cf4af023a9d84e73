// Numbered databases on a whole cluster, and what a connection may do after a refused SELECT.
#include <string>
#include <string_view>

#include "keelkv_blocking.hpp"

namespace keelkv {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

// `writer_` stays in database 0.
class KeelkvDatabases : public KeelkvBlocking {
 protected:
  Client in_database(DatabaseNumber number) {
    Client client = connect(follower_);
    EXPECT_EQ(client(fmt::format("SELECT {}", number)), "+OK");
    return client;
  }

  const std::string unclear_ = fmt::format("-{}", DatabaseChoice::unclear_error);
};

TEST_F(KeelkvDatabases, KeepTheirKeysApart) {
  Client client = in_database(15);
  writer_("MSET k zero w_a 9 only-zero x");
  EXPECT_EQ(client("SET k last\r\nSET w_a 1\r\nRPUSH l a\r\nSELECT 1\r\nSET k one\r\nINCR n\r\nGET k\r\nSELECT 15"),
            "+OK +OK :1 +OK +OK :1 one +OK");
  EXPECT_EQ(client("GET k\r\nDBSIZE\r\nKEYS *k*\r\nSCAN 0 MATCH o*\r\nSORT l BY nosort GET w_*"),
            "last :3 *1 k *2 0 *0 *1 1");
  EXPECT_THAT(client("KEEL GET k"), EndsWith(" last"));
  EXPECT_THAT(client("CLIENT INFO"), HasSubstr(" db=15 "));
  EXPECT_EQ(client("CONFIG GET databases"), "*2 databases 16");
  EXPECT_THAT(client("INFO keyspace"),
              HasSubstr("db0:keys=3,expires=0,avg_ttl=0 db1:keys=2,expires=0,avg_ttl=0 db15:keys=3,"));
  EXPECT_EQ(client("FLUSHDB\r\nRANDOMKEY\r\nRESET\r\nGET k"), "+OK $-1 +RESET zero");
  EXPECT_EQ(client("FLUSHALL\r\nSELECT 1\r\nDBSIZE"), "+OK +OK :0");
  EXPECT_EQ(server(follower_).machine().store().memory(), 0u);
}

TEST_F(KeelkvDatabases, CopyMoveAndExpireKeys) {
  Client client = in_database(1);
  writer_("SET k v PX 5000\r\nSET taken zero");
  client("SET taken one");
  EXPECT_EQ(writer_("COPY k k DB 2\r\nMOVE k 1\r\nMOVE k 1\r\nMOVE taken 1\r\nEXISTS k taken"), ":1 :1 :0 :0 :1");
  EXPECT_EQ(writer_("MOVE taken 0\r\nMOVE taken 16"),
            "-ERR source and destination objects are the same -ERR DB index is out of range");
  EXPECT_EQ(client("MGET k taken"), "*2 v one");
  run_for(5s);
  EXPECT_EQ(client("DBSIZE\r\nGET k"), ":1 $-1");
  EXPECT_EQ(server(leader_).machine().store().total_keys(), 2u);
}

TEST_F(KeelkvDatabases, ATransactionsSelectLastsAndAScriptsDoesNot) {
  Client client = in_database(1);
  EXPECT_EQ(client("MULTI\r\nSET k 1\r\nSELECT 2\r\nSET k 2\r\nGET k\r\nEXEC\r\nAPPEND k x"),
            "+OK +QUEUED +QUEUED +QUEUED +QUEUED *4 +OK +OK +OK 2 :2");
  const std::string script = R"x(EVAL "redis.call('select', 1) return redis.call('get', 'k')" 0)x";
  EXPECT_EQ(client(script + "\r\nGET k"), "1 2x");
  EXPECT_THAT(client("MULTI\r\n" + script + "\r\nGET k\r\nEXEC"), EndsWith("*2 1 2x"));
  EXPECT_EQ(client("MULTI\r\nSELECT 3\r\nDISCARD\r\nGET k"), "+OK +QUEUED +OK 2x");
  for (std::size_t node = 0; node < nodes; ++node)
    EXPECT_EQ(connect(node)("SELECT 2\r\nGET k"), "+OK 2x");
}

TEST_F(KeelkvDatabases, WatchRemembersTheDatabaseOfEachKey) {
  const auto exec_after = [&](std::string_view change) {
    Client client = in_database(1);
    client("SET a v\r\nWATCH a\r\nSELECT 2\r\nWATCH b\r\nSELECT 0");
    connect(leader_)(change);
    return client("MULTI\r\nEXEC");
  };
  EXPECT_EQ(exec_after("MSET a v b v\r\nDEL a b\r\nSELECT 2\r\nSET a v\r\nFLUSHDB"), "+OK *0");
  EXPECT_EQ(exec_after("SELECT 1\r\nSET a w"), "+OK *-1");
  EXPECT_EQ(exec_after("SELECT 1\r\nFLUSHDB"), "+OK *-1");
  EXPECT_EQ(exec_after("SELECT 2\r\nSET b v\r\nFLUSHDB"), "+OK *-1");
}

TEST_F(KeelkvDatabases, WaitersAreServedFromTheirOwn) {
  Client pusher = in_database(1);
  Client in_zero = blocked(follower_, "BLPOP q 0");
  Client in_one = in_database(1);
  Client reader = in_database(1);
  writer_("XADD s 9 f v");
  EXPECT_EQ(in_one("BLPOP q 0"), "");
  EXPECT_EQ(reader("XREAD BLOCK 0 STREAMS s $"), "");
  pusher("RPUSH q a\r\nXADD s 1 f v");
  EXPECT_EQ(in_one.take(), "*2 q a");
  EXPECT_THAT(reader.take(), HasSubstr("1-0"));
  EXPECT_EQ(in_zero.take(), "");
}

TEST_F(KeelkvDatabases, AnElementIsPutBackIntoItsOwn) {
  Client client = in_database(1);
  client("BLPOP q 0");
  writer_("SELECT 1");
  push_and_hold_pop("RPUSH q a");
  client.close();
  run_for(10ms);
  heal();
  run_for(200ms);
  EXPECT_EQ(server(follower_).attempts().returns(), 1u);
  EXPECT_EQ(writer_("LLEN q\r\nSELECT 0\r\nLLEN q"), ":1 +OK :0");
}

TEST_F(KeelkvDatabases, ARefusedSelectStopsCommandsOnData) {
  writer_("SET k zero\r\nACL SETUSER app on nopass ~* &* +@all -select");
  for (const std::string_view refused :
       {"SELECT 16", "SELECT -1", "SELECT x", "SELECT", "SELECT 1 2", "AUTH app x\r\nSELECT 1\r\nAUTH default x",
        "SUBSCRIBE c\r\nSELECT 1\r\nUNSUBSCRIBE", "MULTI\r\nSELECT 16\r\nFLUSHDB\r\nEXEC",
        "MULTI\r\nSELECT 1\r\nNOSUCH\r\nEXEC", "MULTI\r\nSELECT 1\r\nEXEC now",
        "WATCH w\r\nINCR w\r\nMULTI\r\nSELECT 1\r\nEXEC"}) {
    SCOPED_TRACE(refused);
    Client client = connect(follower_);
    EXPECT_THAT(client(fmt::format("{}\r\nFLUSHDB", refused)), EndsWith(unclear_));
    EXPECT_EQ(client("GET k\r\nWATCH k\r\nKEEL GET k\r\nBLPOP q 0\r\nEVAL return 0\r\nPUBLISH c m\r\nPING"),
              fmt::format("{0} {0} {0} {0} {0} :0 +PONG", unclear_));
    EXPECT_THAT(client("MULTI\r\nDEL k\r\nEXEC"), HasSubstr("-EXECABORT"));
    EXPECT_EQ(client("SELECT 0\r\nGET k"), "+OK zero");
  }
}

TEST_F(KeelkvDatabases, ASelectBeforeTheClientHasSignedInCountsAsRefused) {
  server(follower_).settings().password = "secret";
  server(follower_).settings_changed();
  EXPECT_THAT(connect(follower_)("SELECT 1\r\nAUTH secret\r\nFLUSHDB"), EndsWith("+OK " + unclear_));
  EXPECT_THAT(connect(follower_)("SELECT 0\r\nAUTH secret\r\nFLUSHDB"), EndsWith("+OK +OK"));
}

TEST_F(KeelkvDatabases, ARefusalEndsWithResetOrATransactionThatSelects) {
  EXPECT_THAT(writer_("SELECT 16\r\nRESET\r\nINCR n"), EndsWith("+RESET :1"));
  EXPECT_THAT(writer_("SELECT 16\r\nMULTI\r\nPING\r\nEXEC\r\nINCR n"), EndsWith("+PONG " + unclear_));
  EXPECT_THAT(writer_("MULTI\r\nSELECT 1\r\nINCR n\r\nEXEC\r\nINCR n"), EndsWith("*2 +OK :1 :2"));
}

TEST_F(KeelkvDatabases, AScriptThatIgnoresARefusedSelectIsStoppedToo) {
  EXPECT_THAT(writer_(R"x(EVAL "redis.pcall('select', 16) return redis.pcall('flushdb')" 0)x"), StartsWith(unclear_));
  EXPECT_EQ(writer_("INCR n"), ":1");
}

TEST_F(KeelkvDatabases, NoClientIsRedirectedOutOfItsDatabase) {
  Client earlier = in_database(1);
  server(follower_).settings().on_follower = OnFollower::moved;
  EXPECT_EQ(earlier("INCR n"), ":1");
  EXPECT_EQ(connect(follower_)("SELECT 0\r\nSELECT 1\r\nINCR n"),
            "+OK -ERR SELECT is not allowed in cluster mode " + unclear_);
}

TEST(KeelkvDatabaseVersions, OtherDatabasesRefuseWritesUntilEveryMemberHasThem) {
  VirtualKeelkv cluster(1, 2, 5s, first_version_with_databases - 1);
  auto client = cluster.connect(0);
  EXPECT_EQ(client("SET k v\r\nSELECT 1\r\nGET k\r\nPUBLISH c m"), "+OK +OK $-1 :0");
  for (const std::string_view command : {"FLUSHDB", "MULTI\r\nDEL k\r\nEXEC", "SELECT 0\r\nCOPY k k DB 1", "MOVE k 1",
                                         "MULTI\r\nSELECT 1\r\nFLUSHDB\r\nEXEC"})
    EXPECT_THAT(client(command), HasSubstr("version 4")) << command;
  EXPECT_EQ(client("SELECT 0\r\nGET k"), "+OK v");
}

}  // namespace
}  // namespace keelkv
