// The recipes under random faults: maps and counters are linearizable, a lock never has two holders, and no job is lost.
// A change that was given up overtakes no later one, dead waiters block nobody, and an outage ends no renewed item.
#include <map>
#include <set>

#include "keel/sim/linearizability.hpp"
#include "seeds.hpp"
#include "virtual_recipes.hpp"

namespace keel::test {
namespace {

// One item of a map, whose absence counts as 0, or a counter.
struct NumberModel {
  using State = std::int64_t;
  enum class Kind : std::uint8_t { get, put, swap, add };
  struct Operation {
    sim::Interval interval;
    Kind kind = Kind::get;
    State value = 0;
    State expected = 0;
    std::optional<State> result = {};  // of `swap`: whether it has succeeded
  };

  [[nodiscard]] static std::optional<State> step(State state, const Operation& call) {
    const auto if_result = [&](State result, State next) {
      return call.result.value_or(result) == result ? std::optional(next) : std::nullopt;
    };
    if (call.kind == Kind::get) return if_result(state, state);
    if (call.kind == Kind::add) return if_result(state + call.value, state + call.value);
    if (call.kind == Kind::put) return call.value;
    return state == call.expected ? if_result(1, call.value) : if_result(0, state);
  }
  [[nodiscard]] static bool only_reads(const Operation& call) {
    return call.kind == Kind::get || (call.kind == Kind::swap && call.result == 0);
  }
  [[nodiscard]] static std::uint64_t hash(State state) { return static_cast<std::uint64_t>(state); }
};

class RecipeRun : private VirtualRecipes {
 public:
  explicit RecipeRun(std::uint64_t seed) : VirtualRecipes(seed), random_(seed), has_wrong_clocks_(seed % 4 == 0) {}

  void run() {
    found_group();
    for (std::uint64_t count = 0; count < users; ++count) {
      RecipeUser& user = add_user();
      for (const auto activity : {&RecipeRun::use_item, &RecipeRun::use_counter, &RecipeRun::use_lock,
                                  &RecipeRun::put_job, &RecipeRun::work, &RecipeRun::churn, &RecipeRun::give_up_put})
        again(user, activity);
    }
    watch(add_user(), std::nullopt);
    for (int fault = 0; fault < 6; ++fault) {
      if (random_.chance(0.2)) add_dead_waiters();
      strike();
    }
    renew_through_outage();
    if (random_.chance(0.3)) join(leader_or_any());
    run_for(2s);
    add_dead_waiters();
    is_ending_ = true;
    run_for(25s);
    check_end(add_user());
  }

 private:
  using Kind = NumberModel::Kind;
  using History = std::deque<NumberModel::Operation>;
  static constexpr std::uint64_t users = 3;

  void again(RecipeUser& user, void (RecipeRun::*activity)(RecipeUser&)) {
    later(random_.between(0ms, 300ms), [this, &user, activity] {
      if (!is_ending_ || activity == &RecipeRun::work) (this->*activity)(user);
    });
  }
  Duration some_timeout() { return random_.pick(std::array<Duration, 3>{50ms, 2s, 10s}); }

  // Some waits are stopped from outside.
  WaitOptions some_wait() {
    const std::stop_source stop;
    const Duration latest_stop = random_.chance(0.5) ? 3ms : 1000ms;
    if (random_.chance(0.3))
      later(random_.between(0ms, latest_stop), [source = stop]() mutable { source.request_stop(); });
    const Duration wait = random_.pick(std::array<Duration, 3>{0s, 500ms, Duration::max()});
    return {.wait = wait, .timeout = some_timeout(), .stop = stop.get_token()};
  }

  std::uint64_t leader_or_any() {
    const std::uint64_t leader = leader_of(1);
    return leader != 0 && random_.chance(0.7) ? leader : random_.between(std::uint64_t{1}, size());
  }

  void strike() {
    enum class Fault : std::uint8_t { kill, power, all_power, isolate, mute_user, deafen_user, full_disk, slow_disk };
    const auto fault = static_cast<Fault>(random_.below(std::uint64_t{8}));
    const std::uint64_t host = leader_or_any();
    const std::uint64_t user = first_user + random_.below(users + 1);
    sim::SimMedia& disk = server(host).computer.media;
    const auto set_cuts = [&](bool is_cut) {
      if (fault == Fault::isolate) set_isolated(host, is_cut);
      if (fault == Fault::mute_user || fault == Fault::deafen_user)
        set_user_cut(user, fault == Fault::mute_user, is_cut);
    };
    if (has_wrong_clocks_) disturb_clock();
    if (fault == Fault::kill) kill(host);
    if (fault == Fault::full_disk) disk.set_capacity(disk.used_bytes() + random_.below(std::uint64_t{200'000}));
    if (fault == Fault::slow_disk) disk.slow_down(random_.between(1ms, 500ms));
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (fault == Fault::all_power || (fault == Fault::power && id == host)) cut_power(id);
    }
    set_cuts(true);
    run_for(random_.between(10ms, 5s));
    set_cuts(false);
    disk.heal();
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (!runs(id)) start(id);
    }
    run_for(random_.between(100ms, 3s));
  }

  void add_dead_waiters() {
    RecipeUser& user = add_user();
    for (int count = 0; count < 20; ++count)
      user.lock().acquire({.lease = 3s}, {}, [this](auto held) { locks_of_dead_.push_back(std::move(held)); });
    user.queue().take(1s, {}, {});
    run_for(random_.between(1ms, 300ms));
    user.calls().abort();
  }

  void renew(RecipeUser& user) {
    user.map("services")
        .put("live", "up", {.ttl = 5s, .if_value = "up", .timeout = some_timeout()},
             [this, &user](const Result<std::optional<std::uint64_t>>& version) {
               EXPECT_TRUE(!version || *version || has_wrong_clocks_) << "a renewed item has expired";
               again(user, &RecipeRun::renew);
             });
  }

  void renew_through_outage() {
    RecipeUser& user = add_user();
    value_of(user.counter("warm").add(1, {50s}));
    value_of(user.map("services").put("live", "up", {.ttl = 5s}));
    renew(user);
    run_for(random_.between(0ms, 1s));
    if (random_.chance(0.5)) {
      lose_majority(random_.between(500ms, 2s));
      run_for(random_.between(0ms, 4s));
    }
    lose_majority(random_.between(2s, 12s));
    run_for(5s);
  }

  void lose_majority(Duration time) {
    const std::uint64_t spared = random_.below(size() + 1);
    const bool is_partition = random_.chance(0.5);
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (id != spared) is_partition ? set_isolated(id, true) : cut_power(id);
    }
    run_for(time);
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (id != spared) is_partition ? set_isolated(id, false) : start(id);
    }
  }

  // Each key is written once, and then erased.
  void give_up_put(RecipeUser& user) {
    const std::string key = std::to_string(++ticks_);
    Map map = user.map("erased");
    map.set_stop(some_wait().stop);
    map.put(key, "old", {.timeout = some_timeout()}, [this, &user, key](const auto&) {
      user.map("erased").erase(key, {}, [this, &user, key](const Result<bool>& erased) {
        if (erased) erased_.insert(key);
        again(user, &RecipeRun::give_up_put);
      });
    });
  }

  // One host's clock is wrong at a time. Leases may then end early, but tokens must still keep holders apart.
  void disturb_clock() {
    server(wrong_host_).computer.clock.shift_wall(-wrong_by_);
    wrong_host_ = leader_or_any();
    wrong_by_ = random_.chance(0.5) ? random_.between(Duration(-8s), Duration(8s)) : Duration(1h);
    server(wrong_host_).computer.clock.shift_wall(wrong_by_);
  }

  // Returns the completion of an operation, which `result_in` gives its result.
  template <class T>
  Completion<T> recorded(History& history, NumberModel::Operation call, std::int64_t (*result_in)(const T&),
                         Task then) {
    call.interval.called = ++ticks_;
    return
        [this, &call = history.emplace_back(call), result_in, then = std::move(then)](const Result<T>& result) mutable {
          if (result) {
            call.result = result_in(*result);
            call.interval.returned = ++ticks_;
          } else if (call.kind == Kind::get || outcome_of(result.error().code) != Outcome::unknown) {
            call.interval.called = 0;
          }
          then();
        };
  }

  void use_item(RecipeUser& user) {
    using Version = std::optional<std::uint64_t>;
    Task then = [this, &user] { again(user, &RecipeRun::use_item); };
    const Kind kind = random_.pick(std::array{Kind::get, Kind::put, Kind::swap});
    const Duration timeout = some_timeout();
    if (kind == Kind::get) {
      const auto number_in = +[](const std::optional<MapItem>& item) -> std::int64_t {
        return item ? std::stoll(item->value.value()) : 0;
      };
      return user.map().get("item", {timeout}, recorded(item_, {}, number_in, std::move(then)));
    }
    const NumberModel::Operation call{{}, kind, last_value_ + 1, last_value_};
    ++last_value_;
    MapWriteOptions options{.timeout = timeout};
    if (kind == Kind::swap && call.expected == 0) options.if_version = 0;
    if (kind == Kind::swap && call.expected != 0) options.if_value = std::to_string(call.expected);
    const auto has_succeeded = +[](const Version& version) -> std::int64_t { return version ? 1 : 0; };
    user.map().put("item", std::to_string(call.value), options, recorded(item_, call, has_succeeded, std::move(then)));
  }

  void use_counter(RecipeUser& user) {
    const NumberModel::Operation call{{}, Kind::add, static_cast<std::int64_t>(random_.below(std::uint64_t{1} << 40))};
    const auto same = +[](const std::int64_t& number) { return number; };
    const Duration timeout = some_timeout();
    user.counter().add(call.value, {timeout},
                       recorded(counter_, call, same, [this, &user] { again(user, &RecipeRun::use_counter); }));
  }

  // Items that expire, for the watcher, and commands of the program's own, which bring about snapshots.
  void churn(RecipeUser& user) {
    const std::string key = fmt::format("churn{}", random_.below(std::uint64_t{8}));
    user.map().put(key, std::to_string(++ticks_), {.ttl = random_.chance(0.5) ? 700ms : 0ms}, {});
    user.client().call(client::RequestKind::command, 1, "own" + std::string(1000, ' '), 2s,
                       [this, &user](const Result<std::string>&) { again(user, &RecipeRun::churn); });
  }

  void use_lock(RecipeUser& user) {
    const LockOptions lock{.lease = random_.pick(std::array<Duration, 2>{300ms, 3s})};
    user.lock().acquire(
        lock, some_wait(), [this, &user, before = last_token_](Result<std::optional<HeldLock>> acquired) {
          if (!acquired || !*acquired) return again(user, &RecipeRun::use_lock);
          const auto held = std::make_shared<HeldLock>(std::move(**acquired));
          EXPECT_GT(held->token(), before);
          EXPECT_TRUE(tokens_.insert(held->token()).second) << "two holders have one token";
          const auto other = holder_.lock();
          if (held->is_held() && !has_wrong_clocks_) {
            EXPECT_FALSE(other != nullptr && other->is_held()) << "two holders";
            EXPECT_GT(held->token(), last_token_);
            holder_ = held;
          }
          last_token_ = std::max(last_token_, held->token());
          const Duration longest = random_.chance(0.3) ? 4000ms : 50ms;
          later(random_.between(0ms, longest), [this, &user, held] { again(user, &RecipeRun::use_lock); });
        });
  }

  void put_job(RecipeUser& user) {
    const std::string payload = std::to_string(++ticks_);
    const Duration delay = random_.chance(0.3) ? 1s : 0s;
    earliest_[payload] = now() + delay - (has_wrong_clocks_ ? delay : 1ms);
    user.queue().put(payload, delay, {some_timeout()}, [this, &user, payload](const Result<std::uint64_t>& id) {
      if (id) accepted_.insert(payload);
      if (!id && outcome_of(id.error().code) != Outcome::unknown) earliest_.erase(payload);
      again(user, &RecipeRun::put_job);
    });
  }

  // A worker sometimes drops a job, or returns it.
  void work(RecipeUser& user) {
    user.queue().take(
        1s, is_ending_ ? WaitOptions() : some_wait(), [this, &user](const Result<std::optional<Job>>& taken) {
          is_ending_&& taken ? work(user) : again(user, &RecipeRun::work);
          if (!taken || !*taken) return;
          const Job& job = **taken;
          EXPECT_TRUE(earliest_.contains(job.payload) && now() >= earliest_[job.payload]) << "refused, or too early";
          EXPECT_EQ(ids_.try_emplace(job.payload, job.id).first->second, job.id) << "a job was added twice";
          EXPECT_TRUE(tokens_.insert(job.token).second) << "two workers have one delivery";
          last_delivery_[job.payload] = std::max(last_delivery_[job.payload], job.token);
          if (!is_ending_ && random_.chance(0.1)) return;
          if (!is_ending_ && random_.chance(0.1)) return user.queue().retry(job, 200ms, {}, {});
          worked_.insert(job.payload);
          user.queue().acknowledge(job, {}, [this, job](const Result<bool>& is_done) {
            if (is_done.value_or(false)) acknowledged_.emplace(job.payload, job.token);
          });
        });
  }

  void watch(RecipeUser& user, std::optional<std::uint64_t> revision) {
    auto then = [this, &user, revision](const Result<MapPage>& page) {
      if (!page) {
        EXPECT_NE(page.error().code, ErrorCode::compacted);
        return later(100ms, [this, &user, revision] { watch(user, revision); });
      }
      std::uint64_t previous = revision.value_or(0);
      for (const MapItem& item : page->items) {
        EXPECT_TRUE(!revision || item.version > std::exchange(previous, item.version));
        EXPECT_TRUE(item.value || watched_.contains(item.key)) << "the watcher has missed " << item.key;
        item.value ? void(watched_[item.key] = item) : void(watched_.erase(item.key));
      }
      watch(user, page->revision);
    };
    revision ? user.map().changes("churn", *revision, {}, then) : user.map().list("churn", "", {}, then);
  }

  static void expect_linearizable(const History& history, std::string_view name) {
    std::vector<NumberModel::Operation> calls;
    std::ranges::copy_if(history, std::back_inserter(calls),
                         [](const auto& call) { return call.interval.called != 0; });
    EXPECT_GT(calls.size(), 20u) << name;
    const NumberModel model;
    EXPECT_EQ(sim::Linearizer(model, calls).check(0, 20'000'000).verdict, sim::Verdict::linearizable) << name;
  }

  void check_end(RecipeUser& user) {
    expect_linearizable(item_, "the map");
    expect_linearizable(counter_, "the counter");
    EXPECT_TRUE(!accepted_.empty() && std::ranges::includes(worked_, accepted_)) << "a job was lost";
    for (const auto& [payload, token] : acknowledged_)
      EXPECT_EQ(last_delivery_[payload], token) << "a job was delivered after its acknowledgement";
    EXPECT_EQ(value_of(user.queue().size()), QueueSize());
    EXPECT_GT(last_token_, 0u);
    EXPECT_TRUE(value_of(user.lock().acquire({}, {.wait = 15s})));
    EXPECT_TRUE(std::ranges::equal(watched_ | std::views::values, value_of(user.map().list("churn")).items));
    EXPECT_FALSE(value_of(user.map("services").get("live"))) << "an item has outlived its renewals";
    const MapPage left = value_of(user.map("erased").list());
    for (const MapItem& item : left.items)
      EXPECT_FALSE(erased_.contains(item.key)) << "a put has overtaken a later erase";
    const auto check =
        wait<StateCheck>([&](auto done) { replica(leader_of(1), 1)->node()->verify(20s, std::move(done)); });
    ASSERT_TRUE(check) << check.error().message;
    EXPECT_TRUE(std::ranges::all_of(check->members,
                                    [](const MemberCheck& each) { return each.verdict == CheckVerdict::agrees; }));
  }

  sim::Random random_;
  const bool has_wrong_clocks_;
  std::uint64_t wrong_host_ = 1;
  Duration wrong_by_{};
  bool is_ending_ = false;
  std::uint64_t ticks_ = 0;

  History item_;
  History counter_;
  std::int64_t last_value_ = 0;
  std::map<std::string, MapItem> watched_;
  std::set<std::string> erased_;

  std::vector<Result<std::optional<HeldLock>>> locks_of_dead_;
  std::weak_ptr<HeldLock> holder_;
  std::uint64_t last_token_ = 0;
  std::set<std::uint64_t> tokens_;  // of the lock and of deliveries

  // Jobs, by their payloads.
  std::map<std::string, sim::SimTime> earliest_;
  std::map<std::string, std::uint64_t> ids_;
  std::set<std::string> accepted_;
  std::set<std::string> worked_;
  std::map<std::string, std::uint64_t> last_delivery_;
  std::multimap<std::string, std::uint64_t> acknowledged_;
};

// KEEL_RECIPE_SEEDS sets the number of seeds.
TEST(RandomRecipes, KeepTheirPromisesUnderFaults) {
  const std::uint64_t first = number_in_environment("KEEL_SEED_BASE", 1);
  for (std::uint64_t seed = first; seed < first + number_in_environment("KEEL_RECIPE_SEEDS", seed_count(4)); ++seed) {
    RecipeRun(seed).run();
    ASSERT_FALSE(HasFailure()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace keel::test
