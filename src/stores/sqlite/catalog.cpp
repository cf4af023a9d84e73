#include "stores/sqlite/catalog.hpp"

#include <set>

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

// SQLite's modules are recognized by the names of their shadow tables. With the option `content`, the rows are in a
// table of the application.
std::vector<ShadowTable> shadow_tables(const std::vector<SchemaObject>& objects) {
  std::set<std::string> stored;
  for (const SchemaObject& object : objects) {
    if (object.is_stored_table()) stored.insert(object.name);
  }
  std::vector<ShadowTable> found;
  for (const SchemaObject& object : objects) {
    if (!object.is_virtual_table()) continue;
    const auto has = [&](const char* suffix) { return stored.contains(object.name + suffix); };
    const auto add = [&](std::initializer_list<const char*> suffixes, bool can_differ) {
      for (const char* const suffix : suffixes) {
        if (has(suffix)) found.push_back({object.name + suffix, object.name, can_differ});
      }
    };
    const bool is_fts5 = has("_data") && has("_idx") && has("_config");
    const bool is_fts4 = has("_segments") && has("_segdir");
    if (is_fts5) add({"_data", "_idx", "_config"}, true);
    if (is_fts4) add({"_segments", "_segdir", "_stat"}, true);
    if (has("_node") && has("_parent") && has("_rowid")) add({"_node", "_parent", "_rowid"}, true);
    if (!is_fts5 && !is_fts4) continue;
    add({"_docsize"}, false);
    if (sqlite3_strlike("%content%=%", object.sql.c_str(), 0) != 0) add({"_content"}, false);
  }
  return found;
}

std::vector<ShadowTable> shadow_tables(const std::string& name, const std::string& module, std::string_view sql) {
  std::vector<SchemaObject> objects{{0, "table", name, name, 0, std::string(sql)}};
  const auto add = [&](std::initializer_list<const char*> suffixes) {
    for (const char* const suffix : suffixes)
      objects.push_back({0, "table", name + suffix, name + suffix, 1, {}});
  };
  const auto is = [&module](const char* other) { return is_same_name(module.c_str(), other); };
  if (is("fts5")) add({"_data", "_idx", "_config", "_docsize", "_content"});
  if (is("fts3") || is("fts4")) add({"_segments", "_segdir", "_stat", "_docsize", "_content"});
  if (is("rtree") || is("rtree_i32") || is("geopoly")) add({"_node", "_parent", "_rowid"});
  return shadow_tables(objects);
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
