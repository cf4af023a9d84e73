#include "c/sqlite/forks.hpp"

#include <pthread.h>
#include <sqlite3.h>

#include <array>
#include <cstddef>

namespace keel::c {
namespace {

constexpr std::array global_mutexes{SQLITE_MUTEX_STATIC_MAIN, SQLITE_MUTEX_STATIC_OPEN, SQLITE_MUTEX_STATIC_VFS1,
                                    SQLITE_MUTEX_STATIC_PRNG, SQLITE_MUTEX_STATIC_LRU,  SQLITE_MUTEX_STATIC_PMEM,
                                    SQLITE_MUTEX_STATIC_MEM};

// Null in a SQLite without mutexes, whose functions accept that.
sqlite3_mutex* global_mutex(std::size_t position) {
  return sqlite3_mutex_alloc(global_mutexes[position % global_mutexes.size()]);
}

// Like std::lock, this waits only while it holds nothing, because SQLite does not document the order of its mutexes.
void enter_global_mutexes() {
  for (std::size_t first = 0;;) {
    sqlite3_mutex_enter(global_mutex(first));
    std::size_t held = 1;
    while (held < global_mutexes.size() && sqlite3_mutex_try(global_mutex(first + held)) == SQLITE_OK)
      ++held;
    if (held == global_mutexes.size()) return;
    for (; held > 0; --held)
      sqlite3_mutex_leave(global_mutex(first++));
  }
}

void leave_global_mutexes() {
  for (std::size_t position = 0; position < global_mutexes.size(); ++position)
    sqlite3_mutex_leave(global_mutex(position));
}

}  // namespace

void free_sqlite_mutexes_at_forks() {
  [[maybe_unused]] static const bool is_registered =
      sqlite3_initialize() == SQLITE_OK &&
      ::pthread_atfork(enter_global_mutexes, leave_global_mutexes, leave_global_mutexes) == 0;
}

}  // namespace keel::c
