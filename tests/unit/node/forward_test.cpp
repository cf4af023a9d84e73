#include <set>

#include "cluster.hpp"
#include "node/state/forwards.hpp"

namespace keel::test {
namespace {

TEST(Forward, FollowersOwnMachineAnswersItsCommands) {  // scenario: C-01
  TestCluster cluster(3);
  cluster.elect(1);
  std::optional<LogPosition> appended;
  SubmitOptions options;
  options.appended = [&](LogPosition position) { appended = position; };
  const auto command = cluster.submit(2, "x", std::move(options));
  cluster.run();
  ASSERT_TRUE(command->ok()) << command->text();
  EXPECT_EQ(command->result->value().reply, "ok x");
  ASSERT_TRUE(appended.has_value());
  EXPECT_EQ(*appended, command->result->value().position);
  EXPECT_EQ(cluster.node(2).status().commands_waiting, 0u);
}

TEST(Forward, CallerIsAnsweredAfterItsOwnNodeHasApplied) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.machine(2).manual = true;
  const auto command = cluster.submit(2, "x");
  cluster.run();
  EXPECT_EQ(cluster.machine(1).commands(), std::vector<std::string>{"x"});
  EXPECT_EQ(command->times, 0);
  cluster.machine(2).answer();
  cluster.run();
  EXPECT_TRUE(command->ok()) << command->text();
}

// The network duplicates every message, but each command is appended once.
TEST(Forward, DuplicatedRequestIsAppendedOnce) {  // hazard: H59, scenario: X-01
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.twice = [](const PeerMessage&) { return true; };
  std::vector<Command1> commands;
  for (int i = 0; i < 50; ++i) {
    commands.push_back(cluster.submit(2, std::to_string(i)));
    commands.push_back(cluster.submit(3, std::to_string(i)));
    if (i % 7 == 0) cluster.run();
  }
  cluster.run();
  cluster.executor.advance(1s);
  for (const auto& command : commands)
    EXPECT_TRUE(command->ok()) << command->text();
  for (std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(cluster.machine(id).seen.size(), 100u) << id;
}

// The leader loses its role and wins it back. The duplicate that arrives then is pinned to the earlier term.
TEST(Forward, DelayedDuplicateIsNotAppendedInALaterTerm) {  // hazard: H59
  TestCluster cluster(3);
  cluster.elect(1);
  PeerMessage copy;
  cluster.network.hold = [&](const PeerMessage& m) {
    if (is_forward(m)) copy = m;
    return false;
  };
  const auto command = cluster.submit(2, "x");
  cluster.run();
  ASSERT_TRUE(command->ok()) << command->text();
  cluster.crash(1);  // forgets what it has seen
  cluster.start(1);
  cluster.executor.advance(200ms);
  cluster.elect(1);
  cluster.executor.advance(200ms);
  cluster.network.deliver(copy);
  cluster.executor.advance(200ms);
  for (std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(cluster.machine(id).seen.size(), 1u) << id;
}

TEST(Forward, LostRequestIsSentAgain) {  // hazard: H59
  TestCluster cluster(3);
  cluster.elect(1);
  int requests = 0;
  cluster.network.lose = [&](const PeerMessage& m) { return is_forward(m) && ++requests <= 2; };
  const auto command = cluster.submit(2, "x");
  cluster.run();
  EXPECT_EQ(command->times, 0);
  cluster.executor.advance(4s);
  ASSERT_TRUE(command->ok()) << command->text();
  EXPECT_EQ(requests, 3);
  EXPECT_EQ(cluster.machine(1).commands(), std::vector<std::string>{"x"});
}

TEST(Forward, OvertakenRequestIsRefusedOnlyIfTheMachineNeedsTheOrder) {
  for (const bool needs_order : {false, true}) {
    TestCluster cluster(3);
    cluster.crash(1);
    cluster.machine(1).needs_order = needs_order;
    cluster.start(1);
    cluster.elect(1);
    int requests = 0;
    cluster.network.lose = [&](const PeerMessage& m) { return is_forward(m) && ++requests == 1; };
    const auto first = cluster.submit(2, "x");
    const auto second = cluster.submit(2, "y");
    cluster.executor.advance(4s);
    EXPECT_TRUE(second->ok()) << second->text();
    EXPECT_TRUE(needs_order ? first->code() == ErrorCode::wrong_term : first->ok()) << first->text();
    EXPECT_EQ(cluster.machine(1).commands().size(), needs_order ? 1u : 2u);
  }
}

TEST(Forward, ConfirmedRequestIsNotSentAgain) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.machine(2).manual = true;
  int requests = 0;
  cluster.network.lose = [&](const PeerMessage& m) {
    requests += is_forward(m) ? 1 : 0;
    return false;
  };
  const auto command = cluster.submit(2, "x");
  cluster.executor.advance(5s);
  EXPECT_EQ(command->times, 0);
  EXPECT_EQ(requests, 1);
}

TEST(Forward, LostRequestTimesOut) {  // mission: 5
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.lose = is_forward;
  const auto command = cluster.submit(2, "x", {.deadline = cluster.executor.now() + 300ms});
  const auto patient = cluster.submit(2, "y");
  cluster.executor.advance(300ms);
  EXPECT_EQ(command->code(), ErrorCode::timed_out);
  EXPECT_EQ(patient->times, 0);
  cluster.executor.advance(10s);
  EXPECT_EQ(patient->code(), ErrorCode::timed_out) << "no caller waits forever: hazard H57";
  EXPECT_EQ(cluster.node(2).status().commands_waiting, 0u);
}

TEST(Forward, LostReplyDoesNotDelayTheResult) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.lose = is_forward_reply;
  std::optional<LogPosition> appended;
  SubmitOptions options;
  options.appended = [&](LogPosition position) { appended = position; };
  const auto command = cluster.submit(2, "x", std::move(options));
  cluster.run();
  ASSERT_TRUE(command->ok()) << command->text();
  EXPECT_EQ(appended, command->result->value().position) << "still reported before the result";
}

// Whichever message was lost, an entry of a later term proves that the command will never apply.
TEST(Forward, LostRequestIsDiscardedInALaterTerm) {  // hazard: H57
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.lose = is_forward;
  const auto command = cluster.submit(2, "x");
  cluster.run();
  cluster.network.heal();
  const auto moved = cluster.transfer(1, 3);
  cluster.run();
  ASSERT_TRUE(moved->ok()) << moved->text();
  EXPECT_EQ(command->code(), ErrorCode::discarded) << command->text();
}

TEST(Forward, CommandThatOnlyACrashedLeaderHadIsDiscarded) {  // scenario: C-16
  TestCluster cluster(3);
  cluster.elect(1);
  // The leader appends it and replies, but reaches no other node.
  cluster.network.lose = is<AppendRequest>;
  const auto command = cluster.submit(2, "x");
  cluster.run();
  EXPECT_EQ(cluster.log(1).entries().back().kind, EntryKind::command);
  cluster.crash(1);
  cluster.network.heal();
  cluster.executor.advance(5s);
  EXPECT_EQ(command->code(), ErrorCode::discarded) << command->text();
  cluster.start(1);
  cluster.executor.advance(1s);
  for (std::uint64_t id : {1, 2, 3})
    EXPECT_TRUE(cluster.machine(id).seen.empty()) << id;
}

TEST(Forward, ReturningFormerLeaderRedirectsCommands) {  // scenario: C-06
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.isolate(NodeId(1));
  cluster.executor.advance(5s);
  cluster.network.heal();
  cluster.executor.advance(500ms);
  ASSERT_NE(cluster.node(1).raft().role(), RoleName::leader);
  const auto redirected = cluster.submit(1, "redirected", {.forward = false});
  const auto forwarded = cluster.submit(1, "forwarded");
  cluster.run();
  EXPECT_EQ(redirected->code(), ErrorCode::not_leader);
  EXPECT_TRUE(forwarded->ok()) << forwarded->text();
}

TEST(Forward, TransportMaySubmitFromInsideSend) {
  TestCluster cluster(3);
  cluster.elect(1);
  std::vector<Command1> commands{cluster.submit(2, "first"), cluster.submit(2, "second")};
  cluster.transport(2).in_send = [&](const PeerMessage& message) {
    for (int i = 0; i < 10 && is_forward(message) && commands.size() < 100; ++i)
      commands.push_back(cluster.submit(2, "more"));
  };
  cluster.run();
  EXPECT_GE(commands.size(), 100u);
  for (const auto& command : commands)
    EXPECT_TRUE(command->ok()) << command->text();
}

TEST(Forward, NonLeaderDoesNotAppendRequests) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.network.hold = is_forward;
  const auto command = cluster.submit(2, "x");
  cluster.run();
  ASSERT_EQ(cluster.network.held.size(), 1u);
  cluster.network.hold = nullptr;
  cluster.node(1).step_down();
  cluster.network.deliver_held();
  // The refusal arrives before the next leader has committed anything.
  cluster.network.lose = [](const PeerMessage& m) { return is<AppendRequest>(m); };
  cluster.run();
  EXPECT_TRUE(command->code() == ErrorCode::no_leader || command->code() == ErrorCode::not_leader) << command->text();
}

// However many commands arrive in one turn, the transport gets no more than it can queue. The others are refused and
// not appended.
TEST(Forward, ForwardedBytesAreBounded) {
  TestCluster cluster(3, [](NodeOptions& options) { options.max_forwarded_bytes = 1000; });
  cluster.elect(1);
  const auto submit_ten = [&](std::optional<Instant> deadline) {
    std::vector<Command1> commands;
    for (int i = 0; i < 10; ++i)
      commands.push_back(cluster.submit(2, std::string(300, 'x'), {.deadline = deadline}));
    return commands;
  };
  const auto ended = [](const std::vector<Command1>& commands, std::optional<ErrorCode> how) {
    return std::ranges::count_if(commands, [&](const Command1& one) { return one->times == 1 && one->code() == how; });
  };
  for (int round = 0; round < 2; ++round) {
    const auto commands = submit_ten({});
    cluster.run();
    EXPECT_EQ(ended(commands, {}), 3) << "answered, so others may follow";
    EXPECT_EQ(ended(commands, ErrorCode::overloaded), 7);
  }
  EXPECT_EQ(cluster.machine(2).seen.size(), 6u);
  cluster.log(1).free_bytes = 0;
  const auto refused = submit_ten({});
  cluster.run();
  EXPECT_EQ(ended(refused, ErrorCode::overloaded), 10) << "three by the leader";
  cluster.log(1).free_bytes = 1u << 30;
  cluster.network.lose = is_forward;
  const auto lost = submit_ten(cluster.executor.now() + 100ms);
  cluster.executor.advance(100ms);
  EXPECT_EQ(ended(lost, ErrorCode::timed_out), 3);
  cluster.network.heal();
  const auto again = submit_ten({});
  cluster.run();
  EXPECT_EQ(ended(again, {}), 3);
  const auto large = cluster.submit(2, std::string(5000, 'y'));
  const auto beside = cluster.submit(2, "z");
  cluster.run();
  EXPECT_TRUE(large->ok()) << "a single command is always accepted: " << large->text();
  EXPECT_EQ(beside->code(), ErrorCode::overloaded) << beside->text();
}

// A restarted node does not know what it appended before. So it must not claim that a command was not appended.
TEST(Forward, RestartedLeaderDoesNotClaimThatNothingWasAppended) {  // hazard: H59
  TestCluster cluster(3);
  cluster.elect(1);
  PeerMessage copy;
  cluster.network.lose = [&](const PeerMessage& m) {
    if (is_forward(m)) copy = m;
    return is_forward_reply(m) || (m.from == NodeId(1) && is<AppendRequest>(m) && m.to == NodeId(2));
  };
  const auto command = cluster.submit(2, "x");  // appended at 1 and 3, unknown at 2
  cluster.run();
  EXPECT_EQ(command->times, 0);
  cluster.crash(1);
  cluster.start(1);
  // The request is repeated once node 2 knows of the restart. Before that, node 1 would ignore it.
  cluster.network.lose = [&](const PeerMessage& m) {
    if (m.from == NodeId(2) && m.to == NodeId(1)) copy.sender = m.sender;
    return false;
  };
  cluster.run();
  cluster.network.heal();
  cluster.network.deliver(copy);
  cluster.run();
  EXPECT_EQ(command->times, 0) << command->text();
  cluster.executor.advance(5s);
  EXPECT_TRUE(command->ok()) << command->text();
  for (std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(cluster.machine(id).seen.size(), 1u) << id;
}

// A node that loses its directory also loses the count of its starts. Entries with tags of its earlier starts must not
// answer its new commands.
TEST(Forward, EntryFromBeforeALostDirectoryAnswersNoNewCommand) {  // hazard: H59
  TestCluster cluster(3);
  cluster.elect(1);
  const auto old = cluster.submit(2, "old");
  cluster.run();
  ASSERT_TRUE(old->ok()) << old->text();
  cluster.crash(2);
  cluster.log(2).bootstrap(cluster.genesis);
  for (const std::uint64_t id : {1, 3}) {
    cluster.crash(id);
    cluster.servers.at(id).options.forget = {NodeId(2)};
    cluster.start(id);
  }
  cluster.elect(1);
  cluster.network.lose = [](const PeerMessage& m) { return is<AppendRequest>(m) && m.to == NodeId(2); };
  cluster.start(2);
  cluster.run();
  cluster.executor.advance(200ms);
  const auto fresh = cluster.submit(2, "new");
  cluster.run();
  ASSERT_EQ(fresh->times, 0) << fresh->text();
  cluster.network.heal();
  cluster.executor.advance(1s);
  ASSERT_TRUE(fresh->ok()) << fresh->text();
  EXPECT_EQ(fresh->result->value().reply, "ok new");
}

TEST(Forward, RequestsOfNonMembersAreRejected) {
  TestCluster cluster(3);
  cluster.elect(1);
  ForwardRequest request;
  request.tag = 1;
  cluster.receive(1, {GroupId(), NodeId(9), NodeId(1), request});
  cluster.run();
  EXPECT_TRUE(cluster.machine(1).seen.empty());
  EXPECT_EQ(cluster.node(1).status().rejected[static_cast<std::size_t>(RejectReason::non_member)], 1u);
}

// Commands and acknowledgements travel on different connections.
TEST(Forward, ACommandFromBeforeARestrictionIsRefusedAlthoughItsSenderHasCaughtUp) {
  for (const AccessList& access : {AccessList{.users = {{.name = "ann"}}}, AccessList{.requires_tls = true}}) {
    TestCluster cluster(3, [](NodeOptions& options) { options.start = Start::join_or_found; });
    cluster.elect(1);
    cluster.run();
    std::optional<PeerMessage> delayed;
    cluster.network.lose = [&](const PeerMessage& message) {
      if (is_forward(message)) delayed = message;
      return is_forward(message);
    };
    const auto early = cluster.submit(2, "early");
    const auto changed = cluster.change(1, {}, {.cluster = {.access = access}});
    cluster.run();
    ASSERT_TRUE(changed->ok()) << changed->text();
    ASSERT_EQ(cluster.node(2).status().members->access, access);
    ASSERT_TRUE(delayed);
    cluster.network.lose = [](const PeerMessage&) { return false; };
    cluster.receive(1, *delayed);
    const auto late = cluster.submit(2, "late");
    cluster.run();
    EXPECT_EQ(early->code(), ErrorCode::no_leader);
    EXPECT_TRUE(late->ok()) << late->text();
    EXPECT_EQ(cluster.machine(1).commands().size(), 1u);
  }
}

TEST(Forward, LeadersRefusalReachesTheCaller) {
  TestCluster cluster(3);
  cluster.elect(1);
  cluster.log(1).free_bytes = 0;
  const auto command = cluster.submit(2, "x");
  cluster.run();
  EXPECT_EQ(command->code(), ErrorCode::overloaded);
}

// In an empty directory the count of starts begins again, while the log still has commands that were forwarded before
// the old directory was lost.
TEST(Forward, TagsAreNotReusedAfterALostDirectory) {  // hazard: H59
  TestCluster cluster(3);
  cluster.elect(1);
  std::set<std::uint64_t> runs;
  const auto note_run = [&](const PeerMessage& m) {
    if (is_forward(m)) runs.insert(std::get<ForwardRequest>(m.body).tag >> forward_count_bits);
    return false;
  };
  cluster.network.lose = note_run;
  ASSERT_TRUE((cluster.submit(3, "old"), cluster.run(), cluster.machine(3).commands().size() == 1));
  for (const std::uint64_t id : {1, 2, 3})
    cluster.crash(id);
  cluster.log(3).bootstrap(cluster.genesis);
  for (const std::uint64_t id : {1, 2}) {
    cluster.servers.at(id).options.forget = {NodeId(3)};
    cluster.start(id);
  }
  cluster.run();
  cluster.elect(1);
  cluster.network.hold = [](const PeerMessage& m) { return m.to == NodeId(3) && is<AppendRequest>(m); };
  cluster.start(3);
  cluster.run();
  cluster.node(1).expire(Timer::heartbeat);
  cluster.run();
  cluster.network.lose = [&](const PeerMessage& m) { return note_run(m) || is_forward(m); };
  const auto command = cluster.submit(3, "new");
  cluster.run();
  cluster.network.hold = nullptr;
  cluster.executor.advance(500ms);
  EXPECT_EQ(cluster.machine(3).commands(), std::vector<std::string>{"old"});
  EXPECT_EQ(command->times, 0) << command->text();
  EXPECT_EQ(runs.size(), 2u) << "no tag is reused";
}

TEST(Forwards, EntryOfAnotherTermIsAnotherCommand) {  // hazard: H59
  Forwards forwards(7, 1s);
  CompletionQueue completions;
  const auto ended = std::make_shared<Ended<Applied>>();
  const std::uint64_t tag = forwards
                                .add({.leader = NodeId(1),
                                      .term = Term(3),
                                      .done = record(ended),
                                      .appended = {},
                                      .context = std::make_shared<int>(1),
                                      .deadline = Instant::max(),
                                      .request = {}},
                                     Instant())
                                .tag;
  forwards.applied(tag, {Term(2), Index(5)}, "old", completions);
  completions.run_all();
  EXPECT_EQ(ended->times, 0);
  EXPECT_EQ(forwards.context_of(tag, Term(2)), nullptr);
  EXPECT_NE(forwards.context_of(tag, Term(3)), nullptr);
  forwards.applied(tag, {Term(3), Index(6)}, "new", completions);
  completions.run_all();
  ASSERT_TRUE(ended->ok()) << ended->text();
  EXPECT_EQ(ended->result->value().reply, "new");
}

TEST(SeenForwards, RecognizesRepeatedTags) {
  SeenForwards seen;
  const std::uint64_t run = std::uint64_t{5} << forward_count_bits;
  for (std::uint64_t n : {1, 2, 3, 10, 7})
    EXPECT_TRUE(seen.first_time(NodeId(1), run + n)) << n;
  for (std::uint64_t n : {1, 2, 3, 10, 7})
    EXPECT_FALSE(seen.first_time(NodeId(1), run + n)) << n;
  EXPECT_TRUE(seen.first_time(NodeId(2), run + 1)) << "another node";
  EXPECT_TRUE(seen.first_time(NodeId(1), (std::uint64_t{6} << forward_count_bits) + 1)) << "another run";
  EXPECT_FALSE(seen.first_time(NodeId(1), run + 1)) << "the runs do not disturb each other";
}

TEST(SeenForwards, TagsOlderThanTheWindowCountAsSeen) {
  SeenForwards seen;
  EXPECT_TRUE(seen.first_time(NodeId(1), 1));
  EXPECT_TRUE(seen.first_time(NodeId(1), 1 + SeenForwards::window));
  EXPECT_FALSE(seen.first_time(NodeId(1), 1)) << "repeated";
  EXPECT_TRUE(seen.first_time(NodeId(1), 2)) << "late, within the window";
  EXPECT_TRUE(seen.first_time(NodeId(1), 10 * SeenForwards::window));
  EXPECT_FALSE(seen.first_time(NodeId(1), 3)) << "no longer known";
  for (std::uint64_t n = 9 * SeenForwards::window + 1; n < 10 * SeenForwards::window; ++n) {
    EXPECT_TRUE(seen.first_time(NodeId(1), n)) << n;
  }
  for (std::uint64_t n = 9 * SeenForwards::window + 1; n < 10 * SeenForwards::window; ++n) {
    EXPECT_FALSE(seen.first_time(NodeId(1), n)) << n;
  }
}

}  // namespace
}  // namespace keel::test
