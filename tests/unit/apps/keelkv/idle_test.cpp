// Idle clients.
#include <gtest/gtest.h>

#include "server_fixture.hpp"

namespace keelkv {
namespace {

TEST_F(KvServerTest, IdleClientsAreClosedAndThoseWhoWaitForAnAnswerAreNot) {
  const auto waiting = connect();
  waiting->send("INCR n\r\n");
  await_writes(1);
  const auto idle = connect();
  settings_.timeout = 1;
  server_->settings_changed();
  EXPECT_TRUE(idle->is_closed());
  EXPECT_EQ(server_->counters().closed_for_idleness, 1u);
  EXPECT_EQ(server_->connections().size(), 1u);
  replica_.apply();
  waiting->expect(":1\r\n");
}

TEST_F(KvServerTest, IdlenessIsWatchedFromWhenItIsAskedFor) {
  const auto client = connect();
  client->send("CONFIG SET timeout 1\r\nCONFIG GET timeout\r\n");
  client->expect("+OK\r\n*2\r\n$7\r\ntimeout\r\n$1\r\n1\r\n");
  EXPECT_TRUE(client->is_closed());
}

// A client that does not read its replies counts as idle.
TEST_F(KvServerTest, AClientThatStopsReadingIsIdle) {
  const auto client = connect();
  ask_without_reading(*client);
  settings_.timeout = 1;
  server_->settings_changed();
  EXPECT_TRUE(run_until([&] { return server_->connections().empty(); }));
  EXPECT_EQ(server_->counters().closed_for_idleness, 1u);
}

}  // namespace
}  // namespace keelkv
