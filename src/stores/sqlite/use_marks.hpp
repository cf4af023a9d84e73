#pragma once

#include <fcntl.h>

#include <array>
#include <string>

#include "runtime/port/fork.hpp"

namespace keel {

// Repeats the locks by which SQLite shows that a database in WAL mode is in use.
//
// SQLite's own are POSIX locks. A process loses those when it closes any descriptor of the file, as after copying it, and
// a second copy of SQLite in the process does not see them. The next reader then takes itself for the last user and
// deletes the -wal file, into which the store goes on writing. Locks of an open file description have neither flaw.
class UseMarks {
 public:
  // Does nothing where the file system has no such locks.
  void set(const char* database) {
    constexpr off_t shared_first = 0x4000'0002;  // these are part of SQLite's file formats
    constexpr off_t shared_size = 510;
    constexpr off_t index_in_use = 128;
    mark(files_[0], database, shared_first, shared_size);
    mark(files_[1], std::string(database) + "-shm", index_in_use, 1);
  }
  // Lets the last connection remove the -wal file. The descriptors stay open, because closing would drop its locks.
  void clear() {
    for (const PrivateDescriptor& file : files_)
      lock(file, F_UNLCK, 0, 0);
  }

 private:
  static void mark(PrivateDescriptor& file, const std::string& name, off_t first, off_t size) {
    file = PrivateDescriptor::open([&] { return ::open(name.c_str(), O_RDONLY | O_CLOEXEC); });
    lock(file, F_RDLCK, first, size);
  }
  static void lock(const PrivateDescriptor& file, short type, off_t first, off_t size) {
    const struct flock range = {.l_type = type, .l_whence = SEEK_SET, .l_start = first, .l_len = size, .l_pid = 0};
    if (file.is_open() && !file.is_inherited()) ::fcntl(file.number(), F_OFD_SETLK, &range);
  }

  std::array<PrivateDescriptor, 2> files_;
};

}  // namespace keel
