#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace keel::sim {

// One line of a trace: a JSON object whose values are strings, numbers and booleans. The simulator builds without
// Boost, so it has its own parser.
class TraceLine {
 public:
  using Value = std::variant<std::string, std::int64_t, std::uint64_t, double, bool>;

  // Nothing if `json` is not one object. Fields with null, an array or an object are left out.
  [[nodiscard]] static std::optional<TraceLine> parse(std::string_view json);

  [[nodiscard]] std::string_view text(std::string_view name) const;  // empty if there is no such text
  [[nodiscard]] std::int64_t number(std::string_view name) const;    // 0 if there is no such whole number
  // Replaces a field, or adds it at the end.
  TraceLine& set(std::string_view name, Value value);
  [[nodiscard]] std::string json() const;

  static constexpr std::size_t max_fields = 256;

 private:
  using Field = std::pair<std::string, Value>;
  template <class T>
  [[nodiscard]] const T* find(std::string_view name) const;

  std::vector<Field> fields_;
};

}  // namespace keel::sim
