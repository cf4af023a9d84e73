// A host's directory has two logs: the catalogue's, and the one that its groups share. Its first start makes the files of one and then
// of the other, before the catalogue has a second entry. A later start that found only one would make the other again, and the host
// would then take its replicas for lost or unknown.
#pragma once

#include <filesystem>

#include "group/platform.hpp"

namespace keel::multi {

// Before the catalogue is opened. Error: `corrupt`.
[[nodiscard]] Result<void> check_catalogue_is_there(Platform& platform, const std::filesystem::path& directory);
// Before the shared log is opened. `last`: of the catalogue's log. Errors: `corrupt`, `io`.
[[nodiscard]] Result<void> check_shared_log_is_there(Disk& disk, Index last);

}  // namespace keel::multi
