// Four replicas with random options get the same random commands, and are compared with a map and with each other.
//
// KEEL_ROCKSDB_SECONDS makes it run further seeds for so long.
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <map>

#include "backup_file.hpp"
#include "crash_files.hpp"
#include "option_samples.hpp"
#include "seeds.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

constexpr std::array<const char*, 4> random_families{"a", "ab", "b", "c"};

template <class Choices>
auto pick(Random& random, const Choices& choices) {
  return std::data(choices)[random.below(std::size(choices))];
}

// What the commands should do.
class MapBatch final : public RocksdbBatch {
 public:
  Reply run(const std::string& script, Index index) {
    const auto before = rows_;
    const Command command{index, Term(1), EntryKind::command, std::as_bytes(std::span(script)), {}, nullptr};
    try {
      const auto reply = test::run_script(*this, command);
      if (!reply) rows_ = before;
      return reply ? *reply : reply.error().message;
    } catch (const std::runtime_error& thrown) {
      rows_ = before;
      return thrown.what();
    }
  }

  std::optional<std::string> get(std::string_view family, std::string_view key) override {
    const auto found = rows_.find(Key(family, key));
    return found == rows_.end() ? std::nullopt : std::optional(*found->second);
  }
  Pairs scan(std::string_view family, std::string_view from, std::string_view end, std::size_t max) override {
    Pairs found;
    for (auto at = rows_.lower_bound(Key(family, from)); at != rows_.end() && found.size() < max; ++at) {
      if (at->first.first != family || (!end.empty() && at->first.second >= end)) break;
      found.emplace_back(at->first.second, *at->second);
    }
    return found;
  }
  [[nodiscard]] Result<void> status() const override { return {}; }
  void put(std::string_view family, std::string_view key, std::string_view value) override {
    rows_[Key(family, key)] = std::make_shared<const std::string>(value);
  }
  void erase(std::string_view family, std::string_view key) override { rows_.erase(Key(family, key)); }

 private:
  using Key = std::pair<std::string, std::string>;
  std::map<Key, std::shared_ptr<const std::string>> rows_;
};

// Few keys, with common prefixes, and shorter and longer than those of a prefix extractor.
std::string random_key(Random& random) {
  std::string key = pick(random, std::array{"", "k", "key", "long-key-", "\xff"});
  for (std::uint64_t more = random.below(3); more > 0; --more)
    key += pick(random, std::array{'\0', '1', '\xff'});
  return key.empty() ? "-" : key;
}

std::string random_script(Random& random) {
  std::string script;
  for (std::uint64_t steps = 1 + random.below(6); steps > 0; --steps) {
    const std::string_view verb = pick(random, std::array{"put", "put", "fill", "erase", "copy", "get", "scan"});
    script += fmt::format("{} {} ", verb, pick(random, random_families));
    script += random_key(random) + " ";
    if (verb == "put" || verb == "copy" || verb == "scan") script += random_key(random) + " ";
    if (verb == "scan") script += fmt::format("{} ", random.below(12));
    if (verb == "fill") script += fmt::format("{} ", random.below(random.below(8) == 0 ? 70'000 : 2000));
  }
  return random.below(6) == 0 ? script + pick(random, std::array{"fail", "throw"}) : script;
}

// A store that follows a sequence of scripts. Each start has other options, and at level 2 may list more families.
class Follower {
 public:
  Follower(std::uint64_t seed, std::uint32_t level, bool can_crash = false)
      : random_(seed), level_(level), can_crash_(can_crash) {
    if (level == 1) listed_.assign(random_families.begin(), random_families.end());
    if (can_crash) test::CrashFiles::get().restart(test::Unsynced::kept);  // forgets earlier files
    start();
  }
  test::ScriptLife& life() { return *life_; }

  void restart() {
    life_.reset();
    start();
  }
  // The start finds only the write-ahead log.
  void kill() {
    test::CrashFiles::get().crash_at(1);
    life_.reset();
    test::CrashFiles::get().restart(random_.below(2) == 0 ? test::Unsynced::kept : test::Unsynced::lost);
    start();
  }

  void follow(const std::vector<std::string>& scripts, const Replies& expected) {
    while (life_->applied.value() < scripts.size()) {
      const std::size_t first = life_->applied.value();
      const std::size_t count = std::min<std::size_t>(1 + random_.below(round_size_), scripts.size() - first);
      const std::vector round(scripts.begin() + std::ptrdiff_t(first), scripts.begin() + std::ptrdiff_t(first + count));
      WriteBatch batch;
      for (Index at = life_->log->stats().last.next(); at.value() <= first + count; ++at)
        batch.entries.push_back(test::command(at, scripts[at.value() - 1]));
      if (random_.below(10) == 0) batch.compact_to = conformance::base(Term(1), compacted_ = life_->applied);
      life_->write(std::move(batch));
      ASSERT_TRUE(life_->wait()) << life_->error->message;
      const Replies replies = life_->apply_at(level_, round);
      ASSERT_EQ(replies.size(), count) << life_->error->message;
      for (std::size_t i = 0; i < count; ++i)
        ASSERT_EQ(replies[i], expected[first + i]) << "command " << first + i + 1 << ": " << round[i];
    }
  }

  // As a node does with a snapshot from its leader.
  void install(const SnapshotBytes& snapshot, Index index) {
    WriteBatch batch;
    batch.reset_to = conformance::base(Term(1), compacted_ = index);
    life_->write(std::move(batch));
    ASSERT_TRUE(life_->wait()) << life_->error->message;
    load(snapshot, index);
  }
  // Only for a new replica.
  void restore_backup(const SnapshotBytes& snapshot, Index index) {
    life_->log->close();
    const auto state = test::restore_from_backup(snapshot, index, life_->store);
    ASSERT_TRUE(state) << state.error().message;
    compacted_ = index;
    restart();
    load(*state, index);
  }

  [[nodiscard]] const std::string& history() const { return history_; }

 private:
  void load(const SnapshotBytes& snapshot, Index index) {
    const auto restored = life_->await<void>([&](auto done) {
      life_->store.restore(std::make_unique<ByteSource>(snapshot, 1000 + random_.below(100'000)), index,
                           std::move(done));
    });
    ASSERT_TRUE(restored) << restored.error().message;
    life_->applied = index;
  }

  void start() {
    for (const char* const family : random_families) {
      if (std::ranges::count(listed_, family) == 0 && random_.below(3) == 0) listed_.emplace_back(family);
    }
    if (!listed_.empty()) std::swap(listed_.front(), listed_[random_.below(listed_.size())]);
    round_size_ = pick(random_, std::array{2u, 10u, 100u});
    std::vector<test::OptionSample> chosen;
    history_ += "\nstart with";
    for (std::uint64_t count = random_.below(6); count > 0; --count) {
      chosen.push_back(pick(random_, test::option_samples()));
      history_ += fmt::format(" {}", chosen.back().name);
    }
    life_.emplace(directory_.path(), listed_, [this, chosen](rocksdb::Options& options) {
      options.write_buffer_size = 64 << 10;
      if (can_crash_) test::CrashFiles::use(options);
      for (const test::OptionSample& sample : chosen)
        sample.configure(options);
    });
    if (!life_->found) throw std::runtime_error(life_->found.error().message + history_);
    life_->applied = life_->store.applied();
    EXPECT_EQ(life_->found->base.position.index, compacted_) << history_;
    EXPECT_GE(life_->found->last, life_->applied) << history_;
  }

  Random random_;
  std::uint32_t level_;
  bool can_crash_;  // only one replica at a time
  test::TemporaryDirectory directory_;
  std::vector<std::string> listed_;
  std::uint64_t round_size_ = 1;
  Index compacted_;
  std::string history_;
  std::optional<test::ScriptLife> life_;
};

void expect_equal(Follower& replica, Follower& steady, MapBatch& model) {
  SCOPED_TRACE(replica.history());
  for (const char* const family : random_families)
    EXPECT_EQ(replica.life().keys_of(family), test::text_of(model.scan(family, "", "", SIZE_MAX))) << family;
  EXPECT_EQ(replica.life().digest(), steady.life().digest());
}

void compare_replicas(std::uint64_t seed) {
  SCOPED_TRACE(fmt::format("repeat with KEEL_SEED_BASE={}", seed));
  Random random(seed);
  const std::uint32_t level = random.below(4) == 0 ? 1 : 2;
  Follower steady(random.next(), level);
  Follower restarting(random.next(), level, true);
  Follower lagging(random.next(), level);
  std::optional<Follower> restored;
  MapBatch model;
  std::vector<std::string> scripts;
  Replies expected;
  for (int phase = 0; phase < 6 && !testing::Test::HasFailure(); ++phase) {
    for (std::uint64_t count = 1 + random.below(80); count > 0; --count) {
      scripts.push_back(random_script(random));
      expected.push_back(model.run(scripts.back(), Index(scripts.size())));
    }
    steady.follow(scripts, expected);
    if (random.below(3) == 0) restarting.kill();
    if (random.below(3) == 0) restarting.restart();
    restarting.follow(scripts, expected);
    Follower& sender = random.below(2) == 0 ? steady : restarting;
    sender.life().store.use_format_level(level);
    if (phase == 1 || random.below(3) == 0) lagging.install(sender.life().whole_snapshot(), sender.life().applied);
    if (phase == 2) {
      restored.emplace(random.next(), level).restore_backup(sender.life().whole_snapshot(), sender.life().applied);
      restored->restart();
    }
    for (Follower* const replica : {&steady, &restarting, &lagging, restored ? &*restored : nullptr}) {
      if (replica == nullptr) continue;
      replica->follow(scripts, expected);
      expect_equal(*replica, steady, model);
    }
  }
}

std::uint64_t number_in_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text != nullptr ? std::stoull(text) : otherwise;
}

TEST(RocksdbRandom, FourReplicasStayEqual) {
  const std::uint64_t first = number_in_environment("KEEL_SEED_BASE", 1);
  const std::chrono::seconds time(number_in_environment("KEEL_ROCKSDB_SECONDS", 0));
  const auto end = std::chrono::steady_clock::now() + time;
  std::uint64_t count = 0;
  while ((count < seed_count(6) || std::chrono::steady_clock::now() < end) && !HasFailure()) {
    compare_replicas(first + count++);
    if (count % 100 == 0) std::cout << count << " seeds from " << first << std::endl;
  }
  std::cout << count << " seeds from " << first << std::endl;
}

}  // namespace
}  // namespace keel
