// Databases in the state machine and its entries. tests/sim/keelkv_databases_test.cpp has what clients see.
#include <string>

#include "script_fixture.hpp"

namespace keelkv {
namespace {

class StoredDatabases : public ScriptTest {
 protected:
  StoredDatabases() { machine_.version = first_version_with_databases; }
};

TEST_F(StoredDatabases, EntriesOfEarlierVersionsReplayAsTheyDid) {
  machine_.version = first_version_with_databases - 1;
  EXPECT_EQ(machine_.apply_transaction({"select 1", "incr n"}), "[-ERR DB index is out of range 1]");
  EXPECT_EQ(eval("redis.pcall('select', 1) return redis.call('incr', 'n')"), "2");
  EXPECT_EQ(machine_.run("copy n m db 1"), "-ERR DB index is out of range");
  const Index watched_at = machine_.last();
  machine_.run("flushdb");
  EXPECT_EQ(machine_.apply_transaction({"ping"}, {{"absent", watched_at}}), "nil");
}

TEST_F(StoredDatabases, AFlushChangesOnlyTheKeysThatItRemoves) {
  for (const std::string_view flush : {"flushdb", "flushall"}) {
    machine_.run("set present v");
    const Index watched_at = machine_.last();
    machine_.run(flush);
    EXPECT_EQ(machine_.apply_transaction({"ping"}, {{"absent", watched_at}}), "[PONG]");
    EXPECT_EQ(machine_.apply_transaction({"ping"}, {{"present", watched_at}}), "nil");
  }
}

TEST_F(StoredDatabases, ASnapshotRemembersTheFlushOfALargeOne) {
  terms_ = {};
  EXPECT_EQ(eval("redis.call('select', 1) for i = 0, 2^14 do redis.call('set', i, '') end"), "nil");
  const Index watched_at = machine_.last();
  machine_.apply_transaction({"select 1", "flushdb"});
  Machine copy;
  restore_from(machine_, copy);
  EXPECT_EQ(copy.apply_transaction({"ping"}, {{"7", watched_at, 1}}), "nil");
  EXPECT_EQ(copy.apply_transaction({"ping"}, {{"7", watched_at, 0}}), "[PONG]");
}

TEST_F(StoredDatabases, TheHashSaysWhereAKeyIs) {
  machine_.run("set k v");
  const std::uint64_t hash = machine_->store().hash();
  const std::uint64_t memory = machine_->store().memory();
  EXPECT_EQ(machine_.run("move k 1"), "1");
  EXPECT_NE(machine_->store().hash(), hash);
  EXPECT_EQ(machine_->store().memory(), memory);
}

TEST_F(StoredDatabases, TheKindOfAnEntryHasItsDatabase) {
  using namespace std::string_literals;
  std::string entry;
  encode_command(Words{"x"}, entry, 9, 15);
  EXPECT_EQ(entry, "\x04\x09\xf1\x01\x01x");
  append_queued(Words{"y"}, entry);
  mark_as_pipeline(entry);
  EXPECT_EQ(entry, "\x04\x09\xf6\x01\x01x\x01\x01y");
  encode_transaction(std::vector<WatchedKey>{{"w", Index(5), 1}}, 0, "", entry, 0, 1);
  EXPECT_EQ(entry, "\x12\x01\x01w\x05\x00"s);
  encode_transaction(std::vector<WatchedKey>{{"w", Index(5), 2}}, 0, "", entry);
  EXPECT_EQ(entry, "\x08\x01\x01w\x05\x02\x00"s);
  EXPECT_EQ(machine_->version_needed_for(std::as_bytes(std::span(entry))), first_version_with_databases);
  for (const std::string& invalid : {"\x13"s, "\x08\x01\x01w\x05\x10\x00"s, "\x08\x01\x01w\x05\x00\x00"s})
    EXPECT_FALSE(DecodedEntry().decode(std::as_bytes(std::span(invalid))));
}

}  // namespace
}  // namespace keelkv
