// Boost.JSON's own sources, compiled into the namespace keel::bundled. A program that embeds Keel then needs only
// Boost's headers, and may have a Boost.JSON of its own. No other header of Boost may be included here, so this file is
// in no unity build and uses no precompiled header.
#include "server/admin/json_value.hpp"

#include <boost/config.hpp>  // it includes files by macros that contain the word `boost`

#include "core/base/json.hpp"

namespace keel::bundled {
using namespace ::boost;
}

#define boost keel::bundled
#include <boost/json/src.hpp>
#undef boost

namespace keel {

namespace {

JsonValue copy_of(const bundled::json::value& parsed) {
  if (parsed.is_bool()) return {parsed.get_bool()};
  if (parsed.is_uint64()) return {parsed.get_uint64()};
  if (parsed.is_int64() && parsed.get_int64() >= 0) return {static_cast<std::uint64_t>(parsed.get_int64())};
  if (parsed.is_number()) return {parsed.is_double() ? parsed.get_double() : static_cast<double>(parsed.get_int64())};
  if (parsed.is_string()) return {std::string(parsed.get_string())};
  JsonValue copy;
  if (parsed.is_array()) {
    auto& items = copy.content.emplace<JsonValue::Array>();
    for (const auto& item : parsed.get_array())
      items.push_back(copy_of(item));
  } else if (parsed.is_object()) {
    auto& fields = copy.content.emplace<JsonValue::Object>();
    for (const auto& field : parsed.get_object())
      fields.push_back({std::string(field.key()), copy_of(field.value())});
  }
  return copy;
}

}  // namespace

Result<JsonValue::Object> parse_object(std::string_view text) {
  bundled::system::error_code error;
  const bundled::json::value parsed = bundled::json::parse(text, error);
  if (error || !parsed.is_object()) return fail(ErrorCode::invalid, "expected a JSON object");
  return std::get<JsonValue::Object>(copy_of(parsed).content);
}

const std::string* find_text(const JsonValue::Object& object, std::string_view key) {
  for (const JsonField& field : object) {
    if (field.key == key) return field.value.as<std::string>();
  }
  return nullptr;
}

bool is_json_text(std::string_view bytes) {
  bundled::system::error_code error;
  const bundled::json::value read = bundled::json::parse(json_string(bytes), error);
  return !error && read.is_string() && std::string_view(read.get_string()) == bytes;
}

}  // namespace keel
