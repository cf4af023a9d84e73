#include "admin/json_fields.hpp"

#include <boost/json/parse.hpp>

namespace keel {

bool is_json_text(std::string_view bytes) {
  std::string read;
  return read_json(boost::json::parse(json_string(bytes)), read) && read == bytes;
}

Result<boost::json::object> parse_object(std::string_view text) {
  boost::json::error_code error;
  boost::json::value value = boost::json::parse(text, error);
  if (error || !value.is_object()) return fail(ErrorCode::invalid, "expected a JSON object");
  return std::move(value.get_object());
}

}  // namespace keel
