#pragma once

#include "sim/databases.hpp"

namespace keel::sim {

// SqliteStore and RocksdbStore, as far as Keel was built with them.
[[nodiscard]] const Databases& linked_databases();

}  // namespace keel::sim
