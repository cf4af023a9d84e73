// Clients count on keys while groups split, move and sleep, and hosts crash, pause, lose their disks and are cut off.
// KEEL_GROUP_SEEDS=N runs more seeds, from KEEL_SEED_BASE on.
#include <cstdlib>
#include <map>
#include <ranges>
#include <set>

#include "seeds.hpp"
#include "virtual_hosts.hpp"

namespace keel::test {
namespace {

// A counter's history is linearizable if no two additions get the same value, no call gets less than one that ended before it began,
// and no value is higher than the additions that may have happened.
struct CountedKey {
  long seen = 0;
  long possible = 0;
  std::set<long> given;
};

class GroupStorm : private VirtualHosts {
 public:
  struct Tally {
    int answered = 0;
    int splits = 0;
    int moves = 0;
  };

  GroupStorm(std::uint64_t seed, Tally& tally) : VirtualHosts(seed), random_(seed), tally_(tally) {}
  ~GroupStorm() {
    is_over_ = true;
    for (std::uint64_t id = 1; id <= size(); ++id)
      kill(id);
  }
  GroupStorm(const GroupStorm&) = delete;
  GroupStorm& operator=(const GroupStorm&) = delete;

  void run() {
    found(random_.between(3, 5));
    ASSERT_TRUE(create({1, {1, 2, 3}, "a"}));
    for (int client = 0; client < 3; ++client)
      call();
    for (int round = 0; round < 25 && !testing::Test::HasFailure(); ++round) {
      manage();
      run_for(random_.between(Duration(), Duration(random_.chance(0.5) ? 5ms : 400ms)));
      disturb();
      run_for(random_.between(Duration(), Duration(1500ms)));
    }
    is_over_ = true;
    heal();
    check_end();
    if (testing::Test::HasFailure())
      fmt::print("{}{}", log.substr(log.size() - std::min<std::size_t>(log.size(), 3000)), describe());
  }

 private:
  std::uint64_t any_host() { return random_.between(1, size()); }
  std::string any_key() { return {static_cast<char>('a' + random_.below(12))}; }

  // As this host's catalogue has it.
  std::optional<GroupStatus> group_of(std::uint64_t id, const std::string& key) {
    std::optional<GroupStatus> best;
    if (!is_up(id)) return best;
    for (GroupStatus& each : host(id).list({}).groups) {
      if (each.info.data <= key && (!best || each.info.data > best->info.data)) best = std::move(each);
    }
    return best;
  }

  void call() {
    if (is_over_) return;
    const auto again = [this] {
      later(random_.between(Duration(1ms), Duration(random_.chance(0.1) ? 800ms : 20ms)), [this] { call(); });
    };
    const std::string key = any_key();
    const auto group = group_of(any_host(), key);
    if (!group) return again();
    const std::uint64_t target = random_.pick(group->voters);
    const bool adds = random_.chance(0.7);
    CountedKey& counted = keys_[key];
    counted.possible += adds ? 1 : 0;
    const auto done = [&counted, this, again, key, adds, before = counted.seen](const Result<std::string>& reply) {
      again();
      if (adds && (reply ? *reply == "elsewhere" : outcome_of(reply.error().code) != Outcome::unknown))
        --counted.possible;
      if (!reply || *reply == "elsewhere") return;
      const long value = std::stol(*reply);
      EXPECT_GE(value, before + (adds ? 1 : 0)) << key;
      EXPECT_LE(value, counted.possible) << key;
      EXPECT_TRUE(!adds || counted.given.insert(value).second) << key << " " << value;
      counted.seen = std::max(counted.seen, value);
      ++tally_.answered;
    };
    if (!adds) return begin_get(target, group->info.id, key, 2s, done);
    begin_add(target, group->info.id, key + std::string(random_.below(2000), ' '), 2s, done);
  }

  void manage() {
    const std::uint64_t id = any_host();
    const std::string key = any_key();
    const auto group = group_of(id, key);
    if (!group) return;
    const auto counting = [](int& count) { return [&count](const Result<void>& done) { count += done ? 1 : 0; }; };
    if (random_.chance(0.4)) {
      if (group->info.data != key)
        on(id).split(GroupId(group->info.id), {++last_group_, key}, 5s, counting(tally_.splits));
    } else {
      const std::uint64_t from = random_.pick(group->voters);
      on(id).move(GroupId(group->info.id), {from, any_host()}, 5s, counting(tally_.moves));
    }
  }

  void disturb() {
    const std::uint64_t id = any_host();
    if (!is_up(id)) return start(id);
    switch (random_.below(10)) {
      case 0: return kill(id);
      case 1: return cut_power(id);
      case 2: return cut_power(id), start(id);
      case 3: return set_isolated(id, true);
      case 4: return set_cut(id, id % size() + 1, true);
      case 5: return pause(id);
      case 6: return random_.chance(0.3) ? lose_disk(id) : heal();
      default: return heal();
    }
  }

  void pause(std::uint64_t id) {
    server(id).process->platform.executor().pause();
    run_for(random_.between(Duration(), Duration(3s)));
    server(id).process->platform.executor().resume();
  }

  // Only while all others have everything.
  void lose_disk(std::uint64_t id) {
    heal();
    ASSERT_TRUE(settles());
    kill(id);
    run_for(3s);
    join(id);
    ASSERT_TRUE(poll_until([&] { return !host(id).core().group().node().status().not_ready; }));
    run_for(1s);
    ASSERT_TRUE(settles());
  }

  void heal() {
    for (std::uint64_t id = 1; id <= size(); ++id)
      set_isolated(id, false);
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (!is_up(id)) start(id);
    }
  }

  // Every replica serves, and is where the catalogue says.
  bool settles() {
    const auto is_settled = [&](std::uint64_t id) {
      const GroupList list = host(id).list({});
      return !host(id).core().group().node().status().not_ready &&
             list.here == static_cast<std::uint64_t>(std::ranges::count_if(list.groups, &GroupStatus::is_here)) &&
             std::ranges::all_of(list.groups, [&](const GroupStatus& each) {
               return !each.is_changing && !each.problem && each.is_here == (std::ranges::count(each.voters, id) == 1);
             });
    };
    run_for(2s);
    return poll_until([&] { return std::ranges::all_of(std::views::iota(std::uint64_t{1}, size() + 1), is_settled); });
  }

  void check_end() {
    ASSERT_TRUE(settles());
    EXPECT_TRUE(poll_until([&] { return is_quiet(); }));
    for (const auto& [key, counted] : keys_) {
      const GroupStatus group = group_of(1, key).value_or(GroupStatus());
      for (const std::uint64_t id : group.voters) {
        const std::string value = get(id, group.info.id, key);
        ASSERT_THAT(value, testing::MatchesRegex("[0-9]+")) << key;
        EXPECT_TRUE(counted.seen <= std::stol(value) && std::stol(value) <= counted.possible) << key;
      }
    }
    for (std::uint64_t id = 1; id <= size(); ++id)
      EXPECT_LT(host(id).list({}).log_bytes, 2u << 20);
    EXPECT_THAT(log, testing::Not(testing::ContainsRegex("NodeFailed|MachineFailed|invariant|violation")));
  }

  std::string describe() {
    std::string text;
    for (std::uint64_t id = 1; id <= size(); ++id) {
      for (const GroupStatus& each : is_up(id) ? host(id).list({}).groups : std::vector<GroupStatus>()) {
        text += fmt::format("host {} group {} of {} on {}: changing {}, here {}, leader {}, asleep {} {}\n", id,
                            each.info.id, each.info.parent, fmt::join(each.voters, ","), each.is_changing, each.is_here,
                            each.leader, each.is_asleep, each.problem ? each.problem->message : "");
      }
    }
    return text;
  }

  sim::Random random_;
  Tally& tally_;
  std::map<std::string, CountedKey> keys_;
  std::uint64_t last_group_ = 1;
  bool is_over_ = false;
};

std::uint64_t number_in_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);  // NOLINT(concurrency-mt-unsafe)
  return text == nullptr ? otherwise : std::stoull(text);
}

TEST(GroupStorms, KeepEachKeyLinearizableAndSettle) {
  const std::uint64_t count = number_in_environment("KEEL_GROUP_SEEDS", 0);
  const std::uint64_t first = count == 0 ? 1 : number_in_environment("KEEL_SEED_BASE", 1);
  GroupStorm::Tally tally;
  for (std::uint64_t seed = first; seed < first + (count == 0 ? seed_count(12) : count) && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("KEEL_GROUP_SEEDS=1 KEEL_SEED_BASE={}", seed));
    GroupStorm(seed, tally).run();
  }
  fmt::print("{} answers, {} splits, {} moves\n", tally.answered, tally.splits, tally.moves);
  EXPECT_TRUE(count != 0 || !all_seeds || (tally.answered > 1000 && tally.splits > 5 && tally.moves > 5));
}

}  // namespace
}  // namespace keel::test
