#include "server/admin/command_body.hpp"

#include <cmath>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "server/admin/json_value.hpp"

namespace keel {
namespace {

// Many writers of JSON have only floating point, and give 5000.0 or 5e3.
std::optional<std::uint64_t> whole_number_in(const JsonValue& json) {
  constexpr double largest_exact = 9e15;
  if (const auto* const number = json.as<std::uint64_t>()) return *number;
  const auto* const value = json.as<double>();
  if (value == nullptr || *value < 0 || *value > largest_exact || *value != std::floor(*value)) return std::nullopt;
  return static_cast<std::uint64_t>(*value);
}

}  // namespace

Result<void> CommandBody::parse(std::string_view text, std::initializer_list<std::string_view> known) {
  const std::string json = decode_text(text);
  if (typed::trimmed(json).empty()) return {};
  const auto malformed = [] {
    return fail(ErrorCode::invalid,
                "the body must be a JSON object with texts, booleans and whole numbers, such as {\"to\": 3}");
  };
  const auto object = parse_object(json);
  if (!object) return malformed();
  for (const auto& [key, value] : *object) {
    const std::span names(known);
    const auto position = typed::find_name(key, names);
    if (!position) {
      return fail(ErrorCode::invalid, fmt::format("unknown field '{}': expected {}{}", excerpt(key),
                                                  fmt::join(known, ", "), typed::suggestion(key, names)));
    }
    const std::string_view name = names[*position];
    if (has(name)) return fail(ErrorCode::invalid, fmt::format("duplicate field '{}'", name));
    if (const auto whole = whole_number_in(value)) {
      fields_.emplace(name, Field{std::to_string(*whole)});
    } else if (const auto* const word = value.as<std::string>()) {
      fields_.emplace(name, Field{*word, true});
    } else if (const auto* const is_set = value.as<bool>()) {
      fields_.emplace(name, Field{*is_set ? "true" : "false"});
    } else {
      return malformed();
    }
  }
  return {};
}

std::string_view CommandBody::required(std::string_view name) {
  if (!has(name)) refuse(fmt::format("'{}' is required", name));
  return name;
}

template <class T, class Read>
T CommandBody::read_field(std::string_view name, std::string_view expected, Read read) {
  const auto field = fields_.find(name);
  const std::optional<T> value = field == fields_.end() ? T() : read(field->second);
  if (!value) refuse(fmt::format("'{}' must be {}", name, expected));
  return value.value_or(T());
}

NodeId CommandBody::node(std::string_view name) {
  return read_field<NodeId>(name, "a node's id: a positive integer", [](const Field& field) {
    const NodeId id(units::parse_number(field.written).value_or(0));
    return id == nobody ? std::nullopt : std::optional(id);
  });
}

std::uint64_t CommandBody::number(std::string_view name) {
  return read_field<std::uint64_t>(name, "a whole number",
                                   [](const Field& field) { return units::parse_number(field.written); });
}

std::string CommandBody::text(std::string_view name) {
  return read_field<std::string>(
      name, "a text", [](const Field& field) { return field.is_text ? std::optional(field.written) : std::nullopt; });
}

bool CommandBody::flag(std::string_view name) {
  return read_field<bool>(name, "true or false",
                          [](const Field& field) { return typed::parse_boolean(field.written); });
}

Duration CommandBody::timeout(Duration usual) {
  constexpr std::uint64_t longest_ms = 86'400'000;
  return has("timeout_ms") ? std::chrono::milliseconds(std::min(number("timeout_ms"), longest_ms)) : usual;
}

}  // namespace keel
