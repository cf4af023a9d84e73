#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/try.hpp"
#include "keel/base/error.hpp"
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
template <class T>
bool read_json(const JsonValue& json, T& value);
template <class T>
bool read_json(const JsonValue& json, std::vector<T>& values) {
  const auto* const items = json.as<JsonValue::Array>();
  const auto read = [&](const JsonValue& item) { return read_json(item, values.emplace_back()); };
  return items != nullptr && std::ranges::all_of(*items, read);
}
template <class T>
bool read_json(const JsonValue& json, std::optional<T>& value) {
  return read_json(json, value.emplace());
}
inline bool read_json(const JsonValue& json, Texts& texts) {
  const auto* const object = json.as<JsonValue::Object>();
  const auto read = [&](const JsonField& field) { return read_json(field.value, texts[field.key]); };
  return object != nullptr && std::ranges::all_of(*object, read);
}

// Error: `invalid`, for the first field with an unexpected type.
template <HasFields T>
Result<void> read_fields(const JsonValue::Object& object, T& value) {
  Result<void> read;
  for_each_field(value, [&](std::string_view name, auto& field) {
    const auto found = std::ranges::find(object, name, &JsonField::key);
    if (found != object.end() && read && !read_json(found->value, field))
      read = fail(ErrorCode::invalid, fmt::format("the field '{}' has an unexpected value", name));
  });
  return read;
}

template <class T>
bool read_json(const JsonValue& json, T& value) {
  if constexpr (HasFields<T>) {
    const auto* const object = json.as<JsonValue::Object>();
    return object != nullptr && read_fields(*object, value);
  } else {
    constexpr bool is_number = std::unsigned_integral<T> && !std::same_as<T, bool>;
    const auto* const found = json.as<std::conditional_t<is_number, std::uint64_t, T>>();
    if (found != nullptr) value = static_cast<T>(*found);
    return found != nullptr && value == *found;  // a number may be too large for its field
  }
}

template <HasFields T>
[[nodiscard]] Result<T> parse_fields(std::string_view text) {
  KEEL_ASSIGN(const auto object, parse_object(text));
  T value;
  KEEL_TRY(read_fields(object, value));
  return value;
}

}  // namespace keel
