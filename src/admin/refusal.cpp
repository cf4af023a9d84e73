#include "admin/refusal.hpp"

#include <fmt/format.h>

#include "admin/command_body.hpp"

namespace keel {

bool is_refused_with(const AdminReply& reply, ErrorCode code) {
  const auto body = CommandBody::parse(reply.body, {"error", "code", "leader"});
  return body && body->text("code").value_or(std::nullopt) == to_string(code);
}

std::string refusal_in(const AdminReply& reply) {
  if (reply.status == 401) {
    return "it requires another token: name the file with its token in AdminOptions::token_file (keelkv: "
           "--admin-token-file)";
  }
  const auto body = CommandBody::parse(reply.body, {"error", "code", "leader"});
  const auto why = body ? body->text("error").value_or(std::nullopt) : std::nullopt;
  return why.value_or(fmt::format("HTTP status {}: is this the admin port of a Keel node?", reply.status));
}

}  // namespace keel
