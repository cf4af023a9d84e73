#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "keel/base/error.hpp"

namespace keel {

struct JsonField;

// A parsed JSON value. A negative integer counts as a double.
struct JsonValue {
  using Array = std::vector<JsonValue>;
  using Object = std::vector<JsonField>;  // no two have the same key

  // Null if the value has another type.
  template <class T>
  [[nodiscard]] const T* as() const {
    return std::get_if<T>(&content);
  }

  std::variant<std::monostate, bool, std::uint64_t, double, std::string, Array, Object> content;
};

struct JsonField {
  std::string key;
  JsonValue value;
};

// Error: `invalid` if the text is malformed, is not an object, or is nested more than 32 deep.
[[nodiscard]] Result<JsonValue::Object> parse_object(std::string_view text);
// Null if there is no such field, or it is not a text.
[[nodiscard]] const std::string* find_text(const JsonValue::Object& object, std::string_view key);
// Whether a JSON text can hold these bytes unchanged.
[[nodiscard]] bool is_json_text(std::string_view bytes);

}  // namespace keel
