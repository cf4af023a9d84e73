#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "stores/sqlite/catalog.hpp"
#include "stores/sqlite/connection.hpp"

namespace keel {

// A token of SQL.
struct SqlToken {
  enum class Kind : std::uint8_t { none, bare, quoted, other };
  Kind kind = Kind::none;
  std::string_view text = {};  // a quoted name has no quotes here; a string has only its opening quote

  // Whether the token is this keyword or punctuation mark, ignoring case.
  [[nodiscard]] bool is(std::string_view word) const;
  [[nodiscard]] bool is_name() const { return kind == Kind::bare || kind == Kind::quoted; }
};

// Splits SQL into tokens, without spaces and comments. It takes any bytes.
class SqlTokenizer {
 public:
  explicit SqlTokenizer(std::string_view sql) : rest_(sql) {}
  // Returns a token of kind `none` at the end of the SQL.
  [[nodiscard]] SqlToken next();

 private:
  std::string_view take(std::size_t size);
  void skip_through(std::string_view end);
  std::string_view take_quoted(char end);

  std::string_view rest_;
};

// Reads each statement that a command has run, for what SQLite's authorizer cannot tell: it does not see EXPLAIN, and a
// module's own statements look to it like those of the command.
class StatementWatch {
 public:
  explicit StatementWatch(Connection& db) : db_(db) {}
  // Call whenever the schema may have changed.
  void scan();

  void enter(std::uint32_t level);
  // `may_define`: the command has compiled a change of the schema.
  void note(sqlite3_stmt* statement, bool may_define);
  // Why the command must be undone. Empty if it need not.
  [[nodiscard]] const std::string& refusal() const { return refusal_; }
  // Whether an index or a generated column uses LIKE: one that `scan` has found, or one that the command has defined
  // since.
  [[nodiscard]] bool stores_like() const { return schema_stores_like_ || command_stores_like_; }
  // Sets whether LIKE is refused for the rest of a command that has asked for a case-sensitive LIKE and cannot have it.
  void refuse_like(bool refuses) { refuses_like_ = refuses; }

  // Whether FTS or an R-tree may have a blob open. Whether it has one depends on its caches, and so on the replica.
  [[nodiscard]] bool may_have_open_blob() const { return may_have_open_blob_; }

 private:
  void note_definition(std::string_view sql);
  void check_tables(std::string_view sql, std::span<const ShadowTable> tables);

  Connection& db_;
  // `shadow_tables_` and `definitions_` have what `scan` has found, followed by what the command has defined.
  std::vector<ShadowTable> shadow_tables_;
  std::vector<std::string> definitions_;  // of triggers and views, which may name a table before it exists
  std::size_t scanned_tables_ = 0;
  std::size_t scanned_definitions_ = 0;
  bool schema_stores_like_ = false;
  bool command_stores_like_ = false;
  bool refuses_like_ = false;
  bool may_have_open_blob_ = false;
  std::uint32_t level_ = 1;
  std::string refusal_;
};

}  // namespace keel
