#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "stores/sqlite/connection.hpp"

namespace keel {

// The rowids that a command has inserted into the tables that a RowidWatch knows.
struct InsertedRowids {
  std::size_t tables = 0;  // the number of watched tables at the start; hashes are comparable only if this is equal
  std::uint64_t hash = 0;

  bool operator==(const InsertedRowids&) const = default;
};

// Once a table has the largest possible rowid, SQLite picks further ones at random, with a generator that cannot be
// seeded. Nothing shows whether a rowid was picked or given. So a command that inserts into such a table runs twice,
// and is refused if the rowids differ.
class RowidWatch {
 public:
  explicit RowidWatch(Connection& db) : db_(db) {}
  // Call once, when the connection is open.
  void install();
  // Finds the tables that have the largest possible rowid. No table is ever forgotten, because watching too many costs
  // only time.
  void scan();
  [[nodiscard]] bool knows_any() const { return !tables_.empty(); }

  void enter();
  // The rowids that were inserted into watched tables since `enter`; empty if there were none.
  [[nodiscard]] std::optional<InsertedRowids> inserted() const;

 private:
  void note(int action, const char* table, std::int64_t rowid);

  Connection& db_;
  std::set<std::string, std::less<>> tables_;
  std::size_t tables_at_start_ = 0;
  std::optional<std::uint64_t> inserted_;
};

}  // namespace keel
