#include "server/admin/json_fields.hpp"

namespace keel {

bool is_json_text(std::string_view bytes) {
  const auto read = JsonValue::parse(json_string(bytes));
  return read && read->is_string() && read->get_string() == bytes;
}

Result<JsonValue::Object> parse_object(std::string_view text) {
  const auto value = JsonValue::parse(text);
  if (!value || !value->is_object()) return fail(ErrorCode::invalid, "expected a JSON object");
  return value->get_object();
}

}  // namespace keel
