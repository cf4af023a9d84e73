#include "keel-bench/member.hpp"

#include <sqlite3.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <istream>
#include <optional>
#include <sstream>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/streambuf.hpp>
#include <fmt/format.h>

#include "keel-bench/machine.hpp"
#include "keel-bench/member_load.hpp"
#include "keel/asio/run.hpp"
#include "keel/lmdb/lmdb_log_store.hpp"
#include "keel/raft/random.hpp"
#include "keel/replica.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"
#include "keel/sqlite/sqlite_store.hpp"

namespace {

using namespace keel;
namespace asio = boost::asio;

// A minimal state machine: it only counts commands.
class Nothing final : public StateMachine {
 public:
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Index applied() override { return Index(0); }
  void apply(std::span<Command> commands, Index, Completion<Replies> done) override { done(Replies(commands.size())); }
};

// The command that adds 1 MiB to the state.
constexpr std::string_view grow_command = "grow";
constexpr int grown_rows = 4096;
constexpr std::size_t grown_row_bytes = 256;

Result<Reply> grow_table(sqlite3* database) {
  const std::string sql = fmt::format(
      "WITH n(i) AS (VALUES(1) UNION ALL SELECT i + 1 FROM n WHERE i < {}) INSERT INTO ballast SELECT zeroblob({}) "
      "FROM n",
      grown_rows, grown_row_bytes);
  if (sqlite3_exec(database, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK) return Reply();
  return fail(ErrorCode::failed, sqlite3_errmsg(database));
}

Reply grow_family(RocksdbBatch& batch, Index index) {
  Random random(index.value());
  std::string value(grown_row_bytes, 'x');
  for (int row = 0; row < grown_rows; ++row) {
    std::ranges::generate(value, [&random] { return static_cast<char>(random.next()); });
    batch.put("counter", fmt::format("{:08x}{:04x}", index.value(), row), value);
  }
  return {};
}

// Prepares its statement once, as an application does that cares about speed.
class SqliteCounter {
 public:
  Result<Reply> operator()(sqlite3* database, const Command& command) {
    if (command.text() == grow_command) return grow_table(database);
    if (update_ == nullptr) {
      sqlite3_stmt* made = nullptr;
      sqlite3_prepare_v3(database, "UPDATE counter SET commands = commands + 1", -1, SQLITE_PREPARE_PERSISTENT, &made,
                         nullptr);
      update_.reset(made, sqlite3_finalize);
    }
    const bool done = sqlite3_step(update_.get()) == SQLITE_DONE;
    if (sqlite3_reset(update_.get()) == SQLITE_OK && done) return Reply();
    return fail(ErrorCode::failed, sqlite3_errmsg(database));
  }

 private:
  std::shared_ptr<sqlite3_stmt> update_;
};

SqliteOptions counter_in(const std::string& folder) {
  return {
      .file = folder + "/counter.db",
      .schema = "CREATE TABLE counter(commands INTEGER); INSERT INTO counter VALUES(0); CREATE TABLE ballast(bytes)",
      .execute = SqliteCounter()};
}

RocksdbOptions counter_database_in(const std::string& folder) {
  return {.directory = folder + "/counter",
          .column_families = {"counter"},
          .execute = [](RocksdbBatch& batch, const Command& command) -> Result<Reply> {
            if (command.text() == grow_command) return grow_family(batch, command.index);
            const std::string count = batch.get("counter", "commands").value_or("0");
            batch.put("counter", "commands", std::to_string(std::stoull(count) + 1));
            return Reply();
          }};
}

long peak_memory() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_maxrss;
}

class Announcer final : public Observer {
 public:
  [[nodiscard]] EventMask wants() const override { return bit_of<LeaderReady>(); }
  void on_event(const Event& event) override {
    const auto* raft = std::get_if<RaftEvent>(&event.what);
    if (raft == nullptr || !std::holds_alternative<LeaderReady>(*raft)) return;
    bench::tell_parent("leader\n");
  }
};

class BenchMember {
 public:
  explicit BenchMember(bench::Seat seat) : seat_(std::move(seat)) {}

  Result<void> start() {
    ReplicaOptions options = seat_.replica_options();
    options.observer = &announcer_;
    options.clients.listen = "127.0.0.1:0";
    StateMachine& machine = choose_store(options);
    if (seat_.plan.store == "sessions") options.sessions.emplace();
    options.exactly_once = &machine != &nothing_ || options.sessions;  // the peers have no sessions either
    auto replica = Replica::open(std::move(options), machine, loop_);
    if (!replica) return std::unexpected(replica.error());
    replica_.emplace(std::move(*replica));
    return {};
  }

  void serve() {
    listen();
    keel::run(loop_, std::chrono::microseconds(seat_.plan.spin_us));
    if (run_ && !run_->is_over()) std::_Exit(0);  // interrupted: its threads wait for this loop
    replica_.reset();
  }

 private:
  StateMachine& choose_store(ReplicaOptions& options) {
    if (seat_.plan.store == "lmdb") {
      options.make_log = [this](Executor& executor, const LogIdentity& owner) {
        return std::make_unique<LmdbLogStore>(LmdbOptions{.file = seat_.data + "/log.mdb"}, executor, owner);
      };
    }
    if (seat_.plan.store != "sqlite" && seat_.plan.store != "rocksdb") return nothing_;
    DatabaseStore& store = seat_.plan.store == "sqlite" ? static_cast<DatabaseStore&>(sqlite_) : rocksdb_;
    options.make_log = store.log();
    return store;
  }
  void listen() {
    asio::async_read_until(input_, buffer_, '\n', [this](boost::system::error_code failed, std::size_t) {
      if (failed) return loop_.stop();
      std::istream words(&buffer_);
      std::string line;
      std::getline(words, line);
      answer(line);
      listen();
    });
  }
  void answer(const std::string& line) {
    std::istringstream words(line);
    std::string verb;
    std::size_t in_flight = 0;
    double seconds = 0;
    std::size_t payload = 0;
    int way = 0;
    words >> verb >> in_flight >> seconds >> payload >> way;
    if (verb == "run") {
      run_ = std::make_unique<bench::MemberLoad>(*replica_, static_cast<bench::Way>(way), in_flight, seconds, payload);
      return finish();
    }
    if (verb == "end" && run_) run_->end_early();
    if (verb == "grow") {
      replica_->node().submit(std::as_bytes(std::span(grow_command)), {},
                              [](const Result<Applied>& done) { report("grow", done && done->reply.empty()); });
    }
    if (verb == "verify") {
      replica_->node().verify(std::chrono::minutes(10), [](const Result<StateCheck>& check) {
        report("verify", check && check->outcome == CheckOutcome::equal);
      });
    }
    if (verb == "cpu") fmt::print("cpu {:.6f}\n", bench::own_cpu());
    if (verb == "applied") fmt::print("applied {}\n", replica_->node().status().raft.applied.value());
    if (verb == "memory") fmt::print("memory {}\n", peak_memory());
    std::fflush(stdout);
  }
  static void report(std::string_view verb, bool has_succeeded) {
    bench::tell_parent(fmt::format("{} {:d}\n", verb, has_succeeded));
  }
  void finish() {
    executor_.at(executor_.now() + std::chrono::milliseconds(50), [this] {
      if (!run_->is_over()) return finish();
      bench::tell_parent(run_->figures() + "\n");
    });
  }

  bench::Seat seat_;
  asio::io_context loop_{1};
  asio::executor_work_guard<asio::io_context::executor_type> busy_{
      loop_.get_executor()};  // the disk thread posts completions to the event loop
  AsioExecutor executor_{loop_};
  Nothing nothing_;
  SqliteStore sqlite_{counter_in(seat_.data)};
  RocksdbStore rocksdb_{counter_database_in(seat_.data)};
  Announcer announcer_;
  std::optional<Replica> replica_;
  std::unique_ptr<bench::MemberLoad> run_;
  asio::posix::stream_descriptor input_{loop_, dup(STDIN_FILENO)};
  asio::streambuf buffer_;
};

}  // namespace

int run_member(const bench::Seat& seat) {
  BenchMember member(seat);
  if (auto started = member.start(); !started) {
    fmt::print(stderr, "keel-bench: {}\n", started.error().message);
    return 1;
  }
  member.serve();
  return 0;
}
