// Consumers of ranges and of keys, across splits.
#include "virtual_consumers.hpp"

#include <set>

namespace keel::test {
namespace {

// Notes from which entry on a consumer has asked for snapshots.
class WatchedSource final : public client::LogSource {
 public:
  WatchedSource(client::Connector& connector, GroupId group, Index& needed)
      : inner_(connector, group), needed_(needed) {}

  void read(Index from, std::size_t max_bytes, Duration wait, Duration timeout,
            Completion<client::LogPart> done) override {
    inner_.read(from, max_bytes, wait, timeout, std::move(done));
  }
  void hold(const std::string& name, Index from, Duration timeout, Completion<void> done) override {
    inner_.hold(name, from, timeout, std::move(done));
  }
  void read_snapshot(client::SnapshotPlace place, Index needed, std::size_t max_bytes, Duration timeout,
                     Completion<client::SnapshotBytes> done) override {
    inner_.read_snapshot(place, needed_ = needed, max_bytes, timeout, std::move(done));
  }
  [[nodiscard]] HistoryRecord history() const override { return inner_.history(); }

 private:
  client::RemoteSource inner_;
  Index& needed_;
};

class RangeConsumers : public KeyConsumerTest {};
INSTANTIATE_TEST_SUITE_P(Threads, RangeConsumers, one_thread_and_three);

TEST_P(RangeConsumers, OfOneGroupAreToldOfASplit) {
  begin();
  write("x", "1");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  write("a", "1");
  restart_all();
  run_for(5s);
  EXPECT_EQ(words_of(client_->follow(1, Index(1), {.wait = 1s})), "x wrong_range a ");
  EXPECT_EQ(words_of(replica(2, 1)->follow(Index(1), {.wait = 1s})), "x wrong_range a ");
  EXPECT_EQ(words_of(client_->follow(1, Index(1), {.wait = 1s, .delivers_splits = true})), "x m>2 a ");

  const client::Request of_old_client{.kind = client::RequestKind::follow,
                                      .body = client::encode_body(client::FollowRequest{Index(2), 1u << 20}),
                                      .group = GroupId(1)};
  const auto answer =
      wait<client::Answer>([&](auto done) { client_->router.call(of_old_client, 10s, std::move(done)); });
  for (const client::LogPart part = client::decode_log_part(answer.value().body).value();
       const FollowedCommand& command : part.commands)
    EXPECT_FALSE(command.is_split());
}

// The two ranges end at different indexes, and the merged one begins after both.
TEST_P(RangeConsumers, FollowKeysThroughAMergeAndKeepItsParentsByTheirName) {
  begin();
  KeyConsumer consumer = follow({"h", ""}, {.name = "index"});
  ASSERT_TRUE(split(1, {.child = automatic_id(1), .key = "h"}));
  write("i", "1");
  write("x", "1");
  ASSERT_TRUE(split(automatic_id(1), {.child = automatic_id(2), .key = "p"}));
  ASSERT_EQ(take_all(consumer), "");
  ASSERT_EQ(stored_.size(), 2u);
  for (const std::string command : {"set x 2", "set x 3", "del x", "del i"})
    ASSERT_EQ(run(*client_, key_in(command), command), "");
  run_for(100s);
  ASSERT_EQ(list(1).groups.size(), 2u);
  EXPECT_NE(replica(1, automatic_id(1)), nullptr);
  EXPECT_NE(log.find("stays until the consumer 'index' has read it"), std::string::npos);
  write("i", "4");
  write("x", "4");

  for (int round = 0; round < 3; ++round)
    ASSERT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"i", " 1 4"}, {"x", " 1 2 3 4"}}));
  ASSERT_EQ(stored_.size(), 1u);
  EXPECT_EQ(stored_.front().keys, (KeyRange{"h", ""}));
  EXPECT_EQ(consumer.positions(), stored_);
  run_for(35s);
  EXPECT_EQ(replica(1, automatic_id(1)), nullptr);
  EXPECT_EQ(replica(1, automatic_id(2)), nullptr);
}

TEST_P(RangeConsumers, KeepMergedRangesThatTheyHaveNotReachedYet) {
  begin();
  KeyConsumer consumer = follow({}, {.name = "index"});
  write("i", "1");
  ASSERT_EQ(take_all(consumer), "");
  ASSERT_TRUE(split(1, {.child = automatic_id(1), .key = "h"}));
  ASSERT_TRUE(split(automatic_id(1), {.child = automatic_id(2), .key = "p"}));
  for (const std::string command : {"set x 2", "del x", "del i"})
    ASSERT_EQ(run(*client_, key_in(command), command), "");
  run_for(100s);
  ASSERT_EQ(list(1).groups.size(), 2u);
  for (int round = 0; round < 3; ++round)
    ASSERT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"i", " 1"}, {"x", " 2"}}));
  run_for(35s);
  EXPECT_EQ(replica(1, automatic_id(2)), nullptr);
}

TEST_P(RangeConsumers, IgnoreASplitThatWasRefused) {
  begin(5);
  make_leader(1, 1);
  std::optional<Result<void>> outcome;
  on(1).split(GroupId(1), {.child = 2, .key = "m"}, 1min, [&](Result<void> ended) { outcome = std::move(ended); });
  ASSERT_TRUE(run_until([&] { return replica(1, 1)->machine().last_split() != Index(); }));
  kill(2);
  kill(3);
  ASSERT_TRUE(run_until([&] { return outcome.has_value(); }));
  ASSERT_FALSE(*outcome);
  restart_all();
  run_for(10s);
  write("x", "1");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  write("x", "2");
  KeyConsumer consumer = follow({});
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"x", " 1 2"}}));
}

TEST_P(RangeConsumers, GetOnlyTheirKeysAndNoCommandThatTheParentHasRefused) {
  begin();
  for (const std::string key : {"a", "n", "x"})
    write(key, "1");
  ASSERT_EQ(run(1, 1, "set p 0 timer p 5"), "");
  ASSERT_TRUE(split(1, {.child = 2, .key = "f"}));
  ASSERT_TRUE(split(2, {.child = 3, .key = "o"}));
  ASSERT_EQ(run(1, 2, "set p 9"), "wrong_range");
  for (const std::string key : {"a", "n", "p", "x"})
    write(key, "2");
  run_for(6s);
  KeyConsumer consumer = follow({"m", "w"}, {.name = "index"});
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"n", " 1 2"}, {"p", " 0 t 2 timer"}}));
  EXPECT_THAT(consumer.positions(), testing::UnorderedElementsAreArray(stored_));
  EXPECT_EQ(groups_with_names(), (std::set<std::uint64_t>{2, 3}));
  EXPECT_TRUE(wait<void>([&](auto done) { consumer.release(std::move(done)); }));
  EXPECT_THAT(groups_with_names(), testing::IsEmpty());
  EXPECT_EQ(take_all(consumer), "stopping");
}

TEST_P(RangeConsumers, GetEachCommandOnceAndInOrderAcrossSplitsMovesCrashesAndRestarts) {
  begin(4, 4u << 10);
  Values expected;
  sim::Random random(GetParam());
  KeyConsumer consumer = follow({});
  for (int count = 100; count < 220; ++count) {
    const std::string key = std::to_string(10 + random.below(30));
    write(key, std::to_string(count) + std::string(600, 'v'));
    expected[key] += fmt::format(" {}", count);
    EXPECT_TRUE(count % 5 != 0 || take(consumer));
    if (count % 15 == 0) consumer = follow({}, {.max_bytes = 2000});
    if (count % 40 == 0) restart_all();
    if (count == 170) {
      EXPECT_EQ(take_all(consumer), "");
      EXPECT_TRUE(poll_until([&] { return move(1, {.from = 1, .to = 4}).has_value(); }));
    }
  }
  run_for(10s);
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, expected);
  EXPECT_GE(stored_.size(), 4u);
  EXPECT_EQ(stored_.size(), list(1).in_cluster);
}

TEST_P(RangeConsumers, ThatAreTooLateFailOrLoadTheState) {
  begin(3, 0, 0);
  write("a", "1");
  write("x", "1");
  KeyConsumer consumer = follow({"", "y"});
  EXPECT_EQ(take_all(consumer), "");
  write("x", "2");
  write("z", "2");
  ASSERT_EQ(run(1, 1, "del a set b 2 set n 2"), "");
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  consumer.close();
  for (const std::uint64_t id : {1, 2, 3})
    outlast_log(id, 1, "c");
  consumer = follow({"", "y"});
  EXPECT_EQ(take_all(consumer), "compacted");
  consumer = follow({"", "y"}, {.loads_state = true, .max_bytes = 7});
  EXPECT_TRUE(take(consumer).value());
  consumer = follow({"", "y"}, {.loads_state = true, .max_bytes = 7});  // in the middle of a load
  EXPECT_EQ(take_all(consumer), "");
  write("x", "3");
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"b", "=2"}, {"n", "=2"}, {"x", "=2 3"}}));

  ASSERT_TRUE(remove(2));
  EXPECT_EQ(take_all(consumer), "not_found");
  ASSERT_TRUE(create(new_range(3, {"m"})));
  write("o", "4");
  (void)take_all(consumer);  // a lookup may have failed before
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"b", "=2"}, {"o", "=4"}}));
}

TEST_P(RangeConsumers, AskForASnapshotThatTheLogContinues) {
  begin(3, 0, 0);
  for (const std::uint64_t id : {1, 2, 3})
    outlast_log(id, 1, "c");
  Index needed;
  const auto log_of = [&](GroupId group) { return std::make_unique<WatchedSource>(client_->connector, group, needed); };
  KeyConsumer consumer = client::KeyConsumerCore::follow(
      client_->consumers,
      {log_of, std::bind_front(&client::GroupRouter::call, &client_->router), client_->connector, 1}, {},
      {.key_of = key_in, .loads_state = true, .wait = {}});
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_GT(needed, Index(2));
}

TEST_P(RangeConsumers, GoOnFromTheirPositionsWhileTheCatalogueHasNoMajority) {
  begin(5);
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  KeyConsumer consumer = follow({});
  ASSERT_EQ(take_all(consumer), "");
  for (const std::uint64_t id : {3, 4, 5})
    kill(id);
  for (const std::string value : {"1", "2"}) {
    run_for(10s);
    ASSERT_EQ(run(1, 1, "set a " + value), "");
    ASSERT_EQ(run(1, 2, "set x " + value), "");
    consumer = follow({});
    EXPECT_EQ(take_all(consumer), "");
    for (const std::uint64_t id : {1, 2}) {
      cut_power(id);
      start(id);
    }
  }
  EXPECT_EQ(got_, (Values{{"a", " 1 2"}, {"x", " 1 2"}}));
}

// No host knows both the merged range and the one on host 2, and none that is up knows the last one.
TEST_P(RangeConsumers, AskEachHostAboutItsOwnRangesIfAllHaveRestartedWithoutTheCatalogue) {
  found(5, with_ranges());
  client_ = &add_client(true);
  ASSERT_TRUE(create(new_range(1, {"", "m"}, {1})));
  ASSERT_TRUE(create(new_range(2, {"m", "y"}, {2})));
  ASSERT_TRUE(create(new_range(3, {"y", ""}, {3})));
  KeyConsumer consumer = follow({}, {.name = "job"});
  ASSERT_EQ(take_all(consumer), "");
  ASSERT_TRUE(split(1, {.child = automatic_id(1), .key = "c"}));
  ASSERT_TRUE(split(automatic_id(1), {.child = automatic_id(2), .key = "f"}));
  ASSERT_TRUE(poll_until([this] { return list(1).in_cluster == 4; }, 5min));
  ASSERT_EQ(take_all(consumer), "");
  consumer.close();
  for (const std::string key : {"g", "x"})
    write(key, "1");
  for (const std::uint64_t id : {1, 2, 3, 4, 5})
    cut_power(id);
  start(1);
  start(2);
  consumer = follow({}, {.name = "job"});
  const Values expected{{"g", " 1"}, {"x", " 1"}};
  EXPECT_TRUE(poll_until([&] { return take(consumer).has_value() && got_ == expected; }));
}

TEST_P(RangeConsumers, HoldTheLogFromThePositionsThatTheirCallerHasGot) {
  begin();
  write("a", "1");
  const auto held = [this] { return replica(1, 1)->node()->status().consumers.at("index"); };
  const auto follow_by_name = [this] {
    return client_->follow({"a", "m"}, {.key_of = key_in, .positions = stored_, .name = "index", .wait = 10s});
  };
  KeyConsumer consumer = follow_by_name();
  ASSERT_TRUE(take(consumer).value());
  std::ignore = consumer.next();
  write("x", "1");
  ASSERT_TRUE(split(1, {.child = 2, .key = "f"}));
  run_for(5s);
  EXPECT_EQ(held(), stored_.at(0).next);

  const Index before = held();
  consumer = follow_by_name();
  EXPECT_FALSE(take(consumer).value());
  EXPECT_FALSE(take(consumer).value());
  EXPECT_GT(held(), before);
}

class ConsumersOfManyRanges : public KeyConsumerTest {};
INSTANTIATE_TEST_SUITE_P(Threads, ConsumersOfManyRanges, testing::Values(std::size_t{1}));

TEST_P(ConsumersOfManyRanges, PassOneThatIsDown) {
  found(3, [](HostOptions& options) {
    with_ranges()(options);
    options.log_bytes = 64u << 20;
  });
  client_ = &add_client(true);
  Values expected;
  for (std::uint64_t id = 100; id < 170; ++id) {
    const std::string key = std::to_string(id);
    ASSERT_TRUE(create(new_range(id, {key, std::to_string(id + 1)}, {id == 100 ? 2u : 1u})));
    ASSERT_EQ(run(id == 100 ? 2 : 1, id, "set " + key + " 1"), "");
    expected[key] = " 1";
  }
  kill(2);
  run_for(5s);
  KeyConsumer consumer = follow({"100", "170"}, {.timeout = 1s});
  EXPECT_TRUE(poll_until([&] { return take(consumer).has_value() && got_.size() == 69; }));
  start(2);
  EXPECT_TRUE(poll_until([&] { return take(consumer).has_value() && got_ == expected; }));
}

TEST_P(ConsumersOfManyRanges, NeedOneConnectionToEachHostAndGetACommandAtOnce) {
  found(4, with_ranges());
  client_ = &add_client(true);
  for (std::uint64_t id = 100; id < 300; ++id) {
    const KeyRange keys{std::to_string(id), std::to_string(id + 1)};
    ASSERT_TRUE(create(new_range(id, keys, {1 + (id % 2), 3, 4})));
  }
  KeyConsumer consumer = client_->follow({"100", "300"}, {.key_of = key_in, .wait = 5s});
  ASSERT_FALSE(take(consumer).value());
  for (std::uint64_t id = 100; id < 300; id += 19) {
    const std::string key = std::to_string(id);
    ASSERT_EQ(run(3, id, "set " + key + " 1"), "");
    const sim::SimTime written = now();
    ASSERT_TRUE(take(consumer).value());
    EXPECT_EQ(got_[key], " 1");
    EXPECT_LT(now() - written, 50ms);
  }
  for (std::uint64_t id = 1; id <= 4; ++id)
    EXPECT_THAT(ask(id, "/metrics"), testing::ContainsRegex("\nkeel_clients(\\{[^}]*\\})? [012]\n")) << id;
}

TEST_P(RangeConsumers, AreNotAlwaysSentToTheSameReplicaThatIsCutOff) {
  found(4, with_ranges());
  ASSERT_TRUE(create(new_range(1, {}, {1, 3, 4})));
  client_ = &add_client(true);
  for (const std::uint64_t other : {3, 4}) {
    environment().fabric.cut(address_of(1), address_of(other));
    environment().fabric.cut(address_of(other), address_of(1));
  }
  run_for(10s);
  ASSERT_EQ(run(3, 1, "set a 1"), "");
  KeyConsumer consumer = follow({});
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"a", " 1"}}));
}

TEST_P(RangeConsumers, LeaveAHostWhoseThreadIsBlocked) {
  if (GetParam() == 1) GTEST_SKIP() << "the host has no loops of its own";
  begin();
  make_leader(1, 1);
  KeyConsumer consumer = follow({});
  ASSERT_EQ(take_all(consumer), "");
  ASSERT_FALSE(take(consumer).value());
  for (sim::LaggingLoop& loop : server(1).process->loops)
    loop.timers().pause();
  run_for(10s);
  ASSERT_EQ(run(2, 1, "set a 1"), "");
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"a", " 1"}}));
  for (sim::LaggingLoop& loop : server(1).process->loops)
    loop.timers().resume();
}

TEST_P(ConsumersOfManyRanges, GoOnIfTwoRangesKeepFailingAndTheCallerPausesAfterEachCall) {
  found(3, with_ranges());
  client_ = &add_client(true);
  for (const std::uint64_t id : {1, 2, 3})
    ASSERT_TRUE(create(new_range(id, {std::to_string(id), std::to_string(id + 1)})));
  KeyConsumer consumer = follow({"1", "4"});
  ASSERT_EQ(take_all(consumer), "");
  ASSERT_TRUE(remove(1));
  ASSERT_TRUE(remove(2));
  for (const std::string value : {"1", "2", "3", "4"}) {
    write("3", value);
    for (int call = 0; call < 10; ++call, run_for(1s))
      (void)take(consumer);
  }
  EXPECT_EQ(got_, (Values{{"3", " 1 2 3 4"}}));
}

TEST_P(ConsumersOfManyRanges, ReportAnOutageOnceAndNotForEachRange) {
  found(3, with_ranges());
  client_ = &add_client(true);
  for (std::uint64_t id = 10; id < 40; ++id)
    ASSERT_TRUE(create(new_range(id, {std::to_string(id), std::to_string(id + 1)})));
  KeyConsumer consumer = client_->follow({"10", "40"}, {.key_of = key_in});
  ASSERT_FALSE(take(consumer).value());
  for (const std::uint64_t id : {1, 2, 3})
    kill(id);
  ASSERT_TRUE(poll_until([&] { return !take(consumer); }, 5min));
  restart_all();
  run_for(10s);
  write("39", "1");
  int errors = 0;
  for (; !take(consumer); run_for(1s))
    ASSERT_LT(++errors, 100);
  EXPECT_EQ(errors, 0);
  EXPECT_EQ(got_, (Values{{"39", " 1"}}));
}

// The request for the other range is still pending when the batch arrives, and fails while nobody calls.
TEST_P(ConsumersOfManyRanges, DoNotTakeAPauseOfTheCallerForAnOutage) {
  begin();
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  for (const std::uint64_t id : {1, 2})
    make_leader(id, id);
  KeyConsumer consumer = follow({});
  ASSERT_EQ(take_all(consumer), "");
  write("x", "1");
  ASSERT_TRUE(take(consumer).value());
  restart_all();
  run_for(1min);
  write("a", "1");
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"a", " 1"}, {"x", " 1"}}));
}

// As behind a load balancer. The range whose leader is out of reach may be read through another address than the other one.
TEST_P(ConsumersOfManyRanges, WaitQuietlyIfSeveralAddressesLeadToOneHost) {
  const auto reads = std::make_shared<std::size_t>();
  found(3, [reads](HostOptions& options) {
    with_ranges()(options);
    if (options.id != 1) options.clients.listen.clear();
    options.authorize = [reads](const AccessRequest&) { return ++*reads > 0; };
  });
  for (const std::uint64_t id : {1, 2}) {
    ASSERT_TRUE(create(new_range(id, {std::to_string(id), std::to_string(id + 1)})));
    make_leader(id, id);
    server(id + 1).options.clients.listen = server(1).options.clients.listen;
  }
  client_ = &add_client(true);
  for (int count = 0; count < 5; ++count) {
    KeyConsumer consumer = client_->follow({"1", "3"}, {.key_of = key_in, .wait = 3s});
    *reads = 0;
    ASSERT_FALSE(take(consumer).value());
    EXPECT_LT(*reads, 50u);
  }
}

TEST_P(RangeConsumers, GetNothingFromARangeThatAuthorizeRefusesAndGoOnWithTheOthers) {
  found(3, [](HostOptions& options) {
    with_ranges()(options);
    options.authorize = [](const AccessRequest& request) {
      return request.kind != AccessRequest::Kind::follow || request.group != 5;
    };
  });
  client_ = &add_client(true);
  Values expected;
  for (std::uint64_t id = 1; id < 9; ++id) {
    const std::string key = std::to_string(id);
    ASSERT_TRUE(create(new_range(id, {key, std::to_string(id + 1)})));
    write(key, "1");
    if (id != 5) expected[key] = " 1";
  }
  KeyConsumer consumer = follow({"1", "9"});
  std::set<ErrorCode> errors;
  for (const sim::SimTime end = now() + 1min; now() < end; run_for(500ms)) {
    if (const Result<bool> taken = take(consumer); !taken) errors.insert(taken.error().code);
  }
  EXPECT_EQ(errors, std::set{ErrorCode::denied});
  EXPECT_EQ(got_, expected);
}

TEST_P(RangeConsumers, NameWrongUseAndLoseNothingIfKeyOfThrows) {
  begin();
  write("a", "1");
  KeyConsumer consumer = client_->follow(KeyRange(), {});
  EXPECT_EQ(take_all(consumer), "invalid");
  consumer = follow({"m", "a"});
  EXPECT_EQ(take_all(consumer), "invalid");
  for (const auto& wrong : {std::vector<RangePosition>{{{"a", "m"}, 1}, {{"c", ""}, 2}}, {{{}, 0, Index(7)}}}) {
    stored_ = wrong;
    consumer = follow({});
    EXPECT_EQ(take_all(consumer), "invalid");
  }
  stored_.clear();
  consumer = follow({}, {.key_of = [calls = 0](std::string_view command) mutable {
                      return ++calls == 1 ? throw std::runtime_error("no") : key_in(command);
                    }});
  EXPECT_EQ(take_all(consumer), "failed");
  EXPECT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"a", " 1"}}));
  auto pending = consumer.next();
  EXPECT_EQ(take(consumer).error().code, ErrorCode::conflict);
  consumer.close();
  run_for(1s);
  EXPECT_EQ(pending.get().error().code, ErrorCode::stopping);
}

}  // namespace
}  // namespace keel::test
