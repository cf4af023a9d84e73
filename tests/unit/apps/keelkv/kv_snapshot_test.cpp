#include <deque>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv/data/row_reader.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "machine_fixture.hpp"
#include "seeds.hpp"
#include "snapshot_bytes.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using Bytes = SnapshotBytes;

// Reads up to `pieces` pieces of a snapshot, all by default.
Bytes read(SnapshotSource& source, std::size_t max_bytes = 1000, std::size_t pieces = SIZE_MAX) {
  Bytes bytes;
  for (; pieces > 0 && read_some(source, max_bytes, bytes); --pieces) {
  }
  return bytes;
}

Bytes snapshot_of(Machine& machine) { return keel::snapshot_of(*machine); }

void append(Bytes& bytes, const Bytes& more) { bytes.insert(bytes.end(), more.begin(), more.end()); }
Bytes copy_of(std::string_view text) {
  const auto bytes = std::as_bytes(std::span(text));
  return {bytes.begin(), bytes.end()};
}

const std::vector<std::string> every_type = {"set s text",          "set e \"\"",        "set x later px 5000",
                                             "rpush l a b c",       "lpush l z",         "sadd m 1 2 3 4 5 6 7",
                                             "zadd z 1.5 a -inf b", "hset h f v g \"\"", "pexpire h 7000",
                                             "set gone v",          "del gone",          "set \"\\x00\\xff\" b"};

Machine& filled(Machine& machine) {
  for (const std::string& line : every_type)
    machine.run(line);
  return machine;
}

TEST(KvSnapshot, ContainsEveryType) {
  Machine original;
  filled(original);
  Machine restored;
  ASSERT_TRUE(restore(*restored, snapshot_of(original), original.last()));
  for (Machine* const machine : {&original, &restored}) {
    machine->now = original.now;
    expect_all(*machine, {{"get s", "\"text\""},
                          {"get e", "\"\""},
                          {"pttl x", "5000"},
                          {"lrange l 0 -1", "[\"z\" \"a\" \"b\" \"c\"]"},
                          {"scard m", "7"},
                          {"zrange z 0 -1 withscores", "[[\"b\" ,-inf] [\"a\" ,1.5]]"},
                          {"hget h f", "\"v\""},
                          {"pttl h", "7000"},
                          {"exists gone", "0"}});
  }
  EXPECT_EQ(restored->store().hash(), original->store().hash());
  EXPECT_EQ(restored->store().memory(), original->store().memory());
  EXPECT_EQ(restored->applied_index(), original.last());
}

TEST(KvSnapshot, AnEmptyStoreHasOneToo) {
  Machine original;
  Machine restored;
  filled(restored);
  ASSERT_TRUE(restore(*restored, snapshot_of(original), Index(0)));
  EXPECT_TRUE(restored->store().keys().empty());
  EXPECT_EQ(restored->store().hash(), 0u);
  EXPECT_EQ(restored->store().memory(), 0u);
  EXPECT_EQ(restored->applied_index(), Index(0));
}

// WATCH asks what changed after an index: for keys that exist, were removed, or have expired.
TEST(KvSnapshot, RemembersWhenKeysChanged) {
  Machine original;
  filled(original);
  Machine restored;
  original.now += 5000;
  original.tell_time();
  original.run("set last v");
  ASSERT_TRUE(restore(*restored, snapshot_of(original), original.last()));
  for (const std::string key : {"s", "x", "l", "h", "gone", "never", "last"}) {
    for (std::uint64_t index = 0; index <= original.last().value(); ++index) {
      EXPECT_EQ(restored->store().changed_since(key, Index(index)), original->store().changed_since(key, Index(index)))
          << key << " " << index;
    }
  }
  EXPECT_EQ(restored->store().now(), original->store().now());
}

// Fills a store with small keys and with collections that are too large to be copied at once.
void fill_large(Machine& machine) {
  filled(machine);
  for (int i = 0; i < 100; ++i)
    machine.run("set k" + std::to_string(i) + " v");
  const std::string value(1000, 'v');
  for (int i = 0; i < 100; ++i) {
    const std::string name = std::to_string(i);
    for (const std::string line : {"rpush L ", "sadd M ", "hset H f "})
      machine.run(line + value + name);
    machine.run("hset H f" + name + " " + value);
    machine.run("zadd Z " + name + " " + value + name);
  }
  ASSERT_GT(memory_of(machine->store().look(std::string("M"))->second.value.value), RowReader::copied_at_once);
}

class WhileASnapshotIsRead : public testing::TestWithParam<const char*> {};

TEST_P(WhileASnapshotIsRead, CommandsDoNotChangeIt) {
  Machine machine;
  fill_large(machine);
  const Bytes expected = snapshot_of(machine);
  for (std::size_t before = 0; before < expected.size() / 1000; before += 1 + before / (keel::all_seeds ? 4 : 1)) {
    Machine changing;
    fill_large(changing);
    const auto source = changing->snapshot().value();
    Bytes bytes = read(*source, 1000, before);
    const std::string_view lines = GetParam();
    for (std::size_t at = 0; at < lines.size();) {
      const std::size_t end = std::min(lines.find(';', at), lines.size());
      changing.run(lines.substr(at, end - at));
      append(bytes, read(*source, 1000, 1));
      at = end + 1;
    }
    append(bytes, read(*source));
    ASSERT_TRUE(bytes == expected) << before;
  }
}
INSTANTIATE_TEST_SUITE_P(
    Command, WhileASnapshotIsRead,
    testing::Values("flushall;set k1 v;set s v;flushall;sadd M a", "rename H h;hset h f9 v;hdel h f8;del h;hset H f9 v",
                    "rename L M;lpop M 50;rpush M a;lset M 3 b;rename M L;del L", "del M;sadd M 1 2 3;del M;set M v",
                    "linsert L before a b;ltrim L 5 6;lpush L a b c;lrem L 0 a;lrange L 0 -1",
                    "copy Z z replace;zadd Z 7 a;zremrangebyrank Z 0 50;zpopmax Z 200;zadd Z 1 a",
                    "append s t;setrange e 100 t;expire s 100;persist x;getdel k99;del k98 k97 k96",
                    "spop M 50;spop M 60;sunionstore H L M;sinterstore M m m;sadd m 9"));

TEST(KvSnapshot, ExpiryDoesNotChangeIt) {
  Machine machine;
  for (int i = 0; i < 1000; ++i)
    machine.run("set k" + std::to_string(i) + " v px " + std::to_string(1 + i % 500));
  const Bytes expected = snapshot_of(machine);
  const auto source = machine->snapshot().value();
  Bytes bytes;
  for (int i = 0; i < 50; ++i) {
    machine.now += 10;
    machine.tell_time();
    append(bytes, read(*source, 100, 1));
  }
  EXPECT_TRUE(machine->store().keys().empty());
  append(bytes, read(*source));
  EXPECT_TRUE(bytes == expected);
}

TEST(KvSnapshot, MayBeAbandoned) {
  Machine machine;
  fill_large(machine);
  const Bytes expected = snapshot_of(machine);
  for (const std::size_t pieces : {0u, 1u, 100u}) {
    const auto source = machine->snapshot().value();
    read(*source, 1000, pieces);
    machine.run("hset H f1 changed");
    machine.run("flushall");
    fill_large(machine);
  }
  Machine other;
  ASSERT_TRUE(restore(*other, snapshot_of(machine), machine.last()));
  EXPECT_EQ(other->store().hash(), machine->store().hash());
}

// Replicas that reached a state in the same way have the same bytes, although their tables differ in order and size.
TEST(KvSnapshot, EqualStatesHaveEqualBytes) {
  Machine original;
  fill_large(original);
  Machine restored;
  ASSERT_TRUE(restore(*restored, snapshot_of(original), original.last(), 5000));
  EXPECT_TRUE(snapshot_of(restored) == snapshot_of(original));
}

TEST(KvSnapshot, ADamagedOneIsRefused) {
  Machine original;
  const Bytes whole = snapshot_of(filled(original));
  Machine machine;
  const auto error_of = [&](Bytes bytes, Index index = Index(1000)) {
    const auto restored = restore(*machine, std::move(bytes), index);
    return restored ? "none" : std::string(to_string(restored.error().code)) + ": " + restored.error().message;
  };
  for (std::size_t size = 0; size < whole.size(); ++size)
    EXPECT_THAT(error_of({whole.begin(), whole.begin() + static_cast<std::ptrdiff_t>(size)}),
                HasSubstr("the snapshot is incomplete: it ends after " + std::to_string(size)));
  Bytes longer = whole;
  append(longer, copy_of({"\1\0\0\0x", 5}));
  EXPECT_THAT(error_of(longer), HasSubstr("more bytes follow after the end"));
  EXPECT_THAT(error_of(copy_of("REDIS0011 and so on")), HasSubstr("not a snapshot of keelkv"));
  EXPECT_THAT(error_of(whole, Index(3)), HasSubstr("contains the state at entry 12, not at 3"));
  Bytes newer = whole;
  newer[snapshot_format::size_bytes + snapshot_format::head.size()] = std::byte{2};
  EXPECT_THAT(error_of(newer),
              HasSubstr("snapshot, byte 0: the format's version is 2, and this program reads version 1"));
  const auto after_record = [&](std::size_t at) {
    const std::string_view size(reinterpret_cast<const char*>(whole.data()) + at, snapshot_format::size_bytes);
    return at + snapshot_format::size_bytes + snapshot_format::read_fixed(size);
  };
  const std::size_t first_key = after_record(after_record(0));
  Bytes repeated(whole.begin(), whole.begin() + static_cast<std::ptrdiff_t>(after_record(first_key)));
  append(repeated, {whole.begin() + static_cast<std::ptrdiff_t>(first_key), whole.end()});
  EXPECT_THAT(error_of(repeated), HasSubstr("a key is repeated"));
  for (std::size_t at = 0; at < whole.size(); ++at) {
    for (const std::byte flipped : {std::byte{1}, std::byte{0x80}}) {
      Bytes damaged = whole;
      damaged[at] ^= flipped;
      (void)error_of(damaged);  // a changed value may go unnoticed: checksums are the snapshot store's task
    }
  }
  EXPECT_EQ(error_of(whole), "none");  // a failed attempt leaves nothing behind
  EXPECT_EQ(machine->store().hash(), original->store().hash());
}

}  // namespace
}  // namespace keelkv
