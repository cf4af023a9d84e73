// A new release of the user's program does not change what callers were told.
#include <stdexcept>

#include "node/shared_node.hpp"
#include "programs.hpp"
#include "runtime/machine/batch_results.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

enum class Release : std::uint8_t {
  first,       // refuses orders that begin with "x", by mistake
  fixed,       // accepts them
  typo,        // refuses all orders
  forgetful,   // answers as the first, and stores nothing
  new_format,  // is the first, and saves other bytes
  unrecorded,  // is the first, and records no results
  crashing,    // is the first, and crashes where that refuses
  unsaving,    // is the first, and fails to save
};

class OrderBook final : public SimpleMachine {
 public:
  explicit OrderBook(Release release) : release_(release) {}

  Reply execute(const Command& command) override {
    const bool refuses = release_ == Release::typo || (command.text().starts_with('x') && release_ != Release::fixed);
    if (!refuses && release_ != Release::forgetful) orders_ += command.text();
    Reply reply = refuses ? "refused" : "stored";
    command.record_result(refuses && release_ == Release::crashing ? BatchResults::crash : reply);
    return reply;
  }
  [[nodiscard]] std::optional<std::string> save() const override {
    if (release_ == Release::unsaving) throw std::runtime_error("cannot encode a value");
    return (release_ == Release::new_format ? "2" : "1") + orders_;
  }
  bool load(std::string_view state) override {
    orders_ = state.substr(1);
    return true;
  }
  [[nodiscard]] MachineTraits machine_traits() override { return {.records_results = release_ != Release::unrecorded}; }
  void compute_digest(Completion<StateDigest> done) override {
    if (!is_slow_) return StateMachine::compute_digest(std::move(done));
    digest_ = std::move(done);
  }
  [[nodiscard]] const std::string& orders() const { return orders_; }
  void spoil() { orders_.clear(); }
  // The next digest never ends.
  void slow_down() { is_slow_ = true; }

 private:
  Release release_;
  std::string orders_;
  bool is_slow_ = false;
  Completion<StateDigest> digest_;
};

// A base class, so that the machines outlive the nodes.
struct OrderBooks {
  std::map<std::uint64_t, std::unique_ptr<OrderBook>> books;
};

class Releases : private OrderBooks, public Programs {
 protected:
  void SetUp() override {
    run_everywhere(Release::first);
    lead(1);
    ASSERT_EQ(order(1, "a"), "stored");
    ASSERT_EQ(order(1, "x"), "refused");
  }
  void hold_differing_releases() { holds_ = true; }
  // From now on, all releases start under this name.
  void misname(Release name) { name_ = name; }
  // Kills the node, and starts it with this release.
  void run(std::uint64_t id, Release release, Index accepted = {}) {
    auto book = std::make_unique<OrderBook>(release);
    const auto adjust = [&](NodeOptions& options) {
      options.accept_results_up_to = accepted;
      options.release = 1u + std::to_underlying(name_.value_or(release));
      options.hold_differing_release = holds_;
    };
    start(id, {.adjust = adjust, .instead = book.get()});
    books[id] = std::move(book);
  }
  void run_everywhere(Release release) {
    for (const std::uint64_t id : {1, 2, 3})
      run(id, release);
    wait(8s);
  }
  std::string order(std::uint64_t id, std::string_view text) {
    const Command1 ended = submit(id, text);
    return ended->ok() ? (*ended->result)->reply : ended->text();
  }
  bool is_ready(std::uint64_t id) { return status(id).readiness == Readiness::ready; }
  const std::string& books_of(std::uint64_t id) { return books.at(id)->orders(); }
  void spoil(std::uint64_t id) { books.at(id)->spoil(); }
  void slow_down(std::uint64_t id) { books.at(id)->slow_down(); }
  // What a local read sees; "-" if the node serves none within 10 ms.
  std::string read(std::uint64_t id) {
    const auto seen = std::make_shared<std::string>("-");
    node(id).read({.level = ReadLevel::local}, [seen, book = books.at(id).get()](const Result<Index>& point) {
      if (point) *seen = book->orders();
    });
    wait(10ms);
    return *seen;
  }
  void expect_everywhere(const std::string& orders) {
    for (const std::uint64_t id : {1, 2, 3}) {
      EXPECT_EQ(describe(status(id).readiness), "ready") << id;
      EXPECT_EQ(read(id), orders) << id;
    }
  }

 private:
  bool holds_ = false;
  std::optional<Release> name_;
};

TEST_F(Releases, TheSameReleaseRestartsWithoutASnapshot) {
  run(2, Release::first);
  wait(1s);
  expect_everywhere("a");
  EXPECT_EQ(observer(2).count("OptionsWarning"), 0u);
  run_everywhere(Release::first);
  expect_everywhere("a");
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(status(id).snapshot, Index());
}

TEST_F(Releases, ABugFixRollsOutWithKillsAndThePastStays) {
  for (const std::uint64_t id : {1, 2, 3}) {
    run(id, Release::fixed);
    for (int look = 0; look < 800; ++look)
      ASSERT_NE(read(id), "ax");
    expect_everywhere("a");
  }
  EXPECT_EQ(order(2, "x2"), "stored");
  expect_everywhere("ax2");
}

TEST_F(Releases, TwoReplaysDoNotOutvoteTheMemberThatKeptRunning) {
  run(1, Release::forgetful);
  run(2, Release::forgetful);
  wait(10s);
  expect_everywhere("a");
}

TEST_F(Releases, ABadReleaseOnAllNodesServesAndSavesNothing) {
  run_everywhere(Release::typo);
  for (const std::uint64_t id : {1, 2, 3}) {
    node(id).take_snapshot({});
    wait(20s);
    EXPECT_EQ(status(id).readiness, Readiness::results_changed);
    EXPECT_THAT(status(id).not_ready.value_or(Error{}).message, HasSubstr("KEEL_ACCEPT_RESULTS="));
    EXPECT_EQ(read(id), "-");
    EXPECT_EQ(status(id).snapshot, Index());
  }
  run(2, Release::first);
  wait(10s);
  expect_everywhere("a");
}

TEST_F(Releases, AReplayMustArriveAtTheDigestOfTheLastCheck) {
  ASSERT_EQ(verify(1), "equal: agrees agrees agrees");
  run_everywhere(Release::forgetful);
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(status(id).readiness, Readiness::results_changed);
  run_everywhere(Release::first);
  expect_everywhere("a");
}

TEST_F(Releases, TheOperatorAcceptsNewResultsOnOneNodeAndOnce) {
  run_everywhere(Release::fixed);
  ASSERT_FALSE(is_ready(3));
  run(3, Release::fixed, status(3).raft.last);
  wait(10s);
  expect_everywhere("ax");
  run_everywhere(Release::fixed);
  expect_everywhere("ax");
}

TEST_F(Releases, ACanaryServesTheLeadersResultsAndReloadsSeldom) {
  for (const Release bad : {Release::typo, Release::forgetful}) {
    run(3, bad);
    wait(2s);
    for (int count = 0; count < 300; ++count) {
      ASSERT_EQ(order(3, "b"), "stored");
      ASSERT_TRUE(is_ready(3)) << count;
    }
    EXPECT_EQ(leader(), 1u);
    EXPECT_THAT(status(3).release_difference, HasSubstr("runs another release"));
    EXPECT_EQ(status(1).release_difference, "");
    EXPECT_LE(observer(3).count("SnapshotRestored"), 11u);
    EXPECT_EQ(observer(3).count("SnapshotSaved"), 0u);
    EXPECT_LE(node(3).snapshots().size(), 3u);
  }
}

TEST_F(Releases, ACanaryThatIsElectedAfterAPowerCutGivesWay) {
  run(3, Release::forgetful);
  wait(2s);
  ASSERT_EQ(order(1, "b"), "stored");
  crash(1);
  crash(2);
  run(3, Release::forgetful);
  wait(900ms);
  run(2, Release::first);
  wait(5s);
  EXPECT_GE(observer(3).count("TransferStarted"), 1u);
  EXPECT_EQ(leader(), 2u);
  run(1, Release::first);
  wait(2s);
  expect_everywhere("ab");
}

TEST_F(Releases, ACanaryIsRefusedAsTheTargetOfATransfer) {
  run(3, Release::fixed);
  wait(2s);
  const auto ended = std::make_shared<Ended<void>>();
  node(1).transfer_leadership(NodeId(3), record(ended));
  wait(1s);
  EXPECT_EQ(ended->code(), ErrorCode::invalid);
  EXPECT_EQ(leader(), 1u);
}

TEST_F(Releases, TheLeaderWarnsIfEachVoterHasAnotherName) {
  run(2, Release::new_format);
  wait(2s);
  EXPECT_EQ(observer(1).count("OptionsWarning"), 0u);
  run(3, Release::fixed);
  wait(2s);
  EXPECT_EQ(observer(1).count("OptionsWarning"), 1u);
}

TEST_F(Releases, ACanarysPriorityMovesNoLeadership) {
  run(3, Release::fixed);
  wait(2s);
  const Term term = status(1).raft.term;
  node(1).change_members({{.id = NodeId(3), .priority = 200}}, {}, {});
  wait(1min);
  EXPECT_EQ(status(1).raft.term, term);
  run(3, Release::first);
  wait(1min);
  EXPECT_EQ(leader(), 3u);
}

TEST_F(Releases, TheFixForAReleaseThatCannotSaveRollsOut) {
  for (const std::uint64_t id : {1, 2, 3}) {
    run(id, Release::unsaving);
    wait(3s);
  }
  ASSERT_EQ(order(1, "b"), "stored");
  for (const std::uint64_t id : {1, 2, 3}) {
    run(id, Release::first);
    wait(15s);
    ASSERT_TRUE(is_ready(id)) << id;
  }
  expect_everywhere("ab");
}

TEST_F(Releases, AProvisionalStateFetchesTheSnapshotThatItMayNotSave) {
  run(3, Release::fixed);
  wait(2s);
  const std::size_t restores = observer(3).count("SnapshotRestored");
  slow_down(1);
  ASSERT_EQ(order(1, "b"), "stored");
  const auto ended = std::make_shared<Ended<Index>>();
  node(3).take_snapshot(record(ended));
  wait(1s);
  EXPECT_TRUE(ended->ok()) << ended->text();
  EXPECT_EQ(observer(3).count("SnapshotSaved"), 0u);
  EXPECT_EQ(observer(3).count("SnapshotRestored"), restores);
}

TEST_F(Releases, WithinOneReleaseADifferingResultIsOnlyAnAlarm) {
  misname(Release::first);
  run(3, Release::fixed);
  wait(5s);
  EXPECT_EQ(order(3, "x"), "stored");
  EXPECT_THAT(status(3).release_difference, HasSubstr("not deterministic"));
  EXPECT_EQ(status(1).check.value().outcome, CheckOutcome::differ);
  EXPECT_EQ(observer(3).count("SnapshotRestored"), 0u);
  EXPECT_EQ(observer(3).count("OptionsWarning"), 1u);
}

TEST_F(Releases, TheAlarmAsksForNoCheckIfChecksAreOff) {
  auto book = std::make_unique<OrderBook>(Release::fixed);
  const auto adjust = [](NodeOptions& options) {
    options.release = 1u + std::to_underlying(Release::first);
    options.check_interval = {};
  };
  start(3, {.adjust = adjust, .instead = book.get()});
  wait(5s);
  EXPECT_NE(status(3).release_difference, "");
  EXPECT_FALSE(status(1).check);
  crash(3);
}

TEST_F(Releases, ARestartDoesNotSpreadTheLeadersDamage) {
  spoil(1);
  run(2, Release::first);
  wait(5s);
  EXPECT_EQ(verify(2), "differ: differs agrees agrees");
  EXPECT_EQ(read(2), "a");
}

// The name is before the snapshots, and no record follows the last command.
TEST_F(Releases, APowerCutWithinOneReleaseForcesNoEra) {
  for (const std::uint64_t id : {1, 2, 3})
    node(id).take_snapshot({});
  wait(1s);
  node(1).submit(bytes_of("b"), {}, {});
  for (int steps = 0; steps < 1000 && books_of(1) != "ab"; ++steps)
    wait(10us);
  for (const std::uint64_t id : {1, 2, 3})
    crash(id);
  run(2, Release::first);
  run(3, Release::first);
  wait(3s);
  EXPECT_EQ(order(2, "c"), "stored");
  EXPECT_EQ(observer(2).count("OptionsWarning") + observer(3).count("OptionsWarning"), 0u);
}

TEST_F(Releases, MatchingReplaysForceAnEraOnceTheOldReleaseHasHadTimeToStart) {
  crash(1);
  run(2, Release::new_format);
  run(3, Release::new_format);
  wait(8s);
  EXPECT_FALSE(is_ready(2) || is_ready(3));
  wait(4s);
  EXPECT_EQ(order(2, "b"), "stored");
  EXPECT_EQ(observer(leader()).count("OptionsWarning"), 1u);
}

// Node 1 is trusted when it starts, but the forced era has begun from another state.
TEST_F(Releases, AForcedEraReplacesTheStateOfAMemberThatReturns) {
  node(1).take_snapshot({});
  wait(1s);
  crash(1);
  run(2, Release::forgetful);
  run(3, Release::forgetful);
  wait(15s);
  run(1, Release::forgetful);
  wait(5s);
  expect_everywhere("");
}

TEST_F(Releases, AReleaseThatCrashesOnANewCommandIsHeldUntilItIsAccepted) {
  run(3, Release::crashing);
  wait(5s);
  ASSERT_TRUE(is_ready(3)) << "it has crashed only in the replay";
  ASSERT_EQ(order(1, "x"), "refused");
  run(2, Release::crashing);
  wait(5s);
  EXPECT_EQ(status(3).readiness, Readiness::results_changed);
  EXPECT_THAT(order(3, "b"), HasSubstr("changes past results"));
  EXPECT_EQ(leader(), 1u);
  EXPECT_TRUE(SharedNode::accept_release(node(3)));
  wait(5s);
  EXPECT_NE(leader(), 1u);
  expect_everywhere("a");
}

TEST_F(Releases, TheOptionHoldsADifferingReleaseUntilOneAcceptance) {
  hold_differing_releases();
  run_everywhere(Release::first);
  lead(1);
  EXPECT_FALSE(SharedNode::accept_release(node(1)));
  run(3, Release::fixed);
  wait(20s);
  EXPECT_THAT(status(3).not_ready.value_or(Error{}).message, HasSubstr("keelctl accept-release"));
  EXPECT_TRUE(SharedNode::accept_release(node(1)));
  wait(2s);
  ASSERT_TRUE(is_ready(3));
  run(2, Release::fixed);
  wait(5s);
  EXPECT_EQ(order(1, "x2"), "stored");
  wait(1s);
  expect_everywhere("ax2");  // the old release differs now, and is not held
}

TEST_F(Releases, TheOptionIsRefusedForAMachineThatRecordsNothing) {
  const auto adjust = [](NodeOptions& options) { options.hold_differing_release = true; };
  EXPECT_EQ(try_start(3, {.adjust = adjust}).error().code, ErrorCode::invalid);
}

TEST_F(Releases, AFollowersReplyDoesNotWaitForTheNextRecord) {
  for (int count = 0; count < 3; ++count) {
    const auto ended = std::make_shared<Ended<Applied>>();
    node(2).submit(bytes_of("b"), {}, record(ended));
    wait(3ms);
    EXPECT_TRUE(ended->ok()) << count;
  }
}

TEST_F(Releases, AProvisionalStateKeepsComparingWhileThereAreCommands) {
  run(2, Release::forgetful);
  wait(5s);
  ASSERT_EQ(order(1, "b"), "stored");
  wait(5s);
  expect_everywhere("ab");
  const Index last = status(1).raft.last;
  wait(20s);
  EXPECT_EQ(status(1).raft.last, last);
}

TEST_F(Releases, TheDeadLeadersReleaseKeepsTheLead) {
  run(2, Release::forgetful);
  wait(5s);
  run(3, Release::first);
  for (int look = 0; look < 500 && !is_ready(3); ++look)
    wait(10ms);
  const auto ended = std::make_shared<Ended<Applied>>();
  node(1).submit(bytes_of(""), {}, {});  // uses up the comparison
  wait(50ms);
  node(1).submit(bytes_of("b"), {}, record(ended));
  wait(50ms);
  ASSERT_TRUE(ended->ok());
  ASSERT_EQ(read(2), "a");
  crash(1);
  wait(5s);
  run(1, Release::first);
  wait(5s);
  expect_everywhere("ab");
}

// Node 1 leads, node 2 is the canary, and node 3 cannot lead.
class CanaryBesideAWitness : public Releases {
 protected:
  void SetUp() override {
    Releases::SetUp();
    const auto ended = std::make_shared<Ended<Index>>();
    node(1).change_members({{.id = NodeId(3), .role = MemberRole::witness}}, {}, record(ended));
    wait(1s);
    ASSERT_TRUE(ended->ok()) << ended->text();
    run(2, Release::typo);
    wait(15s);
    ASSERT_EQ(order(1, "b"), "stored");
  }
};

TEST_F(CanaryBesideAWitness, GivesNoResultsWhileTheLeaderRestarts) {
  node(1).transfer_leadership(nobody, {});
  wait(2s);
  ASSERT_EQ(leader(), 2u);
  EXPECT_NE(order(2, "c"), "refused");
  crash(1);
  wait(3s);
  run(1, Release::first);
  wait(3s);
  EXPECT_EQ(order(2, "d"), "stored");
}

TEST_F(CanaryBesideAWitness, ContinuesFromItsStateWhenTheLeaderIsLost) {
  crash(1);
  wait(15s);
  EXPECT_EQ(order(2, "c"), "refused");
  EXPECT_EQ(read(2), "ab");
}

// Node 2 has become ready, and has then forgotten an order without any result showing it.
class UnnoticedChange : public Releases {
 protected:
  void SetUp() override {
    Releases::SetUp();
    run(2, Release::forgetful);
    wait(5s);
    for (const std::string_view text : {"", "b"}) {  // the first uses up the comparison
      node(1).submit(bytes_of(text), {}, {});
      wait(50ms);
    }
    ASSERT_EQ(read(2), "a");
  }
};

TEST_F(UnnoticedChange, MakesTheLeaderPreferItsOwnRelease) {
  node(1).transfer_leadership(nobody, {});
  wait(2s);
  EXPECT_EQ(leader(), 3u);
}

TEST_F(UnnoticedChange, IsRepairedBeforeTheMajorityTakesOver) {
  run(3, Release::forgetful);
  wait(2s);
  EXPECT_NE(leader(), 1u);
  expect_everywhere("ab");
}

TEST_F(UnnoticedChange, DoesNotSpreadFromTheWinnerOfAnElection) {
  network().isolate(NodeId(3));  // so that its log is too short to win
  ASSERT_EQ(order(1, "c"), "stored");
  network().isolate(NodeId(1));
  wait(5s);
  network().heal();
  run(1, Release::first);
  wait(5s);
  expect_everywhere("abc");
}

// The order "b" uses up the record, so the result of "x" is not in the log for a moment.
class UnrecordedResult : public Releases {
 protected:
  void SetUp() override {
    Releases::SetUp();
    run(3, Release::fixed);
    wait(5s);
    for (const std::string_view text : {"b", "x"}) {
      node(1).submit(bytes_of(text), {}, {});
      wait(5ms);
    }
  }
};

TEST_F(UnrecordedResult, StaysOutOfAFollowersReads) {
  ASSERT_EQ(books_of(3), "abx");
  EXPECT_NE(read(3), "abx");
}

// After the second start, the leader's digest is that for the first.
TEST_F(Releases, ARestartedNodeWaitsWhileItsLeaderDigests) {
  slow_down(1);
  for (int starts = 0; starts < 2; ++starts) {
    run(3, Release::forgetful);
    wait(30s);
    EXPECT_EQ(status(3).readiness, Readiness::comparing_state) << starts;
  }
}

TEST_F(Releases, AReleaseThatSavesOtherBytesReloadsOnce) {
  run(3, Release::new_format);
  wait(5s);
  run(2, Release::first);
  wait(5s);
  expect_everywhere("a");
  EXPECT_EQ(observer(3).count("SnapshotRestored"), 1u);
}

TEST_F(Releases, FollowersServeUnderALeaderThatRecordsNothing) {
  run(1, Release::unrecorded);
  wait(5s);
  lead(1);
  run(3, Release::first);
  wait(1s);
  EXPECT_EQ(order(2, "b"), "stored");
  expect_everywhere("ab");
}

// Every ready node gets an order and a linearizable read each 20 ms. The fix changes one order in seven.
class ReleasesUnderLoad : public Releases {
 protected:
  void work_for(Duration time) {
    for (; time > Duration(); time -= 20ms) {
      for (const std::uint64_t id : {1, 2, 3}) {
        if (is_ready(id)) call(id);
      }
      wait(20ms);
    }
  }
  void work_until_ready(std::uint64_t id) {
    for (int step = 0; step < 100 && !is_ready(id); ++step)
      work_for(100ms);
    ASSERT_EQ(describe(status(id).readiness), "ready") << id;
  }
  void call(std::uint64_t id) {
    ++sent_;
    const std::string text = (sent_ % 7 == 0 ? "x" : "o") + std::to_string(sent_) + ";";
    node(id).submit(bytes_of(text), {}, [seen = seen_, text](const Result<Applied>& applied) {
      if (applied) seen->replies[text] = applied->reply;
    });
    node(id).read({}, [seen = seen_, &orders = books_of(id)](const Result<Index>& point) {
      if (point) seen->reads.push_back(orders);
    });
  }
  [[nodiscard]] std::size_t unanswered() const { return (2 * sent_) - seen_->replies.size() - seen_->reads.size(); }
  void expect_one_past() {
    wait(80s);
    const std::string orders = read(1);
    expect_everywhere(orders);
    for (const auto& [text, reply] : seen_->replies)
      ASSERT_EQ(reply, orders.contains(text) ? "stored" : "refused") << text;
    for (const std::string& earlier : seen_->reads)
      ASSERT_THAT(orders, testing::StartsWith(earlier));
  }

 private:
  struct Seen {
    std::map<std::string, Reply> replies;
    std::vector<std::string> reads;
  };
  std::shared_ptr<Seen> seen_ = std::make_shared<Seen>();
  std::size_t sent_ = 0;
};

TEST_F(ReleasesUnderLoad, ANodeWithAFixStaysReadyAndServesTheLeadersResults) {
  run(3, Release::fixed);
  work_until_ready(3);
  for (int look = 0; look < 150; ++look) {
    work_for(20ms);
    ASSERT_EQ(describe(status(3).readiness), "ready") << look;
    ASSERT_LT(unanswered(), 50u) << look;
  }
  EXPECT_EQ(leader(), 1u);
  EXPECT_EQ(status(1).redundancy.value_or(Redundancy()).failures_tolerated, 1u);
  EXPECT_LT(observer(3).count("SnapshotRestored"), 35u);
  EXPECT_LE(node(3).snapshots().size(), 4u);
  expect_one_past();
  EXPECT_EQ(unanswered(), 0u);
}

TEST_F(ReleasesUnderLoad, AFixRollsOutAndBackWithKills) {
  for (const Release release : {Release::fixed, Release::first}) {
    const std::uint64_t last = leader();
    for (const std::uint64_t id : {1 + (last % 3), 1 + ((last + 1) % 3), last}) {
      ASSERT_NE(leader(), id) << "the last node with the old release has not handed over";
      run(id, release);
      work_until_ready(id);
      work_for(1s);
      EXPECT_TRUE(is_ready(1) && is_ready(2) && is_ready(3));
    }
  }
  expect_one_past();
}

TEST_F(ReleasesUnderLoad, TheNodeThatCompletesAMajorityIsReadyOnlyAfterTheHandOver) {
  run(3, Release::fixed);
  work_until_ready(3);
  run(2, Release::fixed);
  for (int looks = 0; looks < 10'000 && !is_ready(2); ++looks)
    wait(200us);
  EXPECT_NE(leader(), 1u);
  expect_one_past();
}

TEST_F(ReleasesUnderLoad, FollowersWithTheSameReleaseReadWithoutWaitingForARecord) {
  for (int look = 0; look < 20; ++look) {
    node(1).submit(bytes_of("b"), {}, {});
    wait(3ms);
    const auto ended = std::make_shared<Ended<Index>>();
    node(2).read({}, record(ended));
    wait(4ms);
    ASSERT_TRUE(ended->ok()) << look;
  }
}

}  // namespace
}  // namespace keel::test
