#include "server/admin/command_body.hpp"

#include <charconv>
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

namespace {

// Reads the fields of a command's body. An invalid field yields an empty value, and `finish` returns the first error.
class GroupFields {
 public:
  GroupFields(std::string_view text, std::initializer_list<std::string_view> known)
      : body_(take(CommandBody::parse(text, known))) {}

  std::uint64_t number(std::string_view name) { return take(body_.number(name)).value_or(0); }
  std::string text(std::string_view name) { return take(body_.text(name)).value_or(""); }
  bool flag(std::string_view name) { return take(body_.flag(name)); }
  // Records an error if the field is missing. Returns `name`, so that calls can be nested.
  std::string_view required(std::string_view name) {
    if (!body_.has(name)) take<bool>(fail(ErrorCode::invalid, fmt::format("'{}' is required", name)));
    return name;
  }
  NewGroup new_group() {
    NewGroup group{.id = number(required("id")), .voters = {}, .data = text("data")};
    const std::string voters = text(required("voters"));
    for (const std::string_view item : typed::items_of(voters, ", \n")) {
      const auto [end, error] = std::from_chars(item.begin(), item.end(), group.voters.emplace_back());
      if (error == std::errc() && end == item.end()) continue;
      take<bool>(fail(ErrorCode::invalid,
                      fmt::format("invalid voters {}: expected ids of hosts, such as 1,2,3", excerpt(voters))));
    }
    return group;
  }
  Result<GroupChange> finish(GroupChange change) {
    change.timeout = take(body_.timeout(std::chrono::minutes(1)));
    return error_ ? Result<GroupChange>(std::unexpected(*error_)) : change;
  }

 private:
  template <class T>
  T take(Result<T> value) {
    if (!value && !error_) error_ = value.error();
    return std::move(value).value_or(T());
  }

  std::optional<Error> error_;
  const CommandBody body_;
};

}  // namespace

Result<GroupChange> parse_group_change(std::string_view path, std::string_view body) {
  using enum GroupChange::Kind;
  if (path == "/groups/create") {
    GroupFields in(body, {"id", "voters", "data", "timeout_ms"});
    return in.finish({.kind = create, .group = in.new_group()});
  }
  if (path == "/groups/import") {
    GroupFields in(body, {"id", "voters", "data", "file", "above", "above_term", "keep_position", "timeout_ms"});
    return in.finish({.kind = import_backup,
                      .group = in.new_group(),
                      .file = in.text(in.required("file")),
                      .fencing = {Index(in.number("above")), in.flag("keep_position"), Term(in.number("above_term"))}});
  }
  if (path == "/groups/move") {
    GroupFields in(body, {"id", "from", "to", "timeout_ms"});
    return in.finish({.kind = move,
                      .group = {in.number(in.required("id")), {}},
                      .move = {in.number(in.required("from")), in.number(in.required("to"))}});
  }
  if (path == "/groups/remove") {
    GroupFields in(body, {"id", "timeout_ms"});
    return in.finish({.kind = remove, .group = {in.number(in.required("id")), {}}});
  }
  if (path == "/groups/drain") return GroupFields(body, {"timeout_ms"}).finish({.kind = drain});
  return fail(ErrorCode::invalid, "no such path; docs/reference/admin.md lists them");
}

}  // namespace keel
