#pragma once

#include <concepts>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "keel/base/error.hpp"
#include "keel/base/json.hpp"
#include "server/admin/json_value.hpp"

namespace keel {

// Structs as JSON objects, written and read by one list of their fields:
//
//   template <SameAs<Point> P, class Field>
//   void for_each_field(P& point, Field&& field) { field("x", point.x); field("y", point.y); }
//
// A field is a number, a boolean, a text, a map of texts, another such struct, a vector of these, or an optional one,
// which is left out if it is empty.

template <class T, class U>
concept SameAs = std::same_as<std::remove_const_t<T>, U>;

using Texts = std::map<std::string, std::string>;

struct AnyField {
  void operator()(std::string_view name, const auto& value) const;
};
template <class T>
concept HasFields = requires(const T& value) { for_each_field(value, AnyField()); };

template <HasFields T>
[[nodiscard]] JsonObject object_of(const T& value);

struct JsonFieldWriter {
  JsonObject& object;

  template <class T>
  void operator()(std::string_view name, const T& value) const {
    if constexpr (HasFields<T>) {
      object.add(name, object_of(value));
    } else {
      object.add(name, value);
    }
  }
  void operator()(std::string_view name, const Texts& texts) const {
    JsonObject inner;
    for (const auto& [key, text] : texts)
      inner.add(key, text);
    object.add(name, inner);
  }
  template <HasFields T>
  void operator()(std::string_view name, const std::optional<T>& value) const {
    if (value) object.add(name, object_of(*value));
  }
  template <HasFields T>
  void operator()(std::string_view name, const std::vector<T>& values) const {
    std::vector<JsonObject> objects;
    objects.reserve(values.size());
    for (const T& value : values)
      objects.push_back(object_of(value));
    object.add(name, objects);
  }
};

template <HasFields T>
JsonObject object_of(const T& value) {
  JsonObject object;
  for_each_field(value, JsonFieldWriter{object});
  return object;
}

// Each `read_json` returns whether `json` has the type of its output argument.
inline bool read_json(const JsonValue& json, bool& value) {
  if (json.is_bool()) value = json.get_bool();
  return json.is_bool();
}
template <std::unsigned_integral T>
bool read_json(const JsonValue& json, T& value) {
  if (!json.is_unsigned() || json.get_unsigned() > std::numeric_limits<T>::max()) return false;
  value = static_cast<T>(json.get_unsigned());
  return true;
}
inline bool read_json(const JsonValue& json, std::string& value) {
  if (json.is_string()) value = json.get_string();
  return json.is_string();
}
inline bool read_json(const JsonValue& json, Texts& texts) {
  if (!json.is_object()) return false;
  for (const JsonField& field : json.get_object()) {
    if (!read_json(field.value(), texts[field.key()])) return false;
  }
  return true;
}
template <HasFields T>
bool read_json(const JsonValue& json, T& value);
template <class T>
bool read_json(const JsonValue& json, std::vector<T>& values) {
  if (!json.is_array()) return false;
  for (const JsonValue& item : json.get_array()) {
    if (!read_json(item, values.emplace_back())) return false;
  }
  return true;
}
template <class T>
bool read_json(const JsonValue& json, std::optional<T>& value) {
  return read_json(json, value.emplace());
}

struct JsonFieldReader {
  const JsonValue::Object& object;
  std::string& wrong;  // the name of the first field with an unexpected type

  template <class T>
  void operator()(std::string_view name, T& value) const {
    const JsonValue* const found = find_field(object, name);
    if (found != nullptr && wrong.empty() && !read_json(*found, value)) wrong = name;
  }
};

template <HasFields T>
bool read_json(const JsonValue& json, T& value) {
  std::string wrong;
  if (json.is_object()) for_each_field(value, JsonFieldReader{json.get_object(), wrong});
  return json.is_object() && wrong.empty();
}

// Whether a JSON text can hold these bytes unchanged.
[[nodiscard]] bool is_json_text(std::string_view bytes);

// Errors are `invalid`.
[[nodiscard]] Result<JsonValue::Object> parse_object(std::string_view text);

template <HasFields T>
[[nodiscard]] Result<T> parse_fields(std::string_view text) {
  const auto object = parse_object(text);
  if (!object) return std::unexpected(object.error());
  T value;
  std::string wrong;
  for_each_field(value, JsonFieldReader{*object, wrong});
  if (!wrong.empty()) return fail(ErrorCode::invalid, fmt::format("the field '{}' has an unexpected value", wrong));
  return value;
}

}  // namespace keel
