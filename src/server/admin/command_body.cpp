#include "server/admin/command_body.hpp"

#include <cmath>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "server/admin/json_fields.hpp"

namespace keel {
namespace {

// Many writers of JSON have only floating point, and give 5000.0 or 5e3.
bool read_whole_number(const JsonValue& json, std::uint64_t& number) {
  if (!json.is_double()) return read_json(json, number);
  constexpr double largest_exact = 9e15;
  const double value = json.get_double();
  if (value < 0 || value > largest_exact || value != std::floor(value)) return false;
  number = static_cast<std::uint64_t>(value);
  return true;
}

}  // namespace

Result<CommandBody> CommandBody::parse(std::string_view text, std::initializer_list<std::string_view> known) {
  CommandBody body;
  const std::string json = decode_text(text);
  if (typed::trimmed(json).empty()) return body;
  const auto malformed = [] {
    return fail(ErrorCode::invalid,
                "the body must be a JSON object with texts, booleans and whole numbers, such as {\"to\": 3}");
  };
  const auto object = parse_object(json);
  if (!object) return malformed();
  for (const auto& field : *object) {
    const std::string_view key = field.key();
    const std::span names(known);
    const auto position = typed::find_name(key, names);
    if (!position) {
      return fail(ErrorCode::invalid, fmt::format("unknown field '{}': expected {}{}", excerpt(key),
                                                  fmt::join(known, ", "), typed::suggestion(key, names)));
    }
    const std::string_view name = names[*position];
    if (body.fields_.contains(name)) return fail(ErrorCode::invalid, fmt::format("duplicate field '{}'", name));
    std::uint64_t number = 0;
    std::string word;
    if (read_whole_number(field.value(), number)) {
      body.fields_.emplace(name, number);
    } else if (read_json(field.value(), word)) {
      body.fields_.emplace(name, std::move(word));
    } else if (field.value().is_bool()) {
      body.fields_.emplace(name, field.value().get_bool());
    } else {
      return malformed();
    }
  }
  return body;
}

Result<std::optional<NodeId>> CommandBody::node(std::string_view name) const {
  const auto id = number(name);
  if (id && !*id) return std::nullopt;
  if (id && **id != 0) return NodeId(**id);
  return fail(ErrorCode::invalid, fmt::format("'{}' must be a node's id: a positive integer", name));
}

Result<std::optional<std::uint64_t>> CommandBody::number(std::string_view name) const {
  const auto field = fields_.find(name);
  if (field == fields_.end()) return std::nullopt;
  if (const auto* const number = std::get_if<std::uint64_t>(&field->second)) return *number;
  const auto* const text = std::get_if<std::string>(&field->second);
  if (const auto number = text == nullptr ? std::nullopt : units::parse_number(*text)) return number;
  return fail(ErrorCode::invalid, fmt::format("'{}' must be a whole number", name));
}

Result<std::optional<std::string>> CommandBody::text(std::string_view name) const {
  const auto field = fields_.find(name);
  if (field == fields_.end()) return std::nullopt;
  if (const auto* const text = std::get_if<std::string>(&field->second)) return *text;
  return fail(ErrorCode::invalid, fmt::format("'{}' must be a text", name));
}

Result<bool> CommandBody::flag(std::string_view name) const {
  const auto field = fields_.find(name);
  if (field == fields_.end()) return false;
  if (const auto* const flag = std::get_if<bool>(&field->second)) return *flag;
  const auto* const word = std::get_if<std::string>(&field->second);
  const auto flag =
      typed::parse_boolean(word != nullptr ? *word : std::to_string(std::get<std::uint64_t>(field->second)));
  if (flag) return *flag;
  return fail(ErrorCode::invalid, fmt::format("'{}' must be true or false", name));
}

Result<Duration> CommandBody::timeout(Duration usual) const {
  constexpr std::uint64_t longest_ms = 86'400'000;
  KEEL_ASSIGN(const auto given, number("timeout_ms"));
  return given ? std::chrono::milliseconds(std::min(*given, longest_ms)) : usual;
}

}  // namespace keel
