// Timers with every store: over restarts, snapshots, restores, recoveries and joins, and when a database rolls a command back.
#include <set>

#include "clusters.hpp"
#include "keel/sim/random.hpp"

namespace keel::test {
namespace {

class TimersInEveryStore : public Clusters, public testing::WithParamInterface<std::tuple<Store, Wrapper>> {
 protected:
  TimersInEveryStore() { std::tie(store_, wrapper_) = GetParam(); }

  // Random commands, each of which must find the timers that the commands before have left.
  void work(Program& on) {
    for (int step = 0; step < 8; ++step) {
      const std::string id = std::to_string(random_.below(5));
      const std::uint64_t draw = random_.below(6);
      if (draw == 0) {
        diary_ += pending_.erase(id) != 0 ? "cancelled " : "none ";
        on.submit("-" + id);
      } else if (draw == 1) {
        pending_.erase(id);
        diary_ += "(" + id + ") ";
        on.submit("!" + id);
        while (on.state().size() < diary_.size()) {
        }  // each call is a round through the log
      } else {
        pending_.insert(id);
        on.submit("+" + id);
      }
    }
    expect_timers(on);
  }
  void expect_timers(Program& on) const {
    EXPECT_EQ(on.state(), diary_);
    EXPECT_EQ(on.replica->status().get().value().timers, pending_.size());
  }

 private:
  sim::Random random_{static_cast<std::uint64_t>(store_) + 1};
  std::set<std::string> pending_;
  std::string diary_;
};

TEST_P(TimersInEveryStore, SurviveRestartsARestoreARecoveryAndAJoin) {
  auto member = started(options("old"));
  work(*member);
  member.reset();
  member = started(options("old"));
  work(*member);
  ASSERT_TRUE(succeeds(back_up(*member, "monday")));
  member.reset();

  ASSERT_TRUE(succeeds(restore(options("restored"), "monday")));
  member = started(options("restored"));
  work(*member);
  member.reset();

  ASSERT_TRUE(succeeds(recover(options("restored"), options("new"))));
  member = started(options("new"));
  work(*member);

  ReplicaOptions joining = options("new", 2, 2);
  joining.join_through = {member->replica->admin_address()};
  joining.start = Start::existing;
  const auto joined = started(joining);
  ASSERT_TRUE(succeeds(joined->replica->read([] {}, {.timeout = unhurried.timeout}).get()));
  expect_timers(*joined);
}

INSTANTIATE_TEST_SUITE_P(
    Of, TimersInEveryStore,
    testing::Values(std::tuple(Store::wal, Wrapper::none), std::tuple(Store::lmdb, Wrapper::sessions),
                    std::tuple(Store::sqlite, Wrapper::none), std::tuple(Store::sqlite, Wrapper::sessions),
                    std::tuple(Store::rocksdb, Wrapper::none), std::tuple(Store::rocksdb, Wrapper::sessions)));

using TimersOfARecovery = Clusters;

TEST_F(TimersOfARecovery, AreKeptForAMachineWithoutSnapshots) {
  struct Plain final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    Reply execute(const Command& command) override { return note_of(command); }
  };
  const auto ask = [](const ReplicaOptions& given, std::string_view command) {
    Plain machine;
    return Replica::open(given, machine).value().submit(command, unhurried).get().value().reply;
  };
  ask(options("old"), "+a");
  ASSERT_TRUE(succeeds(recover(options("old"), options("new"))));
  EXPECT_EQ(ask(options("new"), "-a"), "cancelled ");
}

TEST_F(TimersOfARecovery, ThatAreDueFireOnlyInTheNewCluster) {
  struct Ticking final : SimpleMachine {
    Reply execute(const Command& command) override {
      EXPECT_TRUE(command.schedule("tick", command.time()));
      if (command.term >= Term(fencing_term_step) && command.index < Index(fencing_index_step)) ++in_between;
      return std::to_string(in_between);
    }
    [[nodiscard]] std::optional<std::string> save() const override { return ""; }
    bool load(std::string_view /*state*/) override { return true; }
    int in_between = 0;  // timers with the new cluster's term and the old one's indexes
  };
  const auto ask = [](const ReplicaOptions& given, std::string_view command) {
    Ticking machine;
    return Replica::open(given, machine).value().submit(command, unhurried).get().value().reply;
  };
  ask(options("old"), "start");
  ASSERT_TRUE(succeeds(recover(options("old"), options("new"))));
  EXPECT_EQ(ask(options("new"), "count"), "0");
}

// Commands are as for `note_of`, and fail afterwards if they end with '?'. In SQLite a '#' rolls the whole transaction back.
class FailingTimers : public Clusters {
 protected:
  static Result<Reply> execute(const Command& given, sqlite3* db) {
    Command command = given;
    command.bytes = given.bytes.first(2);
    std::string note = note_of(command);
    if (given.text().ends_with('#') && db != nullptr)
      sqlite3_exec(db, "INSERT OR ROLLBACK INTO one VALUES(1)", nullptr, nullptr, nullptr);
    return given.bytes.size() > 2 ? fail(ErrorCode::failed, "failed ") : Result<Reply>(std::move(note));
  }

  std::string replies_of(DatabaseStore& store, std::vector<std::string> commands) {
    ReplicaOptions given = options("failing");
    given.make_log = store.log();
    Replica replica = Replica::open(given, store).value();
    EXPECT_TRUE(succeeds(replica.read([] {}, {.timeout = unhurried.timeout}).get()));
    const Replica::Results results = replica.submit_all(std::move(commands), unhurried).get().value();
    std::string all;
    for (const Result<Applied>& result : results)
      all += result.value().reply;
    return all;
  }
  void expect_rollbacks(const std::function<std::unique_ptr<DatabaseStore>()>& make) {
    EXPECT_EQ(replies_of(*make(), {"+a", "+b"}), "");
    EXPECT_EQ(replies_of(*make(), {"-a", "+c?", "-b?", "+d#", "+e", "-b#"}), "cancelled failed failed failed failed ");
    EXPECT_EQ(replies_of(*make(), {"-a", "-b", "-c", "-d", "-e"}), "none cancelled none none cancelled ");
  }
};

TEST_F(FailingTimers, AreRolledBackWithTheirCommandInSqlite) {
  expect_rollbacks([&] {
    return std::make_unique<SqliteStore>(
        SqliteOptions{.file = path("db"),
                      .schema = "CREATE TABLE one(id INTEGER PRIMARY KEY); INSERT INTO one VALUES(1)",
                      .execute = [](sqlite3* db, const Command& command) { return execute(command, db); }});
  });
}

TEST_F(FailingTimers, AreRolledBackWithTheirCommandInRocksdb) {
  expect_rollbacks([&] {
    return std::make_unique<RocksdbStore>(RocksdbOptions{
        .directory = path("db"), .column_families = {}, .execute = [](RocksdbBatch& /*batch*/, const Command& command) {
          return execute(command, nullptr);
        }});
  });
}

}  // namespace
}  // namespace keel::test
