// The recipes as their users see them, on virtual time.
#include "client/consumer_core.hpp"
#include "core/base/byte_text.hpp"
#include "hosts/ports/group_routes.hpp"
#include "recipes/state/state.hpp"
#include "runtime/machine/recipe_marks.hpp"
#include "test_executor.hpp"
#include "virtual_recipes.hpp"

namespace keel::test {
namespace {

class RecipesTest : public testing::Test, protected VirtualRecipes {
 protected:
  void SetUp() override {
    found_group();
    ada_ = &add_user();
    bob_ = &add_user();
  }
  RecipeUser& ada() { return *ada_; }
  RecipeUser& bob() { return *bob_; }
  void isolate_ada(bool is_cut) {
    set_user_cut(first_user, true, is_cut);
    set_user_cut(first_user, false, is_cut);
  }
  Index last_entry() { return replica(leader_of(1), 1)->raft()->log().last().index; }
  // So that each replica saves snapshots, and compacts its log.
  void fill_log() {
    for (int count = 0; count < 16; ++count)
      ASSERT_THAT(add(ada().client(), 1, "0" + std::string(5000, ' ')), testing::MatchesRegex("[0-9]+"));
  }
  static std::string text_of(const MapPage& page) {
    std::string text;
    for (const MapItem& item : page.items)
      text += fmt::format("{}={} ", item.key, item.value.value_or("gone"));
    return text;
  }

 private:
  RecipeUser* ada_ = nullptr;
  RecipeUser* bob_ = nullptr;
};

TEST_F(RecipesTest, AMapChangesAnItemOnlyIfTheConditionsHold) {
  const Map map = ada().map();
  const auto first = value_of(map.put("k", "a", {.if_version = 0}));
  ASSERT_TRUE(first);
  EXPECT_FALSE(value_of(map.put("k", "b", {.if_version = 0})));
  EXPECT_FALSE(value_of(map.put("k", "b", {.if_value = "x"})));
  EXPECT_FALSE(value_of(map.put("other", "b", {.if_value = ""})));
  const auto second = value_of(map.put("k", "b", {.if_value = "a", .if_version = first}));
  EXPECT_GT(second, first);
  EXPECT_EQ(value_of(bob().map().get("k")), (MapItem{"k", "b", second.value_or(0)}));
  EXPECT_FALSE(value_of(bob().map("another").get("k")));
  EXPECT_FALSE(value_of(map.erase("k", {.if_version = first})));
  EXPECT_TRUE(value_of(map.erase("k")));
  EXPECT_FALSE(value_of(map.erase("k")));
}

TEST_F(RecipesTest, AWatcherGetsTheChangesOfItsPrefixInOrderAndAlsoExpiries) {
  const Map map = ada().map();
  const std::uint64_t start = value_of(bob().map().list("a/")).revision;
  auto waiting = bob().map().changes("a/", start);
  value_of(map.put("b/1", "x"));
  run_for(1s);
  EXPECT_FALSE(is_ready(waiting));
  value_of(map.put("a/1", "brief", {.ttl = 5s}));
  const MapPage first = value_of(std::move(waiting), 100ms);
  EXPECT_EQ(text_of(first), "a/1=brief ");
  const sim::SimTime before = now();
  EXPECT_EQ(text_of(value_of(bob().map().changes("a/", first.revision), 5200ms)), "a/1=gone ");
  EXPECT_GT(now() - before, 4800ms);
  EXPECT_EQ(text_of(value_of(bob().map().changes("", start))), "b/1=x a/1=brief a/1=gone ");
}

TEST_F(RecipesTest, OnlyAWatcherThatStaysAwayMissesChanges) {
  const std::uint64_t start = value_of(bob().map().list()).revision;
  auto waiting = bob().map().changes("quiet", start);
  for (int count = 0; count < 70; ++count)
    value_of(ada().map().put("busy", std::string(RecipeBounds::value_bytes, 'x')));
  value_of(ada().map().put("quiet", "now"));
  EXPECT_EQ(text_of(value_of(std::move(waiting))), "quiet=now ");
  EXPECT_EQ(error_of(bob().map().changes("quiet", start)), ErrorCode::compacted);
}

TEST_F(RecipesTest, WaitersGetALockInTheirOrderWithRisingTokens) {
  auto held = value_of(ada().lock().acquire({.value = "ada"})).value();
  EXPECT_FALSE(value_of(bob().lock().acquire({}, {.wait = 0s})));
  EXPECT_FALSE(value_of(bob().lock().acquire({}, {.wait = 1s})));
  auto second = bob().lock().acquire();
  run_for(100ms);
  auto third = ada().lock().acquire();
  run_for(3min);
  EXPECT_TRUE(held.is_held());
  EXPECT_EQ(value_of(bob().lock().holder()), (LockHolder{held.token(), "ada"}));
  ASSERT_TRUE(result_of(held.release()));
  EXPECT_TRUE(!held.is_held() && held.ended().stop_requested());
  auto next = value_of(std::move(second), 100ms);
  EXPECT_GT(next.value().token(), held.token());
  EXPECT_FALSE(is_ready(third));
  next.reset();
  EXPECT_TRUE(value_of(std::move(third), 100ms));
}

TEST_F(RecipesTest, AHolderThatIsCutOffKnowsItsLossBeforeAnotherGetsTheLock) {
  const auto held = value_of(ada().lock().acquire({.lease = 4s})).value();
  auto next = bob().lock().acquire();
  auto seen = bob().lock().next_holder(held.token());
  isolate_ada(true);
  ASSERT_TRUE(run_until([&] { return held.ended().stop_requested(); }, 4s));
  EXPECT_FALSE(is_ready(next) || is_ready(seen));
  EXPECT_TRUE(value_of(std::move(next), 1s));
  EXPECT_TRUE(result_of(std::move(seen), 1s));
  isolate_ada(false);
  run_for(5s);
  EXPECT_FALSE(held.is_held());
}

TEST_F(RecipesTest, AWaiterThatHasDiedDelaysTheNextOnlyBriefly) {
  auto held = value_of(bob().lock().acquire());
  ada().lock().acquire({.lease = 1h}, {}, {});
  run_for(1s);
  isolate_ada(true);
  auto next = bob().lock().acquire();
  held.reset();
  EXPECT_TRUE(value_of(std::move(next), 3500ms));
}

TEST_F(RecipesTest, DeadWaitersRunOutTogetherAndLiveOnesKeepTheirOrder) {
  auto held = value_of(bob().lock().acquire());
  std::vector<int> served;
  for (int live = 0; live < 3; ++live) {
    for (int dead = 0; dead < 20 * (3 - live); ++dead)
      ada().lock().acquire({}, {}, {});
    run_for(100ms);
    bob().lock().acquire({}, {}, [&served, live](const auto&) { served.push_back(live); });
    run_for(100ms);
  }
  ada().calls().abort();
  held.reset();
  run_for(2800ms);
  EXPECT_THAT(served, testing::IsEmpty());
  run_for(700ms);
  EXPECT_THAT(served, testing::ElementsAre(0, 1, 2));
}

TEST_F(RecipesTest, AnOutageCountsForDelaysButNotForLeases) {
  value_of(ada().map().put("k", "up", {.ttl = 8s}));
  value_of(ada().queue().put("taken"));
  value_of(ada().queue().take(8s));
  value_of(ada().queue().put("delayed", 1min));
  const auto held = value_of(ada().lock().acquire({.lease = 8s}));
  ada().calls().abort();
  fill_log();
  kill_all();
  run_for(2min);
  for (std::uint64_t id = 1; id <= size(); ++id)
    start(id);
  value_of(bob().counter().add());
  run_for(5s);
  EXPECT_TRUE(value_of(bob().map().get("k")) && value_of(bob().lock().holder()));
  EXPECT_EQ(value_of(bob().queue().size()), (QueueSize{.ready = 1, .taken = 1}));
  run_for(3s);
  EXPECT_FALSE(value_of(bob().map().get("k")) || value_of(bob().lock().holder()));
  EXPECT_EQ(value_of(bob().queue().size()), (QueueSize{.ready = 2}));
}

TEST_F(RecipesTest, AHolderThatGivesUpInAnOutageFreesItsLockAfterwards) {
  const auto held = value_of(ada().lock().acquire({.lease = 30s})).value();
  auto next = bob().lock().acquire();
  run_for(1s);
  kill_all();
  run_for(2min);
  EXPECT_FALSE(held.is_held());
  for (std::uint64_t id = 1; id <= size(); ++id)
    start(id);
  EXPECT_TRUE(value_of(std::move(next), 10s));
}

TEST_F(RecipesTest, AHostListsTheLocksAndQueuesOfAGroup) {
  const auto held = value_of(ada().lock().acquire({.value = "ada"}));
  value_of(ada().queue().put("job"));
  multi::GroupRoutes routes;
  routes.serve(&host(leader_of(1)).parts());
  const auto json = wait<std::string>([&](auto done) { routes.list_recipes(GroupId(1), std::move(done)); });
  EXPECT_THAT(json.value(), testing::HasSubstr(R"({"name":"lock","waiters":0,"holder":"","value":"ada",)"));
  EXPECT_THAT(json.value(), testing::HasSubstr(R"({"name":"queue","ready":1,)"));
}

TEST(RecipesOfAHost, AreInTheMetricsForTheFirstGroupsThatUseThem) {
  constexpr std::uint64_t last = GroupRecipeMetrics::max_groups + 2;
  VirtualRecipes cluster(1, 3);
  cluster.found(3, VirtualRecipes::use_recipes);
  cluster.create_many(last);
  RecipeUser& user = cluster.add_user();
  for (std::uint64_t group = 2; group <= last; ++group)
    (void)cluster.add(user.client(), group, encode(recipes::Request{recipes::Operation::put_job, "mail"}));
  cluster.run_for(1s);
  multi::GroupRoutes routes;
  routes.serve(&cluster.host(1).parts());
  MetricsText metrics;
  routes.survey(true, [&] { routes.add_metrics(metrics); });
  cluster.run_for(100ms);
  for (std::uint64_t group = 1; group <= last; ++group) {
    const std::string sample = fmt::format(R"(keel_queue_jobs{{group="{}",queue="mail",state="ready"}} 1)", group);
    EXPECT_EQ(metrics.text().contains(sample), group != 1 && group != last) << sample;
  }
}

TEST_F(RecipesTest, ALongLineCostsFewQueriesForEachHandOver) {
  constexpr int waiters = 300;
  int served = 0;
  for (int count = 0; count < waiters; ++count)
    ada().lock().acquire({}, {}, [&](const Result<std::optional<HeldLock>>& held) { served += held && *held ? 1 : 0; });
  ASSERT_TRUE(run_until([&] { return served == waiters; }, 10s));
  EXPECT_LT(ada().messages(), 25u * waiters);
}

TEST_F(RecipesTest, LargeWritesWaitInTheClientSoThatRenewalsPassThem) {
  value_of(ada().counter().get());
  const std::uint64_t before = ada().messages();
  std::vector<std::future<Result<std::uint64_t>>> jobs;
  for (int count = 0; count < 20; ++count)
    jobs.push_back(ada().queue().put(std::string(RecipeBounds::value_bytes, 'x')));
  auto late = ada().queue().put("late", {}, {.timeout = 1us});
  run_for(10us);
  EXPECT_EQ(ada().messages() - before, 8u);
  EXPECT_EQ(error_of(std::move(late)), ErrorCode::overloaded);
  for (auto& job : jobs)
    value_of(std::move(job));
  EXPECT_EQ(value_of(bob().queue().size()).ready, 20u);
}

TEST_F(RecipesTest, ALockAndItsLineOutlastTheLeader) {
  auto held = value_of(ada().lock().acquire()).value();
  auto next = bob().lock().acquire();
  run_for(3200ms);
  set_isolated(leader_of(1), true);
  run_for(30s);
  EXPECT_TRUE(held.is_held());
  ASSERT_TRUE(result_of(held.release()));
  EXPECT_TRUE(value_of(std::move(next), 1s));
}

TEST_F(RecipesTest, ACallThatIsStoppedAtAnyMomentKeepsNeitherLockNorJob) {
  value_of(bob().queue().put("job"));
  for (Duration delay{}; delay < 3ms; delay += 100us) {
    std::stop_source stop;
    ada().lock().acquire({.lease = 1h}, {.stop = stop.get_token()}, {});
    auto job = ada().queue().take(1h, {.stop = stop.get_token()});
    run_for(delay);
    stop.request_stop();
    if (const auto taken = result_of(std::move(job)); taken) value_of(ada().queue().retry(taken->value()));
    run_for(1s);
    ASSERT_FALSE(value_of(bob().lock().holder())) << delay.count();
    ASSERT_EQ(value_of(bob().queue().size()), (QueueSize{.ready = 1})) << delay.count();
  }
}

TEST_F(RecipesTest, ClosingReleasesTheLocksAndEndsTheCalls) {
  const auto held = value_of(ada().lock().acquire({.lease = 1h})).value();
  auto job = ada().queue().take();
  run_for(1s);
  bool is_closed = false;
  ada().calls().close([&] { is_closed = true; });
  EXPECT_EQ(error_of(std::move(job)), ErrorCode::stopping);
  EXPECT_TRUE(run_until([&] { return is_closed; }, 100ms));
  EXPECT_FALSE(held.is_held() || value_of(bob().lock().holder()));
  EXPECT_EQ(error_of(ada().counter().add()), ErrorCode::stopping);
}

TEST_F(RecipesTest, AJobIsDeliveredAfterItsDelayAndAgainUntilItIsAcknowledged) {
  const WorkQueue queue = bob().queue();
  const sim::SimTime start = now();
  const std::uint64_t id = value_of(ada().queue().put("late", 10s));
  EXPECT_EQ(value_of(queue.size()), (QueueSize{.delayed = 1}));
  const Job first = value_of(queue.take(2s)).value();
  EXPECT_TRUE(now() - start >= 10s && now() - start < 10200ms);
  EXPECT_EQ(std::tuple(first.id, first.payload, first.deliveries), std::tuple(id, "late", 1u));
  EXPECT_TRUE(value_of(queue.extend(first, 5s)));
  EXPECT_FALSE(value_of(queue.take(2s, {.wait = 4s})));
  EXPECT_EQ(value_of(queue.size()), (QueueSize{.taken = 1}));
  const Job second = value_of(queue.take(2s), 1200ms).value();
  EXPECT_TRUE(second.deliveries == 2 && second.token > first.token);
  EXPECT_FALSE(value_of(queue.acknowledge(first)));
  EXPECT_TRUE(value_of(queue.retry(second, 1s)));
  EXPECT_FALSE(value_of(queue.acknowledge(second)));
  EXPECT_TRUE(value_of(queue.acknowledge(value_of(queue.take()).value())));
  EXPECT_EQ(value_of(queue.size()), QueueSize());
}

TEST_F(RecipesTest, IdleWaitersSendNothing) {
  const auto job = ada().queue().take();
  const auto change = ada().map().changes("", 0);
  const auto leader = ada().lock().next_holder(0);
  run_for(1s);
  const std::uint64_t messages = ada().messages();
  const Index last = last_entry();
  run_for(2min);
  EXPECT_EQ(last_entry(), last);
  for (int count = 0; count < 20; ++count)
    value_of(bob().queue("other").put("job"));
  run_for(1s);
  EXPECT_EQ(ada().messages(), messages);
  EXPECT_FALSE(is_ready(job) || is_ready(change) || is_ready(leader));
}

TEST_F(RecipesTest, ACommandWhoseReplyIsLostTakesEffectOnce) {
  ada().lose_replies(3);
  EXPECT_EQ(value_of(ada().counter().add(-5)), -5);
  ada().lose_replies(3);
  value_of(ada().queue().put("job"));
  ada().lose_replies(3);
  EXPECT_EQ(value_of(ada().queue().take()).value().deliveries, 1u);
  EXPECT_EQ(value_of(bob().counter().get()), -5);
  EXPECT_EQ(value_of(bob().queue().size()), (QueueSize{.taken = 1}));
}

TEST_F(RecipesTest, AnErrorSaysWhetherTheChangeMayHaveBeenMade) {
  ada().lose_replies(1000);
  EXPECT_EQ(error_of(ada().counter().add()), ErrorCode::timed_out);
  run_for(2s);
  kill_all();
  EXPECT_EQ(error_of(bob().counter().add()), ErrorCode::no_leader);
}

TEST_F(RecipesTest, BadArgumentsAreRefusedBeforeAnythingIsSent) {
  EXPECT_EQ(error_of(ada().map("").get("k")), ErrorCode::invalid);
  EXPECT_EQ(error_of(ada().map().put(std::string(1025, 'k'), "")), ErrorCode::too_large);
  EXPECT_EQ(error_of(ada().map().put("k", "", {.ttl = -1ns})), ErrorCode::invalid);
  EXPECT_EQ(error_of(ada().queue().put(std::string(RecipeBounds::value_bytes + 1, 'x'))), ErrorCode::too_large);
  EXPECT_EQ(error_of(ada().queue().put("", Duration::max())), ErrorCode::invalid);
  EXPECT_EQ(error_of(ada().lock().acquire({.lease = 10ms})), ErrorCode::invalid);
  EXPECT_EQ(ada().messages(), 0u);
}

TEST_F(RecipesTest, BothStatesAndAllDeadlinesComeBackFromASnapshot) {
  value_of(ada().map().put("brief", "x", {.ttl = 1min}));
  value_of(ada().queue().put("late", 1min));
  value_of(ada().counter().add(7));
  const auto held = value_of(ada().lock().acquire({.lease = 1min})).value();
  EXPECT_EQ(add(ada().client(), 1, "own 60000"), "later");
  fill_log();
  ASSERT_GT(replica(1, 1)->raft()->log().first(), Index(8));
  for (std::uint64_t id = 1; id <= size(); ++id)
    start(id);
  EXPECT_TRUE(value_of(bob().map().get("brief")));
  EXPECT_EQ(value_of(bob().queue().take(), 2min).value().payload, "late");
  run_for(1s);
  EXPECT_FALSE(value_of(bob().map().get("brief")));
  EXPECT_EQ(value_of(bob().counter().get()), 7);
  EXPECT_TRUE(held.is_held());
  EXPECT_EQ(get(bob().client(), 1, "own"), "1");
}

TEST_F(RecipesTest, TheProgramsConsumersGetNeitherCommandsNorStateOfTheRecipes) {
  value_of(ada().map().put("k", "x", {.ttl = 1ms}));
  run_for(1s);
  Consumer consumer = ada().client().follow(1, Index(1), {});
  auto batch = consumer.next();
  run_for(1s);
  EXPECT_EQ(add(bob().client(), 1, "own"), "1");
  const FollowedBatch commands = value_of(std::move(batch));
  ASSERT_EQ(commands.size(), 1u);
  EXPECT_EQ(commands[0].text(), "own");
  EXPECT_EQ(value_of(consumer.read_snapshot()).bytes, "~ own 1");
}

TEST_F(RecipesTest, AReplicaThatRestartsWithoutThemStopsItsMachine) {
  value_of(ada().counter().add());
  for (const bool has_snapshot : {false, true}) {
    if (has_snapshot) fill_log();
    server(3).options.make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); };
    log.clear();
    start(3);
    run_for(5s);
    EXPECT_THAT(log, testing::HasSubstr("this replica has no recipes"));
    use_recipes(server(3).options);
    start(3);
    run_for(5s);
    EXPECT_FALSE(replica(3, 1)->node()->status().failure);
  }
}

TEST(RecipesLater, AreRefusedUntilTheReplicasHaveThemAndThenJoinTheOldState) {
  VirtualRecipes cluster;
  cluster.found_group({});
  RecipeUser& user = cluster.add_user();
  for (int count = 0; count < 16; ++count)
    ASSERT_EQ(cluster.add(user.client(), 1, "a" + std::string(5000, ' ')), std::to_string(count + 1));
  EXPECT_EQ(cluster.error_of(user.counter().add()), ErrorCode::invalid);
  EXPECT_THAT(cluster.add(user.client(), 1, encode(recipes::Request{recipes::Operation::add_count, "n"})),
              testing::StartsWith("invalid: "));
  for (std::uint64_t id = 1; id <= cluster.size(); ++id) {
    VirtualRecipes::use_recipes(cluster.server(id).options);
    cluster.start(id);
  }
  EXPECT_EQ(cluster.value_of(user.counter().add()), 1);
  EXPECT_EQ(cluster.get(user.client(), 1, "a"), "16");
}

// The calls and the state without a cluster, so that a test chooses the log time and the errors.
class ScriptedRecipes : public testing::Test, private recipes::Channel {
 protected:
  ~ScriptedRecipes() override { hub_->stop(); }

  template <class T>
  Result<T> result_of(std::future<Result<T>> call) {
    executor_.advance(1s);
    if (call.wait_for(0s) != std::future_status::ready) return fail(ErrorCode::failed, "the call has not ended");
    return call.get();
  }
  void fire_timer() {
    log_.push_back({Index(log_.size() + 1), Term(1), time_, EntryKind::timer, {}, recipe_mark});
    state_.expire(log_.back().index, time_);
  }
  void deliver_delayed() {
    delays_.clear();
    for (std::string& command : std::exchange(delayed_, {}))
      submit(std::move(command), {}, [](const Result<std::string>&) {});
  }

  TestExecutor executor_;
  recipes::Calls calls_{executor_, *this, 1};
  const Map map_{calls_.mailbox(), "map"};
  const Lock lock_{calls_.mailbox(), "lock"};
  const WorkQueue queue_{calls_.mailbox(), "queue"};
  WallTime time_{std::chrono::years(50)};
  std::optional<ErrorCode> error_of_puts_;
  std::set<recipes::Operation> delays_;
  std::optional<recipes::Status> status_of_all_;  // replaces the state's
  std::vector<std::string> delayed_;              // their senders have given up

 private:
  struct Log final : client::LogSource {
    explicit Log(ScriptedRecipes& owner) : test(owner) {}
    void read(Index from, std::size_t, Duration, Duration, Completion<client::LogPart> done) override {
      test.executor_.at(test.executor_.now() + 10ms, [&log = test.log_, from, done = std::move(done)]() mutable {
        done(client::LogPart{{log.begin() + static_cast<int>(from.value() - 1), log.end()}, Index(log.size() + 1)});
      });
    }
    void hold(const std::string&, Index, Duration, Completion<void>) override {}
    void read_snapshot(client::SnapshotPlace, Index, std::size_t, Duration,
                       Completion<client::SnapshotBytes>) override {}
    [[nodiscard]] HistoryRecord history() const override { return {}; }

    ScriptedRecipes& test;
  };

  void submit(std::string command, Duration /*timeout*/, Completion<std::string> done) override {
    const recipes::Request request = recipes::decode_request(command).value();
    if (error_of_puts_ && request.operation == recipes::Operation::put_item) return done(fail(*error_of_puts_, "no"));
    if (delays_.contains(request.operation)) {
      delayed_.push_back(std::move(command));
      return done(fail(ErrorCode::timed_out, "delayed"));
    }
    if (status_of_all_) return done(encode(recipes::Answer{{*status_of_all_}}));
    const std::string& kept = commands_.emplace_back(std::move(command));
    log_.push_back({Index(log_.size() + 1), Term(1), time_, EntryKind::command, as_bytes(kept)});
    done(encode(state_.execute(request, log_.back().index, time_)));
  }
  void read(std::string query, Duration /*timeout*/, Completion<std::string> done) override {
    recipes::Answer answer = state_.answer(recipes::decode_request(query).value());
    answer.index = Index(log_.size());
    done(encode(answer));
  }
  Consumer follow(Index from, FollowOptions options) override { return hub_->follow(from, std::move(options)); }

  recipes::State state_;
  std::deque<std::string> commands_;
  FollowedBatch log_;
  const std::shared_ptr<client::ConsumerHub> hub_ =
      std::make_shared<client::ConsumerHub>(executor_, [this] { return std::make_unique<Log>(*this); });
};

TEST_F(ScriptedRecipes, AnErasureDoesNotWaitBehindWritesThatAFullDiskRefuses) {
  ASSERT_TRUE(result_of(map_.put("k", "v")));
  error_of_puts_ = ErrorCode::overloaded;
  for (int count = 0; count < 10; ++count)
    map_.put("large", std::string(RecipeBounds::value_bytes, 'x'), {}, {});
  EXPECT_EQ(result_of(map_.erase("k")), true);
}

TEST_F(ScriptedRecipes, AChangeMayHaveBeenMadeIfItsSessionHasExpired) {
  error_of_puts_ = ErrorCode::session_expired;
  EXPECT_EQ(result_of(map_.put("k", "v", {.timeout = 100ms})).error().code, ErrorCode::timed_out);
}

TEST_F(ScriptedRecipes, AnAcquireThatArrivesAfterItsCallHasFailedTakesNoLock) {
  delays_ = {recipes::Operation::acquire};
  EXPECT_EQ(result_of(lock_.acquire({}, {.wait = 0s, .timeout = 100ms})).error().code, ErrorCode::timed_out);
  ASSERT_FALSE(delayed_.empty());
  deliver_delayed();
  EXPECT_FALSE(result_of(lock_.holder()).value());
}

TEST_F(ScriptedRecipes, AnAcquireThatArrivesAfterItsHolderHasReleasedTakesNoLock) {
  delays_ = {recipes::Operation::acquire};
  auto held = lock_.acquire({}, {.timeout = 100ms});
  executor_.advance(1s);
  delays_.clear();
  ASSERT_TRUE(result_of(result_of(std::move(held)).value().value().release()));
  deliver_delayed();
  EXPECT_FALSE(result_of(lock_.holder()).value());
}

TEST_F(ScriptedRecipes, AChangeThatWasGivenUpNeverOvertakesALaterOne) {
  delays_ = {recipes::Operation::put_item, recipes::Operation::put_job};
  std::stop_source stop;
  WorkQueue stoppable = queue_;
  stoppable.set_stop(stop.get_token());
  auto cancelled = stoppable.put("job");
  EXPECT_EQ(result_of(map_.put("k", "old", {.timeout = 100ms})).error().code, ErrorCode::timed_out);
  stop.request_stop();
  EXPECT_EQ(result_of(std::move(cancelled)).error().code, ErrorCode::failed);
  EXPECT_EQ(result_of(stoppable.put("unsent")).error().code, ErrorCode::stopping);
  ASSERT_TRUE(result_of(map_.erase("k")));
  deliver_delayed();
  EXPECT_FALSE(result_of(map_.get("k")).value());
  EXPECT_EQ(result_of(queue_.size()), QueueSize());
}

TEST_F(ScriptedRecipes, ALockIsRenewedButNotReleasedWhileAnEarlierChangeMayStillBeMade) {
  auto held = result_of(lock_.acquire({.lease = 500ms})).value().value();
  delays_ = {recipes::Operation::put_item, recipes::Operation::acknowledge};
  ASSERT_FALSE(result_of(map_.put("k", "old", {.timeout = 100ms})));
  EXPECT_FALSE(result_of(map_.get("k", {.timeout = 100ms})));
  EXPECT_TRUE(held.is_held());
  EXPECT_FALSE(result_of(held.release({.timeout = 100ms})));
  EXPECT_TRUE(result_of(lock_.holder()).value());
  deliver_delayed();
  EXPECT_TRUE(result_of(map_.get("k")).value());
  EXPECT_FALSE(result_of(lock_.holder()).value());
}

TEST_F(ScriptedRecipes, OnlyReadsThatCouldShowAChangeWaitForItsWithdrawal) {
  delays_ = {recipes::Operation::put_item, recipes::Operation::acknowledge};
  ASSERT_FALSE(result_of(map_.put("k", "v", {.timeout = 100ms})));
  EXPECT_TRUE(result_of(map_.get("other")));
  EXPECT_TRUE(result_of(Map(calls_.mailbox(), "another").list()));
  EXPECT_TRUE(result_of(Lock(calls_.mailbox(), map_.name()).holder()));
  EXPECT_FALSE(result_of(map_.get("k")));
  EXPECT_FALSE(result_of(map_.list("other")));
}

TEST_F(ScriptedRecipes, AnAcknowledgementThatHasTimedOutIsCompleted) {
  ASSERT_TRUE(result_of(queue_.put("job")));
  const Job job = result_of(queue_.take()).value().value();
  delays_ = {recipes::Operation::acknowledge};
  EXPECT_EQ(result_of(queue_.acknowledge(job, {100ms})).error().code, ErrorCode::timed_out);
  delays_.clear();
  EXPECT_EQ(result_of(queue_.size()), QueueSize());
}

TEST_F(ScriptedRecipes, ReleasesThatFailLeaveOnlyOneInTheBackground) {
  auto held = result_of(lock_.acquire()).value().value();
  delays_ = {recipes::Operation::release};
  for (int count = 0; count < 5; ++count)
    ASSERT_FALSE(result_of(held.release({100ms})));
  delayed_.clear();
  executor_.advance(50ms);
  EXPECT_EQ(delayed_.size(), 1u);
}

TEST_F(ScriptedRecipes, AWithdrawalEndsIfItsCommandWasRefused) {
  delays_ = {recipes::Operation::put_item};
  status_of_all_ = recipes::Status::full;
  ASSERT_FALSE(result_of(map_.put("k", "v", {.timeout = 100ms})));
  EXPECT_TRUE(result_of(map_.get("k")));
}

TEST_F(ScriptedRecipes, AWorkerNoticesADeadlineThatARepairOfTheLogTimeHasMoved) {
  ASSERT_TRUE(result_of(queue_.put("job", 1s)));
  auto job = queue_.take();
  executor_.advance(1s);
  time_ -= std::chrono::years(1);
  ASSERT_TRUE(result_of(map_.put("any", "change")));
  time_ += 1s;
  fire_timer();
  EXPECT_TRUE(result_of(std::move(job)));
}

}  // namespace
}  // namespace keel::test
