#pragma once

#include <string_view>

#include "server/admin/admin_call.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Like `call_admin`, for a request that may take long. While it waits, it keeps asking for the node's health, and ends
// with `timed_out` once the node has answered nothing for `silence`. The connection alone shows nothing, because the
// kernel of a frozen process keeps it open.
[[nodiscard]] Result<AdminReply> call_admin_while_alive(Platform& waiting, const AdminTarget& port,
                                                        std::string_view target, std::string_view change,
                                                        Duration timeout, Duration silence);

}  // namespace keel
