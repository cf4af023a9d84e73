#include "server/admin/refusal.hpp"

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "server/admin/json_fields.hpp"

namespace keel {
namespace {

constexpr std::size_t longest_refusal = 2048;

// Empty unless the body is a JSON object with a string field `name`.
std::string refusal_field(const AdminReply& reply, std::string_view name) {
  std::string text;
  const auto object = parse_object(reply.body);
  if (const auto* const value = object ? find_field(*object, name) : nullptr) read_json(*value, text);
  return text;
}

}  // namespace

bool is_refused_with(const AdminReply& reply, ErrorCode code) {
  return refusal_field(reply, "code") == to_string(code);
}

// Releases before 0.3.0 use status 401 only for the token, and send no error code.
bool is_about_token(const AdminReply& reply) {
  const std::string why = refusal_field(reply, "error");
  return reply.status == 401 && (!is_refused_with(reply, ErrorCode::denied) || why.starts_with("a token is required") ||
                                 why.starts_with("the token is wrong"));
}

std::string refusal_in(const AdminReply& reply) {
  const std::string why = refusal_field(reply, "error");
  if (is_about_token(reply))
    return "it requires another token: name the file with its token in AdminOptions::token_file";
  if (why.empty()) return fmt::format("HTTP status {}: is this the admin port of a Keel node?", reply.status);
  const bool needs_tls = reply.status == 400 && is_refused_with(reply, ErrorCode::denied);
  return escape_controls(why.substr(0, longest_refusal)) + (needs_tls ? " and TlsOptions::directory" : "");
}

}  // namespace keel
