#include "server/group/first_start.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "stores/storage/disk/read_only_disk.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

constexpr std::size_t moved_at_once = 1u << 20;

constexpr std::string_view other_data_advice =
    "a restored or recovered replica needs an empty log store: move the old database aside, or name another one";

// The notes come first and alone: they are what tells an incomplete copy from the data of others.
Result<void> copy_log(LogStore& from, const Recovered& found, LogStore& to, const RunUntil& run) {
  WriteBatch notes;
  notes.notes = found.notes;
  KEEL_TRY(write_and_wait(run, to, std::move(notes)));
  WriteBatch base;
  base.hard_state = found.hard_state;
  base.reset_to = found.base;
  KEEL_TRY(write_and_wait(run, to, std::move(base)));
  for (Index next = found.base.position.index.next(); next <= found.last;) {
    const auto read = [&](auto done) { from.read({next, found.last}, moved_at_once, std::move(done)); };
    WriteBatch batch;
    KEEL_ASSIGN(batch.entries, wait_for<std::vector<Entry>>(run, read));
    next = batch.entries.back().index.next();
    KEEL_TRY(write_and_wait(run, to, std::move(batch)));
  }
  return {};
}

Result<void> fill_store(StartingDirectory& directory, const ReplicaOptions& options) {
  ReadOnlyDisk disk(directory.disk());
  WriteAheadLog log(disk, directory.executor(), {.salt_seed = 1}, directory.owner());
  KEEL_ASSIGN(const auto found, log.open());
  // An intact log that ends at a sector boundary is reported as possibly torn. That doubt is ignored here, because this
  // log was durable before the directory got its identity.
  const bool has_lost_end = found.torn_tail || found.doubt.end == LogEnd::lost;
  if (found.last == Index() || has_lost_end || found.acknowledged.index > found.last)
    return fail(ErrorCode::corrupt, "the log is incomplete: empty the directory, and restore or recover it again");
  const auto store = options.make_log(directory.executor(), directory.owner());
  KEEL_TRY(open_unused_store(*store, found.notes));
  auto copied = copy_log(log, found, *store, directory.run());
  store->close();
  log.close();
  return copied;
}

}  // namespace

Result<std::unique_ptr<StartingDirectory>> StartingDirectory::open(Platform& waiting, const ReplicaOptions& options,
                                                                   RunUntil run) {
  auto directory = std::make_unique<StartingDirectory>(waiting, options.directory, std::move(run));
  KEEL_ASSIGN(directory->disk_, waiting.open_directory(options.directory));
  const auto identity = read_data_directory(*directory->disk_);
  if (!identity && identity.error().code != ErrorCode::not_found) return std::unexpected(identity.error());
  if (!identity || identity->node != NodeId(options.id)) return nullptr;
  if (!options.cluster.empty() && identity->cluster_name != options.cluster) return nullptr;
  directory->owner_ = {identity->cluster, identity->group, identity->node};
  return directory;
}

Result<void> StartingDirectory::reopen() {
  disk_.reset();
  KEEL_ASSIGN(disk_, platform_.open_directory(path_));
  return disk_->lock();
}

Notes stored_notes(Disk& disk, const ReplicaOptions& options) {
  std::vector<std::byte> bytes;
  if (options.make_log) {
    bytes = read_store_record(disk).value_or(FoundRecord()).record.value_or(StoreRecord()).notes;
  } else if (const auto file = disk.open(notes_file_name)) {
    const auto copy = disk.read_now(**file, 0, notes_copy_distance).value_or(std::vector<std::byte>());
    bytes = decode_notes_copy(copy).value_or(NotesCopy()).notes;
  }
  return decode_notes(bytes).value_or(Notes());
}

Result<void> open_unused_store(LogStore& store, ByteView own_notes) {
  auto found = store.open();
  if (!found) {
    const ErrorCode code = found.error().code;
    if (code != ErrorCode::wrong_cluster && code != ErrorCode::wrong_node) return std::unexpected(found.error());
    return fail(ErrorCode::exists, fmt::format("{}; {}", found.error().message, other_data_advice));
  }
  const bool is_empty = found->notes.empty() && found->last == Index() && found->hard_state == HardState();
  if (is_empty || (!own_notes.empty() && std::ranges::equal(found->notes, own_notes))) return {};
  store.close();
  return fail(ErrorCode::exists, fmt::format("the store from `make_log` has other data, up to entry {}; {}",
                                             found->last.value(), other_data_advice));
}

Result<void> move_unstarted_log(Platform& platform, const ReplicaOptions& options) {
  const auto waiting = platform.aside();
  KEEL_ASSIGN(const auto opened, StartingDirectory::open(*waiting, options, waiting->runner()));
  if (opened == nullptr) return {};
  StartingDirectory& directory = *opened;
  KEEL_ASSIGN(const auto names, directory.disk().list());
  if (!classify_files(names).has_used_store) {
    if (!options.make_log) return directory.remove(unstarted_file);
    KEEL_TRY(fill_store(directory, options));
    KEEL_TRY(directory.disk().replace_now(moved_log_file, {}));
  }
  for (const std::string& name : names) {
    if (is_log_file(name)) KEEL_TRY(directory.remove(name));
  }
  return directory.remove(unstarted_file);
}

}  // namespace keel
