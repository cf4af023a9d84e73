// Logs that come back with less than they had, in a store from `make_log` and in the write-ahead log.
#include "damaged_media.hpp"
#include "histories.hpp"
#include "image_store.hpp"
#include "server/group/store_record.hpp"

namespace keel::test {
namespace {

class LostEnd : public Histories {
 protected:
  Server& with_store(Server& server) {
    const auto image = images_[&server] = std::make_shared<LogImage>();
    server.options.make_log = [image](Executor& executor, const LogIdentity&) {
      return std::make_unique<ImageStore>(executor, image);
    };
    return server;
  }
  Cluster found_with_stores(const std::vector<std::uint64_t>& ids) {
    Cluster cluster;
    for (const std::uint64_t id : ids)
      cluster.emplace_back(&with_store(add_server(id, ids)))->options.start = Start::new_cluster;
    serve(cluster);
    submit(*cluster[0], {"a"});
    run_for(1s);
    return cluster;
  }
  LogImage& store_of(const Server& server) { return *images_.at(&server); }

  // The process gets no time to close its log.
  static void kill(Server& server) {
    const MediaFiles files = files_of(server.computer.media);
    server.stop();
    replace_files(server.computer.media, files);
  }
  static void cut_power(Server& server) {
    server.process->platform.cut_power();
    server.stop();
  }

  // Node 3 misses two commands. Returns node 2's store as it was before them.
  LogImage write_without_third(const Cluster& cluster) {
    LogImage before = store_of(*cluster[1]);
    cluster[2]->stop();
    settle({cluster[0], cluster[1]});
    submit(*cluster[0], {"b", "c"});
    return before;
  }
  void expect_wait_for_first(const Cluster& cluster, const std::string& state = "a b c ") {
    for (int starts = 0; starts < 2; ++starts) {
      start({cluster[1], cluster[2]});
      run_for(30s);
      EXPECT_EQ(cluster[2]->node().raft().leader(), nobody) << logs();
    }
    start({cluster[0]});
    settle(cluster);
    for (Server* server : cluster)
      EXPECT_EQ(read(*server), state);
  }

  SurvivorInfo inspect(Server& server) {
    sim::SimPlatform reader(server.computer);
    const auto disk = must(reader.open_directory({}));
    SurvivorData data(*disk, reader.executor(), reader.runner(), server.options.make_log);
    must(data.open({}));
    return data.info();
  }
  LogPosition last_to_recover(Server& server) { return inspect(server).last; }

 private:
  std::map<const Server*, std::shared_ptr<LogImage>> images_;
};
INSTANTIATE_TEST_SUITE_P(Level, LostEnd, testing::Values(newest_format));

TEST_P(LostEnd, OfAKilledProcessIsKnownToTheLastEntry) {
  const Cluster cluster = found_with_stores({1, 2, 3});
  cluster[2]->stop();
  settle({cluster[0], cluster[1]});
  submit(*cluster[0], {"b"});
  run_for(1s);
  const LogImage before = store_of(*cluster[1]);
  submit(*cluster[0], {"c"});
  kill(*cluster[0]);
  kill(*cluster[1]);
  store_of(*cluster[1]) = before;
  expect_wait_for_first(cluster);
  EXPECT_THAT(cluster[1]->log, HasSubstr("but had reached entry"));
}

TEST_P(LostEnd, AfterAPowerCutHoldsUpElectionsWithoutALimit) {
  const Cluster cluster = found_with_stores({1, 2, 3});
  const LogImage before = write_without_third(cluster);
  for (int commands = 0; commands < 10; ++commands, run_for(100ms))
    submit(*cluster[0], {"d"});
  cut_power(*cluster[0]);
  cut_power(*cluster[1]);
  store_of(*cluster[1]) = before;
  expect_wait_for_first(cluster, "a b c d d d d d d d d d d ");
}

TEST_P(LostEnd, IsRepairedByOneIntactPeerEvenIfStartsAndVotesAreLostToo) {
  const Cluster cluster = found_with_stores({1, 2, 3});
  const LogImage before = write_without_third(cluster);
  serve({cluster[0], cluster[1]});
  stop(cluster);
  const HardState vote = std::exchange(store_of(*cluster[1]), before).hard_state();
  start({cluster[1]});
  run_for(100ms);
  EXPECT_EQ(store_of(*cluster[1]).hard_state(), vote);
  serve({cluster[0], cluster[1]});
  EXPECT_EQ(read(*cluster[1]), "a b c ");
}

TEST_P(LostEnd, IsSuspectedOnlyAfterAPowerCutOrWithoutItsRecord) {
  const Cluster cluster = found_with_stores({1, 2, 3});
  submit(*cluster[1], {"b"});
  run_for(50ms);
  kill(*cluster[0]);
  cut_power(*cluster[1]);
  kill(*cluster[2]);
  cluster[2]->computer.media.erase(moved_log_file);
  start(cluster);
  EXPECT_EQ(cluster[2]->node().raft().doubt().end, LogEnd::torn);
  EXPECT_EQ(cluster[0]->node().raft().doubt().end, LogEnd::certain);
  EXPECT_EQ(cluster[1]->node().raft().doubt().end, LogEnd::torn);
}

TEST_P(LostEnd, CostsNoSyncPerCommand) {
  Server& server = *found_with_stores({1, 2, 3})[0];
  const std::uint64_t before = server.computer.media.ops();
  submit(server, std::vector<std::string>(100, "b"));
  EXPECT_LE(server.computer.media.ops() - before, 5u);
}

TEST_P(LostEnd, CostsCommandsThatComeOneByOneOnlyTheSyncInTheBackground) {
  Server& server = *found_with_stores({1, 2, 3})[0];
  const auto operations_for = [&](int commands) {
    const std::uint64_t before = server.computer.media.ops();
    for (; commands > 0; --commands, run_for(2s))
      submit(server, {"b"});
    return server.computer.media.ops() - before;
  };
  run_for(1min);
  const std::uint64_t with_mark = operations_for(1);
  operations_for(4);
  EXPECT_LE(operations_for(20), 10 * with_mark);
}

TEST_P(LostEnd, OfIdleStoresIsKnownToTheLastEntryAfterAPowerCut) {
  const Cluster cluster = found_with_stores({1, 2, 3});
  const std::array before{store_of(*cluster[0]), store_of(*cluster[1])};
  submit(*cluster[0], {"b"});
  run_for(2s);
  for (Server* server : cluster)
    cut_power(*server);
  store_of(*cluster[0]) = before[0];
  store_of(*cluster[1]) = before[1];
  start(cluster);
  for (Server* server : cluster)
    ASSERT_EQ(server->node().raft().doubt().end, LogEnd::certain);
  settle(cluster);
  EXPECT_EQ(read(*cluster[0]), "a b ");
}

TEST_P(LostEnd, IsSuspectedAfterAPowerCutHoweverLongTheStoreWasIdleBeforeItsLastWrite) {
  Server& server = *found_with_stores({1})[0];
  for (Duration idle{}; idle < 1500ms; idle += 50ms) {
    run_for(idle);
    submit(server, {"b"});
    cut_power(server);
    {
      sim::SimPlatform reader(server.computer);
      const StoreRecord record =
          must(read_store_record(*must(reader.open_directory({})))).record.value_or(StoreRecord());
      ASSERT_GT(record.version, 0u);
      ASSERT_FALSE(record.is_exact) << idle.count();
    }
    serve({&server});
  }
}

TEST_P(LostEnd, IsReportedByARecovery) {
  Server& server = *found_with_stores({1, 2, 3})[0];
  const LogImage before = store_of(server);
  for (int commands = 0; commands < 10; ++commands, run_for(100ms))
    submit(server, {"b"});
  cut_power(server);
  EXPECT_THAT(inspect(server).problems, testing::IsEmpty());
  store_of(server) = before;
  EXPECT_THAT(inspect(server).problems, testing::SizeIs(1));
}

TEST_P(LostEnd, KeepsASoleMemberFromStarting) {
  Server& server = *found_with_stores({1})[0];
  const LogImage before = store_of(server);
  submit(server, {"b"});
  kill(server);
  const LogImage whole = std::exchange(store_of(server), before);
  for (int starts = 0; starts < 2; ++starts) {
    const Result<void> started = try_start(server);
    ASSERT_FALSE(started);
    EXPECT_EQ(started.error().code, ErrorCode::corrupt);
  }
  store_of(server) = whole;
  serve({&server});
  EXPECT_EQ(read(server), "a b ");
}

TEST_P(LostEnd, AStoreOfAnEarlierClusterIsRefused) {
  const Cluster trial = found_with_stores({1, 2, 3});
  serve(trial);
  stop(trial);
  const Cluster real = found_with_stores({1, 2, 3});
  stop(real);
  store_of(*real[0]) = store_of(*trial[0]);
  const Result<void> started = try_start(*real[0]);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::wrong_incarnation);
  EXPECT_THAT([&] { last_to_recover(*real[0]); },
              testing::ThrowsMessage<std::runtime_error>(HasSubstr("another data directory")));
}

TEST_P(LostEnd, AJoinerKeepsItsStoreUntilALeaderHasAcceptedAnother) {
  const Cluster cluster = found_with_stores({1, 2, 3});
  Server& joiner = with_store(add_server(4, {}));
  serve({&joiner});
  joiner.stop();
  const LogImage own = std::exchange(store_of(joiner), {});
  start({&joiner});
  stop(cluster);
  run_for(1s);
  start({&joiner});
  joiner.stop();
  store_of(joiner) = own;
  start(cluster);
  serve({&joiner});

  joiner.stop();
  store_of(joiner) = {};
  serve({&joiner});
  serve({&joiner});
  EXPECT_EQ(read(joiner), "a ");
}

TEST_P(LostEnd, ARecordThatIsOldBlankOrDamagedKeepsNoIntactStoreFromServing) {
  Server& server = *found_with_stores({1})[0];
  sim::SimMedia& media = server.computer.media;
  server.stop();
  const MediaFiles old = files_of(media, moved_log_file);
  const std::vector<std::function<void()>> changes{
      [&] { media.flip(moved_log_file, 20, 0); }, [&] { media.flip(moved_log_file, record_slot_bytes + 20, 0); },
      [&] { media.flip(store_end_file, 20, 0); }, [&] { replace_files(media, old, moved_log_file); },
      [&] { media.put(moved_log_file, std::vector<std::byte>(4096)); }};
  std::string expected = "a ";
  for (const auto& change : changes) {
    change();
    serve({&server});
    submit(server, {"b"});
    EXPECT_EQ(read(server), expected += "b ");
    kill(server);
  }
}

TEST_P(LostEnd, OfTheWriteAheadLogIsNoWorseAfterAStartWheneverThatEnds) {
  const Cluster cluster = found({1, 2, 3});
  Server& server = *cluster[0];
  submit(server, std::vector<std::string>(40, std::string(500, 'a')));
  run_for(1s);
  stop(cluster);
  wipe(server.computer.media, "log-00000001", 16u << 10, 4096);
  const MediaFiles damaged = files_of(server.computer.media);
  const LogPosition before = last_to_recover(server);
  ASSERT_GT(before.index, Index(10));
  for (Duration first_run{}; first_run < 100ms; first_run += 5ms) {
    replace_files(server.computer.media, damaged);
    for (const Duration run : {first_run, Duration(1s)}) {
      start({&server});
      run_for(run);
      cut_power(server);
      ASSERT_EQ(last_to_recover(server), before) << first_run.count();
    }
  }
  Server& heir = recover(server);
  serve({&heir});
  EXPECT_GT(read(heir).size(), 5000u);
}

// Node 2 returns to an image of its whole disk, which nothing can notice, and elects node 3 without node 1's commands.
class RolledBackPeer : public LostEnd {
 protected:
  void expect_first_to_stop(int snapshots, bool reads_at_once = false) {
    const Cluster& cluster = cluster_ = found({1, 2, 3});
    cluster[2]->stop();
    settle({cluster[0], cluster[1]});
    const MediaFiles image = files_of(cluster[1]->computer.media);
    submit(*cluster[0], {"a", "b"});
    for (int taken = 0; taken < snapshots; ++taken) {
      submit(*cluster[0], {"c"});
      back_up(*cluster[0]);
    }
    run_for(1min);
    const std::string own = cluster[0]->files.text;
    stop(cluster);
    replace_files(cluster[1]->computer.media, image);
    cluster[1]->files = {};
    serve({cluster[1], cluster[2]});
    start({cluster[0]});
    if (reads_at_once) {
      EXPECT_THAT(read(*cluster[0]), testing::Not(HasSubstr("a b")));
    }
    run_for(2s);
    EXPECT_TRUE(cluster[0]->node().status().failure);
    submit(*cluster[2], std::vector<std::string>(10, "x"));
    run_for(5s);
    EXPECT_TRUE(own.starts_with(cluster[0]->files.text)) << cluster[0]->files.text;
  }

  Cluster cluster_;
};
INSTANTIATE_TEST_SUITE_P(Level, RolledBackPeer, testing::Values(newest_format));

TEST_P(RolledBackPeer, StopsANodeWhoseFilesHaveTheLostCommands) {
  kind_.is_on_disk = true;
  expect_first_to_stop(0);
}
TEST_P(RolledBackPeer, StopsANodeWhoseSnapshotHasThem) { expect_first_to_stop(1); }
TEST_P(RolledBackPeer, GetsNoReadFromANodeThatHasJustStarted) { expect_first_to_stop(3, true); }
TEST_P(RolledBackPeer, StopsANodeThatHasCompactedThem) { expect_first_to_stop(3); }

using ContradictedNode = RolledBackPeer;
INSTANTIATE_TEST_SUITE_P(Level, ContradictedNode, testing::Values(std::uint16_t{4}));

TEST_P(ContradictedNode, KeepsItsWritesForARecoveryAfterTheOthersHaveCompacted) {
  expect_first_to_stop(1);
  cluster_[0]->stop();
  for (int snapshots = 0; snapshots < 4; ++snapshots, run_for(10s)) {
    submit(*cluster_[2], {"y"});
    back_up(*cluster_[1]);
    back_up(*cluster_[2]);
  }
  start({cluster_[0]});
  run_for(10s);
  EXPECT_THAT(cluster_[0]->node().status().failure.value_or(Error()).message,
              HasSubstr("a snapshot would now replace"));
  stop(cluster_);
  Server& heir = recover(*cluster_[0]);
  serve({&heir});
  EXPECT_EQ(read(heir), "a b c ");
}

}  // namespace
}  // namespace keel::test
