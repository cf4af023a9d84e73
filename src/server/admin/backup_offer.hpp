#pragma once

#include <string>
#include <string_view>

#include "keel/replica/backup.hpp"

namespace keel {

// The answer to POST /backup. Its field `description` has all of `info`, encoded as in a snapshot's head; the others
// are for people.
[[nodiscard]] std::string backup_offer_json(const BackupInfo& info);
// Accepts any bytes. Errors: `invalid`, `corrupt`, `wrong_version`.
[[nodiscard]] Result<BackupInfo> parse_backup_offer(std::string_view json);

}  // namespace keel
