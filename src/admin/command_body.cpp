#include "admin/command_body.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/json_fields.hpp"

namespace keel {
Result<CommandBody> CommandBody::parse(std::string_view text, std::initializer_list<std::string_view> known) {
  CommandBody body;
  if (text.empty()) return body;
  const auto malformed = [] {
    return fail(ErrorCode::invalid,
                "the body must be a JSON object with texts, booleans and whole numbers, such as {\"to\": 3}");
  };
  const auto object = parse_object(text);
  if (!object) return malformed();
  for (const auto& field : *object) {
    const std::string_view name = field.key();
    if (std::ranges::find(known, name) == known.end()) {
      return fail(ErrorCode::invalid, fmt::format("unknown field '{}': expected {}", name, fmt::join(known, ", ")));
    }
    std::uint64_t number = 0;
    std::string word;
    if (read_json(field.value(), number)) {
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
  const auto field = fields_.find(name);
  if (field == fields_.end()) return std::nullopt;
  const auto* const id = std::get_if<std::uint64_t>(&field->second);
  if (id != nullptr && *id != 0) return NodeId(*id);
  return fail(ErrorCode::invalid, fmt::format("'{}' must be a node's id: a positive integer", name));
}

Result<std::optional<std::uint64_t>> CommandBody::number(std::string_view name) const {
  const auto field = fields_.find(name);
  if (field == fields_.end()) return std::nullopt;
  if (const auto* const number = std::get_if<std::uint64_t>(&field->second)) return *number;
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
  return fail(ErrorCode::invalid, fmt::format("'{}' must be true or false", name));
}

}  // namespace keel
