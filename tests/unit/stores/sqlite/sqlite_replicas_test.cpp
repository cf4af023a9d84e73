// Random schemas and commands on four replicas with different histories. Replies, tables and digests must be equal.
// KEEL_SQLITE_SEED is the first seed. KEEL_SQLITE_SECONDS makes it go on with further seeds for so long.
#include <array>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <sstream>

#include "backup_file.hpp"
#include "seeds.hpp"
#include "sql_generator.hpp"
#include "sql_life.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

std::uint64_t number_in_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::stoull(text);
}

// All rows, read without the store. Of a full-text table, what it finds counts, not how it keeps its index.
std::string read_tables(const std::filesystem::path& file) {
  test::Outsider reader(file);
  std::string all = reader.run("SELECT type, name, sql FROM sqlite_schema\nPRAGMA user_version\nPRAGMA application_id");
  std::istringstream names(
      reader.run("SELECT name FROM pragma_table_list WHERE schema = 'main' AND name NOT GLOB 'keel_*' AND name NOT "
                 "GLOB '*_schema' "
                 "AND type IN ('table', 'virtual') ORDER BY name"));
  for (std::string name; names >> name;) {
    all += fmt::format("\n{}: ", name);
    all += reader.run(name == "sqlite_stat1"
                          ? "SELECT * FROM sqlite_stat1 ORDER BY 1, 2"
                          : fmt::format("!SELECT * FROM {0} NOT INDEXED\n!SELECT _rowid_ FROM {0} ORDER BY 1\n"
                                        "!SELECT rowid FROM {0} WHERE x MATCH 'ant OR dog'",
                                        name));
  }
  return all;
}

// What the seeds have exercised.
struct Coverage {
  std::uint64_t commands = 0;
  std::uint64_t rollbacks = 0;
  std::uint64_t restarts = 0;
  std::array<std::uint64_t, 2> restores{};  // by format level
};

class FourReplicas {
 public:
  FourReplicas(std::uint64_t seed, Coverage& coverage) : random_(seed), sql_(random_()), coverage_(coverage) {
    const std::size_t count = 150 + random_() % 250;
    backup_at_ = 1 + random_() % (count - 1);
    raised_at_ = random_() % 3 == 0 ? random_() % count : 0;
    if (raised_at_ == 0 && random_() % 3 == 0) schema_ += ";PRAGMA trusted_schema = OFF";
    for (std::size_t i = 0; i < count; ++i)
      commands_.push_back(sql_.command(level_at(i)));
    coverage_.commands += count;
  }

  void run() {
    for (const Role role : {steady, restarting, from_snapshot})
      ASSERT_NO_FATAL_FAILURE(open(role));
    while (replies_.size() < commands_.size() && !testing::Test::HasFailure()) {
      lead();
      if (random_() % 12 == 0) restart_at_random();
      if (random_() % 60 == 0) send_snapshot();
    }
    if (testing::Test::HasFailure()) return;
    ASSERT_NO_FATAL_FAILURE(restore_backup());
    for (const Role role : {restarting, from_snapshot, from_backup})
      ASSERT_NO_FATAL_FAILURE(compare(role));
  }

 private:
  enum Role : std::uint8_t { steady, restarting, from_snapshot, from_backup };
  struct Saved {
    Result<SnapshotBytes> bytes;
    Index index;
  };

  [[nodiscard]] std::uint32_t level_at(std::size_t position) const { return position < raised_at_ ? 1 : 2; }
  [[nodiscard]] std::filesystem::path file(Role role) const {
    return directory_.path() / fmt::format("{}.db", int{role});
  }

  // Older programs have no `prepare`, and add their functions in the first command.
  void open(Role role) {
    lives_[role].reset();
    SqliteOptions options{
        .file = file(role), .schema = schema_, .execute = test::SqlRunner(), .prepare = test::add_extensions};
    if (adds_functions_late_) {
      options.prepare = {};
      options.execute = [run = test::SqlRunner(), is_first = true](sqlite3* db, const Command& command) mutable {
        if (std::exchange(is_first, false)) (void)test::add_extensions(db);
        return run(db, command);
      };
    }
    lives_[role] = std::make_unique<test::SqlLife>(std::move(options));
    lives_[role]->level = level_at(0);
    ASSERT_TRUE(lives_[role]->found) << lives_[role]->found.error().message << "\n" << schema_;
  }

  // The steady replica has a transaction for each command, and a log that changes its file.
  void lead() {
    test::SqlLife& life = *lives_[steady];
    if (replies_.size() == backup_at_) backup_ = {life.save(), life.applied};
    const std::string& command = commands_[replies_.size()];
    life.level = level_at(replies_.size());
    replies_.push_back(life.sql(command));
    if (is_verbose_) std::cout << replies_.size() << ": " << command << "\n  => " << replies_.back() << "\n";
    ASSERT_FALSE(life.error) << "command " << replies_.size() << ": " << command << "\n" << life.error->message;
    if (command.contains("OR ROLLBACK") && replies_.back().contains("constraint failed")) ++coverage_.rollbacks;
    if (random_() % 40 != 0) return;
    WriteBatch batch;
    batch.entries = {test::command(life.log->stats().last.next(), std::string(random_() % 20'000, 'e'))};
    life.write(std::move(batch));
    ASSERT_TRUE(life.wait());
  }

  void catch_up(Role role) {
    test::SqlLife& life = *lives_[role];
    while (life.applied.value() < replies_.size()) {
      const std::size_t first = life.applied.value();
      const std::size_t end = first < raised_at_ ? std::min(raised_at_, replies_.size()) : replies_.size();
      life.level = level_at(first);
      life.stores_values = random_() % 2 == 0;
      const Replies replies = life.run_all(std::span(commands_).subspan(first, 1 + random_() % (end - first)));
      for (std::size_t i = first; i < first + replies.size(); ++i)
        ASSERT_EQ(replies[i - first], replies_[i])
            << "replica " << int{role} << ", command " << i + 1 << ": " << commands_[i];
    }
  }

  void compare(Role role) {
    ASSERT_NO_FATAL_FAILURE(catch_up(role));
    ASSERT_EQ(read_tables(file(role)), read_tables(file(steady)))
        << "replica " << int{role} << " at " << replies_.size();
    const auto digest = lives_[role]->digest();
    ASSERT_TRUE(digest) << digest.error().message;
    ASSERT_EQ(digest, lives_[steady]->digest()) << "replica " << int{role} << " at " << replies_.size();
    // The checks of rows may use the time.
    const auto check = [this](Role of) {
      return test::Outsider(file(of)).run("PRAGMA ignore_check_constraints = ON\nPRAGMA quick_check");
    };
    ASSERT_EQ(check(role), check(steady));
  }

  void restart_at_random() {
    ASSERT_NO_FATAL_FAILURE(catch_up(restarting));
    if (random_() % 2 == 0) return;
    open(restarting);
    ++coverage_.restarts;
  }

  // The receiver has an older state, and the sender goes on while the snapshot is read.
  void send_snapshot() {
    if (lives_[from_snapshot]->applied > Index(0)) {
      ASSERT_NO_FATAL_FAILURE(compare(from_snapshot));
    }
    for (int i = 0; i < 5 && replies_.size() < commands_.size(); ++i)
      lead();
    const Index index = lives_[steady]->applied;
    const auto source = lives_[steady]->begin_snapshot();
    for (int i = 0; i < 3 && replies_.size() < commands_.size(); ++i)
      lead();
    load(from_snapshot, {lives_[steady]->read_all(*source), index});
  }

  // Into a new file, which is then started like any other.
  void restore_backup() {
    ASSERT_NO_FATAL_FAILURE(open(from_backup));
    ASSERT_TRUE(backup_.bytes) << backup_.bytes.error().message;
    lives_[from_backup]->log->close();
    const Saved restored{test::restore_from_backup(*backup_.bytes, backup_.index, lives_[from_backup]->store),
                         backup_.index};
    ASSERT_TRUE(restored.bytes) << restored.bytes.error().message;
    ASSERT_NO_FATAL_FAILURE(open(from_backup));
    ASSERT_EQ(lives_[from_backup]->found->base.position.index, backup_.index);
    ASSERT_NO_FATAL_FAILURE(load(from_backup, restored));
    open(from_backup);
  }

  void load(Role role, const Saved& saved) {
    ASSERT_TRUE(saved.bytes) << saved.bytes.error().message;
    const auto loaded = lives_[role]->load(*saved.bytes, saved.index);
    ASSERT_TRUE(loaded) << loaded.error().message << " at " << saved.index.value();
    ++coverage_.restores.at(level_at(saved.index.value()) - 1);
  }

  std::mt19937_64 random_;
  test::SqlGenerator sql_;
  Coverage& coverage_;
  const bool is_verbose_ = number_in_environment("KEEL_SQLITE_VERBOSE", 0) != 0;
  const bool adds_functions_late_ = random_() % 2 == 0;
  std::string schema_ = sql_.schema();
  std::size_t raised_at_ = 0;  // the first command of format level 2
  std::size_t backup_at_ = 0;
  std::vector<std::string> commands_;
  Replies replies_;  // of the steady replica
  Saved backup_;
  test::TemporaryDirectory directory_;
  std::array<std::unique_ptr<test::SqlLife>, 4> lives_;
};

TEST(SqliteReplicas, NeverDiffer) {
  const std::uint64_t first = number_in_environment("KEEL_SQLITE_SEED", 1);
  const auto end =
      std::chrono::steady_clock::now() + std::chrono::seconds(number_in_environment("KEEL_SQLITE_SECONDS", 0));
  Coverage coverage;
  std::uint64_t seed = first;
  for (; !HasFailure() && (seed < first + seed_count(8) || std::chrono::steady_clock::now() < end); ++seed) {
    SCOPED_TRACE(fmt::format("KEEL_SQLITE_SEED={}; KEEL_SQLITE_VERBOSE=1 prints the commands", seed));
    FourReplicas(seed, coverage).run();
    if ((seed - first) % 500 == 499) std::cout << seed + 1 - first << " seeds from " << first << '\n' << std::flush;
  }
  std::cout << fmt::format("{} seeds: {} commands, {} rollbacks, {} restarts, {} + {} restores at levels 1 and 2\n",
                           seed - first, coverage.commands, coverage.rollbacks, coverage.restarts, coverage.restores[0],
                           coverage.restores[1]);
  EXPECT_GT(coverage.restarts, 0u);
}

}  // namespace
}  // namespace keel
