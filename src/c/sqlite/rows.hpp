#pragma once

#include <cstddef>
#include <deque>
#include <span>
#include <string>
#include <vector>

#include "keel/keel.h"

struct sqlite3;
struct sqlite3_stmt;

namespace keel::c {

// A keel_rows with all that it points to.
class Rows : public keel_rows {
 public:
  // Runs the statements, as keel_sql does. Throws a Refusal.
  Rows(sqlite3* database, const char* statements, std::span<const keel_value> parameters);
  Rows(const Rows&) = delete;
  Rows& operator=(const Rows&) = delete;

 private:
  // Throws a Refusal unless `code` is SQLITE_OK.
  void check(int code) const;
  void bind(sqlite3_stmt* statement, int position, const keel_value& value) const;
  void run(sqlite3_stmt* statement);
  [[nodiscard]] keel_value value_at(sqlite3_stmt* statement, int column);
  [[nodiscard]] const char* keep(const void* data, std::size_t size);

  sqlite3* const database_;
  std::deque<std::string> texts_;
  std::vector<const char*> columns_;
  std::vector<keel_value> values_;
  std::size_t text_bytes_ = 0;
};

}  // namespace keel::c
