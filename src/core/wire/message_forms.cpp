#include "core/wire/message_forms.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <vector>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/raft/text.hpp"
#include "core/wire/message_fields.hpp"

namespace keel {
namespace {

constexpr std::size_t max_shown_bytes = 64;
constexpr std::size_t max_shown_entries = 32;

// A struct that has a `name_fields`.
template <class T>
concept HasNamedFields = std::is_aggregate_v<T>;

// Adds fields to a JSON object.
class JsonFields {
 public:
  explicit JsonFields(JsonObject& object) : object_(object) {}

  void operator()(std::string_view name, const auto& field) { object_.add(name, value(field)); }

 private:
  static bool value(std::same_as<bool> auto flag) { return flag; }
  static std::uint32_t value(std::uint16_t number) { return number; }
  static std::uint32_t value(std::uint32_t number) { return number; }
  static std::uint32_t value(EntryKind kind) { return static_cast<std::uint32_t>(kind); }
  static std::string value(std::uint64_t number) { return text(number); }
  static std::string value(wire::IsId auto number) { return text(number); }
  static std::string value(Duration duration) { return std::to_string(duration.count()); }
  static std::string value(WallTime time) { return std::to_string(time.time_since_epoch().count()); }
  static std::string value(Refusal why) { return text_of(why); }
  static std::string value(Fitness fitness) { return text_of(fitness); }
  static std::string_view value(ErrorCode code) { return to_string(code); }
  static JsonObject value(const Payload& payload) {
    std::string hex;
    for (const std::byte byte : payload.bytes().first(std::min(payload.size(), max_shown_bytes)))
      hex += fmt::format("{:02x}", std::to_integer<unsigned>(byte));
    return JsonObject().add("size", payload.size()).add("hex", hex);
  }
  static JsonObject value(const Entries& entries) {
    std::vector<JsonObject> first;
    for (const Entry& entry : std::span(entries.begin(), std::min(entries.size(), max_shown_entries)))
      first.push_back(value(entry));
    return JsonObject().add("count", entries.size()).add("first", first);
  }
  static JsonObject value(const HasNamedFields auto& part) {
    JsonObject object;
    JsonFields fields(object);
    wire::name_fields(fields, part);
    return object;
  }

  JsonObject& object_;
};

// Adds fields to a line as ` name=value`, in the notation of Raft's `long_form`. A field of a field is `outer.inner`.
class LongFields {
 public:
  explicit LongFields(std::string& line, std::string prefix = {}) : line_(line), prefix_(std::move(prefix)) {}

  template <class Field>
  void operator()(std::string_view name, const Field& field) {
    if constexpr (HasNamedFields<Field> && !std::same_as<Field, LogPosition>) {
      LongFields inner(line_, prefix_ + std::string(name) + ".");
      wire::name_fields(inner, field);
    } else {
      line_.append(" ").append(prefix_).append(name).append("=").append(value(field));
    }
  }

 private:
  static std::string value(const auto& field) { return text(field); }
  static std::string value(std::uint16_t number) { return std::to_string(number); }
  static std::string value(std::uint32_t number) { return std::to_string(number); }
  static std::string value(EntryKind kind) { return std::to_string(static_cast<unsigned>(kind)); }
  static std::string value(WallTime time) { return text_of(time); }
  static std::string value(ErrorCode code) { return std::string(to_string(code)); }
  static std::string value(const Payload& payload) { return std::to_string(payload.size()) + "B"; }

  std::string& line_;
  std::string prefix_;
};

std::string json_with_type(std::string_view type, const auto& message) {
  JsonObject object;
  JsonFields fields(object.add("type", type));
  wire::name_fields(fields, message);
  return object.text();
}

}  // namespace

std::string_view wire::type_name(const PeerMessage& message) {
  if (const auto* inner = std::get_if<Message>(&message.body)) return name_of(inner->body);
  static constexpr auto names = std::to_array<std::string_view>(
      {"Message", "ForwardRequest", "ForwardReply", "Introduction", "SnapshotOffer", "SnapshotRequest", "SnapshotPart",
       "ChangeRequest", "ChangeReply", "DataRequest", "DataPart", "MachineReport"});
  static_assert(names.size() == std::variant_size_v<decltype(PeerMessage::body)>);
  return names[message.body.index()];
}

std::string json_form(const Message& message) { return json_with_type(name_of(message.body), message); }

std::string json_form(const PeerMessage& message) { return json_with_type(wire::type_name(message), message); }

std::string long_form(const PeerMessage& message) {
  std::string line;
  LongFields fields(line);
  std::visit(
      [&]<class Body>(const Body& body) {
        if constexpr (std::same_as<Body, Message>) {
          line = long_form(body);
        } else {
          line = wire::type_name(message);
          fields("group", message.group);
          fields("from", message.from);
          fields("to", message.to);
          wire::name_fields(fields, body);
        }
      },
      message.body);
  fields("sender", message.sender);
  return line;
}

}  // namespace keel
