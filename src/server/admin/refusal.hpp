#pragma once

#include <string>

#include "keel/replica/admin_client.hpp"

namespace keel {

// Whether an admin port refused a request with this code.
[[nodiscard]] bool is_refused_with(const AdminReply& reply, ErrorCode code);
// Whether an admin port refused a request for a missing or wrong token. Use this only to choose the advice to a person.
[[nodiscard]] bool is_about_token(const AdminReply& reply);
// Why an admin port refused a request, in words for a person.
[[nodiscard]] std::string refusal_in(const AdminReply& reply);

}  // namespace keel
