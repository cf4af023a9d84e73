// Ranges on real threads. Here their database is in memory, which sanitizers can follow; rocksdb_hosts_test.cpp runs the
// same tests on RocksDB.
#include <atomic>

#include "memory_ranges.hpp"
#include "real_ranges.hpp"

namespace keel::test {
namespace {

INSTANTIATE_TEST_SUITE_P(Memory, RealRanges,
                         testing::Values(RealRangeSetup{MemoryRanges::opener, 1},
                                         RealRangeSetup{MemoryRanges::opener, 3}));

TEST_P(RealRanges, ServeCommandsSessionsAndReadsThroughASplitAndARestart) {
  found(1);
  const Group parent = group(1, 1);
  const Group::Session session = parent.open_session(patient).get().value();
  EXPECT_EQ(run(parent, "set a apple set z zebra add n"), "1");
  EXPECT_EQ(run(session, "add n"), "2");
  EXPECT_EQ(run(session, "add n fail now"), "rejected");
  EXPECT_EQ(run(parent, "add n throw now"), "rejected");
  const auto throwing = [](const RangeReader&) -> int { throw std::runtime_error("no"); };
  EXPECT_EQ(parent.read<RangeReader>(throwing, patient_read).get().error().code, ErrorCode::failed);

  ASSERT_TRUE(parent.split({.child = 2, .key = "m"}, patient).get());
  EXPECT_EQ(run(session, "add n"), "wrong_range");
  EXPECT_EQ(read(parent, "z"), "wrong_range");
  EXPECT_EQ(run(group(1, 2), "add n"), "3");
  reopen_all();
  EXPECT_EQ(run(session, "add a"), "stopping");
  EXPECT_EQ(read(parent, "a"), "stopping");
  EXPECT_EQ(read(group(1, 1), "a"), "apple");
  EXPECT_EQ(run(group(1, 2), "add n"), "4");
  const GroupStatus child = host(1).find_range("z", patient).get().value();
  EXPECT_EQ(child.info.id, 2u);
  EXPECT_EQ(child.range, KeyRange{"m"});

  ASSERT_TRUE(host(1).remove_group(2, patient).get());
  EXPECT_EQ(host(1).find_range("z", patient).get().error().code, ErrorCode::not_found);
  ASSERT_TRUE(host(1).create_group({.id = 3, .voters = {1}, .range = KeyRange{"m"}}, patient).get());
  EXPECT_EQ(read(group(1, 3), "z"), "none");
}

TEST_P(RealRanges, SplitByThemselvesWhileAClientCountsExactlyOnce) {
  constexpr int counters = 40;
  options_.ranges->split_bytes = 4u << 10;
  found(3, {1, 2, 3});
  Client client = connect();
  const auto key_of = [](int counter) { return fmt::format("{:0>500}", counter); };
  int rounds = 0;
  ASSERT_TRUE(comes_true([&] {
    std::vector<std::future<Result<Applied>>> calls;
    calls.reserve(counters);
    for (int counter = 0; counter < counters; ++counter)
      calls.push_back(client.for_key(key_of(counter)).submit("add " + key_of(counter), patient));
    ++rounds;
    for (auto& call : calls)
      EXPECT_EQ(call.get().value().reply, std::to_string(rounds));
    return HasFailure() || host(1).groups().get().value().in_cluster >= 4;
  }));
  reopen_all();
  client = connect();
  for (int counter = 0; counter < counters; ++counter)
    EXPECT_EQ(client.for_key(key_of(counter)).read(key_of(counter), patient_read).get(), std::to_string(rounds));
}

TEST_P(RealRanges, MoveAndAreBackedUpAndImported) {
  found(3, {1, 2});
  const std::string large(20'000, 'x');
  for (int key = 0; key < 20; ++key)
    ASSERT_EQ(run(group(1, 1), fmt::format("set key{} {}", key, large)), "");
  ASSERT_EQ(run(group(1, 1), "timer later 3600 add n"), "1");
  const Group moved = group(1, 1);
  ASSERT_TRUE(moved.move({.from = 1, .to = 3}, patient).get());
  EXPECT_EQ(read(group(3, 1), "key7"), large);
  EXPECT_EQ(group(3, 1).verify(patient).get().value().outcome, CheckOutcome::equal);

  std::uint64_t id = 1;
  for (const bool whole_log : {false, true}) {
    const std::filesystem::path file = folder_.path() / fmt::format("backup-{}", id);
    const auto saved = group(3, id).backup(file, {.timeout = patient.timeout, .whole_log = whole_log}).get();
    ASSERT_TRUE(saved) << saved.error().message;
    EXPECT_EQ(host(3).import_group({.id = id + 10, .voters = {1, 3}}, file, {}, patient).get().error().code,
              ErrorCode::exists);
    ASSERT_TRUE(host(3).remove_group(id, patient).get());
    ASSERT_TRUE(host(3).import_group({.id = ++id, .voters = {1, 3}}, file, {}, patient).get());
    EXPECT_EQ(run(group(3, id), "add n"), std::to_string(id));
  }
  reopen_all();
  EXPECT_EQ(read(group(1, id), "key19"), large);
  EXPECT_EQ(read(group(1, id), "n"), "3");
  EXPECT_EQ(group(1, id).status().get().value().timers, 1u);
}

TEST_P(RealRanges, CloseUnderLoadAndKeepWhatWasAcknowledged) {
  found(1);
  ASSERT_TRUE(group(1, 1).split({.child = 2, .key = "m"}, patient).get());
  std::array<std::atomic<int>, 2> counts{};
  const std::array<std::string, 2> keys{"a", "z"};
  for (int restart = 1; restart <= 3; ++restart) {
    std::vector<std::jthread> users;
    for (std::size_t each = 0; each < keys.size(); ++each) {
      const Group range = group(1, each + 1);
      const std::string& key = keys.at(each);
      users.emplace_back([range, &key, &count = counts.at(each)] {
        while (range.submit("add " + key + std::string(2000, ' '), patient).get())
          ++count;
      });
      users.emplace_back([range, &key] {
        while (read(range, key) != "stopping")
          range.verify(patient).wait();
      });
    }
    const int enough = std::max(counts[0].load(), counts[1].load()) + 20;
    EXPECT_TRUE(comes_true([&] { return counts[0] >= enough && counts[1] >= enough; }));
    reopen_all();
    users.clear();
    for (std::size_t each = 0; each < keys.size(); ++each) {
      const int kept = std::stoi(read(group(1, each + 1), keys.at(each)));
      EXPECT_THAT(kept - counts.at(each).exchange(kept), testing::AnyOf(0, 1));
    }
  }
}

TEST_P(RealRanges, ASoleReplicaRecoversFromAPassingLackOfMemory) {
  options_.ranges->execute = [calls = std::make_shared<int>()](RangeBatch& batch, const Command& command) {
    return ++*calls == 2 ? throw std::bad_alloc() : execute_range_command(batch, command);
  };
  found(1);
  EXPECT_EQ(run(group(1, 1), "add a"), "1");
  EXPECT_EQ(run(group(1, 1), "add a"), "failed");
  EXPECT_TRUE(comes_true([&] { return read(group(1, 1), "a") == "2"; }));
}

TEST_P(RealRanges, ACommandOrAQueryMayCloseOrDestroyItsHost) {
  std::function<void()> once;
  options_.ranges->execute = [&](RangeBatch& batch, const Command& command) {
    if (command.text().ends_with(' ') && once) std::exchange(once, nullptr)();
    return execute_range_command(batch, command);
  };
  found(1);
  int count = 0;
  for (const bool destroys : {false, true}) {
    for (const bool is_query : {false, true}) {
      SCOPED_TRACE(fmt::format("destroys: {}, is_query: {}", destroys, is_query));
      const Group range = group(1, 1);
      std::promise<void> returned;
      const auto end_host = [&] {
        destroys ? hosts_.clear() : host(1).close();
        returned.set_value();
      };
      if (is_query) {
        range.read<RangeReader>([&](const RangeReader&) { end_host(); }, patient_read).wait();
      } else {
        once = end_host;
        range.submit("add a ", patient).wait();
        ++count;
      }
      returned.get_future().wait();
      hosts_.clear();
      ASSERT_TRUE(comes_true([&] {  // a host that was destroyed from inside frees its directory a moment later
        auto again = open(1);
        if (again) hosts_.push_back(std::move(*again));
        return again.has_value();
      }));
      EXPECT_EQ(read(group(1, 1), "a"), std::to_string(count));
    }
  }
  hosts_.clear();
}

}  // namespace
}  // namespace keel::test
