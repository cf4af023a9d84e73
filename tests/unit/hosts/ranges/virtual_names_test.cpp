// What the name of a consumer of keys keeps while that consumer is away, and that it leaves nothing behind.
#include "virtual_consumers.hpp"

namespace keel::test {
namespace {

class NamesOfConsumers : public KeyConsumerTest {
 protected:
  // A job that ends after its first empty batch.
  void run_job(const KeyRange& keys = {}) {
    KeyConsumer consumer = follow(keys, {.name = "job"});
    ASSERT_EQ(take_all(consumer), "");
  }
  void fill(const std::string& key) {
    for (int count = 0; count < 30; ++count) {
      write(key, "big" + std::string(6000, 'x'));
      run_for(200ms);
    }
  }
  bool has_whole_log(std::uint64_t id, std::uint64_t group) {
    return replica(id, group)->raft()->log().base().index < replica(id, group)->first_entry_of_child();
  }
  // Two ranges are made and merged while the job is away.
  void merge_while_away() {
    run_job();
    ASSERT_TRUE(split(1, {.child = automatic_id(1), .key = "h"}));
    write("x", "1");
    ASSERT_TRUE(split(automatic_id(1), {.child = automatic_id(2), .key = "p"}));
    ASSERT_EQ(run(*client_, "x", "del x"), "");
    run_for(150s);
    ASSERT_EQ(merged_groups(), 2u);
  }
  std::size_t merged_groups(std::uint64_t id = 1) {
    const multi::Catalogue& catalogue = host(id).parts().catalogue;
    return catalogue.state().groups.size() - catalogue.count_in_use();
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, NamesOfConsumers, one_thread_and_three);

TEST_P(NamesOfConsumers, KeepTheLogsOfLaterRangesAcrossRestartsUntilTheyAreRead) {
  begin(3, 0, 0);
  run_job();
  ASSERT_TRUE(split(1, {.child = 2, .key = "h"}));
  ASSERT_TRUE(split(2, {.child = 3, .key = "p"}));
  write("y", "1");
  fill("x");
  restart_all();
  fill("x");
  run_job();
  EXPECT_EQ(got_["y"], " 1");
  EXPECT_EQ(got_["x"].size(), 60 * std::string_view(" big").size());
  run_job();
  run_for(10s);
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_FALSE(has_whole_log(id, 3));
}

TEST_P(NamesOfConsumers, KeepTheLogOfAChildWhoseParentIsOnOtherHosts) {
  begin(6, 0, 0);
  run_job();
  ASSERT_TRUE(split(1, {.child = 2, .key = "h"}));
  for (const std::uint64_t id : {1, 2, 3})
    ASSERT_TRUE(move(1, {.from = id, .to = id + 3}));
  run_for(10s);
  fill("x");
  EXPECT_TRUE(has_whole_log(1, 2));
  KeyConsumer consumer = follow({}, {.name = "job"});
  ASSERT_TRUE(wait<void>([&](auto done) { consumer.release(std::move(done)); }));
  run_for(10s);
  EXPECT_FALSE(has_whole_log(1, 2));
}

TEST_P(NamesOfConsumers, KeepNoChildWithOtherKeysOnceTheyHavePassedItsSplit) {
  begin(3, 0, 0);
  run_job({"", "h"});
  ASSERT_TRUE(split(1, {.child = 2, .key = "h"}));
  run_job({"", "h"});
  run_job({"", "h"});
  run_for(10s);
  fill("x");
  EXPECT_FALSE(has_whole_log(1, 2));
}

TEST_P(NamesOfConsumers, AreNotTakenAwayByAConsumerOfOtherRangesWithTheSameName) {
  begin();
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  run_job({"m", ""});
  run_job({"m", ""});
  write("a", "1");
  run_job({"", "m"});
  run_job({"", "m"});
  ASSERT_TRUE(split(1, {.child = 3, .key = "f"}));
  run_for(5s);
  ASSERT_EQ(groups_with_names(), (std::set<std::uint64_t>{1, 2}));
  run_job({"m", ""});
  EXPECT_EQ(groups_with_names(), (std::set<std::uint64_t>{1, 2}));
}

TEST_P(NamesOfConsumers, LeaveAParentWhoseSplitAnEarlierRunHasRead) {
  begin();
  run_job({"m", ""});
  ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
  run_job({"m", ""});
  run_for(5s);
  ASSERT_EQ(groups_with_names(), (std::set<std::uint64_t>{1, 2}));
  run_job({"m", ""});
  EXPECT_EQ(groups_with_names(), (std::set<std::uint64_t>{2}));
}

// The range gets its leader at different moments after the first attempt to record the name has failed.
TEST_P(NamesOfConsumers, AreRecordedBeforeAnEmptyBatchAlsoAfterALongElection) {
  begin();
  KeyConsumer consumer = follow({});
  ASSERT_EQ(take_all(consumer), "");
  for (int step = 0; step < 8; ++step) {
    const std::string name = fmt::format("job-{}", step);
    kill(2);
    kill(3);
    run_for(5s);
    consumer = follow({}, {.name = name});
    std::optional<Result<KeyBatch>> batch;
    consumer.next([&](Result<KeyBatch> got) { batch = std::move(got); });
    run_for(2s + (step * 400ms));
    start(2);
    start(3);
    ASSERT_TRUE(run_until([&] { return batch.has_value(); }));
    ASSERT_TRUE(*batch) << batch->error().message;
    consumer.close();
    run_for(5s);
    EXPECT_TRUE(replica(1, 1)->node()->status().consumers.contains(name)) << name;
  }
}

// Without positions, only the hosts know where the name is.
TEST_P(NamesOfConsumers, AreNotReportedAsReleasedIfTheHostsRefuseTheClient) {
  begin();
  const auto refuse = [](const client::Request&, Duration, Completion<client::Answer> done) {
    done(fail(ErrorCode::invalid, "no server accepts this client"));
  };
  KeyConsumer consumer = client::KeyConsumerCore::follow(client_->consumers, {{}, refuse, client_->connector, 1}, {},
                                                         {.key_of = key_in, .name = "job"});
  EXPECT_FALSE(wait<void>([&](auto done) { consumer.release(std::move(done)); }));
}

TEST_P(NamesOfConsumers, KeepTheLastReplicaWithTheirCommandsWhilePlacementEvensOut) {
  found(3, [](HostOptions& options) {
    with_ranges()(options);
    options.placement.emplace();
  });
  client_ = &add_client(true);
  for (std::uint64_t id = 11; id < 23; ++id) {
    const std::string key = std::to_string(id);
    ASSERT_TRUE(create(new_range(id, {key, std::to_string(id + 1)})));
    outlast_log(1, id, key);
  }
  KeyConsumer consumer = follow({"11", "23"}, {.loads_state = true, .name = "job"});
  ASSERT_EQ(take_all(consumer), "");
  consumer.close();
  got_.clear();
  Values expected;
  for (std::uint64_t id = 11; id < 23; ++id) {
    write(std::to_string(id), "1");
    expected[std::to_string(id)] = " 1";
  }
  for (std::uint64_t id = 4; id <= 9; ++id) {
    HostOptions& options = add_server().options;
    with_ranges()(options);
    options.placement.emplace();
    join(id);
  }
  run_for(3min);
  for (std::uint64_t id = 1; id <= 9; ++id)
    EXPECT_THAT(list(id, {.limit = 0}).here, testing::AllOf(testing::Ge(2u), testing::Le(6u))) << id;
  run_job({"11", "23"});
  EXPECT_EQ(got_, expected);
}

TEST_P(NamesOfConsumers, LeaveMergedGroupsThatAnEarlierRunHasRead) {
  begin();
  merge_while_away();
  KeyConsumer consumer = follow({}, {.name = "job"});
  while (got_["x"] != " 1")
    ASSERT_TRUE(take(consumer));
  consumer.close();
  run_job();  // its last positions are stored, but not acknowledged
  run_for(5s);
  run_job();
  run_for(70s);
  EXPECT_EQ(merged_groups(), 0u);
}

TEST_P(NamesOfConsumers, AreReleasedEverywhereByAConsumerWithoutPositions) {
  begin();
  merge_while_away();
  run_job();
  stored_.clear();
  KeyConsumer consumer = follow({}, {.name = "job"});
  ASSERT_TRUE(wait<void>([&](auto done) { consumer.release(std::move(done)); }));
  run_for(70s);
  EXPECT_EQ(merged_groups(), 0u);
  EXPECT_THAT(groups_with_names(), testing::IsEmpty());
}

TEST_P(NamesOfConsumers, AreNotBroughtBackByARequestThatHasWaitedInAFrozenHost) {
  begin();
  make_leader(2, 1);
  const auto line = client_->connector.make_for_host(server(1).options.clients.listen);
  ASSERT_TRUE(wait<client::Answer>([&](auto done) { line->call({}, 1s, std::move(done)); }));
  server(1).process->on_each_thread(&sim::SimExecutor::pause);
  line->call({.kind = client::RequestKind::hold,
              .body = client::encode_body(client::FollowRequest{.from = Index(1), .name = "job"}),
              .group = GroupId(1)},
             3s, [](const Result<client::Answer>&) {});
  run_for(900ms);
  server(1).process->on_each_thread(&sim::SimExecutor::resume);
  run_for(5s);
  EXPECT_THAT(groups_with_names(), testing::IsEmpty());
  line->close();
}

TEST_P(NamesOfConsumers, KeepNoLostHostInTheCluster) {
  begin(5);
  merge_while_away();
  ASSERT_TRUE(remove(list(1).groups.back().info.id));
  for (const std::uint64_t id : {2, 3})
    ASSERT_TRUE(move(1, {.from = id, .to = id + 2}));
  kill(2);
  kill(3);
  run_for(10s);
  ASSERT_EQ(merged_groups(), 2u);
  for (const std::uint64_t id : {2, 3})
    EXPECT_THAT(ask(1, "/members", fmt::format(R"({{"changes":"{} none"}})", id)), testing::StartsWith("200"));
  EXPECT_EQ(merged_groups(), 0u);
}

TEST_P(NamesOfConsumers, ThatAreRefusedMakeEachCallFail) {
  found(3, [](HostOptions& options) {
    with_ranges()(options);
    options.authorize = [](const AccessRequest& request) { return request.kind != AccessRequest::Kind::hold; };
  });
  ASSERT_TRUE(create(new_range(1)));
  client_ = &add_client(true);
  write("a", "1");
  KeyConsumer consumer = follow({}, {.name = "job"});
  for (int call = 0; call < 3; ++call)
    EXPECT_EQ(take_all(consumer), "denied");
  EXPECT_THAT(got_, testing::IsEmpty());
}

TEST_P(NamesOfConsumers, ThatOneRangeRefusesHoldUpNoOtherRange) {
  found(3, [](HostOptions& options) {
    with_ranges()(options);
    options.authorize = [](const AccessRequest& request) {
      return request.kind != AccessRequest::Kind::hold || request.group != 1;
    };
  });
  client_ = &add_client(true);
  for (const std::uint64_t id : {1, 2})
    ASSERT_TRUE(create(new_range(id, {std::to_string(id), std::to_string(id + 1)})));
  KeyConsumer consumer = follow({"1", "3"}, {.name = "job"});
  for (const std::string value : {"1", "2", "3"}) {
    write("2", value);
    for (int call = 0; call < 10; ++call, run_for(2s))
      (void)take(consumer);
  }
  EXPECT_EQ(got_, (Values{{"2", " 1 2 3"}}));
}

}  // namespace
}  // namespace keel::test
