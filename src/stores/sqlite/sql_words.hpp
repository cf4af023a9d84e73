#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace keel {

// A token of SQL.
struct SqlWord {
  enum class Kind : std::uint8_t { none, bare, quoted, other };
  Kind kind = Kind::none;
  std::string_view text = {};  // a quoted name has no quotes here; a string has only its opening quote

  // Whether the token is this keyword or punctuation mark, ignoring case.
  [[nodiscard]] bool is(std::string_view word) const;
  [[nodiscard]] bool is_name() const { return kind == Kind::bare || kind == Kind::quoted; }
};

// Splits SQL into tokens, without spaces and comments. It takes any bytes.
class SqlWords {
 public:
  explicit SqlWords(std::string_view sql) : rest_(sql) {}
  // Returns a token of kind `none` at the end of the SQL.
  [[nodiscard]] SqlWord next();

 private:
  std::string_view take(std::size_t size);
  void skip_through(std::string_view end);
  std::string_view take_quoted(char end);

  std::string_view rest_;
};

}  // namespace keel
