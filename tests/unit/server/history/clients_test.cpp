// Clients and consumers that keep running while their cluster is restored or recovered.
#include "client/consumer_core.hpp"
#include "histories.hpp"

namespace keel::test {
namespace {

using client::RequestKind;

class OutlivingClient : public Histories {
 protected:
  void expect_unreachable(Caller& caller) {
    for (const RequestKind kind : {RequestKind::read, RequestKind::command}) {
      const auto answer = call(caller, kind, "lost");
      ASSERT_FALSE(answer) << answer->body;
      EXPECT_EQ(outcome_of(answer.error().code), Outcome::not_appended) << answer.error().message;
    }
  }
};
INSTANTIATE_TEST_SUITE_P(Level, OutlivingClient, format_levels());

TEST_P(OutlivingClient, NeverReturnsToTheLostMembersAfterARecovery) {
  const Cluster old = found({1, 2, 3});
  Caller& running = connect();
  must(call(running, RequestKind::command, "old"));
  run_for(1s);
  stop(old);
  Server& heir = recover(*old[0]);
  serve({&heir});
  must(call(running, RequestKind::command, "new"));
  Caller& opened_later = connect();
  must(call(opened_later, RequestKind::read));

  serve({old[1], old[2]});
  heir.stop();
  run_for(1s);
  expect_unreachable(running);
  expect_unreachable(opened_later);
  EXPECT_EQ(read(*old[1]), "old ");
  serve({&heir});
  EXPECT_EQ(must(call(running, RequestKind::read)).body, "old new ");
}

TEST_P(OutlivingClient, LeavesAnOpenConnectionToTheOldClusterOnceItsConsumerHasSeenTheNewOne) {
  const Cluster old = found({1, 2, 3});
  submit(*old[0], {"old"});
  Server& heir = recover(*old[0]);
  settle({old[1], old[2]});
  Caller& caller = connect();
  must(call(caller, RequestKind::read));
  serve({&heir});
  Consumer consumer = caller.consumers->follow(Index(1), {.history = heir.node().history().id});
  (void)await<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); });
  must(call(caller, RequestKind::command, "new"));
  EXPECT_EQ(read(heir), "old new ");
  EXPECT_EQ(read(*old[1]), "old ");
}

TEST_P(OutlivingClient, FollowsEachOfSeveralRestoresOfOneBackupAndReturnsToNone) {
  Server& source = *found({1})[0];
  const Backup backup = back_up(source);
  source.stop();
  Caller& caller = connect();
  const Cluster first = restore(backup, {1, 2, 3}, {1, 2, 3});
  serve(first);
  must(call(caller, RequestKind::command, "first"));
  stop(first);
  const Cluster second = restore(backup, {1, 2, 3}, {1, 2, 3});
  serve(second);
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "");
  stop(second);
  serve(first);
  expect_unreachable(caller);
}

TEST_P(OutlivingClient, IsNotShutOutByOneNodeThatWasLeftBehind) {
  Server& source = *found({9})[0];
  const Backup backup = back_up(source);
  source.stop();
  const Cluster first = restore(backup, {1, 2, 3}, {1, 2, 3});
  serve(first);
  Consumer old = connect().consumers->follow(Index(1), {.wait = 1s});
  (void)await<FollowedBatch>([&](auto done) { old.next(std::move(done)); });
  stop({first[0], first[1]});
  const Cluster second = restore(backup, {1, 2}, {1, 2, 3});
  serve(second);
  Caller& caller = connect();
  must(call(caller, RequestKind::command, "a"));

  stop(second);
  EXPECT_FALSE(call(caller, RequestKind::read));  // it meets node 3
  Consumer current = caller.consumers->follow(Index(1), {.wait = 1s, .timeout = 3s});
  EXPECT_EQ(await<SnapshotPiece>([&](auto done) { current.read_snapshot(std::move(done)); }).error().code,
            ErrorCode::no_leader);
  serve(second);
  must(call(caller, RequestKind::command, "b"));
  Consumer resumed = caller.consumers->follow(Index(5), {.wait = 1s, .history = old.history()});
  EXPECT_TRUE(await<FollowedBatch>([&](auto done) { resumed.next(std::move(done)); }).error().other_history);
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "a b ");
}

TEST_P(OutlivingClient, MovesToARestoredBackupAfterEmptyServersHaveFoundedAClusterByMistake) {
  Server& source = *found({9})[0];
  submit(source, {"saved"});
  const Backup backup = back_up(source);
  source.stop();
  Server& mistake = add_server(1, {1});
  mistake.options.start = Start::new_cluster;
  mistake.options.tune = {};
  serve({&mistake});
  Caller& caller = connect();
  must(call(caller, RequestKind::command, "lost"));
  mistake.stop();
  const Cluster restored = restore(backup, {1}, {1});
  serve(restored);
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "saved ");
  stop(restored);
  serve({&mistake});
  expect_unreachable(caller);
}

TEST_P(OutlivingClient, StaysWithItsClusterWhileAnEmptyOneRunsAtOneOfItsAddresses) {
  const Cluster own = found({1, 2, 3});
  Caller& caller = connect({1, 2, 3, 4});
  must(call(caller, RequestKind::command, "a"));
  Server& mistake = *found({4})[0];
  for (int outages = 0; outages < 4; ++outages) {
    stop(own);
    run_for(100ms);
    EXPECT_FALSE(call(caller, RequestKind::command, "lost", 1s));
    serve(own);
    run_for(1min);
    must(call(caller, RequestKind::command, "b"));
  }
  EXPECT_EQ(read(*own[0]), "a b b b b ");
  EXPECT_EQ(read(mistake), "");
}

TEST_P(OutlivingClient, NeverMovesToAClusterThatBeganEmpty) {
  kind_.has_sessions = true;
  Cluster own = found({1, 2, 3});
  Caller& caller = connect();
  for (const bool is_restored : {false, true}) {
    if (is_restored) {
      const Backup backup = back_up(*own[0]);
      stop(own);
      serve(own = restore(backup, {1, 2}, {1, 2}));
    }
    Consumer consumer =
        caller.consumers->follow(must(call(caller, RequestKind::command, "a")).position.index, {.wait = 1s});
    const auto next = [&] { return await<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); }); };
    must(next());
    stop(own);
    const Cluster empty = found({1, 2, 3});
    ASSERT_NO_FATAL_FAILURE(expect_unreachable(caller));
    EXPECT_THAT(next().error().message, HasSubstr("open a new client"));
    stop(empty);
    serve(own);
    must(call(caller, RequestKind::command, "b"));
    EXPECT_EQ(must(next()).back().text(), "b");
  }
  EXPECT_EQ(read(*own[0]), "a b a b ");
}

TEST_P(OutlivingClient, NeverMovesToAnEarlierRestore) {
  Server& source = *found({9})[0];
  const Cluster first = restore(back_up(source), {1}, {1});
  serve(first);
  const Cluster second = restore(back_up(*first[0]), {2}, {2});
  stop(first);
  serve(second);
  Caller& caller = connect();
  must(call(caller, RequestKind::read));
  stop(second);
  serve(first);
  expect_unreachable(caller);
}

TEST_P(OutlivingClient, FindsASecondRestoreAlthoughItsCallsAreShort) {
  Server& source = *found({9})[0];
  const Backup backup = back_up(source);
  source.stop();
  const Cluster first = restore(backup, {1}, {1});
  serve(first);
  Caller& hasty = connect({4, 1});
  must(call(hasty, RequestKind::command, "a"));
  stop(first);
  Server& second = *restore(backup, {4}, {4})[0];
  serve({&second});
  for (int calls = 0; calls < 10 && !call(hasty, RequestKind::command, "b", 50ms); ++calls)
    run_for(1min);
  EXPECT_EQ(read(second), "b ");
}

TEST_P(OutlivingClient, IsNotBoundToAnAbandonedRestoreThatHasNotServedIt) {
  Server& own = *found({1})[0];
  Caller& caller = connect();
  must(call(caller, RequestKind::command, "a"));
  const Cluster abandoned = restore(back_up(own), {2, 3}, {2, 3});
  own.stop();
  serve(abandoned);
  must(call(caller, RequestKind::ping));
  abandoned[0]->stop();
  run_for(5s);
  serve({&own});
  must(call(caller, RequestKind::command, "b"));

  own.stop();
  EXPECT_FALSE(call(caller, RequestKind::ping)) << "the node that is left has no leader";
  serve({&own});
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "a b ");
}

TEST_P(OutlivingClient, DoesNotCountAPauseOfItsThreadAsASearch) {
  const HistoryId own = found({1})[0]->node().history().id;
  Caller& caller = connect({1, 4});
  must(call(caller, RequestKind::command, "a"));
  const HistoryRecord other{.id = {own.number + 1, own.rank}, .shared_until = Index(5)};
  EXPECT_FALSE(caller.connector.history().admit(other, true));
  caller.platform.executor().pause();
  run_for(5s);
  caller.platform.executor().resume();
  EXPECT_FALSE(caller.connector.history().admit(other, true)) << "an answer that has waited";
  run_for(5s);
  EXPECT_EQ(caller.connector.history().number(), own.number);
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "a ");
}

TEST_P(OutlivingClient, PrefersAnotherRestoreToAnEmptyClusterThatWasFoundedLater) {
  Server& source = *found({9})[0];
  submit(source, {"saved"});
  const Backup backup = back_up(source);
  source.stop();
  const Cluster first = restore(backup, {1}, {1});
  serve(first);
  Caller& caller = connect();
  must(call(caller, RequestKind::command, "a"));
  stop(first);
  serve(restore(backup, {2}, {2}));
  found({3});
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "saved ");
}

TEST_P(OutlivingClient, IsNotHeldBackByAFailedNodeThatRemembersItsLeader) {
  Server& source = *found({9})[0];
  const Backup backup = back_up(source);
  source.stop();
  Cluster first = restore(backup, {1, 2, 3}, {1, 2, 3});
  serve(first);
  std::ranges::partition(first, [](const Server* each) { return each->node().raft().role() == RoleName::leader; });
  Caller& caller = connect();
  must(call(caller, RequestKind::command, "a"));
  first[2]->computer.media.fail_all(sim::DiskOp::write, true);
  submit(*first[0], {"b"});
  run_for(2s);
  stop({first[0], first[1]});
  serve(restore(backup, {first[0]->options.id, first[1]->options.id}, {1, 2, 3}));
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "");
}

TEST_P(OutlivingClient, DoesNotReturnToTheOldClusterByWayOfAnEmptyOne) {
  const Cluster old = found({1, 2, 3});
  stop(old);
  Server& heir = recover(*old[0]);
  serve({&heir});
  Caller& caller = connect({1, 2, 3, 4});
  must(call(caller, RequestKind::command, "new"));
  Server& mistake = *found({4})[0];
  heir.stop();
  run_for(10ms);
  EXPECT_FALSE(call(caller, RequestKind::read, {}, 1s));
  run_for(3s);
  mistake.stop();
  serve({old[1], old[2]});
  expect_unreachable(caller);
}

TEST_P(OutlivingClient, IsNotBoundToAnEmptyClusterThatItHasOnlyGreeted) {
  Server& own = *found({1})[0];
  submit(own, {"a"});
  own.stop();
  Server& mistake = *found({4})[0];
  Caller& caller = connect({1, 4});
  must(call(caller, RequestKind::ping));
  mistake.stop();
  serve({&own});
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "a ");
}

TEST_P(OutlivingClient, DoesNotBlameTheRealClusterIfOnlyAnEmptyOneHasServedIt) {
  Server& own = *found({1})[0];
  run_for(1min);
  own.stop();
  Server& mistake = *found({1})[0];
  Caller& caller = connect({1});
  must(call(caller, RequestKind::command, "a"));
  mistake.stop();
  serve({&own});
  const auto refused = call(caller, RequestKind::read);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, testing::Not(HasSubstr("before a restore")));
  EXPECT_THAT(refused.error().message, HasSubstr("open a new client"));
}

TEST_P(OutlivingClient, StaysWithItsRecoveryThroughARestartWhileAnAbandonedOneRuns) {
  const Cluster old = found({1, 2, 3});
  stop(old);
  Server& heir = recover(*old[0]);
  Server& abandoned = recover(*old[1]);
  serve({&heir});
  Caller& caller = connect();
  must(call(caller, RequestKind::command, "a"));
  serve({&abandoned});
  heir.stop();
  run_for(10ms);
  EXPECT_FALSE(call(caller, RequestKind::command, "lost", 1s));
  serve({&heir});
  must(call(caller, RequestKind::command, "b"));
  EXPECT_EQ(read(heir), "a b ");
}

TEST_P(OutlivingClient, MovesToARecoveryThatIsStartedAfterABackupWasTried) {
  const Cluster old = found({1, 2, 3});
  const Backup backup = back_up(*old[0]);
  submit(*old[0], {"a"});
  stop(old);
  Server& heir = recover(*old[0]);
  const Cluster tried = restore(backup, {2}, {2});
  serve(tried);
  Caller& caller = connect();
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "");
  stop(tried);
  serve({&heir});
  EXPECT_EQ(must(call(caller, RequestKind::read)).body, "a ");
}

// With `keep_position` both sessions are opened at the same index.
TEST_P(OutlivingClient, SharesNoSessionWithAClientOfAnotherHistory) {
  kind_.has_sessions = true;
  Server& source = *found({1})[0];
  const Backup backup = back_up(source);
  source.stop();
  const FencingOptions same_position{.keep_position = true};
  Server& first = *restore(backup, {2}, {2}, same_position)[0];
  serve({&first});
  Caller& early = connect();
  must(call(early, RequestKind::command, "a"));
  first.stop();

  Server& second = *restore(backup, {2}, {2}, same_position)[0];
  serve({&second});
  Caller& late = connect();
  must(call(late, RequestKind::command, "b"));
  must(call(late, RequestKind::command, "c"));
  must(call(early, RequestKind::command, "d"));
  EXPECT_EQ(read(second), "b c d ");
}

class OutlivingConsumer : public Histories {
 protected:
  Result<FollowedBatch> next(Consumer& consumer) {
    return await<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); });
  }
  // All commands up to the first empty batch.
  std::string drain(Consumer& consumer) {
    std::string text;
    for (FollowedBatch batch; !(batch = must(next(consumer))).empty();) {
      for (const FollowedCommand& command : batch)
        text.append(command.text()).append(" ");
    }
    return text;
  }
  Error expect_other_history(Consumer& consumer) {
    const Result<FollowedBatch> batch = next(consumer);
    const Error error = batch ? Error{ErrorCode::invalid, "it got a batch"} : batch.error();
    EXPECT_EQ(error.code, ErrorCode::compacted) << error.message;
    EXPECT_TRUE(error.other_history);
    return error;
  }
  // Only node 1 survives, and it lacks the commands v to z.
  Cluster found_and_diverge(Consumer& consumer) {
    const Cluster old = found({1, 2, 3});
    submit(*old[0], {"a"});
    old[0]->stop();
    settle({old[1], old[2]});
    submit(*old[1], {"v", "w", "x", "y", "z"});
    EXPECT_EQ(drain(consumer), "a v w x y z ");
    stop(old);
    return old;
  }

  const std::vector<std::string> later_{"1", "2", "3", "4", "5", "6", "7", "8"};
};
INSTANTIATE_TEST_SUITE_P(Level, OutlivingConsumer, format_levels());

TEST_P(OutlivingConsumer, IsToldWhenARecoveryWithoutSnapshotsHasLostWhatItGot) {
  kind_.has_snapshots = false;
  Caller& caller = connect();
  Consumer consumer = caller.consumers->follow(Index(1), {.name = "export", .wait = 1s});
  Server& heir = recover(*found_and_diverge(consumer)[0]);
  serve({&heir});
  expect_other_history(consumer);  // while its position is after the end of the log
  submit(heir, later_);
  const Error error = expect_other_history(consumer);
  Consumer again = caller.consumers->follow(Index(error.first_available), {.wait = 1s});
  EXPECT_THAT(drain(again), testing::EndsWith("1 2 3 4 5 6 7 8 "));
}

TEST_P(OutlivingConsumer, IsToldWhenTheSurvivorHasOtherCommandsThatWereNeverCommitted) {
  for (const bool has_snapshots : {false, true}) {
    kind_.has_snapshots = has_snapshots;
    Cluster old = found({1, 2, 3});
    std::ranges::partition(old, [](const Server* each) { return each->node().raft().role() == RoleName::leader; });
    stop({old[1], old[2]});
    for (const std::string& command : later_)
      old[0]->node().submit(std::as_bytes(std::span(command)), {}, [](const Result<Applied>&) {});
    run_for(100ms);
    old[0]->stop();
    serve({old[1], old[2]});
    submit(*old[1], {"x"});
    Consumer consumer = connect().consumers->follow(Index(1), {.wait = 1s});
    ASSERT_EQ(drain(consumer), "x ");
    stop(old);
    Server& heir = recover(*old[0]);
    serve({&heir});
    const Error error = expect_other_history(consumer);
    if (!has_snapshots) {
      Consumer again = connect().consumers->follow(Index(error.first_available), {.wait = 1s});
      EXPECT_EQ(drain(again), "1 2 3 4 5 6 7 8 ");
    }
    heir.stop();
  }
}

TEST_P(OutlivingConsumer, GoesOnWithoutAnErrorIfTheRecoveryHasAllThatItGot) {
  kind_.has_snapshots = false;
  const Cluster old = found({1, 2, 3});
  submit(*old[0], {"a", "b"});
  Consumer consumer = connect().consumers->follow(Index(1), {.name = "export", .wait = 1s});
  ASSERT_EQ(drain(consumer), "a b ");
  stop(old);
  Server& heir = recover(*old[0]);
  serve({&heir});
  submit(heir, later_);
  EXPECT_EQ(drain(consumer), "1 2 3 4 5 6 7 8 ");
  EXPECT_EQ(consumer.history().number, heir.node().history().id.number);
  EXPECT_TRUE(heir.node().status().consumers.contains("export"));
}

TEST_P(OutlivingConsumer, RebuildsFromASnapshotAfterARestoreWithOrWithoutItsPosition) {
  for (const bool keep_position : {true, false}) {
    const Cluster old = found({1, 2, 3});
    submit(*old[0], {"a"});
    const Backup backup = back_up(*old[0]);
    submit(*old[0], {"w", "x", "y", "z"});
    Consumer consumer = connect().consumers->follow(Index(1), {.wait = 1s});
    ASSERT_EQ(drain(consumer), "a w x y z ");
    stop(old);
    Server& heir = *restore(backup, {1}, {1}, {.keep_position = keep_position})[0];
    serve({&heir});
    submit(heir, later_);
    expect_other_history(consumer);
    std::string state;
    for (bool is_last = false; !is_last;) {
      const SnapshotPiece piece =
          must(await<SnapshotPiece>([&](auto done) { consumer.read_snapshot(std::move(done)); }));
      state += piece.bytes;
      is_last = piece.is_last;
    }
    submit(heir, {"9"});
    EXPECT_EQ(state + drain(consumer), "a 1 2 3 4 5 6 7 8 9 ");
    heir.stop();
  }
}

TEST_P(OutlivingConsumer, AStoredPositionIsCheckedWithItsHistory) {
  kind_.has_snapshots = false;
  Consumer first = connect().consumers->follow(Index(1), {.wait = 1s});
  const Cluster old = found_and_diverge(first);
  Server& heir = recover(*old[0]);
  serve({&heir});
  submit(heir, later_);
  for (client::ConsumerHub* hub : {&heir.process->host.consumers(), connect().consumers.get()}) {
    Consumer resumed = hub->follow(first.position(), {.wait = 1s, .history = first.history()});
    expect_other_history(resumed);
  }

  Consumer second = connect().consumers->follow(Index(1), {.wait = 1s});
  ASSERT_EQ(drain(second), "a 1 2 3 4 5 6 7 8 ");
  const FollowOptions stored{.wait = 1s, .timeout = 5s, .history = second.history()};
  Consumer same = heir.process->host.consumers().follow(second.position(), stored);
  EXPECT_EQ(drain(same), "");
  heir.stop();
  serve({old[1], old[2]});
  Consumer local = old[1]->process->host.consumers().follow(Index(3), stored);
  EXPECT_EQ(next(local).error().code, ErrorCode::wrong_cluster);
  Consumer remote = connect().consumers->follow(Index(3), stored);
  EXPECT_EQ(next(remote).error().code, ErrorCode::no_leader);
}

// The log's time stands still while it is ahead of the clocks, so two histories can give their commands the same time.
class LookalikeCommand : public testing::Test {
 protected:
  static FollowedCommand command(std::string_view text) {
    Payload payload = Payload::copy_of(std::as_bytes(std::span(text)));
    return {Index(7), Term(3), WallTime(1s), EntryKind::command, payload.bytes(), {}, std::move(payload)};
  }
  static bool is_taken_for_own(std::string_view text, const HistoryRecord& next) {
    client::ConsumerCheckpoint past;
    past.got(command("own"));
    client::LogPart part;
    part.commands.push_back(command(text));
    return past.is_in(next, {.number = 1}, part);
  }
};

TEST_F(LookalikeCommand, DiffersByItsBytes) {
  EXPECT_TRUE(is_taken_for_own("own", {.id = {.number = 2}}));
  EXPECT_FALSE(is_taken_for_own("new", {.id = {.number = 2}}));
}

TEST_F(LookalikeCommand, DiffersIfTheNewHistoryHasAddedIt) {
  HistoryRecord next{.id = {.number = 2}, .parent = 1, .shared_until = Index(4), .taken_until = Index(7)};
  const auto as_received = [&] { return client::history_in(client::history_answer(next, nobody)).value(); };
  EXPECT_TRUE(is_taken_for_own("own", as_received()));
  next.taken_until = Index(6);
  EXPECT_FALSE(is_taken_for_own("own", as_received()));
}

}  // namespace
}  // namespace keel::test
