// A connection repeats the writes that an election has voided, unless that would change their order.
#include <gmock/gmock.h>

#include "keelkv/server/outcome.hpp"
#include "server_fixture.hpp"

namespace keelkv {
namespace {

class VoidWrites : public KvServerTest {
 protected:
  static std::string reply_to(const Error& error) { return "-" + write_failure(error) + "\r\n"; }

  const Error discarded_{ErrorCode::discarded, "discarded"};
};

TEST_F(VoidWrites, AreRepeatedOnlyAfterTheLastThatMayHaveTakenEffect) {
  const auto client = connect();
  const Error unknown{ErrorCode::timed_out, "late"};
  for (const bool is_applied : {true, false}) {
    client->send("DEL k\r\nSET k 1\r\nINCR k\r\nINCRBY k 10\r\n");
    await_writes(4);
    replica_.refuse(discarded_, 3);
    replica_.refuse(discarded_, 0);
    replica_.refuse(discarded_, 1);
    EXPECT_TRUE(replica_.reads.empty());
    is_applied ? replica_.apply() : replica_.refuse(unknown);
    replica_.confirm();
    ASSERT_EQ(replica_.writes.size(), 2u);
    replica_.apply_all();
    client->expect(reply_to(discarded_) + (is_applied ? "+OK\r\n:2\r\n:12\r\n" : reply_to(unknown) + ":13\r\n:23\r\n"));
  }
}

TEST_F(VoidWrites, AreNotOvertakenByANewWrite) {
  for (const bool has_new_term : {true, false}) {
    const auto client = connect();
    client->send("SET k 1\r\n");
    await_writes(1);
    has_new_term ? void(replica_.state.raft.term = Term(7)) : replica_.refuse(discarded_);
    client->send("INCR k\r\n");
    client->expect_nothing();
    if (has_new_term) replica_.refuse(discarded_);
    ASSERT_TRUE(replica_.writes.empty());
    replica_.confirm();
    replica_.apply();
    await_writes(1);
    replica_.apply();
    client->expect("+OK\r\n:2\r\n");
  }
}

}  // namespace
}  // namespace keelkv
