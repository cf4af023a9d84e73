// BGSAVE, SAVE, LASTSAVE, and what INFO tells about snapshots.
#include <gmock/gmock.h>

#include "server_fixture.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;

class Persistence : public KvServerTest {
 protected:
  void await_save() {
    ASSERT_TRUE(run_until([&] { return !replica_.saves_asked.empty(); }));
  }
  void end_save(Result<Index> result) {
    auto done = std::move(replica_.saves_asked.front());
    replica_.saves_asked.pop_front();
    done(std::move(result));
  }
};

TEST_F(Persistence, BgsaveStartsASnapshot) {
  const auto client = connect();
  client->send("BGSAVE\r\n");
  client->expect("+Background saving started\r\n");
  ASSERT_EQ(replica_.saves_asked.size(), 1u);
  replica_.state.saving_snapshot = true;
  client->send("BGSAVE\r\nBGSAVE SCHEDULE\r\nBGSAVE NOW\r\n");
  for (int i = 0; i < 2; ++i)
    client->expect("-ERR Background save already in progress\r\n");
  client->expect("-ERR syntax error\r\n");
  EXPECT_EQ(replica_.saves_asked.size(), 1u);
  end_save(fail(ErrorCode::io, "no"));
}

TEST_F(Persistence, SaveIsAnsweredWhenTheSnapshotIsOnDisk) {
  const auto client = connect();
  client->send("SAVE\r\nPING\r\n");
  await_save();
  client->expect_nothing();
  end_save(Index(5));
  client->expect("+OK\r\n+PONG\r\n");
  client->send("SAVE\r\n");
  await_save();
  end_save(fail(ErrorCode::overloaded, "the disk is full"));
  client->expect("-ERR no snapshot was saved: the disk is full\r\n");
}

TEST_F(Persistence, SaveWaitsForASaveThatTheNodeHasBegun) {
  replica_.state.saving_snapshot = true;
  const auto client = connect();
  client->send("SAVE\r\n");
  ASSERT_NO_FATAL_FAILURE(await_save());
  end_save(Index(5));
  client->expect("+OK\r\n");
}

TEST_F(Persistence, AClientThatLeavesDuringSaveIsForgotten) {
  auto client = connect();
  client->send("SAVE\r\n");
  await_save();
  client.reset();
  serve_another();
  end_save(Index(5));
  serve_another();
}

TEST_F(Persistence, LastsaveAndInfoTellWhatWasSaved) {
  const auto client = connect();
  replica_.saved = {.count = 3, .last = WallTime(std::chrono::milliseconds(1'700'000'000'900)), .last_failed = true};
  replica_.state.raft.applied = Index(120);
  replica_.state.snapshot = Index(100);
  replica_.state.snapshot_bytes = 4096;
  client->send("LASTSAVE\r\nINFO persistence\r\n");
  client->expect(":1700000000\r\n");
  const std::string info = client->receive_text();
  for (const char* const line : {"loading:0\r\n", "rdb_changes_since_last_save:20\r\n", "rdb_bgsave_in_progress:0\r\n",
                                 "rdb_last_save_time:1700000000\r\n", "rdb_last_bgsave_status:err\r\n",
                                 "rdb_saves:3\r\n", "snapshot_index:100\r\n", "snapshot_bytes:4096\r\n"})
    EXPECT_THAT(info, HasSubstr(line));
}

class Backup : public Persistence {
 protected:
  Backup() {
    const auto genesis = std::make_shared<const Genesis>(make_genesis("orders", {{.id = NodeId(1), .address = "a:1"}}));
    const auto members = std::make_shared<const Configuration>(genesis->configuration);
    replica_.state.raft.id = NodeId(1);
    replica_.stored = {{.base = {{Term(3), Index(9)}, WallTime(std::chrono::milliseconds(5)), genesis, members},
                        .bytes = 4,
                        .checksum = 0xab}};
  }
};

// A write that was acknowledged by any node before the backup began is in it.
TEST_F(Backup, BeginsWithAConfirmedReadAndASnapshot) {
  const auto client = connect();
  client->send("KEEL BACKUP\r\n");
  await_reads(1);
  EXPECT_TRUE(replica_.saves_asked.empty());
  replica_.confirm();
  await_save();
  end_save(Index(9));
  client->expect("*16\r\n$4\r\nnode\r\n:1\r\n$5\r\nindex\r\n:9\r\n$4\r\nterm\r\n:3\r\n$7\r\ntime-ms\r\n:5\r\n");
  client->expect("$5\r\nbytes\r\n:4\r\n$8\r\nchecksum\r\n$16\r\n00000000000000ab\r\n$7\r\ngenesis\r\n");
}

TEST_F(Backup, NeedsNoLeaderIfItIsLocal) {
  const auto client = connect();
  client->send("KEEL BACKUP LOCAL\r\n");
  await_save();
  end_save(fail(ErrorCode::overloaded, "the disk is full"));
  client->expect("-ERR no snapshot was saved: the disk is full\r\n");
  client->send("KEEL BACKUP\r\n");
  await_reads(1);
  replica_.end_read(fail(ErrorCode::no_leader, "none"));
  client->expect("-CLUSTERDOWN ");
}

TEST_F(Backup, IsReadPieceByPiece) {
  settings_.max_client_output = 1000;
  const auto client = connect();
  client->send("KEEL BACKUP-PART 9 2\r\n");
  ASSERT_TRUE(run_until([&] { return !replica_.snapshot_reads.empty(); }));
  auto read = std::move(replica_.snapshot_reads.front());
  EXPECT_EQ(read.index, Index(9));
  EXPECT_EQ(read.offset, 2u);
  EXPECT_EQ(read.max_bytes, 500u) << "a longer reply would close the connection";
  read.done(std::vector<std::byte>{std::byte{'a'}, std::byte{'\n'}});
  client->expect("$2\r\na\n\r\n");
  client->send("KEEL BACKUP-PART 9 0\r\n");
  ASSERT_TRUE(run_until([&] { return replica_.snapshot_reads.size() == 2; }));
  replica_.snapshot_reads.back().done(fail(ErrorCode::not_found, "gone"));
  client->expect("-NOSNAPSHOT newer snapshots have replaced this one; begin again\r\n");
  client->send("KEEL BACKUP-PART x 0\r\nKEEL BACKUP NOW\r\n");
  client->expect("-ERR value is not an integer or out of range\r\n-ERR syntax error\r\n");
}

// Never answers.
class SilentSource final : public SnapshotSource {
 public:
  void read(std::size_t, Completion<std::vector<std::byte>>) override {}
};

TEST_F(Persistence, NothingIsReadWhileASnapshotIsLoaded) {
  const auto client = connect();
  client->send("GET k\r\n");
  await_reads(1);
  machine_.restore(std::make_unique<SilentSource>(), Index(100), [](const Result<void>&) {});
  replica_.confirm();
  client->expect("-LOADING this node is loading a snapshot; nothing was done, try again later or use another node\r\n");
  client->send("KEEL GET k\r\nINFO persistence\r\n");
  client->expect("-LOADING this node is loading a snapshot\r\n");
  EXPECT_THAT(client->receive_text(), HasSubstr("loading:1\r\n"));
}

}  // namespace
}  // namespace keelkv
