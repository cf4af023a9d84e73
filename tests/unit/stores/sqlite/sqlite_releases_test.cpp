// A database keeps what a release has done to it, so a restart must not serve results that the leader did not have.
#include "../../node/programs.hpp"
#include "bank.hpp"
#include "node/state/result_report.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

// A base class, so that the stores outlive the nodes.
struct BankStores {
  TemporaryDirectory directory;
  std::map<std::uint64_t, std::unique_ptr<SqliteStore>> stores;
};

class SqliteReleases : private BankStores, public Programs {
 protected:
  enum class Release : std::uint8_t { first, typo };  // with the typo, every transfer fails

  void SetUp() override {
    for (const std::uint64_t id : {1, 2, 3})
      run(id, Release::first);
    lead(1);
    ASSERT_TRUE(submit(1, "1 2 1")->ok());
  }
  // Kills the node, and starts it with this release.
  void run(std::uint64_t id, Release release, Index accepted = {}) {
    if (stores.contains(id)) crash(id);
    const auto execute = [release](sqlite3* db, const Command& command) -> Result<Reply> {
      const bool fails = release == Release::typo && !command.text().starts_with("SELECT");
      Result<Reply> reply = fails ? fail(ErrorCode::failed, "typo") : run_in_bank(db, command);
      command.record_result(reply.value_or("failed"));
      return reply;
    };
    stores[id] = std::make_unique<SqliteStore>(SqliteOptions{.file = directory.path() / std::to_string(id),
                                                             .schema = bank_schema,
                                                             .execute = execute,
                                                             .versions = {.records_results = true}});
    SqliteStore& store = *stores[id];
    const auto adjust = [=](NodeOptions& options) {
      options.release = 1u + std::to_underlying(release);
      options.accept_results_up_to = accepted;
    };
    start(id, {.adjust = adjust, .instead = &store, .make_log = [&store, id](Executor& executor) {
                 return store.log_on(executor)(executor, {.cluster = {}, .group = {}, .node = NodeId(id)});
               }});
  }
  std::string balances(std::uint64_t id) { return query(stores.at(id)->reader(), "SELECT balance FROM account"); }
  // Stops the node, and changes its database as a release might without any result showing it.
  void spoil(std::uint64_t id) {
    crash(id);
    sqlite3* db = nullptr;
    EXPECT_EQ(sqlite3_open((directory.path() / std::to_string(id)).c_str(), &db), SQLITE_OK);
    query(db, "UPDATE account SET balance = 0 WHERE id = 3");
    sqlite3_close(db);
  }
  // What the first read that succeeds sees.
  std::string read(std::uint64_t id, ReadLevel level = ReadLevel::linearizable) {
    const auto seen = std::make_shared<std::string>();
    for (int tries = 0; tries < 100 && seen->empty(); ++tries) {
      node(id).read({.level = level}, [this, seen, id](const Result<Index>& point) {
        if (point && seen->empty()) *seen = balances(id);
      });
      wait(100ms);
    }
    return *seen;
  }
  // Node 3 applies a transfer that the leader has not recorded yet, because the command before it has used up the record.
  void differ_unnoticed() {
    for (const std::string_view text : {"SELECT 1", "1 2 1"}) {
      node(1).submit(bytes_of(text), {}, {});
      wait(5ms);
    }
    ASSERT_NE(balances(3), balances(1));
    ASSERT_EQ(status(3).readiness, Readiness::ready);
  }
  void lose(ResultReport::Kind kind, Duration time) {
    network().lose = [this, kind, until = now() + time](const PeerMessage& message) {
      const auto* const part = std::get_if<DataPart>(&message.body);
      return now() < until && part != nullptr && part->tag == result_report_tag &&
             decode_result_report(part->bytes.bytes()).value().kind == kind;
    };
  }
  // On virtual time a digest would otherwise be ready before any read.
  void run_with_slow_comparison(std::uint64_t id, Release release) {
    lose(ResultReport::Kind::ask_comparison, 1s);
    run(id, release);
  }
};

TEST_F(SqliteReleases, ABadReleaseThatIsKilledBeforeItNoticesLeavesNoWrongRead) {
  run(3, Release::typo);
  wait(5s);
  ASSERT_NO_FATAL_FAILURE(differ_unnoticed());
  run_with_slow_comparison(3, Release::first);
  EXPECT_EQ(read(3), "98 102 100");
}

TEST_F(SqliteReleases, ADatabaseThatDiffersIsReplacedAlthoughItsFirstReportsAreLost) {
  run(3, Release::typo);
  wait(5s);
  ASSERT_NO_FATAL_FAILURE(differ_unnoticed());
  lose(ResultReport::Kind::age, 10s);
  run(3, Release::first);
  wait(20s);
  EXPECT_EQ(status(3).readiness, Readiness::ready);
  EXPECT_EQ(balances(3), "98 102 100");
}

TEST_F(SqliteReleases, ABadReleaseYieldsAfterARollingRestartOfTheOthers) {
  run(3, Release::typo);
  wait(5s);
  ASSERT_NO_FATAL_FAILURE(differ_unnoticed());
  crash(3);
  lead(2);
  run(1, Release::first);
  wait(10s);
  lead(1);
  run_with_slow_comparison(3, Release::first);
  EXPECT_EQ(read(3), "98 102 100");
}

TEST_F(SqliteReleases, TheOldReleaseUnderANewLeaderLeavesNoWrongReadEither) {
  for (const std::uint64_t id : {1, 2}) {
    run(id, Release::typo);
    wait(5s);
  }
  lead(1);
  ASSERT_NO_FATAL_FAILURE(differ_unnoticed());
  run_with_slow_comparison(3, Release::typo);
  EXPECT_EQ(read(3), "99 101 100");
}

TEST_F(SqliteReleases, WithinOneReleaseNoDatabaseIsReplaced) {
  spoil(3);
  run(3, Release::first);
  lead(3);
  run(2, Release::first);
  wait(5s);
  EXPECT_EQ(verify(1), "differ: agrees agrees differs");
  EXPECT_EQ(balances(2), "99 101 100");
}

TEST_F(SqliteReleases, AMarkedDatabaseLeadsOnlyOnceItIsAccepted) {
  for (const std::uint64_t id : {2, 3}) {
    lose(ResultReport::Kind::age, 1h);  // so the leader neither hands over nor supplies its state
    run(id, Release::typo);
  }
  wait(1s);
  ASSERT_TRUE(submit(1, "1 2 1")->ok());
  crash(1);
  lose(ResultReport::Kind::age, 0s);
  for (const std::uint64_t id : {2, 3})
    run(id, Release::first);
  wait(20s);
  EXPECT_THAT(status(3).not_ready.value_or(Error{}).message, testing::HasSubstr("KEEL_ACCEPT_RESULTS="));
  run(3, Release::first, status(3).raft.last);
  wait(15s);
  EXPECT_EQ(read(2), "99 101 100");
}

TEST_F(SqliteReleases, TheLeadersReleaseServesWithoutWaitingForAComparison) {
  wait(5s);
  run(3, Release::first);
  for (int steps = 0; steps < 10'000 && status(3).readiness != Readiness::ready; ++steps) {
    ASSERT_NE(status(3).readiness, Readiness::comparing_state);
    wait(100us);
  }
  EXPECT_EQ(read(3), "99 101 100");
}

TEST_F(SqliteReleases, RepeatedStartsWithoutALeaderServeLocalReads) {
  crash(1);
  crash(2);
  for (int starts = 0; starts < 3; ++starts) {
    run(3, Release::first);
    EXPECT_EQ(read(3, ReadLevel::local), "99 101 100") << starts;
  }
  run(2, Release::first);
  EXPECT_EQ(read(3), "99 101 100");
}

}  // namespace
}  // namespace keel::test
