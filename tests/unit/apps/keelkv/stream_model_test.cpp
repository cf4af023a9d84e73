// Random commands on streams, beside a simple model, while snapshots are read and scripts are undone.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/raft/random.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/data/row_reader.hpp"
#include "keelkv/data/stream_records.hpp"
#include "machine_fixture.hpp"
#include "seeds.hpp"
#include "snapshot_bytes.hpp"

namespace keelkv {
namespace {

// Ids are plain numbers: 5 stands for 5-0.
struct ModelStream {
  struct Pending {
    std::string consumer;
    std::int64_t time;
    int deliveries;
  };
  struct Group {
    std::uint64_t last = 0;
    std::map<std::uint64_t, Pending> pending;
  };
  std::map<std::uint64_t, std::string> entries;
  std::map<std::string, Group> groups;
};

class StreamRun {
 public:
  explicit StreamRun(std::uint64_t seed) : random_(seed) {}

  void step() {
    machine_.now += static_cast<std::int64_t>(below(20));
    const std::string key = name("s", 2);
    if (!model_.contains(key) || below(3) == 0) return add(key);
    if (below(40) == 0) return replace(key);
    if (below(6) == 0) return remove_entries(key);
    const std::string group = name("g", 3);
    if (!model_[key].groups.contains(group) || below(25) == 0) return change_group(key, group);
    below(2) == 0 ? read(key, group) : change_pending(key, group);
  }

  // Runs some steps in a script that is then stopped, so the model forgets them.
  void step_in_stopped_script() {
    const auto before = model_;
    script_ = "";
    for (std::uint64_t left = 1 + below(30); left > 0; --left)
      step();
    const std::string script = *std::exchange(script_, std::nullopt) + "local _ = ('x'):rep(2^30)";
    model_ = before;
    machine_.apply({"script", "load", script});  // the cache is part of the state
    const std::uint64_t hash = machine_->store().hash();
    const std::uint64_t memory = machine_->store().memory();
    EXPECT_THAT(machine_.apply({"eval", script, "0"}), testing::StartsWith("-ERR the script was stopped"));
    EXPECT_EQ(machine_->store().hash(), hash);
    EXPECT_EQ(machine_->store().memory(), memory);
    machine_.run("script flush");
  }

  void expect_model() {
    machine_.tell_time();
    for (const auto& [key, stream] : model_) {
      std::vector<std::string> entries;
      for (const auto& [id, value] : stream.entries)
        entries.push_back(fmt::format(R"(["{}-0" ["f" "{}"]])", id, value));
      ASSERT_TRUE(machine_.run("xrange " + key + " - +") == fmt::format("[{}]", fmt::join(entries, " ")));
      for (const auto& [name, group] : stream.groups) {
        std::vector<std::string> all;
        for (const auto& [id, one] : group.pending)
          all.push_back(
              fmt::format(R"(["{}-0" "{}" {} {}])", id, one.consumer, machine_.now - one.time, one.deliveries));
        ASSERT_EQ(machine_.run(fmt::format("xpending {} {} - + 9999", key, name)),
                  fmt::format("[{}]", fmt::join(all, " ")));
      }
    }
  }

  Machine& machine() { return machine_; }
  std::uint64_t below(std::uint64_t bound) { return random_.next() % bound; }

 private:
  std::string name(const char* prefix, std::uint64_t count) { return prefix + std::to_string(below(count)); }
  std::uint64_t some_id() { return last_id_ - below(std::min<std::uint64_t>(last_id_, 40)); }

  // No command may fail, or take more memory than was estimated and is free for consumers.
  void run(const std::string& line) {
    const std::vector<std::string> words = words_of(line);
    const Words args(words.begin(), words.end());
    if (script_) {
      *script_ += fmt::format("redis.call('{}')\n", fmt::join(words, "', '"));
      return;
    }
    const KvStore& store = machine_->store();
    const std::uint64_t most =
        store.memory() - store.consumer_memory() + growth_of(*CommandTable::get().find_in(args), args, store);
    EXPECT_FALSE(machine_.apply(args).starts_with('-')) << line.substr(0, 80);
    EXPECT_LE(store.memory() - store.consumer_memory(), most) << line.substr(0, 80);
  }

  // A large entry makes the stream too large to be copied for a snapshot at once.
  void add(const std::string& key) {
    const std::string value(below(12) == 0 ? RowReader::copied_at_once : 1 + below(9), 'v');
    model_[key].entries[++last_id_] = value;
    run(fmt::format("xadd {} {} f {}", key, last_id_, value));
  }

  void replace(const std::string& key) {
    const std::string other = key == "s0" ? "s1" : "s0";
    const std::uint64_t how = below(3);
    if (how > 0) model_[other] = model_[key];
    if (how < 2) model_.erase(key);
    run(how == 0 ? "del " + key
                 : fmt::format(fmt::runtime(how == 1 ? "rename {} {}" : "copy {} {} replace"), key, other));
  }

  void remove_entries(const std::string& key) {
    auto& entries = model_[key].entries;
    const std::uint64_t id = some_id();
    if (below(4) > 0) {
      entries.erase(id);
      return run(fmt::format("xdel {} {}", key, id));
    }
    entries.erase(entries.begin(), entries.lower_bound(id));
    run(fmt::format("xtrim {} minid {}", key, id));
  }

  void change_group(const std::string& key, const std::string& group) {
    auto& groups = model_[key].groups;
    if (groups.try_emplace(group).second) return run(fmt::format("xgroup create {} {} 0", key, group));
    const std::uint64_t how = below(3);
    if (how == 0) {
      groups.erase(group);
      return run(fmt::format("xgroup destroy {} {}", key, group));
    }
    if (how == 1) {
      groups[group].last = some_id();
      return run(fmt::format("xgroup setid {} {} {}", key, group, groups[group].last));
    }
    const std::string consumer = name("c", 4);
    std::erase_if(groups[group].pending, [&](const auto& pending) { return pending.second.consumer == consumer; });
    run(fmt::format("xgroup delconsumer {} {} {}", key, group, consumer));
  }

  void read(const std::string& key, const std::string& group_name) {
    const std::string consumer = name("c", 4);
    const auto& entries = model_[key].entries;
    ModelStream::Group& group = model_[key].groups[group_name];
    const bool reads_new = below(4) > 0;
    int left = 3;
    if (reads_new) {
      for (auto entry = entries.upper_bound(group.last); entry != entries.end() && left-- > 0; ++entry) {
        group.last = entry->first;
        group.pending[group.last] = {consumer, machine_.now, 1};
      }
    } else {
      for (auto& [id, pending] : group.pending) {
        if (pending.consumer == consumer && left-- > 0 && entries.contains(id))
          pending = {consumer, machine_.now, pending.deliveries + 1};
      }
    }
    run(fmt::format("xreadgroup group {} {} count 3 streams {} {}", group_name, consumer, key, reads_new ? ">" : "0"));
  }

  void change_pending(const std::string& key, const std::string& group) {
    auto& pending = model_[key].groups[group].pending;
    const std::uint64_t id = some_id();
    if (below(2) == 0) {
      pending.erase(id);
      return run(fmt::format("xack {} {} {}", key, group, id));
    }
    const std::string consumer = name("c", 4);
    if (!model_[key].entries.contains(id)) pending.erase(id);
    if (const auto found = pending.find(id); found != pending.end() && machine_.now - found->second.time >= 100)
      found->second = {consumer, machine_.now, found->second.deliveries + 1};
    run(fmt::format("xclaim {} {} {} 100 {}", key, group, consumer, id));
  }

  keel::Random random_;
  Machine machine_;
  std::map<std::string, ModelStream> model_;
  std::uint64_t last_id_ = 0;
  std::optional<std::string> script_;  // while it is set, commands are added to it instead of being run
};

// A restored store has computed its totals from nothing, and the original from changes.
void expect_to_restore_alike(Machine& original, const SnapshotBytes& bytes) {
  KvMachine restored;
  ASSERT_TRUE(restore(restored, bytes, original.last(), 50'000));
  EXPECT_EQ(restored.store().hash(), original->store().hash());
  EXPECT_EQ(restored.store().memory(), original->store().memory());
  EXPECT_EQ(restored.store().consumer_memory(), original->store().consumer_memory());
  EXPECT_TRUE(keel::snapshot_of(restored) == bytes);
}

// Reads up to a random byte near the end of a stream, where its groups are, and then in small pieces between commands.
void read_snapshot_among_commands(StreamRun& run) {
  const SnapshotBytes expected = keel::snapshot_of(*run.machine());
  expect_to_restore_alike(run.machine(), expected);
  const auto source = run.machine()->snapshot().value();
  SnapshotBytes bytes;
  if (run.below(2) == 0)
    read_some(*source, expected.size() - run.below(std::min<std::size_t>(expected.size(), 500)), bytes);
  for (int i = 0; i < 60; ++i) {
    run.below(25) == 0 ? run.step_in_stopped_script() : run.step();
    read_some(*source, 1 + run.below(15), bytes);
  }
  while (read_some(*source, 1u << 20, bytes)) {
  }
  ASSERT_TRUE(bytes == expected);
}

TEST(StreamModel, AgreesWithRandomCommandsAndSnapshotsStayAsTheyBegan) {
  for (std::uint64_t seed = 1; seed <= keel::seed_count(10); ++seed) {
    SCOPED_TRACE(seed);
    StreamRun run(seed);
    for (int round = 0; round < 10; ++round) {
      ASSERT_NO_FATAL_FAILURE(read_snapshot_among_commands(run));
      ASSERT_NO_FATAL_FAILURE(run.expect_model());
    }
  }
}

TEST(StreamLoader, RefusesWhatWouldBreakTheStreamsRules) {
  using namespace std::string_literals;
  const auto loads = [](const std::vector<std::string>& records) {
    StreamValue stream;
    StreamLoader loader(stream);
    const auto takes = [&](const std::string& record) { return loader.take(record); };
    return loader.take_head("\2\2\5\0\0\0\2"s) && std::ranges::all_of(records, takes) && loader.is_complete();
  };
  const std::vector<std::string> valid = {"\1\0\2\1f\1v"s, "\5\0\2\1f\1v"s, "\5\0\2\2g"s, "\1\1\1a"s,
                                          "\1\0\1\1"s,     "\1\1\1b"s,      "\5\0\1\1"s,  "\0\0\0\0h"s};
  EXPECT_TRUE(loads(valid));
  const auto loads_with = [&](std::size_t position, const std::string& record) {
    std::vector<std::string> records = valid;
    records[position] = record;
    return loads(records);
  };
  EXPECT_FALSE(loads_with(0, "\0\0\2\1f\1v"s)) << "the id 0-0";
  EXPECT_FALSE(loads_with(1, valid[0])) << "a duplicate entry";
  EXPECT_FALSE(loads_with(1, "\6\0\2\1f\1v"s)) << "an entry after the last id";
  EXPECT_FALSE(loads_with(1, "\5\0\1\1f"s)) << "a field without a value";
  EXPECT_FALSE(loads_with(1, "\5\0\2\1f\2v"s)) << "a value that is cut off";
  EXPECT_FALSE(loads_with(5, valid[3])) << "a duplicate consumer";
  EXPECT_FALSE(loads_with(6, valid[4])) << "an entry with two owners";
  EXPECT_FALSE(loads_with(7, "\0\0\0\0g"s)) << "a duplicate group";
}

}  // namespace
}  // namespace keelkv
