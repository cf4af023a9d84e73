// Limits on what a command may cost the nodes: memory, and the work of a transaction. Both depend only on the log and
// the state, so that all replicas decide alike.
#include <deque>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "machine_fixture.hpp"
#include "server_fixture.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

constexpr std::string_view out_of_memory = "-OOM command not allowed when used memory > 'maxmemory'.";
constexpr std::uint64_t mb = 1u << 20;

TEST(Memory, AFewBytesOfRequestsCannotMakeTheStateLargerThanItsBound) {
  Machine machine;
  machine.max_memory = 50 * mb;
  int refused = 0;
  for (int i = 0; i < 100; ++i) {
    const std::string reply = machine.run("setrange k" + std::to_string(i) + " 8388000 x");
    if (reply == out_of_memory) ++refused;
  }
  EXPECT_EQ(refused, 94);
  EXPECT_LE(machine->store().memory(), 50 * mb);
  EXPECT_EQ(machine.run("setbit b 67000000 1"), out_of_memory);
  EXPECT_EQ(machine.run("copy k0 copy"), out_of_memory);
  expect_all(machine, {{"getrange k0 8388000 -1", "\"x\""},
                       {"setrange k0 8388000 y", "8388001"},  // adds nothing
                       {"set small value", "OK"},
                       {"del k0 k1", "2"},
                       {"copy k2 copy", "1"}});
}

TEST(Memory, WhatTakesAwayIsAlwaysTaken) {
  Machine machine;
  expect_all(machine, {{"rpush l a b c", "3"}, {"sadd s a b c", "3"}, {"set k v", "OK"}, {"zadd z 1 a", "1"}});
  machine.max_memory = 1;
  expect_all(machine, {{"rpush l d", out_of_memory},
                       {"incr n", out_of_memory},
                       {"sunionstore t s", out_of_memory},
                       {"lpop l", "\"a\""},
                       {"lrem l 0 b", "1"},
                       {"srem s a", "1"},
                       {"expire k 100", "1"},
                       {"rename k other", "OK"},
                       {"zpopmin z", "[\"a\" ,1]"},
                       {"flushall", "OK"}});
}

TEST(Memory, CommandsThatCombineSetsCountWhatTheyMake) {
  Machine machine;
  std::string add = "sadd large";
  for (int i = 0; i < 10'000; ++i)
    add += " member" + std::to_string(i);
  machine.run(add);
  machine.run("sadd small member1 member2");
  machine.max_memory = machine->store().memory() + 10'000;
  expect_all(machine, {{"sunionstore t small large", out_of_memory},
                       {"sdiffstore t large small", out_of_memory},
                       {"sinterstore t large small", "2"}});
}

// The estimate does not depend on the history: a node that reached its state in another way must refuse the same
// commands.
TEST(Memory, DependsOnWhatIsThereAlone) {
  Machine one;
  Machine other;
  for (int i = 0; i < 5000; ++i) {
    const std::string key = std::to_string(i);
    one.run("sadd s " + key);
    one.run("set " + key + " v ex 100");
  }
  for (int i = 1; i < 5000; ++i) {
    one.run("srem s " + std::to_string(i));
    one.run("del " + std::to_string(i));
  }
  one.run("persist 0");
  expect_all(other, {{"set 0 v", "OK"}, {"sadd s 0", "1"}});
  EXPECT_EQ(one->store().memory(), other->store().memory());
}

TEST(Memory, ATransactionIsRefusedAsAWhole) {
  Machine machine;
  machine.max_memory = 10 * mb;
  EXPECT_THAT(machine.apply_transaction({"set k v", "setrange a 8000000 x", "setrange b 8000000 x"}),
              StartsWith("-EXECABORT Transaction discarded because of: OOM command not allowed"));
  EXPECT_EQ(machine->store().memory(), 0u);
  // The size of what the transaction itself creates is not known in advance, so that command fails when it runs.
  EXPECT_EQ(machine.apply_transaction({"setrange a 8000000 x", "copy a b", "set k v"}),
            "[8000001 " + std::string(out_of_memory) + " OK]");
}

TEST(TransactionWork, IsBoundedByStepsAndRefusedAsAWhole) {
  Machine machine;
  std::string push = "rpush list";
  for (int i = 0; i < 100'000; ++i)
    push += " e";
  machine.run(push);
  std::vector<std::string> lines(5000, "lrem list 0 absent");
  lines.insert(lines.begin(), "set k v");
  EXPECT_THAT(machine.apply_transaction(lines),
              StartsWith("-EXECABORT Transaction discarded because of: its commands would take too much work"));
  EXPECT_EQ(machine.run("get k"), "nil");
  EXPECT_EQ(machine.apply_transaction({"lrem list 0 absent", "lpop list", "set k v"}), "[0 \"e\" OK]");
  // Many small operations on a large collection are cheap.
  EXPECT_THAT(machine.apply_transaction(std::vector<std::string>(5000, "lpop list")), StartsWith("[\"e\""));
}

// The transaction creates the large list itself, so its size is known only while the commands run.
TEST(TransactionWork, OfWhatItMakesItselfIsBoundedToo) {
  Machine machine;
  std::string push = "rpush list";
  for (int i = 0; i < 100'000; ++i)
    push += " e";
  std::vector<std::string> lines(400, "lrem list 0 absent");
  lines.insert(lines.begin(), push);
  const std::string reply = machine.apply_transaction(lines);
  EXPECT_THAT(reply, StartsWith("[100000 0 0"));
  EXPECT_THAT(reply, HasSubstr("-ERR not executed: the transaction takes too much work; split it"));
}

TEST(TransactionWork, OfScansForASlotIsBoundedAndLeavesWritesAlone) {
  Machine machine;
  machine.run("set {foo}" + std::string(1'000'000, 'x') + " v");
  std::vector<std::string> lines(200, "cluster countkeysinslot 12182");
  lines.emplace_back("set k v");
  const std::string reply = machine.apply_transaction(lines);
  EXPECT_THAT(reply, StartsWith("[1 1"));
  EXPECT_THAT(reply, HasSubstr("-ERR the transaction scans too many keys"));
  EXPECT_EQ(machine.run("exists k"), "1");
}

struct Heavy {
  std::string_view line;
  std::size_t times;
};

// These commands are fast for most values and slow for some.
TEST(TransactionWork, GoesByWhatTheKeysHold) {
  Machine machine;
  const std::string large(1'000'000, 'x');
  for (int i = 0; i < 8; ++i)
    machine.run("rpush list " + large);
  std::string members;
  for (int i = 0; i < 10'000; ++i)
    members += " " + std::to_string(i);
  machine.run("sadd set" + members);
  machine.run("zadd sorted" + members);
  machine.run("incrbyfloat number 1e4900");
  machine.run("hincrbyfloat hash number 1e4900");
  for (int i = 0; i < 20'000; ++i)
    machine.run("set dying" + std::to_string(i) + " v px 10");
  machine.now += 10;
  for (const auto& [line, times] : std::vector<Heavy>{{"linsert list before absent e", 200},
                                                      {"lrem list 0 absent", 200},
                                                      {"copy sorted other replace", 100},
                                                      {"sunion set", 100},
                                                      {"sunionstore other set", 100},
                                                      {"incrbyfloat number 1", 5000},
                                                      {"hincrbyfloat hash number 1", 5000},
                                                      {"randomkey", 1000}}) {
    EXPECT_THAT(machine.apply_transaction(std::vector<std::string>(times, std::string(line))),
                StartsWith("-EXECABORT Transaction discarded because of: its commands would take too much work"))
        << line;
    EXPECT_THAT(machine.apply_transaction({std::string(line), std::string(line)}), StartsWith("[")) << line;
  }
  EXPECT_THAT(machine.apply_transaction(std::vector<std::string>(5000, "incrbyfloat small 1.5")), StartsWith("["));
}

// Many keys that expire together are removed only when entries are applied, and until then take memory that new writes
// need.
TEST(Memory, DeadKeysMakeRoom) {
  Machine machine;
  const std::string value(1000, 'v');
  const auto fill = [&](int keys) {
    for (int i = 0; i < keys; ++i)
      machine.run("set k" + std::to_string(i) + " " + value + " px 10");
    machine.max_memory = machine->store().memory() + 1000;
    machine.now += 10;
  };
  fill(2000);
  EXPECT_EQ(machine.run("setrange large 1000000 x"), "1000001");
  EXPECT_GT(machine->store().expiring(), 0u) << "no more keys are removed than necessary";
  machine.max_memory = 0;
  machine.run("flushall");
  fill(2000);
  EXPECT_EQ(machine.apply_transaction({"setrange one 500000 x", "setrange other 500000 x"}), "[500001 500001]");
}

// No entry takes long, however many keys have expired.
TEST(Memory, DeadKeysAreRemovedSomeAtATime) {
  Machine machine;
  for (int i = 0; i < 20'000; ++i)
    machine.run("set k" + std::to_string(i) + " v px 10");
  machine.now += 10;
  machine.max_memory = 1;
  EXPECT_EQ(machine.run("set k v"), out_of_memory);
  EXPECT_EQ(machine->store().expiring(), 20'000u - KvStore::expired_removed_at_once - (1u << 14));
}

TEST(Memory, AMachineWithLessThanTheDataNeedsSaysSo) {
  Machine machine;
  machine->set_hard_memory_limit(10 * mb);
  EXPECT_EQ(machine.run("setrange a 8000000 x"), "8000001");
  std::string entry;
  encode_command(Words{"setrange", "b", "8000000", "x"}, entry);
  const auto replies = machine.apply_entries({entry});
  ASSERT_FALSE(replies);
  EXPECT_EQ(replies.error().code, ErrorCode::failed);
  EXPECT_THAT(replies.error().message, HasSubstr("out of memory at entry 2: the data takes 16000"));
}

// Each call of the clock advances it; tasks run when the test says so.
class SlowExecutor final : public Executor {
 public:
  void post(Task task) override { tasks.push_back(std::move(task)); }
  TimerId at(Instant, Task) override { return TimerId(1); }
  void cancel(TimerId) override {}
  [[nodiscard]] Instant now() const override { return now_ += std::chrono::milliseconds(4); }
  [[nodiscard]] WallTime wall_now() const override { return {}; }
  std::deque<Task> tasks;

 private:
  mutable Instant now_;
};

TEST(KvMachine, LetsOthersRunWhileABatchTakesLong) {
  SlowExecutor executor;
  KvMachine machine;
  machine.enable_yielding(executor);
  std::string entry;
  encode_command(Words{"incr", "n"}, entry);
  std::vector<Command> commands;
  for (std::uint64_t i = 1; i <= 20; ++i) {
    commands.push_back({.index = Index(i),
                        .term = Term(1),
                        .kind = EntryKind::command,
                        .bytes = std::as_bytes(std::span(entry)),
                        .envelope = {},
                        .context = nullptr});
  }
  std::size_t replies = 0;
  machine.apply(commands, Index(20), [&](Result<Replies> result) { replies = result->size(); });
  int turns = 1;
  for (; !executor.tasks.empty(); ++turns) {
    EXPECT_EQ(replies, 0u);
    Task task = std::move(executor.tasks.front());
    executor.tasks.pop_front();
    task();
  }
  EXPECT_EQ(replies, 20u);
  EXPECT_GT(turns, 5);
  EXPECT_EQ(machine.applied_index(), Index(20));
}

TEST(ClientTurns, GoRoundAllClientsThatWait) {
  SlowExecutor executor;
  ClientTurns turns(executor);
  std::string served;
  std::function<void(char)> serve = [&](char client) {
    while (turns.has_time())
      served += client;
    turns.wait([&serve, client] { serve(client); });
  };
  for (const char client : {'a', 'b', 'c'})
    serve(client);
  for (int turn = 0; turn < 5; ++turn) {
    ASSERT_EQ(executor.tasks.size(), 1u);
    served += ' ';
    std::exchange(executor.tasks, {}).front()();
  }
  EXPECT_EQ(served, "aa aa bb cc aa bb");
}

using MemoryBound = KvServerTest;

TEST_F(MemoryBound, RefusesBeforeAnythingIsSubmitted) {
  const auto client = connect();
  client->send("CONFIG SET maxmemory 1mb\r\nSETRANGE k 8388000 x\r\n");
  client->expect("+OK\r\n-OOM command not allowed when used memory > 'maxmemory'.\r\n");
  EXPECT_TRUE(replica_.writes.empty());
  client->send("DEL k\r\n");
  await_writes(1);
  replica_.apply();
  client->expect(":0\r\n");
  client->send("MULTI\r\nSETRANGE k 8388000 x\r\nEXEC\r\n");
  client->expect(
      "+OK\r\n-OOM command not allowed when used memory > 'maxmemory'.\r\n"
      "-EXECABORT Transaction discarded because of previous errors.\r\n");
}

TEST_F(MemoryBound, RefusesATransactionBeforeItIsSubmitted) {
  const auto client = connect();
  client->send("CONFIG SET maxmemory 10mb\r\nMULTI\r\nSETRANGE a 8388000 x\r\nSETRANGE b 8388000 x\r\nEXEC\r\n");
  client->expect(
      "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n"
      "-EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.\r\n");
  EXPECT_TRUE(replica_.writes.empty());
}

// Many writes are in flight together, and each was accepted before the others were applied. So the entry carries the
// limit.
TEST_F(MemoryBound, HoldsForWritesThatAreUnderWay) {
  const auto client = connect();
  client->send("CONFIG SET maxmemory 9mb\r\nSETRANGE a 8388000 x\r\nSETRANGE b 8388000 x\r\nCOPY a c\r\n");
  client->expect("+OK\r\n");
  await_writes(3);
  replica_.apply_all();
  client->expect(":8388001\r\n-OOM command not allowed when used memory > 'maxmemory'.\r\n-OOM command");
}

// The log's time does not advance while all writes are refused, so keys that are due do not expire.
class FullOfDyingKeys : public MemoryBound {
 protected:
  void SetUp() override {
    MemoryBound::SetUp();
    client_ = connect();
    client_->send("CONFIG SET maxmemory 1mb\r\nSETRANGE a 600000 x\r\nPEXPIRE a 1\r\n");
    await_writes(2);
    replica_.apply_all();
    client_->expect("+OK\r\n:600001\r\n:1\r\n");
  }
  // The server writes an entry that advances the log's time to `now`.
  void tell_time(std::int64_t now) {
    await_writes(1);
    ASSERT_FALSE(replica_.writes.empty());
    EXPECT_EQ(replica_.writes[0].bytes, "\x03");
    replica_.log_time = WallTime(WallTime::duration(now));
    replica_.apply();
  }
  std::unique_ptr<Client> client_;
};

TEST_F(FullOfDyingKeys, AWriteFindsTheRoomOfThoseThatHaveDied) {
  client_->send("SETRANGE b 600000 x\r\n");
  tell_time(1);
  await_writes(1);
  replica_.apply();
  client_->expect(":600001\r\n");
}

TEST_F(FullOfDyingKeys, ATransactionFindsItToo) {
  client_->send("MULTI\r\nSETRANGE b 400000 x\r\nSETRANGE c 400000 x\r\nEXEC\r\n");
  tell_time(1);
  await_writes(1);
  replica_.apply();
  client_->expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:400001\r\n:400001\r\n");
}

TEST_F(FullOfDyingKeys, WhatLivesByTheLogsTimeIsNotRemoved) {
  client_->send("SETRANGE b 600000 x\r\n");
  tell_time(0);
  client_->expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n");
  EXPECT_TRUE(replica_.writes.empty());
}

TEST_F(MemoryBound, IsToldAsRedisTellsIt) {
  const auto client = connect();
  client->send("CONFIG SET maxmemory 1536kb\r\nCONFIG GET maxmemory\r\nINFO memory\r\n");
  client->expect("+OK\r\n*2\r\n$9\r\nmaxmemory\r\n$7\r\n1572864\r\n");
  const std::string info = client->receive_text();
  for (const char* const line :
       {"used_memory:0\r\n", "used_memory_human:0B\r\n", "used_memory_rss:", "maxmemory:1572864\r\n",
        "maxmemory_human:1.50M\r\n", "maxmemory_policy:noeviction\r\n", "total_system_memory:"})
    EXPECT_THAT(info, HasSubstr(line));
  client->send("CONFIG SET maxmemory 0\r\nCONFIG SET maxmemory auto\r\nCONFIG SET maxmemory much\r\n");
  client->expect("+OK\r\n+OK\r\n-ERR CONFIG SET failed (possibly related to argument 'maxmemory') - ");
}

TEST_F(MemoryBound, CountsLongerNames) {
  const auto client = connect();
  const std::string name(2000, 'n');
  const std::string refusal = std::string(out_of_memory) + "\r\n";
  client->send("CONFIG SET maxmemory 3kb\r\nMSET a 1 b 2\r\n");
  await_writes(1);
  replica_.apply();
  client->expect("+OK\r\n+OK\r\n");
  client->send("MULTI\r\nRENAME a a" + name + "\r\nRENAME b b" + name + "\r\nEXEC\r\n");
  serve_another();
  ASSERT_TRUE(replica_.writes.empty());
  client->expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of: " + refusal.substr(1));

  client->send("RENAME a a" + name + "\r\nRENAMENX b b" + name + "\r\n");
  await_writes(1);
  serve_another();
  ASSERT_EQ(replica_.writes.size(), 1u) << "the name in flight counts too";
  replica_.apply();
  client->expect("+OK\r\n" + refusal);

  client->send("CONFIG SET maxmemory 1kb\r\nRENAME b c\r\n");
  await_writes(1);
  replica_.apply();
  client->expect("+OK\r\n+OK\r\n");
}

TEST_F(MemoryBound, ExpiredKeysMakeRoomForALongerName) {
  const auto client = connect();
  constexpr std::size_t keys = 4 * KvStore::expired_removed_at_once;
  for (std::size_t i = 0; i <= keys; ++i) {
    if (i == keys) replica_.log_time += std::chrono::seconds(1);
    client->send(i == keys ? "SET a 1\r\n" : "SET k" + std::to_string(i) + " v PX 10\r\n");
    await_writes(1);
    replica_.apply();
    client->expect("+OK\r\n");
  }
  client->send("CONFIG SET maxmemory 1kb\r\nRENAME a longer\r\n");
  await_writes(1);
  replica_.apply();
  client->expect("+OK\r\n+OK\r\n");
}

TEST(Memory, ARenameThatIsInTheLogIsNeverRefused) {
  Machine machine;
  machine.run("set a 1");
  machine.max_memory = 1;
  EXPECT_EQ(machine.run("renamenx a longer"), "1");
  EXPECT_EQ(machine.apply_transaction({"rename longer longest"}), "[OK]");
}

TEST(RandomElements, ThatMayRepeatAreLimited) {
  const std::string refusal =
      "-ERR value is out of range, a negative count may ask for at most 100000 elements per command or transaction";
  Machine machine;
  expect_all(machine, {{"sadd s a", "1"}, {"hset h f v", "1"}, {"zadd z 1 a", "1"}});
  for (const char* const line : {"srandmember s -100001", "hrandfield h -100001 withvalues", "zrandmember z -100001"})
    ASSERT_EQ(machine.run(line).substr(0, 200), refusal);
  expect_all(machine, {{"srandmember s 2000000000", "[\"a\"]"}, {"srandmember absent -2000000000", "[]"}});
  EXPECT_EQ(machine.apply_transaction({"srandmember s -1", "srandmember s -100000", "del s"}),
            "[[\"a\"] " + refusal + " 1]");
}

}  // namespace
}  // namespace keelkv
