#include "stores/rocksdb/open.hpp"

#include <rocksdb/comparator.h>
#include <rocksdb/convenience.h>
#include <rocksdb/memtablerep.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/options_util.h>
#include <rocksdb/version.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <limits>
#include <set>
#include <type_traits>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "runtime/port/thread.hpp"
#include "stores/rocksdb/budgeted_files.hpp"
#include "stores/rocksdb/existing.hpp"
#include "stores/rocksdb/iterator.hpp"
#include "stores/rocksdb/keys.hpp"
#include "stores/rocksdb/log_file.hpp"
#include "stores/rocksdb/manifest_guard.hpp"
#include "stores/rocksdb/opened_into.hpp"

namespace keel {
namespace {

// Sets options, and remembers those that had another value.
class Override {
 public:
  explicit Override(std::vector<std::string>& ignored) : ignored_(ignored) {}
  template <class T>
  void operator()(const char* name, T& option, std::type_identity_t<T> value) const {
    if (option != value) ignored_.emplace_back(name);
    option = std::move(value);
  }

 private:
  std::vector<std::string>& ignored_;
};

rocksdb::Options default_options() {
  rocksdb::Options options;
  options.info_log_level = rocksdb::WARN_LEVEL;
  options.keep_log_file_num = 5;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.allow_fallocate = false;
  options.max_bgerror_resume_count = 0;
  // A partitioned index lives in the block cache. An unpartitioned index stays in memory, which then grows with the
  // state.
  rocksdb::BlockBasedTableOptions tables;
  tables.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  return options;
}

// Each start must write a new manifest: the old one may not be synced, and guard_manifest follows only new ones. Older
// versions of RocksDB lack these options.
template <class Options>
void keep_manifests_new(Options& options, const Override& set) {
  if constexpr (requires { options.reuse_manifest_on_open; })
    set("reuse_manifest_on_open", options.reuse_manifest_on_open, false);
  if constexpr (requires { options.optimize_manifest_for_recovery; })
    set("optimize_manifest_for_recovery", options.optimize_manifest_for_recovery, false);
}

// A crash leaves a prefix of what was written. What recovery finds is copied to other files, and synced there.
void keep_durable(rocksdb::Options& options, const Override& set) {
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  set("error_if_exists", options.error_if_exists, false);
  set("wal_recovery_mode", options.wal_recovery_mode, rocksdb::WALRecoveryMode::kPointInTimeRecovery);
  set("avoid_flush_during_recovery", options.avoid_flush_during_recovery, false);
  set("manual_wal_flush", options.manual_wal_flush, false);
  set("recycle_log_file_num", options.recycle_log_file_num, 0);
  set("max_bgerror_resume_count", options.max_bgerror_resume_count, 0);  // a failed sync is final (H50)
  set("paranoid_checks", options.paranoid_checks, true);
  set("best_efforts_recovery", options.best_efforts_recovery, false);
  keep_manifests_new(options, set);
  set("wal_filter", options.wal_filter, nullptr);
  set("wal_compression", options.wal_compression, rocksdb::kNoCompression);  // RocksDB 7 misreads some large records
  set("allow_2pc", options.allow_2pc, false);
  set("persist_stats_to_disk", options.persist_stats_to_disk, false);  // adds a column family
  // With a mapped file, an error of the disk is a signal.
  set("allow_mmap_writes", options.allow_mmap_writes, false);
  set("allow_mmap_reads", options.allow_mmap_reads, false);
}

// Each of the options overridden here drops or changes values at a time of RocksDB's choosing, or lets a snapshot see
// later writes.
void keep_values(rocksdb::Options& options, const Override& set) {
  set("compaction_filter", options.compaction_filter, nullptr);
  set("compaction_filter_factory", options.compaction_filter_factory, nullptr);
  set("compaction_service", options.compaction_service, nullptr);
  if (options.compaction_style != rocksdb::kCompactionStyleUniversal)
    set("compaction_style", options.compaction_style, rocksdb::kCompactionStyleLevel);
  set("inplace_update_support", options.inplace_update_support, false);
  set("inplace_callback", options.inplace_callback, nullptr);
  set("unordered_write", options.unordered_write, false);
  set("two_write_queues", options.two_write_queues, false);
  set("experimental_mempurge_threshold", options.experimental_mempurge_threshold, 0.0);
  set("row_cache", options.row_cache, nullptr);  // a row cache does not work with DeleteRange
}

// With prefixes, a seek finds keys of another prefix only while they are in certain files. Filters work on whole keys
// instead.
void keep_total_order(rocksdb::Options& options, const Override& set) {
  using Tables = rocksdb::BlockBasedTableOptions;
  set("prefix_extractor", options.prefix_extractor, nullptr);
  set("memtable_insert_with_hint_prefix_extractor", options.memtable_insert_with_hint_prefix_extractor, nullptr);
  options.memtable_whole_key_filtering = options.memtable_prefix_bloom_size_ratio > 0;
  if (options.memtable_factory == nullptr || !options.memtable_factory->IsInstanceOf("SkipListFactory"))
    set("memtable_factory", options.memtable_factory, std::make_shared<rocksdb::SkipListFactory>());

  Tables tables = *options.table_factory->GetOptions<Tables>();  // a copy: the application may share its factory
  set("whole_key_filtering", tables.whole_key_filtering, true);
  if (tables.index_type == Tables::kHashSearch) set("index_type", tables.index_type, Tables::kBinarySearch);
  if (tables.checksum == rocksdb::kNoChecksum) set("checksum", tables.checksum, rocksdb::kCRC32c);
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
}

// Nobody else compacts this database. Writes may be slowed, but never wait for a compaction that may not come.
void keep_writable(rocksdb::Options& options, const Override& set) {
  set("disable_auto_compactions", options.disable_auto_compactions, false);
  set("allow_ingest_behind", options.allow_ingest_behind, false);  // keeps every tombstone
  set("allow_fallocate", options.allow_fallocate, false);          // can take all that a small disk has left
  int& trigger = options.level0_file_num_compaction_trigger;
  set("level0_file_num_compaction_trigger", trigger, std::clamp(trigger, 1, 100));
  options.level0_slowdown_writes_trigger = std::max(options.level0_slowdown_writes_trigger, trigger + 4);
  options.level0_stop_writes_trigger = std::numeric_limits<int>::max();
  options.hard_pending_compaction_bytes_limit = 0;
}

// The comparator also orders Raft's column family. Entries must be in the order of their indexes, with no value among
// them.
bool can_order_log(const rocksdb::Comparator& order) {
  if (order.timestamp_size() != 0) return false;
  const std::string first = entry_key(Index(0));
  std::string last = first;
  for (int shift = 0; shift < 64; shift += 8) {
    for (std::uint64_t byte = 1; byte < 256; ++byte) {
      std::string key = entry_key(Index(byte << shift));
      if (order.Compare(last, key) >= 0) return false;
      last = std::move(key);
    }
  }
  return std::ranges::none_of(std::array{"raft", "owner", "applied", "configuration", "machine/0.0"}, [&](auto name) {
    return order.Compare(first, value_key(name)) <= 0 && order.Compare(value_key(name), last) <= 0;
  });
}

}  // namespace

bool is_bytewise(const rocksdb::Comparator& comparator) { return &comparator == rocksdb::BytewiseComparator(); }

Result<SafeOptions> safe_options(const RocksdbOptions& wanted) {
  SafeOptions safe{default_options(), {}, {}};
  rocksdb::Options& options = safe.options;
  const auto default_tables = options.table_factory;
  if (wanted.configure) wanted.configure(options);
  if (options.env == nullptr) options.env = rocksdb::Env::Default();
  if (options.info_log == nullptr && options.db_log_dir.empty() && options.info_log_level >= rocksdb::WARN_LEVEL)
    options.info_log = make_log_file(wanted.directory / "LOG", options.info_log_level);
  if (options.comparator == nullptr) options.comparator = rocksdb::BytewiseComparator();
  if (!is_bytewise(*options.comparator) && !can_order_log(*options.comparator)) {
    return fail(ErrorCode::invalid,
                fmt::format("{}: the comparator '{}' cannot order the log: remove it from RocksdbOptions::configure, "
                            "and encode the order in your keys",
                            wanted.directory.string(), options.comparator->Name()));
  }

  const Override set(safe.ignored);
  const auto wanted_tables = options.table_factory;
  const auto wanted_prefixes = options.prefix_extractor;
  const bool is_other_format =
      wanted_tables != nullptr && wanted_tables->GetOptions<rocksdb::BlockBasedTableOptions>() == nullptr;
  if (is_other_format || wanted_tables == nullptr) set("table_factory", options.table_factory, default_tables);
  keep_durable(options, set);
  keep_values(options, set);
  keep_total_order(options, set);
  keep_writable(options, set);
  safe.has_own_env = options.env != rocksdb::Env::Default();
  const auto files = budget_files(options);
  const auto guarded = guard_manifest(options, files, wanted.directory);
  if (!guarded) return std::unexpected(error_of(guarded.error(), wanted.directory));
  safe.env = *guarded;
  options.env = safe.env.get();
  if (is_other_format) {
    rocksdb::Options& old = safe.for_old_tables.emplace(options);
    old.table_factory.reset(
        rocksdb::NewAdaptiveTableFactory(options.table_factory, options.table_factory, wanted_tables, wanted_tables));
    old.prefix_extractor = wanted_prefixes;
    old.ttl = old.periodic_compaction_seconds = 0;  // only for block-based tables
    old.allow_mmap_reads = !old.use_direct_reads;
  }
  return safe;
}

namespace {

using FamilyNames = std::vector<std::string>;

bool is_reserved(std::string_view name) {
  return name.empty() || name == raft_family || name == rocksdb::kDefaultColumnFamilyName ||
         name == rocksdb::kPersistentStatsColumnFamilyName;
}

// The rest of a name that begins with `prefix` and a number.
std::optional<std::string_view> after_number(std::string_view name, std::string_view prefix) {
  const std::size_t end = std::min(name.find_first_not_of("0123456789", prefix.size()), name.size());
  return name.starts_with(prefix) && end > prefix.size() ? std::optional(name.substr(end)) : std::nullopt;
}

// What RocksDB creates before CURRENT, which names the database's first manifest.
bool may_precede_database(const std::string& name) {
  return name == "LOCK" || name == "IDENTITY" || name.starts_with("LOG") || name == "MANIFEST-000001" ||
         name.ends_with(".dbtmp") || name.ends_with(synced_sizes_suffix);
}

std::unexpected<Error> not_ours(const std::filesystem::path& path) {
  return fail(ErrorCode::invalid, path.string() + " is a database without a log of Keel: use another directory");
}

// A database without Raft's column family was interrupted while it was created, or belongs to others.
Result<void> check_empty(const std::filesystem::path& directory, const rocksdb::Options& options) {
  OpenRocksdb open;
  open.path = directory;
  const auto opened = rocksdb::DB::OpenForReadOnly(options, directory.string(), OpenedInto(open.db));
  if (!opened.ok()) return std::unexpected(error_of(opened, directory));
  KEEL_ASSIGN(const auto has_keys, open.has_keys({open.db->DefaultColumnFamily(), {}}));
  return has_keys ? not_ours(directory) : Result<void>();
}

// The size of the write-ahead logs in this directory; empty if it has none.
std::optional<std::uint64_t> wal_bytes_in(rocksdb::Env& env, const std::string& directory) {
  std::vector<rocksdb::Env::FileAttributes> files;
  env.GetChildrenFileAttributes(directory, &files).PermitUncheckedError();
  std::optional<std::uint64_t> bytes;
  for (const auto& file : files) {
    if (file.name.ends_with(".log")) bytes = bytes.value_or(0) + file.size_bytes;
  }
  return bytes;
}

// The directory of the write-ahead log when the database was last open: "" for its own, nothing if that is not known.
std::optional<std::string> last_wal_dir(const std::string& directory, rocksdb::Env* env) {
  rocksdb::ConfigOptions parsing;
  parsing.env = env;
  parsing.ignore_unknown_options = true;
  rocksdb::DBOptions last;
  std::vector<rocksdb::ColumnFamilyDescriptor> unused;
  if (!rocksdb::LoadLatestOptions(parsing, directory, &last, &unused).ok()) return std::nullopt;
  return last.wal_dir;
}

// RocksDB does not notice that its write-ahead log is missing from `wal_dir`: it would start without the newest votes
// and entries.
Result<void> check_wal_is_found(const std::string& directory, const rocksdb::Options& options) {
  const std::string now = options.wal_dir.empty() ? directory : options.wal_dir;
  if (wal_bytes_in(*options.env, now).value_or(0) > 0) return {};
  const auto last = last_wal_dir(directory, options.env);
  if (!last) return {};
  const std::string before = last->empty() ? directory : *last;
  const auto bytes = wal_bytes_in(*options.env, before);
  if (bytes.value_or(0) > 0) {
    return fail(
        ErrorCode::invalid,
        fmt::format("{}: the write-ahead log is in {}, not in {}: set wal_dir as before, or move the .log files",
                    directory, before, now));
  }
  if (bytes || last->empty() || wal_bytes_in(*options.env, now)) return {};
  return fail(ErrorCode::corrupt,
              fmt::format("{}: the write-ahead log is missing from {}: mount that directory or, if "
                          "the log is gone, treat this node's data as lost (docs/guide/troubleshooting.md)",
                          directory, before));
}

// Returns the column families of the database; none if there is no database.
Result<FamilyNames> check_existing(const RocksdbOptions& wanted, const rocksdb::Options& options) {
  const std::string path = wanted.directory.string();
  std::error_code none;
  if (!std::filesystem::exists(wanted.directory / "CURRENT", none)) {
    KEEL_TRY(check_unused(wanted.directory));
    return {};
  }
  FamilyNames found;
  const auto listed = rocksdb::DB::ListColumnFamilies(options, path, &found);
  if (!listed.ok()) return std::unexpected(error_of(listed, wanted.directory));
  const bool is_ours = std::ranges::count(found, raft_family) != 0;
  for (const std::string& name : found) {
    if (is_reserved(name)) continue;
    if (!is_ours) return not_ours(wanted.directory);
    if (std::ranges::count(wanted.column_families, name) != 0) continue;
    return fail(ErrorCode::invalid,
                fmt::format("{} has the column family '{}': add it to RocksdbOptions::column_families", path, name));
  }
  KEEL_TRY(is_ours ? check_wal_is_found(path, options) : check_empty(wanted.directory, options));
  return found;
}

// Raft's column family comes before the application's, so that a crash during their creation never leaves the
// application's families without Raft's.
FamilyNames names_to_open(const FamilyNames& listed, const FamilyNames& found) {
  std::set<std::string> others(listed.begin(), listed.end());
  if (std::ranges::count(found, rocksdb::kPersistentStatsColumnFamilyName) != 0)
    others.insert(rocksdb::kPersistentStatsColumnFamilyName);
  FamilyNames names{rocksdb::kDefaultColumnFamilyName, std::string(raft_family)};
  names.insert(names.end(), others.begin(), others.end());
  return names;
}

Result<std::shared_ptr<OpenRocksdb>> connect(const std::filesystem::path& directory, const SafeOptions& safe,
                                             const rocksdb::Options& options, const FamilyNames& names) {
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const std::string& name : names)
    families.emplace_back(name, options);
  auto open = std::make_shared<OpenRocksdb>();
  open->path = directory;
  open->env = safe.env;
  open->has_own_env = safe.has_own_env;
  const BlockedSignals blocked;  // for the threads that RocksDB starts
  const auto opened = rocksdb::DB::Open(options, directory.string(), families, &open->handles, OpenedInto(open->db));
  if (!opened.ok()) return std::unexpected(error_of_opening(opened, directory));
  open->raft = open->handles[1];
  open->is_bytewise = is_bytewise(*options.comparator);
  return open;
}

// Rewrites the column families that have files in another format than block-based tables.
Result<void> convert_tables(const OpenRocksdb& open) {
  for (rocksdb::ColumnFamilyHandle* const family : open.handles) {
    rocksdb::TablePropertiesCollection tables;
    rocksdb::Status status = open.db->GetPropertiesOfAllTables(family, &tables);
    const bool is_converted = std::ranges::all_of(tables, [](const auto& table) {
      return table.second->user_collected_properties.contains(rocksdb::BlockBasedTablePropertyNames::kIndexType);
    });
    rocksdb::CompactRangeOptions all;
    all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    if (status.ok() && !is_converted) status = open.db->CompactRange(all, family, nullptr, nullptr);
    if (!status.ok()) return std::unexpected(error_of(status, open.path));
  }
  return {};
}

Result<void> find_families(OpenRocksdb& open) {
  for (rocksdb::ColumnFamilyHandle* const handle : open.handles) {
    if (is_reserved(handle->GetName())) continue;
    const auto earlier = open.unlisted(handle->GetName());
    KEEL_ASSIGN(const auto was_unlisted, earlier ? open.has_keys(*earlier) : false);
    open.families[handle->GetName()] = was_unlisted ? *earlier : RocksdbFamily{handle, {}};
  }
  return {};
}

}  // namespace

bool is_rocksdb_data(std::string_view name) {
  constexpr std::array<std::string_view, 6> endings{".log", ".sst", ".sst.trash", ".blob", ".blob.trash", ".parity"};
  const auto ending = after_number(name, "");
  return ending && std::ranges::count(endings, *ending) > 0;
}

bool is_rocksdb_file(std::string_view name) {
  return is_rocksdb_data(name) || name == "CURRENT" || name == "IDENTITY" || name == "LOCK" || name == "LOG" ||
         after_number(name, "LOG.old.") == "" || after_number(name, "") == ".dbtmp" ||
         after_number(name, "MANIFEST-") == "" || after_number(name, "MANIFEST-") == synced_sizes_suffix ||
         after_number(name, "OPTIONS-") == "" || after_number(name, "OPTIONS-") == ".dbtmp";
}

Result<void> check_unused(const std::filesystem::path& directory) {
  std::error_code none;
  const std::vector<std::filesystem::directory_entry> found(std::filesystem::directory_iterator(directory, none), {});
  // A database that was set aside leaves behind what is not its own, such as a checkpoint or the program's files.
  const bool has_copy =
      std::ranges::any_of(found, [](const auto& each) { return each.path().native().ends_with(name_of_copy); });
  for (const auto& each : found) {
    const std::string name = each.path().filename();
    if (may_precede_database(name) || (has_copy && !is_rocksdb_file(name))) continue;
    return fail(ErrorCode::invalid,
                fmt::format("{} has files, but not the file CURRENT of a RocksDB database: use another directory or, "
                            "if there was one, treat this node's data as lost (docs/guide/troubleshooting.md)",
                            directory.string()));
  }
  return {};
}

Result<RocksdbOptions> options_of_existing(const std::filesystem::path& directory) {
  const std::string path = directory.string();
  if (std::error_code none; !std::filesystem::exists(directory / "CURRENT", none))
    return fail(ErrorCode::invalid,
                fmt::format("cannot read {} as a RocksDB database: name the store's own directory", path));
  FamilyNames families;
  const auto listed = rocksdb::DB::ListColumnFamilies({}, path, &families);
  if (!listed.ok()) return std::unexpected(error_of(listed, directory));
  std::erase_if(families, is_reserved);
  rocksdb::Env* const env = rocksdb::Env::Default();
  const std::string wal_dir = wal_bytes_in(*env, path) ? "" : last_wal_dir(path, env).value_or("");
  return RocksdbOptions{.directory = directory,
                        .column_families = std::move(families),
                        .execute = [](RocksdbBatch&, const Command&) { return Reply(); },
                        .configure = [wal_dir](rocksdb::Options& options) { options.wal_dir = wal_dir; }};
}

Error error_of_opening(const rocksdb::Status& status, const std::filesystem::path& path) {
  if (!status.ToString().contains("/LOCK")) return error_of(status, path);
  return {ErrorCode::locked,
          fmt::format("{}: the database is still open, in this or another program: close it", path.string())};
}

void warn_of_ignored(const rocksdb::DB& db, const std::vector<std::string>& options) {
  for (const std::string& name : options)
    rocksdb::Warn(db.GetDBOptions().info_log, "Keel ignores the option %s (docs/guide/databases.md)", name.c_str());
}

Error error_of(const rocksdb::Status& status, const std::filesystem::path& path) {
  const std::string file = path.string();
  const std::string message = status.ToString();
  if (status.IsNoSpace())
    return {ErrorCode::overloaded, fmt::format("{}: no space left on the disk: free some and start again", file)};
  if (status.subcode() == rocksdb::Status::kSpaceLimit) {
    return {
        ErrorCode::overloaded,
        fmt::format("{}: the database has reached the limit of its sst_file_manager: raise it and start again", file)};
  }
  // RocksDB reports the files of its later versions as corruption, too. Only the message tells the two apart.
  for (const std::string_view sign :
       {"unknown tag", "newer version of RocksDB", "unsupported format_version", "unsupported checksum type"}) {
    if (!message.contains(sign)) continue;
    return {ErrorCode::wrong_version,
            fmt::format("{}: RocksDB {} cannot read these files; use the version that wrote them (it says: {})", file,
                        rocksdb::GetRocksVersionAsString(), message)};
  }
  if (status.IsCorruption()) {
    return {ErrorCode::corrupt,
            fmt::format("{}: {}: treat this node's data as lost (docs/guide/troubleshooting.md)", file, message)};
  }
  return {status.IsInvalidArgument() ? ErrorCode::invalid : ErrorCode::io, fmt::format("{}: {}", file, message)};
}

OpenRocksdb::~OpenRocksdb() {
  for (rocksdb::ColumnFamilyHandle* const handle : handles)
    db->DestroyColumnFamilyHandle(handle);
}

std::optional<RocksdbFamily> OpenRocksdb::unlisted(std::string_view name) const {
  if (!is_bytewise || is_reserved(name) || name.contains('\0')) return std::nullopt;
  return RocksdbFamily{handles.front(), std::string(name) + '\0'};
}

Result<bool> OpenRocksdb::has_keys(const RocksdbFamily& family, const rocksdb::ReadOptions& options) const {
  const auto at = checked_iterator(*db, options, family.handle);
  family.prefix.empty() ? at->SeekToFirst() : at->Seek(family.prefix);
  if (!at->status().ok()) return std::unexpected(error_of(at->status(), path));
  return at->Valid() && at->key().starts_with(family.prefix);
}

rocksdb::Status OpenRocksdb::flush() const {
  rocksdb::FlushOptions now;
  now.allow_write_stall = true;
  return db->Flush(now, handles);
}

Result<std::shared_ptr<OpenRocksdb>> open_rocksdb(const RocksdbOptions& wanted) {
  for (const std::string& name : wanted.column_families) {
    if (is_reserved(name))
      return fail(ErrorCode::invalid, fmt::format("'{}' cannot be a column family of the application", name));
  }
  KEEL_ASSIGN(const auto safe, safe_options(wanted));
  KEEL_ASSIGN(const auto found, check_existing(wanted, safe.options));
  // RocksDB would make the directory readable by everybody. Opening the database reports any error.
  ::mkdir(wanted.directory.c_str(), 0700);
  const FamilyNames names = names_to_open(wanted.column_families, found);
  if (safe.for_old_tables && !found.empty()) {
    KEEL_ASSIGN(const auto old, connect(wanted.directory, safe, *safe.for_old_tables, names));
    KEEL_TRY(convert_tables(*old));
  }
  KEEL_ASSIGN(auto open, connect(wanted.directory, safe, safe.options, names));
  warn_of_ignored(*open->db, safe.ignored);
  KEEL_TRY(find_families(*open));
  return open;
}

}  // namespace keel
