// A new release of the user's program does not change what callers were told.
#include <random>

#include "node/releases/comparison_rules.hpp"
#include "node/releases/release_verdict.hpp"
#include "node/releases/result_report.hpp"
#include "programs.hpp"
#include "runtime/machine/batch_results.hpp"
#include "seeds.hpp"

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
  void name_releases(bool names) { names_releases_ = names; }
  // Kills the node, and starts it with this release.
  void run(std::uint64_t id, Release release, Index accepted = {}) {
    auto book = std::make_unique<OrderBook>(release);
    const auto adjust = [accepted,
                         name = names_releases_ ? 1u + std::to_underlying(release) : 0u](NodeOptions& options) {
      options.accept_results_up_to = accepted;
      options.release = name;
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
  bool names_releases_ = true;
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

TEST_F(Releases, ABadReleaseUnderLoadStaysUnreadyAndReloadsSeldom) {
  for (const Release bad : {Release::typo, Release::forgetful}) {
    run(3, bad);
    for (int count = 0; count < 300; ++count) {
      ASSERT_EQ(order(1, "b"), "stored");
      ASSERT_FALSE(is_ready(3)) << count;
    }
    EXPECT_LE(observer(3).count("SnapshotRestored"), 11u);
    EXPECT_LE(node(3).snapshots().size(), 3u);
  }
}

TEST_F(Releases, AFollowerGivesNoReplyThatDiffersFromTheLeaders) {
  run(3, Release::fixed);
  wait(5s);
  EXPECT_EQ(order(3, "b"), "stored");
  EXPECT_EQ(submit(3, "x")->code(), ErrorCode::leadership_lost);
  wait(5s);
  expect_everywhere("ab");
}

TEST_F(Releases, AFollowersReplyDoesNotWaitForTheNextRecord) {
  for (int count = 0; count < 3; ++count) {
    const auto ended = std::make_shared<Ended<Applied>>();
    node(2).submit(bytes_of("b"), {}, record(ended));
    wait(3ms);
    EXPECT_TRUE(ended->ok()) << count;
  }
}

TEST_F(Releases, AReleaseThatHasCrashedStaysUnreadyUntilANewerNodeLeads) {
  run(3, Release::crashing);
  wait(20s);
  lead(2);
  wait(5s);
  EXPECT_EQ(status(3).readiness, Readiness::results_changed);
  EXPECT_THAT(order(3, "b"), HasSubstr("changes past results"));
  run(1, Release::first);
  wait(2s);
  lead(1);
  wait(2s);
  expect_everywhere("a");
}

TEST_F(Releases, AReleaseOnTrialKeepsComparingWhileThereAreCommands) {
  run(2, Release::forgetful);
  wait(5s);
  ASSERT_EQ(order(1, "b"), "stored");
  wait(5s);
  expect_everywhere("ab");
  const Index last = status(1).raft.last;
  wait(20s);
  EXPECT_EQ(status(1).raft.last, last);
}

TEST_F(Releases, TheDeadLeadersReleaseOutranksANodeThatHasRunLonger) {
  run(2, Release::forgetful);
  wait(5s);
  run(3, Release::first);
  for (int look = 0; look < 500 && !is_ready(3); ++look)
    wait(10ms);
  const auto ended = std::make_shared<Ended<Applied>>();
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

// Node 2 has become ready, and has then forgotten an order without any result or the release's name showing it.
class UnnoticedChange : public Releases {
 protected:
  UnnoticedChange() { name_releases(false); }
  void SetUp() override {
    Releases::SetUp();
    run(2, Release::forgetful);
    wait(5s);
    ASSERT_EQ(order(1, "b"), "stored");
    wait(1s);
    ASSERT_EQ(read(2), "a");
  }
};

TEST_F(UnnoticedChange, MakesTheLeaderPreferTheNodeThatKeptRunning) {
  node(1).transfer_leadership(nobody, {});
  wait(2s);
  EXPECT_EQ(leader(), 3u);
}

TEST_F(UnnoticedChange, IsRepairedBeforeATransfer) {
  node(1).transfer_leadership(NodeId(2), {});
  wait(2s);
  EXPECT_EQ(leader(), 2u);
  expect_everywhere("ab");
}

TEST_F(UnnoticedChange, IsRepairedBeforeATransferFromALeaderThatStartedLater) {
  run(3, Release::first);
  wait(5s);
  lead(3);
  ASSERT_EQ(order(3, "c"), "stored");
  lead(2);
  wait(2s);
  expect_everywhere("abc");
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

TEST_F(UnrecordedResult, StaysOutOfAFollowersSnapshot) {
  node(3).take_snapshot({});
  wait(5s);
  EXPECT_EQ(observer(3).count("SnapshotSaved"), 0u);
  expect_everywhere("ab");
}

TEST_F(UnrecordedResult, StaysOutOfAFollowersReads) {
  ASSERT_EQ(books_of(3), "abx");
  EXPECT_EQ(read(3), "-");
}

TEST_F(UnrecordedResult, ReachesTheSuccessorInATransfer) {
  node(1).transfer_leadership(NodeId(3), {});
  wait(10s);
  expect_everywhere("ab");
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

TEST_F(ReleasesUnderLoad, ABadReleaseOnTwoNodesDoesNotGetTheLead) {
  run(2, Release::typo);
  run(3, Release::typo);
  work_for(5s);
  EXPECT_EQ(leader(), 1u);
  EXPECT_FALSE(is_ready(2) || is_ready(3));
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

class RandomRollouts : public ReleasesUnderLoad, public testing::WithParamInterface<std::uint64_t> {
 protected:
  RandomRollouts() { name_releases(GetParam() % 2 == 0); }
};
INSTANTIATE_TEST_SUITE_P(Seeds, RandomRollouts,
                         testing::Range<std::uint64_t>(0, number_in_environment("KEEL_RELEASE_SEEDS", 2)));

// Followers are killed at any moment, and a bad release is rolled back. A leader is asked to hand over instead.
TEST_P(RandomRollouts, RepliesAndReadsShowOnePast) {
  std::mt19937_64 random(GetParam());
  for (int step = 0; step < 8; ++step) {
    work_for(20ms * (random() % 40));
    const std::uint64_t id = 1 + (random() % 3);
    if (leader() == id || leader() == 0 || !is_ready(leader())) {
      node(id).transfer_leadership(nobody, {});
      continue;
    }
    if (random() % 3 == 0) {
      run(id, random() % 2 == 0 ? Release::typo : Release::forgetful);
      work_for(20ms * (random() % 60));
    }
    run(id, random() % 2 == 0 ? Release::first : Release::fixed);
    work_until_ready(id);
  }
  expect_one_past();
}

class RandomReleases : public Releases, public testing::WithParamInterface<std::uint64_t> {
 protected:
  RandomReleases() { name_releases(GetParam() % 2 == 0); }
};
INSTANTIATE_TEST_SUITE_P(Seeds, RandomReleases,
                         testing::Range<std::uint64_t>(0, number_in_environment("KEEL_RELEASE_SEEDS", 3)));

// Like a rolling update, the run replaces one node at a time, and only while the other two serve. Each result has time
// to reach the log before the next kill: docs/guide/upgrades.md names that limit.
TEST_P(RandomReleases, AcknowledgedResultsStay) {
  std::mt19937_64 random(GetParam());
  constexpr std::array releases = {Release::first, Release::fixed, Release::typo, Release::new_format};
  std::map<std::string, Command1> calls;
  for (int step = 0; step < 200; ++step) {
    const std::uint64_t id = 1 + (random() % 3);
    const auto action = random() % 10;
    if (action == 0 && is_ready(1 + (id % 3)) && is_ready(1 + ((id + 1) % 3))) {
      run(id, releases.at(random() % releases.size()));
    } else if (action == 1) {
      node(id).take_snapshot({});
    } else if (action == 2 && leader() != 0) {
      node(leader()).transfer_leadership(NodeId(id), {});
    } else if (action < 6) {
      wait(3s);
    } else {
      const std::string text = (random() % 4 == 0 ? "x" : "o") + std::to_string(step) + ";";
      calls[text] = submit(id, text);
    }
  }
  wait(80s);
  const std::string orders = read(1);
  expect_everywhere(orders);
  std::erase_if(calls, [](const auto& call) { return !call.second->ok(); });
  EXPECT_GT(calls.size(), 10u);
  for (const auto& [text, ended] : calls)
    EXPECT_EQ((*ended->result)->reply, orders.contains(text) ? "stored" : "refused") << text;
}

// = an equal result, d another one, c this node's crash, l the leader's crash
TEST(ReleaseVerdict, TellsAFixFromABadRelease) {
  using enum ReleaseVerdict::Difference;
  const std::map<std::string, std::string> rows = {
      {"d", "bad"},         {"=d=d=d=d=d=d", "bad"}, {"=====d", "fix"}, {"==d==d==d==d", "fix"},
      {"=====dddd", "fix"}, {"=====ddddd", "bad"},   {"l", "fix"},      {"llllll", "fix"},
      {"========c", "bad"}, {"c========l", "bad"}};
  const std::map<char, ReleaseVerdict::Difference> kinds = {
      {'d', other_result}, {'c', own_crash}, {'l', leaders_crash}};
  for (const auto& [events, expected] : rows) {
    ReleaseVerdict verdict;
    for (const char event : events) {
      if (event == '=') verdict.agreed(1);
      if (kinds.contains(event)) verdict.differed(kinds.at(event));
    }
    EXPECT_EQ(verdict.is_fix(), expected == "fix") << events;
  }
}

// A row has the verdict for a state in memory under any leader, and then those for a database whose leader has kept
// running, has restarted, or is not known yet.
TEST(ComparisonRules, GiveTheVerdictsOfThisTable) {
  using enum ComparisonVerdict;
  using enum ComparisonFacts::Digests;
  using Row = std::array<ComparisonVerdict, 4>;
  const auto row_for = [](ComparisonFacts::Digests digests, bool can_compare, bool is_certain) {
    if (digests == missing) return Row{repeat, repeat, repeat, repeat};
    if (digests == differ && can_compare) return Row{reload, reload, dispute, wait};
    if (digests == other_methods && !is_certain) return Row{reload, reload, accept, wait};
    return Row{accept, accept, accept, accept};
  };
  for (const ComparisonFacts::Digests digests : {equal, differ, other_methods, missing}) {
    for (std::size_t each = 0; each < 24; ++each) {
      const std::size_t leader = each / 8;
      const ComparisonFacts facts{.digests = digests,
                                  .leader = static_cast<ComparisonFacts::Leader>(leader),
                                  .is_in_memory = (each & 1) != 0,
                                  .can_compare = (each & 2) != 0,
                                  .is_certain = (each & 4) != 0};
      const Row row = row_for(digests, facts.can_compare, facts.is_certain);
      EXPECT_EQ(judge_comparison(facts), row.at(facts.is_in_memory ? 0 : 1 + leader))
          << static_cast<int>(digests) << " " << each;
    }
  }
}

TEST(OwnResults, AreComparedOnlyWhereBothSidesHaveOne) {
  OwnResults own;
  for (const auto& [index, hash] : {std::pair(4u, 0u), {5u, 50u}, {6u, 0u}, {7u, 70u}, {8u, 80u}})
    own.add(Index(index), hash);
  EXPECT_EQ(own.compare({.index = Index(9), .hashes = {1, 50, 1, 0, 80, 1}}, {}).first_difference, std::nullopt);
  EXPECT_EQ(own.compare({.index = Index(8), .hashes = {71, 81}}, {}).first_difference, Index(7));
  EXPECT_EQ(own.compare({.index = Index(8), .hashes = {71, 81}}, Index(7)).first_difference, Index(8));
  own.forget_up_to(Index(5));
  EXPECT_EQ(own.report(100), (ResultReport{.index = Index(8), .hashes = {70, 80}}));
}

}  // namespace
}  // namespace keel::test
