#pragma once

namespace keel::c {

// From now on, the child of a fork can use SQLite. Otherwise it hangs if a store's thread held one of SQLite's global
// mutexes at that moment, as it does in each allocation.
void free_sqlite_mutexes_at_forks();

}  // namespace keel::c
