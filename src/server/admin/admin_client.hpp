// Blocking calls of an admin port, for tools and tests.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/base/time.hpp"
#include "keel/replica/backup.hpp"
#include "keel/transport/tls_options.hpp"

namespace keel {

// An admin port, and how to get in: with its token, a user's password, or a user's certificate.
struct AdminAddress {
  std::string host;
  std::string port;
  std::string token = {};
  TlsOptions tls = {};  // the node's certificate must name `host`
  // Signs in with `password`; without one, with this user's certificate. If there is neither a user nor a token, the
  // only user's certificate in the directory is shown.
  std::string user = {};
  std::string password = {};
};

// The reply of an admin port: the HTTP status, 200 if all is well, and a body, usually JSON.
struct AdminReply {
  unsigned status = 0;
  std::string body;
};

// Sends one request to an admin port and waits for the reply: GET, or POST if there is a `change`, which is JSON. For
// tools and tests; it blocks. Errors: `io`, `timed_out`, `corrupt` (no HTTP, or more than 16 MiB). With TLS also
// `denied` (either side refuses the other's certificate), `unsupported` (the port or this build has no TLS) and
// `invalid` (the directory).
[[nodiscard]] Result<AdminReply> ask_admin(const AdminAddress& address, std::string_view target,
                                           std::optional<std::string_view> change = {},
                                           Duration timeout = std::chrono::seconds(5));

// Like Replica::backup, for the replica with this admin port; the file is written here. It blocks. Errors: those of
// Replica::backup; `io` also if the port cannot be reached, `failed` also if it refuses the token, `denied` if it
// refuses the certificate or the role.
[[nodiscard]] Result<BackupInfo> back_up_through(const AdminAddress& address, const std::filesystem::path& path,
                                                 const BackupOptions& options = {},
                                                 const BackupProgress& progress = {});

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
