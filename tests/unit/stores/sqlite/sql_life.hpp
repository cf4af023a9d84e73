// A SqliteStore whose commands are SQL, and whose replies are the rows.
#pragma once

#include <sqlite3.h>

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "keel/sqlite/sqlite_store.hpp"
#include "store_life.hpp"

namespace keel::test {

// The function twice(x), and the collation `backwards`.
inline Result<void> add_extensions(sqlite3* db) {
  const auto twice = [](sqlite3_context* call, int, sqlite3_value** values) {
    sqlite3_result_int64(call, 2 * (sqlite3_value_int64(values[0]) % 1'000'000));
  };
  const auto backwards = [](void*, int size, const void* text, int other_size, const void* other) {
    return std::string_view(static_cast<const char*>(other), other_size)
        .compare({static_cast<const char*>(text), static_cast<std::size_t>(size)});
  };
  sqlite3_create_function(db, "twice", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, nullptr, twice,
                          nullptr, nullptr);
  sqlite3_create_collation(db, "backwards", SQLITE_UTF8, nullptr, backwards);
  return {};
}

// The values of a row: "1|x|null". Long ones are replaced by their size and hash.
inline std::string row_text(sqlite3_stmt* row) {
  std::string text;
  for (int column = 0; column < sqlite3_column_count(row); ++column) {
    const int type = sqlite3_column_type(row, column);
    const auto* const bytes = static_cast<const char*>(sqlite3_column_blob(row, column));
    const std::string_view value(bytes == nullptr ? "" : bytes,
                                 bytes == nullptr ? 0 : sqlite3_column_bytes(row, column));
    text += column == 0 ? "" : "|";
    if (type == SQLITE_BLOB || value.size() > 500) {
      text += fmt::format("<{}:{:x}>", value.size(), std::hash<std::string_view>()(value));
    } else {
      text += type == SQLITE_NULL ? "null" : value;
    }
  }
  return text;
}

// Runs statements, one in each line, and keeps them compiled. The reply has all rows. A line may begin with a mark:
//   !   an error is added to the reply, and the command goes on
//   ?   the statement is left running after its first row
class SqlRunner {
 public:
  Result<Reply> operator()(sqlite3* db, const Command& command) { return run(db, command.text()); }

  Result<Reply> run(sqlite3* db, std::string_view lines) {
    Reply reply;
    while (!lines.empty()) {
      std::string_view line = lines.substr(0, lines.find('\n'));
      lines.remove_prefix(std::min(lines.size(), line.size() + 1));
      const char mark = line.starts_with('!') || line.starts_with('?') ? line.front() : ' ';
      line.remove_prefix(mark == ' ' ? 0 : 1);
      if (run_line(db, std::string(line), mark == '?', reply)) continue;
      if (mark != '!') return fail(ErrorCode::failed, sqlite3_errmsg(db));
      reply += fmt::format("[{}]", sqlite3_errmsg(db));
    }
    return reply;
  }

 private:
  bool run_line(sqlite3* db, const std::string& sql, bool stops_early, Reply& reply) {
    std::shared_ptr<sqlite3_stmt>& kept = kept_[sql];
    if (kept == nullptr) {
      sqlite3_stmt* made = nullptr;
      if (sqlite3_prepare_v2(db, sql.c_str(), -1, &made, nullptr) != SQLITE_OK) return false;
      if (made == nullptr) return true;
      kept.reset(made, sqlite3_finalize);
    }
    sqlite3_reset(kept.get());
    int code = SQLITE_OK;
    while ((code = sqlite3_step(kept.get())) == SQLITE_ROW) {
      reply += (reply.empty() ? "" : " ") + row_text(kept.get());
      if (stops_early) return true;
    }
    return code == SQLITE_DONE;
  }

  std::map<std::string, std::shared_ptr<sqlite3_stmt>> kept_;
};

// Another program's connection to a database.
class Outsider {
 public:
  explicit Outsider(const std::filesystem::path& file) {
    sqlite3* db = nullptr;
    EXPECT_EQ(sqlite3_open(file.c_str(), &db), SQLITE_OK);
    db_.reset(db, sqlite3_close_v2);
    EXPECT_TRUE(add_extensions(db));
  }
  std::string run(std::string_view lines) {
    const auto reply = runner_.run(db_.get(), lines);
    return reply ? *reply : "error: " + reply.error().message;
  }

 private:
  std::shared_ptr<sqlite3> db_;
  SqlRunner runner_;
};

// One run of the store, which applies commands without a log.
struct SqlLife : StoreLife<SqliteStore> {
  explicit SqlLife(SqliteOptions options) : StoreLife(std::move(options)) {
    if (found) applied = store.applied();
  }

  // In one batch. Each command is a second later than the one before. After an error, that is the only reply.
  Replies run_all(std::span<const std::string> texts) {
    commands.clear();
    Index index = applied;
    for (const std::string& text : texts) {
      ++index;
      commands.push_back({.index = index,
                          .term = Term(1),
                          .kind = EntryKind::command,
                          .bytes = std::as_bytes(std::span(text)),
                          .envelope = {.wall_time = WallTime(std::chrono::seconds(index.value()))},
                          .context = nullptr,
                          .version = 1,
                          .format_level = level});
    }
    DurableMachine::Finish finish;
    if (stores_values) finish = [](Replies&) { return DurableMachine::Values{{"name", "value"}}; };
    auto done =
        await<Replies>([&](auto then) { store.apply_with(commands, index, std::move(finish), std::move(then)); });
    if (!done) error = done.error();
    if (!done) return {"stopped: " + error->message};
    applied = index;
    return std::move(*done);
  }
  std::string sql(const std::string& text) { return run_all({&text, 1}).front(); }

  Result<StateDigest> digest() {
    return await<StateDigest>([this](auto then) { store.compute_digest(std::move(then)); });
  }
  std::unique_ptr<SnapshotSource> begin_snapshot() {
    store.use_format_level(level);
    return store.snapshot().value();
  }
  Result<SnapshotBytes> read_piece(SnapshotSource& source) {
    return await<SnapshotBytes>([&source](auto then) { source.read(100'000, std::move(then)); });
  }
  Result<SnapshotBytes> read_all(SnapshotSource& source) {
    SnapshotBytes all;
    for (auto piece = read_piece(source); !piece || !piece->empty(); piece = read_piece(source)) {
      if (!piece) return piece;
      all.insert(all.end(), piece->begin(), piece->end());
    }
    return all;
  }
  Result<SnapshotBytes> save() { return read_all(*begin_snapshot()); }
  Result<void> load(std::unique_ptr<SnapshotSource> source, Index index) {
    applied = index;
    return await<void>([&](auto then) { store.restore(std::move(source), index, std::move(then)); });
  }
  Result<void> load(SnapshotBytes bytes, Index index) {
    return load(std::make_unique<ByteSource>(std::move(bytes), 50'000), index);
  }

  template <class T, class Begin>
  Result<T> await(Begin begin) {
    std::optional<Result<T>> result;
    begin([&result](Result<T> found) { result.emplace(std::move(found)); });
    EXPECT_TRUE(executor.run_until([&result] { return result.has_value(); }));
    return std::move(result).value();
  }

  std::uint32_t level = newest_format;
  bool stores_values = false;  // as for sessions: then a batch cannot be split
};

}  // namespace keel::test
