// What the queries and the commands of the admin port share.
#pragma once

#include <string>

#include "server/admin/command_body.hpp"
#include "server/admin/http_server.hpp"

namespace keel {

[[nodiscard]] Error has_no_groups();
// 200 if `why_not` is empty, and otherwise 503.
[[nodiscard]] AdminAnswer yes_or_no(const std::string& why_not);
[[nodiscard]] AdminAnswer answer_to(const Error& error);
[[nodiscard]] Completion<bool> answer_with_changed(HttpServer::Answer answer);
[[nodiscard]] CommandBody backup_body_of(const AdminRequest& request);

}  // namespace keel
