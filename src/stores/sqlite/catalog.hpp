#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "stores/sqlite/connection.hpp"

// What the schema of a database consists of.
namespace keel {

inline constexpr const char* keel_tables_sql =
    "CREATE TABLE keel_log(position INTEGER PRIMARY KEY, frame BLOB NOT NULL) STRICT;"
    "CREATE TABLE keel_state(name TEXT PRIMARY KEY, value BLOB NOT NULL) STRICT, WITHOUT ROWID;";

// A row of sqlite_schema.
struct SchemaObject {
  std::uint64_t rowid = 0;
  std::string type;
  std::string name;
  std::string table;
  std::uint32_t root_page = 0;  // 0 for views, triggers and virtual tables
  std::string sql;              // empty for the index of a constraint

  [[nodiscard]] bool is_stored_table() const { return type == "table" && root_page != 0; }
  [[nodiscard]] bool is_virtual_table() const { return type == "table" && root_page == 0; }
};

// All objects but Keel's, in the order of their creation. That order decides in which order triggers fire.
[[nodiscard]] std::vector<SchemaObject> application_objects(Connection& db);

// A table in which FTS or an R-tree keeps its data.
struct ShadowTable {
  std::string name;
  std::string owner;        // the virtual table
  bool can_differ = false;  // correct replicas can differ here: the table has a layout, not the application's rows
};
[[nodiscard]] std::vector<ShadowTable> shadow_tables(const std::vector<SchemaObject>& objects);
// The shadow tables that a virtual table with this definition would have.
[[nodiscard]] std::vector<ShadowTable> shadow_tables(const std::string& name, const std::string& module,
                                                     std::string_view sql);

// How to select all that a table stores.
struct TableColumns {
  std::string rowid;               // a name of the rowid that no column hides; empty if there is none
  std::vector<std::string> names;  // without generated columns
  bool has_generated = false;
};
[[nodiscard]] TableColumns columns_of(Connection& db, const std::string& table);

[[nodiscard]] std::string quoted_name(std::string_view name);
// SQL compares names without case. Null is no name.
[[nodiscard]] bool is_same_name(const char* name, const char* other);
[[nodiscard]] bool name_starts_with(const char* name, std::string_view prefix);
[[nodiscard]] bool is_keel_table(const char* name);

}  // namespace keel
