// Clients count on keys while groups come, go, split, move and sleep. Hosts crash, pause and are cut off; their threads hang; their
// disks hang, fail, fill up, rot and are lost; and their clocks are wrong.
// KEEL_GROUP_SEEDS=N runs more seeds, from KEEL_SEED_BASE on.
#include <cstdlib>
#include <map>
#include <ranges>
#include <set>

#include "seeds.hpp"
#include "virtual_backup.hpp"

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

  GroupStorm(std::uint64_t seed, Tally& tally) : VirtualHosts(seed, 1 + seed % 3), random_(seed), tally_(tally) {}
  ~GroupStorm() {
    is_over_ = true;
    if (remote_ != nullptr) remote_->router.close();
    for (std::uint64_t id = 1; id <= size(); ++id)
      kill(id);
  }
  GroupStorm(const GroupStorm&) = delete;
  GroupStorm& operator=(const GroupStorm&) = delete;

  void run() {
    const bool has_sessions = random_.chance(0.5);
    found(random_.between(3, 5), [&](HostOptions& options) {
      if (has_sessions) options.sessions.emplace();
    });
    remote_ = &add_client(has_sessions);
    ASSERT_TRUE(create({1, {1, 2, 3}, "a"}));
    for (int count = 0; count < 6; ++count)
      create_single(1);
    for (int client = 0; client < 3; ++client)
      call();
    for (int round = 0; round < 14 && !has_failed(); ++round) {
      manage();
      run_for(random_.between(Duration(), Duration(random_.chance(0.5) ? 5ms : 400ms)));
      disturb();
      run_for(random_.between(Duration(), Duration(1500ms)));
    }
    is_over_ = true;
    heal();
    check_end();
    if (has_failed()) fmt::print("{}{}", log.substr(log.size() - std::min<std::size_t>(log.size(), 3000)), describe());
  }

 private:
  static int failures() { return testing::UnitTest::GetInstance()->current_test_info()->result()->total_part_count(); }
  [[nodiscard]] bool has_failed() const { return failures() > failures_before_; }
  std::uint64_t any_host() { return random_.between(1, size()); }
  // A letter is in one of the ranges that begin as group 1. A number is in the group with that id, and in no other.
  std::string any_key() {
    if (random_.chance(0.2)) return std::to_string(random_.between(first_single, last_single_));
    return {static_cast<char>('a' + random_.below(12))};
  }
  static bool is_single(const std::string& key) { return key < "a"; }

  void create_single(std::uint64_t id) {
    const std::uint64_t first = any_host();
    on(id).create({++last_single_, {first, first % size() + 1, (first + 1) % size() + 1}, "~"}, 5s,
                  [](const Result<void>&) {});
  }

  // As this host's catalogue has it.
  std::optional<GroupStatus> group_of(std::uint64_t id, const std::string& key) {
    std::optional<GroupStatus> best;
    if (!runs(id)) return best;
    for (GroupStatus& each : host(id).parts().list({}).groups) {
      if (std::to_string(each.info.id) == key) return std::move(each);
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
    const std::string body = key + std::string(adds ? random_.below(2000) : 0, ' ');
    const auto kind = adds ? client::RequestKind::command : client::RequestKind::read;
    if (random_.chance(0.3)) return remote_->call(kind, group->info.id, body, 2s, done);
    adds ? begin_add(target, group->info.id, body, 2s, done) : begin_get(target, group->info.id, body, 2s, done);
  }

  void manage() {
    const std::uint64_t id = any_host();
    const std::string key = any_key();
    const auto group = group_of(id, key);
    if (!group) return;
    const auto counting = [](int& count) { return [&count](const Result<void>& done) { count += done ? 1 : 0; }; };
    if (is_single(key) && random_.chance(0.5)) {
      removed_.insert(key);
      on(id).remove(GroupId(group->info.id), 5s, [](const Result<void>&) {});
      create_single(id);
    } else if (!is_single(key) && random_.chance(0.4)) {
      if (group->info.data != key)
        on(id).split(GroupId(group->info.id), {++last_group_, key}, 5s, counting(tally_.splits));
    } else {
      const std::uint64_t from = random_.pick(group->voters);
      on(id).move(GroupId(group->info.id), {from, any_host()}, 5s, counting(tally_.moves));
    }
  }

  void disturb() {
    const std::uint64_t id = any_host();
    if (!runs(id)) return repair(id);
    sim::Computer& computer = server(id).computer;
    switch (random_.below(17)) {
      case 0: return kill(id);
      case 1: return cut_power(id);
      case 2: return cut_power(id), repair(id);
      case 3: return set_isolated(id, true);
      case 4: return set_cut(id, id % size() + 1, true);
      case 5: return pause(id);
      case 6: return random_.chance(0.3) ? replace_disk(id) : heal();
      case 7: return random_.chance(0.3) ? flip_bit(id) : hang_thread(id);
      case 8: return random_.chance(0.5) ? computer.media.hang(true) : computer.media.slow_down(30ms);
      case 9: {
        const std::uint64_t nth = random_.between(1, 9);
        return computer.media.fail(random_.chance(0.5) ? sim::DiskOp::sync : sim::DiskOp::write, nth);
      }
      case 10: return computer.media.set_capacity(computer.media.used_bytes() + random_.below(200'000));
      case 11: return change_clock(id);
      case 12: return random_.chance(0.5) ? change_priority(id) : heal();
      default: return heal();
    }
  }

  void change_priority(std::uint64_t id) {
    const MemberChange change{.id = NodeId(any_host()), .priority = random_.chance(0.5) ? 50 : 200};
    host(id).core().group().calls().change_members({change}, {}, [](const Result<Index>&) {});
  }

  void pause(std::uint64_t id) {
    server(id).process->on_each_thread(&sim::SimExecutor::pause);
    run_for(random_.between(Duration(), Duration(3s)));
    server(id).process->on_each_thread(&sim::SimExecutor::resume);
  }

  void hang_thread(std::uint64_t id) {
    Process& process = *server(id).process;
    const std::size_t thread = random_.below(process.loops.size() + 1);
    sim::SimExecutor& hanging = thread == 0 ? process.platform.executor() : process.loops[thread - 1].timers();
    hanging.pause();
    manage();
    run_for(random_.between(Duration(), Duration(3s)));
    hanging.resume();
  }

  void change_clock(std::uint64_t id) {
    sim::Clock& clock = server(id).computer.clock;
    clock.set_rate(random_.between(500'000, 2'000'000));
    clock.shift_wall(random_.between(Duration(-1h), Duration(1h)));
    server(id).process->on_each_thread(&sim::SimExecutor::clock_changed);
  }

  // In the log of the groups, and only while all others have everything.
  void flip_bit(std::uint64_t id) {
    heal();
    ASSERT_TRUE(settles());
    kill(id);
    sim::SimMedia& media = server(id).computer.media;
    std::vector<std::string> files = media.files();
    std::erase_if(files,
                  [&](const std::string& name) { return !name.starts_with("groups.log") || media.size(name) == 0; });
    const std::string file = random_.pick(files);
    const auto bit = static_cast<unsigned>(random_.below(8));
    media.flip(file, random_.below(media.size(file)), bit);
    repair(id);
    ASSERT_TRUE(settles());
  }

  void repair(std::uint64_t id) {
    server(id).computer.media.heal();
    if (!runs(id)) start(id);
  }

  // Only while all others have everything.
  void replace_disk(std::uint64_t id) {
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
    for (std::uint64_t id = 1; id <= size(); ++id)
      server(id).computer.media.heal();
    run_for(100ms);  // a write that has failed stops its host
    for (std::uint64_t id = 1; id <= size(); ++id)
      repair(id);
  }

  // Every replica serves, and is where the catalogue says.
  bool settles() {
    const auto is_settled = [&](std::uint64_t id) {
      const GroupList list = this->list(id);
      return !host(id).core().group().node().status().not_ready &&
             list.here == static_cast<std::uint64_t>(std::ranges::count_if(list.groups, &GroupStatus::is_here)) &&
             std::ranges::all_of(list.groups, [&](const GroupStatus& each) {
               return !each.is_changing && !each.problem && each.is_here == (std::ranges::count(each.voters, id) == 1);
             });
    };
    run_for(2s);
    heal();  // a host on a slow disk learns late that a write has failed
    return poll_until([&] { return std::ranges::all_of(std::views::iota(std::uint64_t{1}, size() + 1), is_settled); });
  }

  void check_end() {
    (void)remove(first_single -
                 1);  // an idle catalogue learns only with its next write that one in the background has failed
    ASSERT_TRUE(settles());
    EXPECT_TRUE(poll_until([&] { return is_quiet(); }));
    for (const auto& [key, counted] : keys_) {
      if (removed_.contains(key)) continue;
      ASSERT_TRUE(group_of(1, key)) << key;
      const GroupStatus group = group_of(1, key).value_or(GroupStatus());
      for (const std::uint64_t id : group.voters) {
        const std::string value = get(id, group.info.id, key);
        ASSERT_THAT(value, testing::MatchesRegex("[0-9]+")) << key;
        EXPECT_TRUE(counted.seen <= std::stol(value) && std::stol(value) <= counted.possible) << key;
        if (value != "0" && random_.chance(0.05)) check_whole_log(id, group.info.id, fmt::format(" {} {}", key, value));
      }
    }
    for (std::uint64_t id = 1; id <= size(); ++id)
      EXPECT_LT(list(id).log_bytes, 2u << 20);
    // A split fails with the disk, like its host.
    EXPECT_THAT(log, testing::Not(testing::ContainsRegex("MachineFailed at [0-9]+ [^i]|invariant|violation")));
  }

  void check_whole_log(std::uint64_t id, std::uint64_t group, const std::string& counter) {
    const auto state = whole_log_of(*this, id, group);
    ASSERT_TRUE(state) << "group " << group << " on " << id << ": " << state.error().message;
    EXPECT_THAT(*state + " ", testing::HasSubstr(counter + " ")) << "group " << group << " on " << id;
  }

  std::string describe() {
    std::string text;
    for (std::uint64_t id = 1; id <= size(); ++id) {
      for (const GroupStatus& each : runs(id) ? list(id).groups : std::vector<GroupStatus>()) {
        text += fmt::format("host {} group {} of {} on {}: changing {}, here {}, leader {}, asleep {} {}\n", id,
                            each.info.id, each.info.parent, fmt::join(each.voters, ","), each.is_changing, each.is_here,
                            each.leader, each.is_asleep, each.problem ? each.problem->message : "");
      }
    }
    return text;
  }

  static constexpr std::uint64_t first_single = 1000;

  sim::Random random_;
  Tally& tally_;
  Remote* remote_ = nullptr;
  std::set<std::string> removed_;  // or about to be
  std::uint64_t last_single_ = first_single - 1;
  std::map<std::string, CountedKey> keys_;
  std::uint64_t last_group_ = 1;
  const int failures_before_ = failures();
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
  for (std::uint64_t seed = first; seed < first + (count == 0 ? seed_count(21) : count); ++seed) {
    SCOPED_TRACE(fmt::format("KEEL_GROUP_SEEDS=1 KEEL_SEED_BASE={}", seed));
    GroupStorm(seed, tally).run();
  }
  fmt::print("{} answers, {} splits, {} moves\n", tally.answered, tally.splits, tally.moves);
  EXPECT_TRUE(count != 0 || !all_seeds || (tally.answered > 1000 && tally.splits > 5 && tally.moves > 5));
}

}  // namespace
}  // namespace keel::test
