// Boost.JSON's own sources, compiled into the namespace keel::bundled. A program that embeds Keel then needs only
// Boost's headers, and may have a Boost.JSON of its own. No other header of Boost may be included here, so this file is
// in no unity build and uses no precompiled header.
#include "server/admin/json_value.hpp"

#include <boost/config.hpp>  // it includes files by macros that contain the word `boost`

namespace keel::bundled {
using namespace ::boost;
}

#define boost keel::bundled
#include <boost/json/src.hpp>
#undef boost

namespace keel {

template <class Parsed>
JsonValue JsonValue::copy_of(const Parsed& parsed) {
  JsonValue copy;
  if (parsed.is_bool()) {
    copy.value_ = parsed.get_bool();
  } else if (parsed.is_uint64()) {
    copy.value_ = parsed.get_uint64();
  } else if (parsed.is_int64() && parsed.get_int64() >= 0) {
    copy.value_ = static_cast<std::uint64_t>(parsed.get_int64());
  } else if (parsed.is_number()) {
    copy.value_ = parsed.is_double() ? parsed.get_double() : static_cast<double>(parsed.get_int64());
  } else if (parsed.is_string()) {
    copy.value_ = std::string(parsed.get_string());
  } else if (parsed.is_array()) {
    Array& items = copy.value_.emplace<Array>();
    for (const Parsed& item : parsed.get_array())
      items.push_back(copy_of(item));
  } else if (parsed.is_object()) {
    Object& fields = copy.value_.emplace<Object>();
    for (const auto& field : parsed.get_object())
      fields.emplace_back(std::string(field.key()), copy_of(field.value()));
  }
  return copy;
}

std::optional<JsonValue> JsonValue::parse(std::string_view text) {
  bundled::system::error_code error;
  const bundled::json::value parsed = bundled::json::parse(text, error);
  if (error) return std::nullopt;
  return copy_of(parsed);
}

const JsonValue* find_field(const JsonValue::Object& object, std::string_view key) {
  for (const JsonField& field : object) {
    if (field.key() == key) return &field.value();
  }
  return nullptr;
}

}  // namespace keel
