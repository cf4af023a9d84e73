#include "sqlite/catalog.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {

std::vector<SchemaObject> application_objects(Connection& db) {
  std::vector<SchemaObject> objects;
  Statement rows(db, "SELECT rowid, type, name, tbl_name, rootpage, sql FROM main.sqlite_schema ORDER BY rowid");
  rows.with();
  while (rows.next()) {
    if (is_keel_table(rows.text(3).c_str())) continue;
    objects.push_back({rows.number(0), rows.text(1), rows.text(2), rows.text(3),
                       static_cast<std::uint32_t>(rows.number(4)), rows.text(5)});
  }
  return objects;
}

TableColumns columns_of(Connection& db, const std::string& table) {
  TableColumns columns;
  std::vector<std::string> rowid_names{"_rowid_", "rowid", "oid"};
  Statement rows(db, fmt::format("PRAGMA main.table_xinfo({})", quoted_name(table)));
  rows.with();
  while (rows.next()) {
    const std::string name = rows.text(1);
    std::erase_if(rowid_names, [&name](const std::string& each) { return is_same_name(each.c_str(), name.c_str()); });
    const bool is_generated = rows.number(6) != 0;
    columns.has_generated = columns.has_generated || is_generated;
    if (!is_generated) columns.names.push_back(name);
  }
  // Only a table WITHOUT ROWID is also an index.
  Statement key(db, fmt::format("PRAGMA main.index_info({})", quoted_name(table)));
  if (!key.with().next() && !rowid_names.empty()) columns.rowid = rowid_names.front();
  return columns;
}

std::string quoted_name(std::string_view name) {
  std::string text = "\"";
  for (const char c : name)
    text.append(c == '"' ? 2 : 1, c);
  return text + "\"";
}

bool is_same_name(const char* name, const char* other) { return name != nullptr && sqlite3_stricmp(name, other) == 0; }

bool name_starts_with(const char* name, std::string_view prefix) {
  return name != nullptr && sqlite3_strnicmp(name, prefix.data(), static_cast<int>(prefix.size())) == 0;
}

bool is_keel_table(const char* name) { return is_same_name(name, "keel_log") || is_same_name(name, "keel_state"); }

}  // namespace keel
