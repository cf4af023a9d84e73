#pragma once

#include <string>

#include "keelkv/config/settings.hpp"

namespace keelkv {

// Where to read the token that the settings name. The service runs as a user of its own, who cannot read a file in /etc
// that is only for root. systemd can, and passes /etc/NAME on as the credential NAME (keelkv.service.in).
[[nodiscard]] std::string readable_token_file(const KvSettings& settings);

// The password in a file. Error: `invalid`.
[[nodiscard]] Result<std::string> read_password(const std::string& file);

// Whether a start would find a valid token, if it needs one. Error: `invalid`.
[[nodiscard]] Result<void> check_token_file(const KvSettings& settings);

// Whether the service may read its certificates. Certificates are not passed as systemd credentials, because systemd
// would not renew the copies. Error: `invalid`, with what to do.
[[nodiscard]] Result<void> check_tls_access(const KvSettings& settings);

}  // namespace keelkv
