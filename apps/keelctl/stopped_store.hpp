#pragma once

#include <filesystem>

#include "keel/replica/options.hpp"
#include "stores/storage/database/store_place.hpp"

namespace keelctl {

using MakeLog = decltype(keel::ReplicaOptions::make_log);

// The database that a stopped node's directory names. Its kind is `other` if the directory names none.
[[nodiscard]] keel::StorePlace recorded_store(const std::filesystem::path& directory);

// Opens the log in an existing database, without the program that it belongs to. The function must outlive its stores.
// Errors: `not_found`; `invalid` if the path has something else; `unsupported` if keelctl was built without that store.
[[nodiscard]] keel::Result<MakeLog> log_in(const keel::StorePlace& place);

}  // namespace keelctl
