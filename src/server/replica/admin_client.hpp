// Variants of the calls in keel/replica/admin_client.hpp, for tools that can turn to another node. All block.
#pragma once

#include <functional>

#include "keel/replica/admin_client.hpp"

namespace keel {

// Like `ask_admin`, but it also ends with `timed_out` once the node has answered no health check for `silence`.
[[nodiscard]] Result<AdminReply> ask_admin_while_alive(const AdminAddress& address, std::string_view target,
                                                       std::string_view change, Duration timeout, Duration silence);

// Like `back_up_through`, with `send` in place of `ask_admin`. The address is only for messages.
using SendToAdmin =
    std::function<Result<AdminReply>(std::string_view target, std::string_view change, Duration timeout)>;
[[nodiscard]] Result<BackupInfo> back_up_by(const SendToAdmin& send, const AdminAddress& address,
                                            const std::filesystem::path& path, const BackupOptions& options,
                                            const BackupProgress& progress = {});

}  // namespace keel
