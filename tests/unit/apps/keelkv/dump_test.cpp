// DUMP and RESTORE. The payloads in tests/golden/redis were written by the servers that the files are named after.
#include <array>
#include <fstream>
#include <map>
#include <set>

#include <fmt/format.h>

#include "keelkv/commands/acl_rules.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/dump/load_value.hpp"
#include "keelkv/dump/payload_writer.hpp"
#include "script_fixture.hpp"

namespace keelkv {
namespace {

class Payloads : public ScriptTest {
 protected:
  using ByKey = std::map<std::string, std::string>;

  static constexpr std::string_view bad_format = "-ERR Bad data format";
  static constexpr std::string_view bad_footer = "-ERR DUMP payload version or checksum are wrong";
  static inline const std::array<std::string, 5> servers = {"redis-6.2", "redis-7.0", "redis-8.6", "redis-8.8",
                                                            "valkey-9.1"};

  void SetUp() override {
    machine_.version = 4;
    terms_ = {};
  }

  static std::string from_hex(std::string_view hex) {
    std::string digits(hex);
    std::erase(digits, ' ');
    std::string bytes;
    for (std::size_t i = 0; i < digits.size(); i += 2)
      bytes.push_back(static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16)));
    return bytes;
  }

  static ByKey written_by(const std::string& server) {
    std::ifstream file(KEEL_SOURCE_DIR "/tests/golden/redis/" + server);
    ByKey payloads;
    for (std::string key, hex; file >> key >> hex;)
      payloads[key] = from_hex(hex);
    EXPECT_FALSE(payloads.empty()) << server;
    return payloads;
  }

  // The commands from which the servers made their values.
  static void run_commands(Machine& machine) {
    std::ifstream file(KEEL_SOURCE_DIR "/tests/golden/redis/commands");
    for (std::string line; std::getline(file, line);) {
      std::vector<std::string> words = words_of(line);
      for (std::string& word : words) {
        if (word.starts_with('<')) word.assign(std::stoul(word.substr(1)), 'x');
      }
      EXPECT_FALSE(machine.apply(Words(words.begin(), words.end())).starts_with('-')) << line;
    }
  }

  static std::string body_of(const std::string& payload) { return payload.substr(0, payload.size() - 10); }

  static std::string sealed(std::string body, std::uint64_t version = 11) {
    snapshot_format::append_fixed(body, version, rdb::version_bytes);
    snapshot_format::append_fixed(body, rdb::checksum_of(body), rdb::checksum_bytes);
    return body;
  }

  // A string in LZF: one byte, and `repeats` times 264 more of it.
  static std::string compressed(std::size_t repeats) {
    rdb::PayloadWriter out(rdb::Type::string);
    out.byte(0xc3);
    out.length(2 + 3 * repeats);
    out.length(1 + 264 * repeats);
    out.bytes(from_hex("00 78"));
    const std::string repeat = from_hex("e0 ff 00");
    for (std::size_t i = 0; i < repeats; ++i)
      out.bytes(repeat);
    return body_of(std::move(out).finish()).substr(1);
  }

  static std::string restore_on(Machine& machine, std::string_view key, std::string_view payload,
                                const Words& options = {}, std::string_view time = "0") {
    Words args = {"restore", key, time, payload};
    args.insert(args.end(), options.begin(), options.end());
    const std::string reply = machine.apply(args);
    std::string_view rest = reply;
    return shown(rest);
  }

  static std::string dump_of(Machine& machine, const std::string& key) {
    const std::string reply = machine.run("dump " + key);
    return reply.substr(1, reply.size() - 2);
  }

  static const KvValue& value_in(Machine& machine, std::string_view key) {
    return machine->store().look(key)->second.value.value;
  }

  void expect_refused(const std::string& payload, std::string_view error, std::string_view what) {
    machine_.run("set kept old px 5000");
    const std::uint64_t hash = machine_->store().hash();
    const Index before = machine_.last();
    EXPECT_THAT(restore_on(machine_, "kept", payload, {"replace"}), testing::HasSubstr(std::string(error))) << what;
    EXPECT_EQ(machine_->store().hash(), hash) << what;
    EXPECT_FALSE(machine_->store().changed_since(std::string_view("kept"), before)) << what;
  }
};

TEST_F(Payloads, OfEveryReleaseGiveWhatTheirCommandsGive) {
  run_commands(machine_);
  std::set<int> types;
  for (const std::string& server : servers) {
    Machine restored;
    for (const auto& [key, payload] : written_by(server)) {
      if (key.starts_with("foreign")) continue;
      SCOPED_TRACE(server + " " + key);
      types.insert(payload[0]);
      const std::uint64_t before = restored->store().memory();
      ASSERT_EQ(restore_on(restored, key, payload), "OK");
      EXPECT_LE(restored->store().memory() - before, rdb::cost_of_loading(payload).growth + new_key_overhead);
      EXPECT_EQ(memory_of(value_in(restored, key)), memory_of(value_in(machine_, key)));
      if (key == "used-stream" || key == "empty-stream") continue;  // they have times, or counters that Redis 6 lacks
      EXPECT_EQ(hash_of(value_in(restored, key)), hash_of(value_in(machine_, key)));
    }
    for (const char* const line :
         {"dbsize", "xrange used-stream - +", "xpending used-stream workers", "xinfo stream empty-stream",
          "xinfo groups used-stream", "xinfo stream used-stream"}) {
      if (server == "redis-6.2" && std::string_view(line).ends_with(" used-stream")) continue;
      EXPECT_EQ(restored.run(line), machine_.run(line)) << server << " " << line;
    }
    EXPECT_EQ(restored.run("xpending used-stream workers - + 1"), R"([["2-1" "bob" 0 7]])") << server;
    Machine copy;
    restore_from(restored, copy);
    EXPECT_EQ(copy->store().hash(), restored->store().hash()) << server;
  }
  EXPECT_THAT(types, testing::ElementsAre(0, 2, 4, 5, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 26, 27));
}

// Up to Redis 3.0, a small list is one ziplist. Later releases put a count of ziplists before it.
TEST_F(Payloads, AListCanBeOneZiplist) {
  const std::string quicklist = body_of(written_by("redis-6.2").at("numbers"));
  ASSERT_TRUE(quicklist.starts_with(from_hex("0e 01")));
  run_commands(machine_);
  EXPECT_EQ(restore_on(machine_, "old", sealed(from_hex("0a") + quicklist.substr(2), 6)), "OK");
  EXPECT_EQ(machine_.run("lrange old 0 -1"), machine_.run("lrange numbers 0 -1"));
}

// Redis 7.0 has accepted these bytes. Scripts can store them, so they must not change within a machine
// version.
TEST_F(Payloads, OfDumpStayTheSameAndRestoreTheirValues) {
  run_commands(machine_);
  std::string all;
  for (const auto& [key, ignored] : written_by("redis-7.0")) {
    const std::string payload = dump_of(machine_, key);
    all += payload;
    Machine restored;
    ASSERT_EQ(restore_on(restored, key, payload), "OK") << key;
    EXPECT_EQ(dump_of(restored, key), payload) << key;
    if (key == "used-stream") continue;  // one of its consumers was never active
    EXPECT_EQ(hash_of(value_in(restored, key)), hash_of(value_in(machine_, key))) << key;
  }
  EXPECT_EQ(hash_bytes(all), 7420399074176736357u);
  EXPECT_EQ(machine_.run("dump none"), "nil");
}

TEST_F(Payloads, OfDumpHaveTheOldestVersionThatHoldsTheValue) {
  run_commands(machine_);
  const auto type_and_version = [&](const std::string& key) {
    const std::string payload = dump_of(machine_, key);
    return std::pair<int, int>(payload.front(), payload[payload.size() - 10]);
  };
  EXPECT_EQ(dump_of(machine_, "int16"), sealed(from_hex("00 c1 ff 7f"), 6));
  EXPECT_EQ(type_and_version("words"), std::pair(1, 6));
  EXPECT_EQ(type_and_version("set16"), std::pair(2, 6));
  EXPECT_EQ(type_and_version("small-sorted"), std::pair(3, 6));
  EXPECT_EQ(type_and_version("small-hash"), std::pair(4, 6));
  EXPECT_EQ(type_and_version("plain-stream"), std::pair(15, 9));
  EXPECT_EQ(type_and_version("used-stream"), std::pair(19, 10));
  machine_.run("xtrim plain-stream maxlen 2");
  EXPECT_EQ(type_and_version("plain-stream"), std::pair(19, 10));
}

TEST_F(Payloads, RestoreHasTheOptionsOfRedis) {
  const std::string payload = written_by("redis-7.0").at("text");
  const auto run = [&](std::string_view time, const Words& options) {
    return restore_on(machine_, "k", payload, options, time);
  };
  EXPECT_EQ(run("5000", {"IdleTime", "7"}), "OK");
  expect_all(machine_, {{"get k", "\"hello\""}, {"pttl k", "5000"}});
  EXPECT_EQ(run("0", {}), "-BUSYKEY Target key name already exists.");
  EXPECT_EQ(run("-1", {"replace"}), "-ERR Invalid TTL value, must be >= 0");
  EXPECT_EQ(run("x", {"replace"}), not_an_integer);
  EXPECT_EQ(run("9223372036854775807", {"replace"}), "-ERR invalid expire time in 'restore' command");
  EXPECT_EQ(run("0", {"idletime", "-1"}), "-ERR Invalid IDLETIME value, must be >= 0");
  EXPECT_EQ(run("0", {"freq", "256"}), "-ERR Invalid FREQ value, must be >= 0 and <= 255");
  for (const Words& options : {Words{"freq"}, Words{"freq", "1", "idletime", "1"}, Words{"keepttl"}})
    EXPECT_EQ(run("0", options), "-ERR syntax error");
  EXPECT_EQ(run("1000700", {"absttl", "replace", "freq", "255"}), "OK");
  EXPECT_EQ(machine_.run("pttl k"), "700");
  EXPECT_EQ(run("0", {"absttl", "replace"}), "OK");
  EXPECT_EQ(machine_.run("pttl k"), "-1");
  EXPECT_EQ(run("1000000", {"absttl", "replace"}), "OK");
  EXPECT_EQ(machine_->store().keys().size(), 0u);
  EXPECT_EQ(machine_.apply({"restore-asking", "k", "0", payload}), "+OK\r\n");
}

TEST_F(Payloads, WhatKeelkvCannotHoldIsNamed) {
  const ByKey redis = written_by("redis-8.8");
  expect_refused(redis.at("foreign-expiring-small"), "fields expire", "listpack");
  expect_refused(redis.at("foreign-expiring-large"), "fields expire", "table");
  expect_refused(written_by("valkey-9.1").at("foreign-expiring-small"), "fields expire", "Valkey");
  expect_refused(redis.at("foreign-producers"), "idempotent producers", "IDMP");
  expect_refused(redis.at("foreign-released"), "XNACK", "XNACK");
  expect_refused(sealed(from_hex("07 81 0000000000000001 00")), "module", "module");
  expect_refused(sealed(from_hex("63 00")), "does not know the type", "type 99");
}

TEST_F(Payloads, ThatAreCutOrExtendedAreRefused) {
  const std::string text = written_by("redis-7.0").at("text");
  expect_refused("", bad_footer, "nothing");
  expect_refused(sealed(""), bad_footer, "only a footer");
  expect_refused(sealed(body_of(text), 16), bad_footer, "a later version");
  expect_refused(text.substr(0, text.size() - 8) + std::string(8, '\0'), bad_footer, "no checksum");
  for (std::size_t i = 0; i < text.size(); ++i) {
    std::string flipped = text;
    flipped[i] = static_cast<char>(flipped[i] ^ 1);
    expect_refused(flipped, bad_footer, "a flipped bit");
  }
  for (const char* const server : {"redis-6.2", "redis-8.8"}) {
    for (const auto& [key, payload] : written_by(server)) {
      const std::string body = body_of(payload);
      if (key.starts_with("foreign")) continue;
      expect_refused(sealed(body + '\0'), bad_format, key);
      for (std::size_t size = 1; size < body.size(); ++size)
        EXPECT_FALSE(rdb::load_value(sealed(body.substr(0, size)))) << key << " " << size;
    }
  }
}

TEST_F(Payloads, ThatContradictThemselvesAreRefused) {
  // A valid body, and then variants of it.
  const std::vector<std::vector<std::string_view>> families = {
      {"00 c3 05 07 01 6162 60 01", "00 c3 05 08 01 6162 60 01", "00 c3 05 06 01 6162 60 01",
       "00 c3 05 07 01 6162 60 02", "00 c3 05 81 00ffffffffffffff 01 6162 60 01", "00 81 ffffffffffffffff 61", "00 c4"},
      {"01 01 00", "01 00", "01 81 ffffffffffffffff 00", "01 c0 00"},
      {"02 02 0131 0132", "02 02 0131 c001", "02 00"},
      {"03 01 0161 0131", "03 01 0161 fd", "03 01 0161 036e616e", "03 01 0161 0178", "03 02 0161 0131 0161 0132"},
      {"04 02 0161 00 0162 00", "04 02 0161 00 0161 00", "04 00"},
      {"05 01 0161 000000000000f07f", "05 01 0161 000000000000f87f"},
      {"0b 0c 02000000 02000000 0100 0200", "0b 0c 02000000 02000000 0200 0100", "0b 0c 02000000 03000000 0100 0200",
       "0b 0c 01000000 04000000 01020304", "0b 08 02000000 00000000"},
      {"0d 0f 0f000000 0c000000 0200 00f2 02f3 ff", "0d 0f 0f000000 0a000000 0200 00f2 02f3 ff",
       "0d 0f 0f000000 0c000000 0200 00f2 03f3 ff", "0d 0d 0d000000 0a000000 0100 00f2 ff"},
      {"14 0b 0b000000 ffff 0101 0201 ff", "14 0b 0b000000 0200 0101 0101 ff", "14 0b 0c000000 0200 0101 0201 ff",
       "14 0b 0b000000 0300 0101 0201 ff", "14 0b 0b000000 0200 0102 0201 ff", "14 0b 0b000000 0200 0101 0201 00",
       "14 0b 0b000000 0200 0101 bf01 ff", "14 07 07000000 0000 ff"},
      {"12 01 01 0161", "12 01 03 0161", "12 00", "12 01 02 07 07000000 0000 ff"},
  };
  for (const auto& family : families) {
    EXPECT_EQ(restore_on(machine_, "valid", sealed(from_hex(family[0])), {"replace"}), "OK") << family[0];
    for (const std::string_view hex : std::span(family).subspan(1))
      expect_refused(sealed(from_hex(hex)), bad_format, hex);
  }
}

TEST_F(Payloads, OfStreamsThatContradictThemselvesAreRefused) {
  const std::string id = "0000000000000001 0000000000000001";
  const std::string delivery = id + " 0500000000000000 01";
  const std::string consumer = "0163 0500000000000000 01 " + id;
  const std::string group = "0167 0201 02 01 " + delivery + " 01 " + consumer;
  const std::string valid = "13 01 10 " + id + " 28 28000000 0f00 0201 0001 0101 816602 0001" +
                            " 0201 0001 0001 816102 0401 0201 0101 0001 816202 0401 ff 02 0201 0101 0000 02 01 " +
                            group;
  ASSERT_EQ(restore_on(machine_, "valid", sealed(from_hex(valid))), "OK");
  EXPECT_EQ(machine_.run("xrange valid - +"), R"([["1-1" ["f" "a"]] ["2-1" ["f" "b"]]])");
  const auto expect_refused_with = [&](const std::string& from, const std::string& to, std::string_view what) {
    std::string changed = valid;
    expect_refused(sealed(from_hex(changed.replace(changed.find(from), from.size(), to))), bad_format, what);
  };
  expect_refused_with("0201 0101 0001 8162", "0201 0001 0001 8162", "ids out of order");
  expect_refused_with(id, std::string(32, '0'), "the id 0-0");
  expect_refused_with("0f00 0201", "0f00 0301", "the count of a node");
  expect_refused_with("816102 0401", "816102 0501", "the count of an entry");
  expect_refused_with("ff 02 0201", "ff 01 0201", "the length");
  expect_refused_with("ff 02 0201", "ff 02 0200", "an entry after the last id");
  expect_refused_with("0000 02 01 0167", "0000 01 01 0167", "fewer entries added than there are");
  expect_refused_with("01 " + group, "02 " + group + group, "a duplicate group");
  expect_refused_with("01 " + delivery, "02 " + delivery + delivery, "a duplicate pending entry");
  expect_refused_with("01 " + delivery, "00", "a consumer's entry that is not pending");
  expect_refused_with("01 " + consumer, "00", "a pending entry without a consumer");
  expect_refused_with("01 " + consumer, "02 " + consumer + "0163 0500000000000000 00", "a duplicate consumer");
  expect_refused_with("01 " + consumer, "02 " + consumer + "0164" + consumer.substr(4), "two owners");
}

TEST_F(Payloads, ThatExpandTooMuchAreRefused) {
  expect_refused(sealed(from_hex("00") + compressed(32'000)), errors::too_long, "a string of more than 8 MiB");
  expect_refused(sealed(from_hex("00") + compressed(70'000)), errors::too_long, "too long to unpack");
  std::string list = from_hex("01 14");
  const std::string element = compressed(31'000);
  for (int i = 0; i < 20; ++i)
    list += element;
  EXPECT_EQ(rdb::load_value(sealed(list)).error(), rdb::value_too_large.error());
}

TEST_F(Payloads, CountForMaxmemoryAsTheyAreUnpacked) {
  const std::string payload = sealed(from_hex("00") + compressed(4000));
  machine_.max_memory = 1'000'000;
  expect_refused(payload, errors::out_of_memory, "a megabyte");
  EXPECT_THAT(eval("return redis.call('restore', 'k', 0, ARGV[1])", {"0", payload}), testing::HasSubstr("OOM"));
  machine_.max_memory = 1'200'000;
  EXPECT_EQ(restore_on(machine_, "k", payload), "OK");
}

TEST_F(Payloads, AValueThatIsTooLargeToDumpGetsAnError) {
  const std::string element(max_value_bytes, 'x');
  for (int i = 0; i < 8; ++i)
    machine_.apply({"rpush", "l", element});
  EXPECT_THAT(machine_.run("dump l").substr(0, 100), testing::StartsWith("-ERR the value is too large for DUMP"));
}

TEST_F(Payloads, ScriptsHaveThemFromVersion4OnAndUndoThem) {
  run_commands(machine_);
  const std::string copy = "redis.call('restore', 'text', 0, redis.call('dump', 'used-stream'), 'replace') ";
  const std::string endless = load(copy + "while true do end");
  const std::string ending = load(copy + "return redis.call('xlen', 'text')");
  const std::uint64_t hash = machine_->store().hash();
  terms_.max_steps = 200'000;
  EXPECT_THAT(run_on(machine_, {"evalsha", endless, "0"}), testing::StartsWith(std::string(script_stopped)));
  EXPECT_EQ(machine_->store().hash(), hash);
  machine_.version = 3;
  EXPECT_THAT(run_on(machine_, {"evalsha", ending, "0"}), testing::HasSubstr("Unknown Redis command"));
  machine_.version = 4;
  EXPECT_EQ(run_on(machine_, {"evalsha", ending, "0"}), "4");

  std::string entry;
  encode_command(Words{"restore", "k", "0", "x"}, entry);
  EXPECT_EQ(machine_->version_needed_for(std::as_bytes(std::span(entry))), 4u);
}

TEST_F(Payloads, HaveTheCategoriesOfRedis) {
  const auto is_denied = [](std::string_view rules, const Words& args) {
    return AclRules::from_text(rules).denial(*CommandTable::get().find_in(args), args).has_value();
  };
  EXPECT_FALSE(is_denied("%R~* +@read -@dangerous", {"dump", "k"}));
  EXPECT_TRUE(is_denied("%W~* +@all", {"dump", "k"}));
  for (const std::string_view name : {"restore", "restore-asking"}) {
    EXPECT_FALSE(is_denied("%W~* +@keyspace", {name, "k", "0", "x"}));
    EXPECT_TRUE(is_denied("%R~* +@all", {name, "k", "0", "x"}));
    EXPECT_TRUE(is_denied("~* +@write -@dangerous", {name, "k", "0", "x"}));
  }
}

}  // namespace
}  // namespace keelkv
