// Queries that wait for the disk, beside commands, splits and other queries.
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class RangeQueriesAside : public RangesTest {
 protected:
  // The result gets the values of the keys, or the name of the error.
  std::shared_ptr<std::string> begin_read(std::uint64_t id, std::uint64_t group, const std::vector<std::string>& keys) {
    auto result = std::make_shared<std::string>();
    const auto values = std::make_shared<std::string>();
    const auto query = [keys, values](const StateMachine& machine) {
      for (const std::string& key : keys)
        *values += dynamic_cast<const RangeReader&>(machine).get(key).value_or("none");
    };
    replica(id, group)->query(*replica(id, group)->calls().value(), {.level = ReadLevel::local, .timeout = 5min}, query,
                              [result, values](const Result<void>& ran) {
                                *result = ran ? *values : std::string(to_string(ran.error().code));
                              });
    return result;
  }
  // So many queries for the key "a" of range 1 wait for the disk at once. Meanwhile, `then` runs.
  void while_reading(std::uint64_t id, int queries, const std::function<void()>& then) {
    if (queries == 0) return then();
    bool has_read = false;
    server(id).ranges.set_cold_read([&] {
      server(id).ranges.set_cold_read(nullptr);
      while_reading(id, queries - 1, then);
      has_read = true;
    });
    outer_ = begin_read(id, 1, {"a"});
    ASSERT_TRUE(run_until([&] { return has_read; }));
  }
  // What a query finds for "a" and "x" if `then` runs during its first read.
  std::string read_around(std::uint64_t id, const std::function<void()>& then) {
    server(id).ranges.set_cold_read([&] {
      server(id).ranges.set_cold_read(nullptr);
      then();
    });
    const auto result = begin_read(id, 1, {"a", "x"});
    EXPECT_TRUE(run_until([&] { return !result->empty(); }));
    return *result;
  }
  void found_with_two_keys(std::uint64_t hosts = 3, bool overlapping_calls = true) {
    found(hosts, [=](HostOptions& options) {
      with_ranges()(options);
      options.ranges->overlapping_calls = overlapping_calls;
    });
    ASSERT_TRUE(create(new_range(1)));
    ASSERT_EQ(run(1, 1, "set a 1 set x 2"), "");
    run_for(1s);
  }

  std::shared_ptr<std::string> outer_;
};
INSTANTIATE_TEST_SUITE_P(Threads, RangeQueriesAside, one_thread_and_three);

TEST_P(RangeQueriesAside, LetNoOtherCallRunWithoutTheOption) {
  found_with_two_keys(3, false);
  bool has_written = false;
  std::shared_ptr<std::string> second;
  const auto meanwhile = [&] {
    second = begin_read(1, 1, {"a"});
    replica(1, 1)->calls().value()->submit("add x", 1min, [&](const Result<Applied>&) { has_written = true; });
    run_for(5s);
    EXPECT_EQ(*second, "");
    EXPECT_FALSE(has_written);
  };
  EXPECT_EQ(read_around(1, meanwhile), "12");
  EXPECT_TRUE(run_until([&] { return has_written && *second == "1"; }));
}

TEST_P(RangeQueriesAside, KeepTheirStateWhileCommandsAndASplitGoOn) {
  found_with_two_keys();
  EXPECT_EQ(read_around(1,
                        [&] {
                          const sim::SimTime began = now();
                          EXPECT_EQ(run(1, 1, "del a add x"), "3");
                          EXPECT_EQ(read(1, 1, "x"), "3");
                          EXPECT_LT(now() - began, 1s);
                          ASSERT_TRUE(split(1, {.child = 2, .key = "m"}));
                          EXPECT_EQ(run(1, 2, "add x"), "4");
                        }),
            "12");
}

TEST_P(RangeQueriesAside, KeepTheirStateWhileTheReplicaLoadsASnapshot) {
  found_with_two_keys();
  make_leader(1, 1);
  EXPECT_EQ(read_around(3,
                        [&] {
                          set_isolated(3, true);
                          ASSERT_EQ(run(1, 1, "add x"), "3");
                          outlast_log(1, 1, "b");
                          set_isolated(3, false);
                          EXPECT_TRUE(poll_until([&] { return read(3, 1, "x") == "3"; }));
                          EXPECT_TRUE(comes_to_store(3, 2));
                        }),
            "12");
}

TEST_P(RangeQueriesAside, EndWithAnErrorIfTheirReplicaIsRemoved) {
  found_with_two_keys();
  std::optional<Result<void>> removed;
  EXPECT_EQ(read_around(1,
                        [&] {
                          on(1).remove(GroupId(1), 1min, [&](Result<void> result) { removed = std::move(result); });
                          run_for(5s);
                          EXPECT_FALSE(removed) << "the caller may free what the query uses";
                        }),
            "stopping");
  EXPECT_TRUE(run_until([&] { return removed && *removed; }));
  EXPECT_TRUE(comes_to_store(1, 0));
}

TEST_P(RangeQueriesAside, OfOneRangeLeaveThreadsForTheOthers) {
  found_with_two_keys();
  ASSERT_TRUE(split(1, {.child = 4, .key = "m"}));
  std::shared_ptr<std::string> further;
  while_reading(1, 16, [&] {
    further = begin_read(1, 1, {"a"});
    EXPECT_EQ(read(1, 4, "x"), "2");
    EXPECT_EQ(run(1, 1, "add b"), "1");
    run_for(1s);
    EXPECT_EQ(*further, "");
  });
  run_for(1s);
  EXPECT_EQ(*further + *outer_, "11");
}

TEST_P(RangeQueriesAside, ThatHaveWaitedForRoomDoNotSeeASplitThatIsRefused) {
  found_with_two_keys(5);
  make_leader(1, 1);
  std::shared_ptr<std::string> further;
  while_reading(1, 16, [&] {
    further = begin_read(1, 1, {"x"});
    run_for(100ms);
    on(1).split(GroupId(1), {.child = 2, .key = "m"}, 1min, [](const Result<void>&) {});
    ASSERT_TRUE(run_until([&] { return replica(1, 1)->machine().last_split() != Index(); }));
    kill(2);
    kill(3);
    run_for(1s);
  });
  EXPECT_TRUE(poll_until([&] { return !further->empty(); }, 4min));
  EXPECT_EQ(*further, "2");
}

TEST_P(RangeQueriesAside, RunTheirOwnCodeBesideCommandsOnlyIfAllowed) {
  found(2, [](HostOptions& options) {
    with_ranges()(options);
    options.ranges->concurrent_queries = options.id == 2;
  });
  for (const std::uint64_t id : {1, 2}) {
    ASSERT_TRUE(create(new_range(id, {std::to_string(id), std::to_string(id + 1)}, {id})));
    const std::string key = std::to_string(id);
    ASSERT_EQ(run(id, id, "add " + key), "1");
    CallQueue& calls = *replica(id, id)->calls().value();
    bool has_written = false;
    const auto query = [&](const StateMachine& machine) {
      calls.submit("add " + key, 10s, [&](const Result<Applied>&) { has_written = true; });
      run_for(2s);
      EXPECT_EQ(has_written, id == 2);
      EXPECT_EQ(dynamic_cast<const RangeReader&>(machine).get(key), "1");
    };
    EXPECT_TRUE(
        wait<void>([&](auto done) { replica(id, id)->query(calls, {.timeout = 10s}, query, std::move(done)); }));
    EXPECT_TRUE(run_until([&] { return has_written; }));
  }
}

}  // namespace
}  // namespace keel::test
