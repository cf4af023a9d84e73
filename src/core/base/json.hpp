#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

namespace keel {

// A JSON string, quotes and all. Invalid UTF-8 becomes U+FFFD. `<` is escaped, so that the string can be part of an
// HTML page.
[[nodiscard]] std::string json_string(std::string_view text);

// Writes a JSON object on one line, field by field, in the order of the calls. Each name must be added only once.
//
//   JsonObject().add("id", 3).add("peers", std::vector{1, 2}).text()      {"id":3,"peers":[1,2]}
//
// A value is a text, a number, a boolean, a JsonObject, or a range of values. An empty optional adds nothing; a number
// that is not finite becomes null.
class JsonObject {
 public:
  template <class T>
  JsonObject& add(std::string_view name, const T& value) {
    if (text_.size() > 1) text_ += ',';
    put_text(name);
    text_ += ':';
    put(value);
    return *this;
  }
  template <class T>
  JsonObject& add(std::string_view name, const std::optional<T>& value) {
    return value ? add(name, *value) : *this;
  }
  [[nodiscard]] std::string text() const { return text_ + '}'; }

 private:
  template <class T>
  void put(const T& value) {
    if constexpr (std::is_convertible_v<const T&, std::string_view>) {
      put_text(value);
    } else if constexpr (std::is_same_v<T, bool>) {
      text_ += value ? "true" : "false";
    } else if constexpr (std::is_integral_v<T>) {
      text_ += std::to_string(value);
    } else if constexpr (std::is_floating_point_v<T>) {
      put_number(value);
    } else if constexpr (std::is_same_v<T, JsonObject>) {
      text_ += value.text();
    } else {
      text_ += '[';
      for (const auto& item : value) {
        if (text_.back() != '[') text_ += ',';
        put(item);
      }
      text_ += ']';
    }
  }
  void put_text(std::string_view text);
  void put_number(double number);

  std::string text_ = "{";
};

}  // namespace keel
