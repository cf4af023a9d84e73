// Random commands for a SqlRunner. Names and values come from small sets, so that statements often meet, conflict and fail.
#pragma once

#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <string_view>
#include <vector>

namespace keel::test {

class SqlGenerator {
 public:
  explicit SqlGenerator(std::uint64_t seed) : random_(seed) {}

  std::string schema() { return expand("{first};{first};{first};{first};{first};{first}", 1); }
  // Level 1 keeps TEMP objects in the connection, and has no snapshots of some schemas.
  std::string command(std::uint32_t level) { return expand("{command}", level); }

 private:
  // A choice that begins with ^ needs level 2. {=name} repeats what {name} was last.
  std::string expand(std::string_view text, std::uint32_t level) {
    std::string made;
    for (std::size_t open = text.find('{'); open != std::string_view::npos; open = text.find('{')) {
      const std::size_t close = text.find('}');
      const std::string_view name = text.substr(open + 1, close - open - 1);
      made += text.substr(0, open);
      made += name.starts_with('=') ? last_[name.substr(1)] : last_[name] = expand(choose(name, level), level);
      text.remove_prefix(close + 1);
    }
    return made.append(text);
  }
  std::string_view choose(std::string_view name, std::uint32_t level) {
    const std::vector<std::string_view>& choices = grammar().at(name);
    while (true) {
      const std::string_view choice = choices[random_() % choices.size()];
      if (!choice.starts_with('^')) return choice;
      if (level >= 2) return choice.substr(1);
    }
  }

  using Grammar = std::map<std::string_view, std::vector<std::string_view>>;
  static const Grammar& grammar() {
    static const Grammar rules = [] {
      Grammar all = command_rules();
      all.merge(schema_rules());
      all.merge(row_rules());
      return all;
    }();
    return rules;
  }

  static Grammar command_rules() {
    return {
        {"command",
         {"{line}", "{line}", "{line}", "{write}", "{write}", "{line}\n{line}", "!{line}\n!{line}\n{line}",
          "{write}\n{state}", "?{query}\n!{line}", "?{insert} RETURNING a\n!{line}", "{rare}"}},
        {"line",
         {"{write}", "{write}", "{write}", "{write}", "{query}", "{query}", "{state}", "{create}", "{create}",
          "{pragma}", "{other}", "^{virtual}"}},
        {"rare",
         {"{alter}", "{alter}", "{line}\n{line}\nSELECT abs(-9223372036854775808)", "{alter}\nSELECT nothing",
          "SAVEPOINT s\n!{line}\n!{line}\nROLLBACK TO s\n{query}", "^{temp}\n{write}\n{query}",
          "PRAGMA defer_foreign_keys = ON\n{write}\n{write}", "PRAGMA foreign_keys = OFF\n{write}",
          "^!{virtual}\n!{virtual}\n!{line}", "^!{virtual}\n!{pragma}", "^!{virtual}\n!PRAGMA case_sensitive_like = ON",
          ("PRAGMA foreign_keys = OFF\nBEGIN\nCREATE TABLE rebuilt{columns}\nINSERT OR IGNORE INTO rebuilt(id, a, b, "
           "c) "
           "SELECT id, a, b, c FROM {table}\nDROP TABLE {=table}\n"
           "ALTER TABLE rebuilt RENAME TO {=table}\nCOMMIT\nPRAGMA foreign_keys = ON")}},
        {"state",
         {"SELECT last_insert_rowid(), changes()",
          "SELECT total_changes()",
          "SELECT random(), hex(randomblob(3))",
          "SELECT datetime('now', 'localtime'), current_time, julianday()",
          "SELECT 'a' LIKE 'A'",
          "PRAGMA {switch}",
          "SELECT name FROM sqlite_temp_master",
          "SELECT * FROM sqlite_sequence",
          "PRAGMA foreign_keys",
          "PRAGMA defer_foreign_keys",
          "SELECT type, name, rootpage FROM sqlite_schema",
          "SELECT * FROM sqlite_stat1 ORDER BY 1, 2",
          "^PRAGMA table_list",
          "PRAGMA index_list({table})",
          "SELECT * FROM pragma_foreign_key_check",
          "PRAGMA user_version",
          "PRAGMA application_id",
          "SELECT count(*) FROM keel_log",
          "SELECT * FROM keel_state",
          "SELECT count(*) FROM dbstat",
          "SELECT count(*) FROM sqlite_stmt",
          "PRAGMA {local}",
          "SELECT * FROM pragma_{local}",
          "^EXPLAIN {query}"}},
        {"local",
         {"page_count", "freelist_count", "schema_version", "data_version", "database_list", "cache_size",
          "journal_mode", "synchronous", "optimize", "collation_list"}},
        // At level 1, trusted_schema can make replicas differ: see docs/guide/upgrades.md.
        {"switch",
         {"case_sensitive_like", "recursive_triggers", "reverse_unordered_selects", "automatic_index",
          "legacy_alter_table", "count_changes", "ignore_check_constraints", "^trusted_schema",
          "^case_sensitive_like"}},
        {"pragma",
         {"PRAGMA {switch} = ON", "PRAGMA {switch} = OFF", "PRAGMA user_version = {number}",
          "PRAGMA application_id = {number}", "PRAGMA query_only = ON", "PRAGMA defer_foreign_keys = ON",
          "PRAGMA foreign_keys = OFF", "PRAGMA cache_size = {number}", "PRAGMA journal_mode = DELETE",
          "PRAGMA temp_store = FILE", "PRAGMA max_page_count = 1", "PRAGMA wal_checkpoint",
          "PRAGMA writable_schema = ON", "PRAGMA analysis_limit = 2"}},
        {"other",
         {"ANALYZE", "ANALYZE {table}", "ANALYZE {table}", "REINDEX {table}", "VACUUM", "COMMIT", "ROLLBACK",
          "SAVEPOINT s", "RELEASE s", "ROLLBACK TO s", "RELEASE keel_command", "ATTACH '' AS other",
          "SELECT zeroblob(2000000000) || 'x'", "UPDATE sqlite_stat1 SET stat = '{number}000 {number}'",
          "DELETE FROM sqlite_stat1", "UPDATE sqlite_sequence SET seq = {id} WHERE name = '{table}'"}},
        {"temp",
         {"CREATE TEMP TABLE {table}{columns}", "CREATE TABLE temp.scratch AS SELECT * FROM {table}",
          "CREATE TEMP VIEW {view} AS {query}", "CREATE TEMP TRIGGER {trigger} {event} ON {table} BEGIN {action}; END",
          "CREATE VIRTUAL TABLE temp.words USING fts5(x)"}},
    };
  }

  static Grammar schema_rules() {
    return {
        {"table", {"t1", "t2", "t3", "t4"}},
        {"view", {"v1", "v2"}},
        {"index", {"i1", "i2", "i3", "i4", "i5"}},
        {"trigger", {"g1", "g2", "g3", "g4", "g5"}},
        {"column", {"a", "b", "c"}},
        {"first",
         {"CREATE TABLE IF NOT EXISTS {table}{columns}", "CREATE TABLE IF NOT EXISTS {table}{columns}",
          "PRAGMA {switch} = ON",
          "CREATE TABLE IF NOT EXISTS born AS SELECT random() AS luck, datetime('now') AS time"}},
        {"columns",
         {"(id INTEGER PRIMARY KEY, {rest})", "(id INTEGER PRIMARY KEY AUTOINCREMENT, {rest})", "(id UNIQUE, {rest})",
          "(id PRIMARY KEY DEFAULT (random() % 50), {rest}) WITHOUT ROWID",
          "(id INTEGER PRIMARY KEY, g AS (a || 'g'), {rest})"}},
        {"rest", {"a {type} {constraint}, b {type} {constraint}, c {type}"}},
        {"type", {"", "", "INTEGER", "TEXT", "REAL", "BLOB", "TEXT COLLATE NOCASE", "^TEXT COLLATE backwards"}},
        {"constraint",
         {"", "", "", "UNIQUE", "UNIQUE ON CONFLICT {conflict}", "NOT NULL ON CONFLICT {conflict} DEFAULT 0",
          "DEFAULT (lower(hex(randomblob(4))))", "DEFAULT (random())", "DEFAULT CURRENT_TIMESTAMP",
          "DEFAULT (last_insert_rowid() + changes())", "CHECK (a IS NOT 3)", "CHECK (CURRENT_TIMESTAMP < '2000')",
          "^CHECK (twice(a) IS NOT 8)", "REFERENCES {table}(id) ON DELETE {reaction} ON UPDATE {reaction}",
          "REFERENCES {table}(id) DEFERRABLE INITIALLY DEFERRED"}},
        {"conflict", {"ROLLBACK", "ROLLBACK", "ABORT", "FAIL", "IGNORE", "REPLACE"}},
        {"reaction", {"CASCADE", "CASCADE", "SET NULL", "RESTRICT", "NO ACTION"}},
        {"create",
         {"CREATE TABLE {table}{columns}", "CREATE TABLE IF NOT EXISTS {table}{columns}",
          "CREATE INDEX {index} ON {table}({key})", "CREATE UNIQUE INDEX {index} ON {table}({key}) WHERE a > {number}",
          "^CREATE INDEX {index} ON {table}({key}) WHERE {condition}",
          "CREATE VIEW {view} AS SELECT a, b FROM {table} WHERE {condition}",
          "CREATE TRIGGER {trigger} {event} ON {table} BEGIN {action}; END"}},
        {"key",
         {"{column}", "{column} DESC, {column}", "length({column})", "^twice({column})",
          "^{column} COLLATE backwards"}},
        {"event", {"AFTER INSERT", "AFTER INSERT", "BEFORE INSERT", "AFTER UPDATE OF a", "AFTER DELETE"}},
        {"action",
         {"UPDATE {table} SET c = substr(c || '{number}', -8) WHERE id = {number}",
          "UPDATE {table} SET c = c * 2 + {number}",
          ("INSERT INTO {table}(id, b) SELECT {number}, {value} WHERE NOT EXISTS (SELECT 1 FROM {=table} WHERE id = "
           "{=number})"),
          "SELECT RAISE({raise}, 'raised') WHERE (SELECT count(*) FROM {table}) % 3 = 0",
          "DELETE FROM {table} WHERE id = {number}"}},
        {"raise", {"ROLLBACK", "ROLLBACK", "ABORT", "FAIL"}},
        {"alter",
         {"DROP TABLE {table}", "DROP INDEX {index}", "DROP TRIGGER {trigger}", "DROP VIEW {view}",
          "ALTER TABLE {table} RENAME TO {table}", "ALTER TABLE {table} ADD COLUMN d {type} DEFAULT {number}",
          "ALTER TABLE {table} DROP COLUMN d", "ALTER TABLE {table} RENAME d TO rowid", "^DROP TABLE {text}",
          "^DROP TABLE box"}},
        {"text", {"f5", "f5", "f4", "outer5"}},
        {"virtual",
         {"CREATE VIRTUAL TABLE f5 USING fts5(x)", "CREATE VIRTUAL TABLE f4 USING fts4(x)",
          "CREATE VIRTUAL TABLE box USING rtree(id, low, high)",
          "CREATE VIRTUAL TABLE outer5 USING fts5(x, content='')",
          "INSERT INTO {text}(x) VALUES('{word} {word} {word}')",
          "INSERT INTO {text}(rowid, x) VALUES({id}, '{word} {word}')",
          "INSERT INTO {text}(x) SELECT '{word} ' || value FROM {many}", "DELETE FROM {text} WHERE rowid = {number}",
          "UPDATE {text} SET x = '{word}' WHERE rowid = {number}", "INSERT INTO {text}({=text}) VALUES('optimize')",
          "SELECT rowid FROM {text} WHERE x MATCH '{word}' LIMIT 20",
          "SELECT rowid, rank FROM f5('{word}') ORDER BY rank LIMIT 5",
          "INSERT INTO box SELECT NULL, value, value + {number} FROM {many}", "DELETE FROM box WHERE low < {number}",
          "SELECT id FROM box WHERE high > {number} LIMIT 20", "{shadow_use}"}},
        {"shadow_use", {"SELECT * FROM {shadow} LIMIT 5", "DELETE FROM {shadow}", "DROP TABLE main.{shadow}"}},
        {"shadow", {"f5_data", "f5_content", "f5_docsize", "f4_segdir", "f4_content", "box_node", "box_rowid"}},
    };
  }

  static Grammar row_rules() {
    return {
        {"number", {"1", "2", "3", "4", "5", "6", "7"}},
        {"word", {"ant", "Ant", "bee", "cat", "dog"}},
        {"many", {"json_each('[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30]')"}},
        {"id", {"{number}", "{number}", "{number}{number}", "{number}{number}", "NULL", "NULL", "NULL", "{odd_id}"}},
        {"odd_id", {"-1", "0", "'x'", "9223372036854775806", "9223372036854775807"}},
        {"value",
         {"{number}", "{number}", "{number}", "'{word}'", "'{word}'", "NULL", "{number}.5", "-0.0", "x''", "^random()",
          "datetime('now')", "last_insert_rowid()", "changes()", "{large}"}},
        {"large",
         {"printf('%.*c', {number}{number}{number}, '{word}')",
          "printf('%.*c', {number}{number}{number}{number}, '{word}')", "zeroblob({number}000)",
          "^randomblob({number}{number}000)"}},
        {"condition",
         {"{column} = {number}", "{column} > {number}", "{column} LIKE 'a%'", "id = {number}", "a > 0 AND b > 0",
          "{column} IS NOT NULL"}},
        {"or", {"", "", "", "OR {conflict}"}},
        {"insert",
         {"INSERT {or} INTO {table}(id, a, b, c) VALUES({id}, {value}, {value}, {value})",
          "INSERT {or} INTO {table}(c) VALUES({value})",
          "INSERT {or} INTO {table}(a, c) VALUES({value}, {value}), ({value}, {value})"}},
        {"write",
         {"{insert}", "{insert}", "{insert}", "{insert}",
          "INSERT OR IGNORE INTO {table}(a, c) SELECT value, printf('%.*c', value * {number}0, 'x') FROM {many}",
          "UPDATE {or} {table} SET {column} = {value} WHERE id IN (SELECT id FROM {=table} WHERE {condition} LIMIT 5)",
          "UPDATE {or} {table} SET id = {id} WHERE id = {number}", "DELETE FROM {table} WHERE {condition}"}},
        {"query",
         {"SELECT * FROM {table} WHERE {condition} LIMIT 10", "SELECT id FROM {table} WHERE {condition} LIMIT 10",
          "SELECT * FROM {view} LIMIT 10",
          "SELECT x.id, y.id FROM {table} AS x JOIN {table} AS y ON x.{column} = y.{column} LIMIT 10",
          "SELECT {column}, count(*) FROM {table} GROUP BY 1 LIMIT 10"}},
    };
  }

  std::mt19937_64 random_;
  std::map<std::string_view, std::string> last_;
};

}  // namespace keel::test
