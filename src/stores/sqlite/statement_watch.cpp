#include "stores/sqlite/statement_watch.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "stores/sqlite/sql_words.hpp"

namespace keel {
namespace {

// A CHECK with LIKE counts too if it follows a generated column.
bool defines_stored_like(std::string_view sql) {
  SqlWords words(sql);
  SqlWord word = words.next();
  if (!word.is("CREATE") && !word.is("ALTER")) return false;
  bool is_stored = false;
  for (SqlWord before; word.kind != SqlWord::Kind::none; before = word, word = words.next()) {
    if (word.is("SELECT") || word.is("BEGIN")) break;
    is_stored = is_stored || word.is("INDEX") || (before.is("AS") && word.is("("));
    if (is_stored && word.is("LIKE")) return true;
  }
  return false;
}

bool uses_like(std::string_view sql) {
  SqlWords words(sql);
  SqlWord word = words.next();
  while (word.kind != SqlWord::Kind::none && !word.is("LIKE"))
    word = words.next();
  return word.is("LIKE");
}

bool creates_virtual_table(std::string_view sql) {
  SqlWords words(sql);
  return words.next().is("CREATE") && words.next().is("VIRTUAL");
}

// Excludes the statements that a module runs when it connects, because modules connect at different times on each
// replica.
bool may_use_virtual_table(std::string_view sql) {
  return !SqlWords(sql).next().is("PRAGMA") && !sql.contains("'main'.");
}

// The last name before this keyword, which is read too. Empty if the keyword is missing.
std::string name_before(std::string_view keyword, SqlWords& words) {
  for (SqlWord word = words.next(), before; word.kind != SqlWord::Kind::none; before = word, word = words.next()) {
    if (word.kind == SqlWord::Kind::bare && word.is(keyword) && !before.is("TABLE")) return std::string(before.text);
  }
  return {};
}

// The shadow tables to which this statement gives a name.
std::vector<ShadowTable> new_shadow_tables(std::string_view sql, std::span<const ShadowTable> known) {
  SqlWords words(sql);
  if (creates_virtual_table(sql)) {
    const std::string name = name_before("USING", words);
    return shadow_tables(name, std::string(words.next().text), sql);
  }
  std::vector<ShadowTable> renamed;
  if (!words.next().is("ALTER")) return renamed;
  const std::string old_name = name_before("RENAME", words);
  if (!words.next().is("TO")) return renamed;
  const std::string name(words.next().text);
  for (const ShadowTable& table : known) {
    if (is_same_name(table.owner.c_str(), old_name.c_str()))
      renamed.push_back({name + table.name.substr(table.owner.size()), name, table.can_differ});
  }
  return renamed;
}

bool creates_trigger_or_view(std::string_view sql) {
  SqlWords words(sql);
  if (!words.next().is("CREATE")) return false;
  SqlWord kind = words.next();
  if (kind.is("TEMP") || kind.is("TEMPORARY")) kind = words.next();
  return kind.is("TRIGGER") || kind.is("VIEW");
}

enum class TableUse : std::uint8_t { none, read, write };

// What a statement does with a name after these words, the last of which comes first. SQLite's modules name their
// tables with a quoted schema before them, which gives `none`.
TableUse use_after(const std::array<SqlWord, 4>& before) {
  const std::size_t at = before[0].is(".") && before[1].kind == SqlWord::Kind::bare ? 2 : 0;
  const SqlWord& verb = before.at(at);
  if (verb.is("FROM") || verb.is("JOIN")) return before.at(at + 1).is("DELETE") ? TableUse::write : TableUse::read;
  const bool writes =
      verb.is("INTO") || verb.is("UPDATE") || verb.is("TABLE") || verb.is("EXISTS") || verb.is("ON") ||
      (before.at(at + 1).is("OR") && std::ranges::any_of(std::array{"ROLLBACK", "ABORT", "FAIL", "IGNORE", "REPLACE"},
                                                         [&verb](const char* each) { return verb.is(each); }));
  return writes ? TableUse::write : TableUse::none;
}

}  // namespace

void StatementWatch::scan() {
  const std::vector<SchemaObject> objects = application_objects(db_);
  shadow_tables_ = shadow_tables(objects);
  definitions_.clear();
  for (const SchemaObject& object : objects) {
    if (creates_trigger_or_view(object.sql)) definitions_.push_back(object.sql);
  }
  scanned_tables_ = shadow_tables_.size();
  scanned_definitions_ = definitions_.size();
  schema_stores_like_ = std::ranges::any_of(objects, defines_stored_like, &SchemaObject::sql);
}

void StatementWatch::enter(std::uint32_t level) {
  level_ = level;
  command_stores_like_ = refuses_like_ = may_have_open_blob_ = false;
  refusal_.clear();
  shadow_tables_.resize(scanned_tables_);
  definitions_.resize(scanned_definitions_);
}

void StatementWatch::note(sqlite3_stmt* statement, bool may_define) {
  const char* const sql = sqlite3_sql(statement);
  if (sql == nullptr) return;
  if (may_define && defines_stored_like(sql)) command_stores_like_ = true;
  if (!may_have_open_blob_)
    may_have_open_blob_ =
        shadow_tables_.empty() ? may_define && creates_virtual_table(sql) : may_use_virtual_table(sql);
  if (refuses_like_ && uses_like(sql))
    refusal_ = "case_sensitive_like cannot be set while an index or a generated column uses LIKE: use GLOB instead";
  if (level_ < 2 || !refusal_.empty()) return;
  if (sqlite3_stmt_isexplain(statement) != 0) {
    refusal_ = "the output of EXPLAIN differs between replicas: run it with SqliteStore::reader";
  } else if (!shadow_tables_.empty()) {
    check_tables(sql, shadow_tables_);
  }
  if (may_define) note_definition(sql);
}

void StatementWatch::note_definition(std::string_view sql) {
  if (creates_trigger_or_view(sql)) definitions_.emplace_back(sql);
  const std::vector<ShadowTable> added = new_shadow_tables(sql, shadow_tables_);
  if (added.empty()) return;
  for (const std::string& definition : definitions_)
    check_tables(definition, added);
  shadow_tables_.insert(shadow_tables_.end(), added.begin(), added.end());
}

void StatementWatch::check_tables(std::string_view sql, std::span<const ShadowTable> tables) {
  SqlWords words(sql);
  std::array<SqlWord, 4> before{};
  for (SqlWord word = words.next(), after; word.kind != SqlWord::Kind::none; word = after) {
    after = words.next();
    const SqlWord name{SqlWord::Kind::bare, word.text};
    const auto table = std::ranges::find_if(tables, [&name](const auto& each) { return name.is(each.name); });
    const bool is_table = word.is_name() && table != tables.end() && !after.is(".");
    const TableUse use = is_table ? use_after(before) : TableUse::none;
    if (use == TableUse::write) {
      refusal_ =
          fmt::format("{} belongs to the virtual table {}: change that table instead", table->name, table->owner);
      return;
    }
    if (use == TableUse::read && table->can_differ) {
      refusal_ = fmt::format("{} differs between replicas: read it with SqliteStore::reader", table->name);
      return;
    }
    std::shift_right(before.begin(), before.end(), 1);
    before[0] = word;
  }
}

}  // namespace keel
