// The log in an LMDB file, for keel::Replica or a Node of your own. Link keel::lmdb.
#pragma once

#include <cstdint>
#include <filesystem>

#include "keel/storage/database_store.hpp"

namespace keel {

// The file, and how large it may become.
struct LmdbOptions {
  // Created at the first start in an existing directory. Beside it is a file with -lock in its name, which is locked
  // while the log is open.
  std::filesystem::path file;
  // At least 16 MiB; it may be raised or lowered between starts. Of what is left after 1 MiB, 47 % is certain to hold
  // entries, because LMDB stores whole pages. A node keeps NodeOptions::min_free_bytes of that in reserve, and refuses
  // commands that do not fit until a snapshot has made room: so at 16 MiB, with the default reserve, the largest
  // command has 3 MiB.
  std::uint64_t max_bytes = std::uint64_t{4} << 30;
};

// A log store in one LMDB file: each batch is a transaction, and what arrives while one is committed shares the next.
//
//   options.make_log = [](keel::Executor& executor, const keel::LogIdentity& owner) {
//     return std::make_unique<keel::LmdbLogStore>(keel::LmdbOptions{.file = "data/log.mdb"}, executor, owner);
//   };
//
// Space. When free pages are too scattered for a write, or the file should shrink, the store copies the log to a file
// with -new in its name, which then replaces it. For that moment, the disk needs space for both.
//
// Other programs. Their readers do not hold back the log, and so may see pages that change. They must not write while
// it is open.
//
// Errors. `locked` if the log is in use, `invalid` if the file has data of others. Entries, votes and notes have
// checksums, which `open` verifies by reading the whole log. LMDB's own pages have none: damage there is mostly found
// (`corrupt`), but can also end the process. So can a disk that fails to read, because LMDB maps the file into memory.
// Use WriteAheadLog where that matters.
class LmdbLogStore final : public DatabaseLog {
 public:
  LmdbLogStore(LmdbOptions options, Executor& executor, const LogIdentity& owner);
};

}  // namespace keel
