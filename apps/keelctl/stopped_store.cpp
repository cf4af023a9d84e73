#include "keelctl/stopped_store.hpp"

#include <algorithm>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/storage/database_store.hpp"
#include "keel/storage/posix_disk.hpp"
#include "server/group/store_record.hpp"
#include "server/replica/system_platform.hpp"

#ifdef KEELCTL_WITH_SQLITE
#include "keel/sqlite/sqlite_store.hpp"
#endif
#ifdef KEELCTL_WITH_ROCKSDB
#include "stores/rocksdb/existing.hpp"
#endif
#ifdef KEELCTL_WITH_LMDB
#include "keel/lmdb/lmdb_log_store.hpp"
#endif

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::Result;

[[maybe_unused]] MakeLog owning_log_of(std::shared_ptr<keel::DatabaseStore> store) {
  return [store = std::move(store)](keel::Executor& executor, const keel::LogIdentity& owner) {
    return store->log()(executor, owner);
  };
}

[[maybe_unused]] std::unexpected<keel::Error> built_without(std::string_view option) {
  return keel::fail(ErrorCode::unsupported,
                    fmt::format("this node's database needs a keelctl that was built with {}", option));
}

Result<MakeLog> log_in_sqlite([[maybe_unused]] const std::filesystem::path& file) {
#ifdef KEELCTL_WITH_SQLITE
  // The store would take another file for a damaged database, and recovery would go on with the snapshot alone.
  constexpr std::string_view magic = "SQLite format 3";
  std::string beginning(magic.size(), ' ');
  std::ifstream(file).read(beginning.data(), std::ssize(beginning));
  if (beginning != magic) {
    return keel::fail(ErrorCode::invalid,
                      fmt::format("cannot read {} as a SQLite database: name the store's own file", file.string()));
  }
  const auto never_called = [](sqlite3*, const keel::Command&) { return keel::Reply(); };
  return owning_log_of(std::make_shared<keel::SqliteStore>(keel::SqliteOptions{.file = file, .execute = never_called}));
#else
  return built_without("KEEL_WITH_SQLITE");
#endif
}

Result<MakeLog> log_in_rocksdb([[maybe_unused]] const std::filesystem::path& directory) {
#ifdef KEELCTL_WITH_ROCKSDB
  KEEL_ASSIGN(auto options, keel::options_of_existing(directory));
  return owning_log_of(std::make_shared<keel::RocksdbStore>(std::move(options)));
#else
  return built_without("KEEL_WITH_ROCKSDB");
#endif
}

Result<MakeLog> log_in_lmdb([[maybe_unused]] const std::filesystem::path& file) {
#ifdef KEELCTL_WITH_LMDB
  std::error_code unreadable;
  const std::uint64_t size = std::filesystem::file_size(file, unreadable);
  if (unreadable || size == 0) {
    return keel::fail(ErrorCode::invalid,
                      fmt::format("cannot read {} as an LMDB file: name the store's own file", file.string()));
  }
  keel::LmdbOptions options{.file = file};
  options.max_bytes = std::max(options.max_bytes, 2 * size);
  return [options](keel::Executor& executor, const keel::LogIdentity& owner) {
    return std::make_unique<keel::LmdbLogStore>(options, executor, owner);
  };
#else
  return built_without("KEEL_WITH_LMDB");
#endif
}

}  // namespace

// Whoever opens the directory next reports what is wrong with it.
keel::StorePlace recorded_store(const std::filesystem::path& directory) {
  keel::SystemPlatform platform;
  const auto disk = keel::PosixDisk::open_read_only(directory, platform.executor());
  if (!disk) return {};
  const keel::FoundRecord found = keel::read_store_record(**disk).value_or(keel::FoundRecord());
  if (!found.record) return {};
  return {found.record->place.kind, directory / found.record->place.path};
}

Result<MakeLog> log_in(const keel::StorePlace& place) {
  if (place.kind == keel::DatabaseKind::other) return MakeLog();
  if (std::error_code unreadable; !std::filesystem::exists(place.path, unreadable)) {
    return keel::fail(ErrorCode::not_found,
                      fmt::format("this node's log was in {}, which is missing: name the database with --sqlite, "
                                  "--rocksdb or --lmdb. If it is gone, --snapshot-only gives up the writes in it",
                                  place.path.string()));
  }
  switch (place.kind) {
    case keel::DatabaseKind::sqlite: return log_in_sqlite(place.path);
    case keel::DatabaseKind::rocksdb: return log_in_rocksdb(place.path);
    case keel::DatabaseKind::lmdb: return log_in_lmdb(place.path);
    default: return MakeLog();
  }
}

}  // namespace keelctl
