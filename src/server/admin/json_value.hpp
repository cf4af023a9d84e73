#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace keel {

class JsonField;

// A parsed JSON value. Each `get_` function requires that the matching `is_` function returns true.
class JsonValue {
 public:
  using Array = std::vector<JsonValue>;
  using Object = std::vector<JsonField>;  // no two have the same key

  // Empty if the text is malformed, or nested more than 32 deep.
  [[nodiscard]] static std::optional<JsonValue> parse(std::string_view text);

  [[nodiscard]] bool is_bool() const { return std::holds_alternative<bool>(value_); }
  [[nodiscard]] bool is_unsigned() const { return std::holds_alternative<std::uint64_t>(value_); }
  // A negative integer counts as a double too.
  [[nodiscard]] bool is_double() const { return std::holds_alternative<double>(value_); }
  [[nodiscard]] bool is_string() const { return std::holds_alternative<std::string>(value_); }
  [[nodiscard]] bool is_array() const { return std::holds_alternative<Array>(value_); }
  [[nodiscard]] bool is_object() const { return std::holds_alternative<Object>(value_); }

  [[nodiscard]] bool get_bool() const { return std::get<bool>(value_); }
  [[nodiscard]] std::uint64_t get_unsigned() const { return std::get<std::uint64_t>(value_); }
  [[nodiscard]] double get_double() const { return std::get<double>(value_); }
  [[nodiscard]] const std::string& get_string() const { return std::get<std::string>(value_); }
  [[nodiscard]] const Array& get_array() const { return std::get<Array>(value_); }
  [[nodiscard]] const Object& get_object() const { return std::get<Object>(value_); }

 private:
  template <class Parsed>
  [[nodiscard]] static JsonValue copy_of(const Parsed& parsed);

  std::variant<std::monostate, bool, std::uint64_t, double, std::string, Array, Object> value_;
};

class JsonField {
 public:
  JsonField(std::string key, JsonValue value) : key_(std::move(key)), value_(std::move(value)) {}
  [[nodiscard]] const std::string& key() const { return key_; }
  [[nodiscard]] const JsonValue& value() const { return value_; }

 private:
  std::string key_;
  JsonValue value_;
};

// Null if there is no such field.
[[nodiscard]] const JsonValue* find_field(const JsonValue::Object& object, std::string_view key);

}  // namespace keel
