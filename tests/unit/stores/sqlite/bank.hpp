// A bank on a SqliteStore.
#pragma once

#include <sqlite3.h>

#include <cstdio>
#include <string>

#include <gtest/gtest.h>

#include "keel/sqlite/sqlite_store.hpp"
#include "store_life.hpp"

namespace keel::test {

inline constexpr const char* bank_schema =
    "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER NOT NULL CHECK(balance >= 0)) STRICT;"
    "CREATE TABLE history(position INTEGER, at TEXT DEFAULT CURRENT_TIMESTAMP);"
    "INSERT INTO account VALUES(1, 100), (2, 100), (3, 100);";

// "FROM TO AMOUNT" moves money. Everything else is SQL.
inline Result<Reply> run_in_bank(sqlite3* db, const Command& command) {
  const std::string text(command.text());
  int from = 0;
  int to = 0;
  int amount = 0;
  std::string sql = text;
  if (std::sscanf(text.c_str(), "%d %d %d", &from, &to, &amount) == 3) {
    const std::string value = std::to_string(amount);
    sql = "UPDATE account SET balance = balance + " + value + " WHERE id = " + std::to_string(to) +
          "; UPDATE account SET balance = balance - " + value + " WHERE id = " + std::to_string(from) +
          "; INSERT INTO history(position) VALUES(" + std::to_string(command.index.value()) + ")";
  }
  if (sqlite3_exec(db, sql.c_str(), nullptr, nullptr, nullptr) != SQLITE_OK)
    return fail(ErrorCode::failed, sqlite3_errmsg(db));
  return "done";
}

// All rows of a query, as text: "1|100 2|100".
inline std::string query(sqlite3* db, const std::string& sql) {
  std::string found;
  const auto add = [](void* into, int count, char** values, char**) {
    auto& text = *static_cast<std::string*>(into);
    for (int i = 0; i < count; ++i)
      text += (i > 0 ? "|" : text.empty() ? "" : " ") + std::string(values[i] == nullptr ? "null" : values[i]);
    return 0;
  };
  EXPECT_EQ(sqlite3_exec(db, sql.c_str(), add, &found, nullptr), SQLITE_OK) << sqlite3_errmsg(db);
  return found;
}

// One run of the store, from `open` to its end.
struct BankLife : StoreLife<SqliteStore> {
  explicit BankLife(const std::filesystem::path& file, SqliteCommand execute = run_in_bank)
      : StoreLife(SqliteOptions{.file = file, .schema = bank_schema, .execute = std::move(execute)}) {}
};

}  // namespace keel::test
