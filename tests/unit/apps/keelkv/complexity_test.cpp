// A command that Redis answers in constant or logarithmic time, or from a few elements, must not go through a large
// value. That includes the work for the state's hash, the memory count, prices, the undo log and a snapshot in
// progress.
#include <unistd.h>

#include <set>
#include <tuple>

#include <fmt/format.h>

#include "keelkv/commands/cost.hpp"
#include "script_fixture.hpp"
#include "touched_pages.hpp"

namespace keelkv {
namespace {

// The keys text, list, set, hash, sorted, names and stream are large. N differs from round to round.
// clang-format off
constexpr std::string_view short_commands[] = {
    "append text x", "setrange text 100000 x", "setbit text 900000 0", "getbit text 9", "getrange text 5 50",
    "substr text -9 -1", "strlen text", "bitcount text 5 50", "bitpos text 1 200000 200009",
    "bitfield text set u8 80 1", "bitfield_ro text get u8 80", "setnx text x", "msetnx text x",
    // Small keys among many.
    "set k 1", "setex k 9 1", "psetex k 9 1", "getset k 1", "get k", "mget k list", "mset k 1", "incr k", "incrby k 2",
    "decr k", "decrby k 2", "incrbyfloat k 1", "getex k persist", "copy k c replace", "getdel k", "del c",
    "unlink keyN", "exists list", "touch list", "type list", "randomkey", "dbsize", "scan 0",
    "scan 9000 match a* count 5", "expire list 999", "pexpire text 999999", "expireat set 99999",
    "pexpireat hash 99999999", "ttl list", "pttl list", "expiretime list", "pexpiretime list", "persist list",
    "rename list moved", "renamenx moved list", "rename text moved", "rename moved text", "object encoding set",
    "object encoding list",
    // Lists.
    "lset list 9 y", "lrem list 1 y", "lrem list -1 29N", "linsert list after 20 x", "linsert list before 21 x",
    "lrem list 2 x", "lpos list 22", "lpos list 29900 rank -1", "lpos list none maxlen 50",
    "lpos list none rank 2 count 0 maxlen 50", "lindex list 15000", "lset list 15000 x", "lrange list 15000 15009",
    "llen list", "lpush list a b c d e f g h i", "rpush list a b c d", "lpushx list a", "rpushx list a",
    "ltrim list 1 -2", "lpop list", "rpop list", "lmove list list left right", "rpoplpush list list", "blpop list 0",
    "brpop list 0", "lmpop 1 list left count 2", "blmpop 0 1 list left", "blmove list list left right 0",
    "brpoplpush list list 0",
    // Sets.
    "sadd set newN", "srem set N", "smove set few 1N", "sismember set 7", "smismember set 7 8", "scard set", "spop set",
    "spop set 3", "srandmember set", "srandmember set 5", "srandmember set -5", "sscan set 9000", "sinter set few",
    "sinterstore both set few", "sintercard 2 set set limit 5", "sdiff few set", "sdiffstore both few set",
    // Hashes.
    "hset hash newN 1", "hsetnx hash 7 1", "hmset hash 7 1", "hdel hash N", "hget hash 7", "hmget hash 7 8",
    "hlen hash", "hexists hash 7", "hstrlen hash 7", "hincrby hash 7 1", "hincrbyfloat hash 8 1", "hrandfield hash",
    "hrandfield hash 5 withvalues", "hrandfield hash -5", "hscan hash 9000",
    // Sorted sets.
    "zadd sorted 9000 newN", "zincrby sorted 9000 N", "zrem sorted 1N", "zscore sorted 700", "zmscore sorted 700 800",
    "zcard sorted", "zrank sorted 15000", "zrevrank sorted 15000", "zcount sorted 10 29000", "zlexcount names [1 [9",
    "zrange sorted 15000 15009", "zrevrange sorted 15000 15009", "zrange sorted +inf -inf byscore rev limit 15000 5",
    "zrangebyscore sorted -inf +inf limit 15000 5", "zrevrangebyscore sorted +inf -inf limit 15000 5",
    "zrangebylex names - + limit 15000 5", "zrevrangebylex names + - limit 15000 5",
    "zrangestore part sorted 9000 9004", "zremrangebyrank sorted 15000 15001", "zremrangebyscore sorted 2N 2N",
    "zremrangebylex names [2N [2N", "zpopmin sorted", "zpopmax sorted 2", "bzpopmin sorted 0", "bzpopmax sorted 0",
    "zmpop 1 sorted min", "bzmpop 0 1 sorted max", "zrandmember sorted 5 withscores", "zscan sorted 9000",
    "zinter 2 sorted few", "zinterstore part 2 sorted few", "zintercard 2 sorted names limit 5",
    // Streams.
    "xadd stream * f v", "xadd stream maxlen ~ 29990 * f v", "xdel stream 15N", "xtrim stream maxlen 29999",
    "xtrim stream maxlen ~ 9 limit 9", "xlen stream", "xrange stream 9000 + count 5", "xrevrange stream 9000 - count 5",
    "xread count 5 streams stream 9000", "xreadgroup group g c count 5 streams stream >",
    "xreadgroup group g c count 5 streams stream 9000", "xack stream g 9N", "xclaim stream g d 0 8N",
    "xautoclaim stream g d 0 7N count 5", "xpending stream g", "xpending stream g 9000 + 5",
    "xpending stream g - + 5 d", "xinfo stream stream", "xinfo stream stream full", "xinfo groups stream",
    "xinfo consumers stream g", "xgroup create stream h 0", "xgroup setid stream h 9000",
    "xgroup createconsumer stream h c", "xgroup delconsumer stream g d", "xgroup destroy stream h",
    "xsetid stream 9000N", "move key5N 1"};
// clang-format on

// By Redis's documentation, these take time in proportion to all that they name.
constexpr std::string_view long_commands =
    "bitop dump flushall flushdb hgetall hkeys hvals keys lcs restore restore-asking smembers sort sort_ro sunion "
    "sunionstore zdiff zdiffstore zunion zunionstore";

class Complexity : public ScriptTest {
 protected:
  static constexpr int elements = 30'000;        // each large value has at least 290 pages
  static constexpr std::size_t few_pages = 200;  // a change in a tree takes up to 100

  void SetUp() override {
    machine_.version = first_version_with_short_searches;
    terms_ = {};
  }

  // Adds `elements` elements: `each` is repeated after `start`, with the element's number for "#".
  void fill(const std::string& start, const std::vector<std::string>& each) {
    std::vector<std::string> words = words_of(start);
    for (int i = 0; i < elements; ++i) {
      for (const std::string& word : each)
        words.push_back(word.ends_with('#') ? word.substr(0, word.size() - 1) + std::to_string(i) : word);
    }
    machine_.apply(Words(words.begin(), words.end()));
  }

  void fill_all() {
    machine_.run("setrange text 1500000 x");
    machine_.run("append text x");  // the buffer grows by a quarter, which is enough for all rounds
    fill("rpush list", {"#"});
    fill("sadd set", {"#"});
    fill("hset hash", {"#", "1"});
    fill("zadd sorted", {"#", "#"});
    fill("zadd names", {"0", "#"});
    for (int id = 1; id <= elements; ++id)
      machine_.apply({"xadd", "stream", std::to_string(id), "f", "v"});
    machine_.run("xgroup create stream g 0");
    machine_.apply({"xreadgroup", "group", "g", "c", "count", "25000", "streams", "stream", ">"});
    machine_.run("sadd few 700 800 none");
    fill("mset", {"key#", "1"});
  }

  template <class T>
  const T& stored(std::string_view key) {
    return *value_as<T>(machine_->store().look(key)->second.value.value);
  }

  template <class Map>
  void watch_row(const Map& map) {
    for (std::size_t i = 0; i < map.size(); ++i)
      pages_.watch(&map.at(i));
  }

  template <class Range>
  void watch_each(const Range& range) {
    for (const auto& element : range)
      pages_.watch(&element);
  }

  void watch_all() {
    const std::string& text = stored<StringValue>("text").text();
    for (std::size_t at = 0; at < text.size(); at += TouchedPages::page_bytes)
      pages_.watch(&text[at]);
    watch_each(stored<ListValue>("list").elements());
    watch_row(stored<SetValue>("set").members());
    watch_row(stored<HashValue>("hash").fields());
    watch_row(stored<SortedSetValue>("sorted").members());
    watch_row(stored<SortedSetValue>("names").members());
    watch_each(*stored<StreamValue>("stream").entries());
    watch_each(stored<StreamValue>("stream").groups().find("g")->owners);
    watch_row(machine_->store().keys());
  }

  // Also counts what the node does before it submits the command.
  template <class Run>
  std::size_t pages_for(const std::string& line, Run run) {
    const std::vector<std::string> words = words_of(line);
    const Words args(words.begin(), words.end());
    std::string reply;
    const std::size_t touched = pages_.count([&] {
      std::ignore = admission_cost_of(*CommandTable::get().find_in(args), args, machine_->store());
      reply = run(line);
    });
    EXPECT_FALSE(reply.contains("ERR") || reply.contains("WRONGTYPE") || reply.contains("NOGROUP"))
        << line << ": " << reply;
    return touched;
  }

  template <class Run>
  void expect_short(std::string_view way, Run run) {
    const std::string number = std::to_string(++round_ * 3 + 950);
    for (const std::string_view command : short_commands) {
      std::string line(command);
      for (std::size_t at = line.find('N'); at != std::string::npos; at = line.find('N'))
        line.replace(at, 1, number);
      EXPECT_LE(pages_for(line, run), few_pages) << line << ", " << way;
    }
  }

  TouchedPages pages_;
  int round_ = 0;
};

TEST_F(Complexity, NoShortCommandGoesThroughALargeValue) {
#ifdef KEEL_SANITIZED
  GTEST_SKIP() << "sanitizers spread the elements over more pages, and handle faults themselves";
#endif
  if (static_cast<std::size_t>(::getpagesize()) != TouchedPages::page_bytes) GTEST_SKIP() << "the pages are too large";
  fill_all();
  const std::string script = load("return redis.call(unpack(ARGV))");
  watch_all();
  const auto plain = [&](const std::string& line) { return machine_.run(line); };
  for (const char* const line : {"bitcount text", "lpos list none", "smembers set", "hkeys hash", "zrange sorted 0 -1",
                                 "xrange stream - +", "xpending stream g idle 999 - + 1", "keys none"})
    ASSERT_GT(pages_for(line, plain), few_pages) << "the count does not notice " << line;

  expect_short("alone", plain);
  expect_short("in a transaction", [&](const std::string& line) { return machine_.apply_transaction({line}); });
  expect_short("in a script", [&](const std::string& line) { return plain("evalsha " + script + " 0 " + line); });
  const auto snapshot = machine_->snapshot().value();
  plain("append text x");  // a snapshot copies a string at its first change
  expect_short("during a snapshot", plain);
}

TEST_F(Complexity, IsStatedForEveryCommandOnData) {
  std::set<std::string> stated;
  for (const std::string_view line : short_commands)
    stated.insert(words_of(line)[0]);
  for (const std::string& name : words_of(long_commands))
    stated.insert(name);
  for (const CommandSpec* const command : CommandTable::get().all()) {
    if ((!command->is_read() && !command->is_write()) || command->is_script() || command->group == "pubsub") continue;
    EXPECT_TRUE(stated.contains(std::string(command->name))) << command->name;
  }
}

TEST_F(Complexity, ANodeAdmitsAShortSearchInALongListAsCheap) {
  fill("rpush list", {"#"});
  const auto steps_for = [&](const Words& args) {
    return admission_cost_of(*CommandTable::get().find_in(args), args, machine_->store()).steps;
  };
  EXPECT_EQ(steps_for({"lrem", "list", "1", "5"}), steps_for({"lrem", "empty", "1", "5"}));
  EXPECT_GT(steps_for({"lrem", "list", "-1", "5"}), steps_for({"lrem", "empty", "1", "5"}));
}

TEST_F(Complexity, ATransactionPaysOnlyForThePartOfAListThatItSearches) {
  fill("rpush list", {"#"});
  std::vector<std::string> distinct;
  for (int i = 0; i < 400; ++i)
    distinct.push_back(fmt::format("lrem list 1 {}", i));
  const std::uint64_t hash = machine_->store().hash();
  const auto expect_refused = [&](const std::vector<std::string>& lines) {
    EXPECT_THAT(machine_.apply_transaction(lines), testing::StartsWith("-EXECABORT")) << lines.front();
    EXPECT_EQ(machine_->store().hash(), hash) << lines.front();
  };
  // These would search the whole list, once their first command has run.
  expect_refused(std::vector<std::string>(700, "lrem list 1 0"));
  std::vector<std::string> popped = distinct;
  popped.insert(popped.begin(), "lpop list 400");
  expect_refused(popped);

  machine_.version = first_version_with_short_searches - 1;
  expect_refused(distinct);
  machine_.version = first_version_with_short_searches;
  machine_.apply_transaction(distinct);
  EXPECT_EQ(machine_.run("lindex list 0"), "\"400\"");
}

// A restored list computes its hash afresh, and a snapshot must not notice that elements get new places.
TEST_F(Complexity, MovingTheShorterSideChangesNoReplyAndNoSnapshotInProgress) {
  Machine old;
  old.version = first_version_with_short_searches - 1;
  keel::Random random(1);
  const auto run_both = [&](const std::string& line) { ASSERT_EQ(machine_.run(line), old.run(line)) << line; };
  const std::string padding(1000, 'x');  // a snapshot copies a small list at once
  const auto any = [&] { return std::to_string(random.next() % 30) + padding; };
  for (int i = 0; i < 200; ++i)
    run_both("rpush list " + any());
  const keel::SnapshotBytes before = keel::snapshot_of(*machine_);
  keel::SnapshotBytes read;
  auto snapshot = machine_->snapshot().value();
  bool has_moved_front = false;
  for (int round = 0; round < 200; ++round) {
    has_moved_front = has_moved_front || stored<ListValue>("list").first() != 0;
    const std::string pivot = any();
    run_both(fmt::format("linsert list {} {} {}", round % 2 == 0 ? "before" : "after", pivot, any()));
    run_both(fmt::format("lrem list {} {}", round % 3 == 0 ? -1 : round % 3, any()));
    keel::read_some(*snapshot, 500, read);
  }
  while (keel::read_some(*snapshot, 4096, read)) {
  }
  snapshot.reset();
  EXPECT_TRUE(read == before);
  run_both("lrange list 0 -1");
  EXPECT_TRUE(has_moved_front);
  EXPECT_EQ(value_as<ListValue>(old->store().look(std::string_view("list"))->second.value.value)->first(), 0u);
  Machine copy;
  restore_from(machine_, copy);
  EXPECT_EQ(copy->store().hash(), machine_->store().hash());
}

}  // namespace
}  // namespace keelkv
