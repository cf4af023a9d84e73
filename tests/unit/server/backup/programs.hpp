// One small service, built on every kind of store and with every wrapper. Its state is a text, to which each command adds
// itself and its index: "a@3 b@4 ". The reply is the whole state; an empty command only asks for it.
#pragma once

#include <sqlite3.h>

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "keel/lmdb/lmdb_log_store.hpp"
#include "keel/port/speculative_machine.hpp"
#include "keel/replica.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"
#include "keel/sqlite/sqlite_store.hpp"
#include "keel/storage/posix_disk.hpp"
#include "reserved_port.hpp"

namespace keel::test {

enum class Store { wal, sqlite, rocksdb, lmdb, own };
enum class Wrapper { none, sessions, speculative, gate };

inline constexpr CallOptions unhurried{.timeout = std::chrono::seconds(60)};

// The commands "+ID" and "-ID" also set and cancel a timer that is due in a day, and "!ID" sets one that is due at once.
// "*ID" sets one that is due in a hundred years, for data that is kept.
inline std::string note_of(const Command& command) {
  const std::string_view text = command.text();
  if (command.is_timer()) return fmt::format("({}) ", command.timer_id);
  if (text.starts_with('-')) return command.cancel(text.substr(1)) ? "cancelled " : "none ";
  if (text.starts_with('*'))
    return command.schedule(text.substr(1), command.time() + std::chrono::years(100)) ? "" : "refused ";
  if (text.starts_with('+') || text.starts_with('!')) {
    const auto set = command.schedule(text.substr(1), command.time() + std::chrono::hours(text[0] == '+' ? 24 : 0));
    return set ? "" : fmt::format("{} ", to_string(set.error().code));
  }
  return command.text().empty() ? "" : fmt::format("{}@{} ", command.text(), command.index.value());
}

class Diary final : public UndoableMachine {
 public:
  Reply execute(const Command& command) override {
    sizes_.push_back(text_.size());
    return text_ += note_of(command);
  }
  void undo() override {
    text_.resize(sizes_.back());
    sizes_.pop_back();
  }
  void confirm() override {}
  [[nodiscard]] std::optional<std::string> save() const override { return "diary " + text_; }
  bool load(std::string_view state) override {
    if (!state.starts_with("diary ")) return false;
    text_ = state.substr(6);
    return true;
  }

 private:
  std::string text_;
  std::vector<std::size_t> sizes_;
};

inline Result<Reply> write_in_sqlite(sqlite3* db, const Command& command) {
  std::string text;
  const auto take = [](void* into, int /*count*/, char** values, char** /*names*/) {
    *static_cast<std::string*>(into) = values[0];
    return 0;
  };
  const std::string sql = "UPDATE diary SET text = text || '" + note_of(command) + "'; SELECT text FROM diary";
  if (sqlite3_exec(db, sql.c_str(), take, &text, nullptr) != SQLITE_OK)
    return fail(ErrorCode::failed, sqlite3_errmsg(db));
  return text;
}

inline Result<Reply> write_in_rocksdb(RocksdbBatch& batch, const Command& command) {
  const std::string text = batch.get("diary", "text").value_or("") + note_of(command);
  batch.put("diary", "text", text);
  return text;
}

// A user's own store. Like a crash, it ends for good once `*writes_left` is used up.
class OwnLog final : public LogStore {
 public:
  OwnLog(const std::filesystem::path& place, Executor& executor, const LogIdentity& owner, int* writes_left)
      : disk_(PosixDisk::open(place, executor).value()),
        log_(*disk_, executor, {.segment_bytes = 1u << 20, .salt_seed = 1}, owner),
        writes_left_(writes_left) {}

  Result<Recovered> open() override { return log_.open(); }
  void write(WriteBatch batch, Completion<void> done) override {
    if (writes_left_ == nullptr || --*writes_left_ > 0) return log_.write(std::move(batch), std::move(done));
    if (*writes_left_ < 0) return done(fail(ErrorCode::io, "cut off"));
    log_.write(std::move(batch), [done = std::move(done)](const Result<void>&) mutable {
      done(fail(ErrorCode::io, "cut off after the write"));
    });
  }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    log_.read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] LogStats stats() const override { return log_.stats(); }
  void close() override {
    log_.close();
    disk_->stop();
  }

 private:
  std::unique_ptr<PosixDisk> disk_;
  WriteAheadLog log_;
  int* writes_left_;
};

// One run of the service as one member.
struct Program {
  // `place`: where the store keeps its data, if it is not the write-ahead log.
  Program(Store store, Wrapper wrapper, ReplicaOptions given, const std::filesystem::path& place)
      : options(std::move(given)) {
    if (store == Store::sqlite) {
      database = std::make_unique<SqliteStore>(
          SqliteOptions{.file = place,
                        .schema = "CREATE TABLE diary(text TEXT); INSERT INTO diary VALUES('')",
                        .execute = write_in_sqlite});
    } else if (store == Store::rocksdb) {
      database = std::make_unique<RocksdbStore>(
          RocksdbOptions{.directory = place, .column_families = {"diary"}, .execute = write_in_rocksdb});
    } else if (store == Store::lmdb) {
      options.make_log = [place](Executor& executor, const LogIdentity& owner) {
        return std::make_unique<LmdbLogStore>(LmdbOptions{.file = place, .max_bytes = 64u << 20}, executor, owner);
      };
    } else if (store == Store::own) {
      options.make_log = [this, place](Executor& executor, const LogIdentity& owner) {
        return std::make_unique<OwnLog>(place, executor, owner, writes_left);
      };
    }
    if (database) options.make_log = database->log();
    if (database) machine = database.get();
    if (wrapper == Wrapper::sessions) use_sessions({});
    if (wrapper == Wrapper::speculative) outer = std::make_unique<SpeculativeMachine>(diary);
    if (wrapper == Wrapper::speculative) options.exactly_once = false;
    if (outer) machine = outer.get();
    if (wrapper == Wrapper::gate) {
      options.gate = &files.emplace(
          ContentOptions{.directory = options.directory / "files", .references = [](std::string_view command) {
                           const auto id = ContentId::parse(command);
                           return id ? std::vector{*id} : std::vector<ContentId>();
                         }});
    }
  }

  void use_sessions(SessionLimits limits) {
#if __has_include("runtime/machine/session_machine.hpp")
    options.sessions = limits;
#else  // the writers of golden data compile this file with earlier releases
    outer = std::make_unique<SessionMachine>(database ? static_cast<StateMachine&>(*database) : diary, limits);
    machine = outer.get();
#endif
    has_sessions = true;
  }

  Result<void> open() {
    auto opened = Replica::open(options, *machine);
    if (!opened) return std::unexpected(opened.error());
    replica.emplace(std::move(*opened));
    return {};
  }
  // Throws after an error, which ends the test.
  Applied submit(std::string_view command) {
    auto applied = replica->submit(command, unhurried).get();
    if (!applied) throw std::runtime_error(applied.error().message);
    return std::move(*applied);
  }
  std::string state() { return submit("").reply; }

  ReplicaOptions options;
  int* writes_left = nullptr;
  Diary diary;
  std::unique_ptr<DatabaseStore> database;
  std::unique_ptr<StateMachine> outer;
  std::optional<ContentStore> files;
  StateMachine* machine = &diary;
  bool has_sessions = false;
  std::optional<Replica> replica;  // last: it uses the others
};

template <class T>
testing::AssertionResult succeeds(const Result<T>& result) {
  return result ? testing::AssertionSuccess() : testing::AssertionFailure() << result.error().message;
}

template <class T>
testing::AssertionResult fails(const Result<T>& result, ErrorCode code, std::string_view words = "") {
  if (result) return testing::AssertionFailure() << "it succeeded";
  if (result.error().code == code && result.error().message.contains(words)) return testing::AssertionSuccess();
  return testing::AssertionFailure() << to_string(result.error().code) << ": " << result.error().message;
}

}  // namespace keel::test
