#pragma once

#include "sim/databases.hpp"

namespace keel::sim {

// Factories for SqliteStore and RocksdbStore. A factory is empty if Keel was built without its store.
[[nodiscard]] const Databases& linked_databases();

}  // namespace keel::sim
