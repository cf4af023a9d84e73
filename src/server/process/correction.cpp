#include "server/process/correction.hpp"

#include <string>

#include "core/base/try.hpp"
#include "server/group/first_start.hpp"
#include "server/group/genesis.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "stores/storage/disk/prefixed_disk.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

// The owner that a segment names, because the directory may have no identity any more.
Result<LogIdentity> owner_of_segment(Disk& disk, const std::string& name) {
  KEEL_ASSIGN(const auto file, disk.open(name));
  KEEL_ASSIGN(const auto bytes, disk.read_now(*file, 0, segment_prefix));
  KEEL_ASSIGN(const auto header, decode_segment_header(bytes));
  return header.identity;
}

// Checks that an interrupted correction has left no data of groups: files may have been put back since.
Result<void> check_no_groups_are_left(Disk& disk, SurveyGroups survey) {
  PrefixedDisk files(disk, std::string(prefix_of_shared_log));
  KEEL_ASSIGN(const auto names, files.list());
  for (const std::string& name : names) {
    const auto owner = owner_of_segment(files, name);
    if (!owner && owner.error().code == ErrorCode::io) return std::unexpected(owner.error());
    if (!owner) continue;
    if (survey != nullptr) {  // a Replica never removes the files of a host
      KEEL_ASSIGN(const bool has_groups, survey(disk, *owner));
      if (!has_groups) return {};
    }
    return fail(ErrorCode::exists,
                "a correction of the first members was interrupted, but the files groups.* have data: move them to "
                "the directory that they belong to");
  }
  return {};
}

// The identity is written last, because without it no version starts on what is left of the log.
Result<void> begin_again(Disk& disk, const RunUntil& run, const DirectoryIdentity& identity) {
  KEEL_ASSIGN(const auto names, disk.list());
  for (const std::string& name : names) {
    if (!is_log_file(name) && !name.starts_with(prefix_of_shared_log) && name != mark_file) continue;
    KEEL_TRY(remove_and_wait(run, disk, name));
  }
  KEEL_TRY(assign_data_directory(disk, identity));
  return remove_and_wait(run, disk, correcting_file);
}

}  // namespace

// If the directory has an identity, the correction has either removed nothing yet, or is complete.
Result<void> finish_correction(Platform& platform, const ReplicaOptions& options, GroupId group, SurveyGroups survey) {
  KEEL_ASSIGN(const auto corrected, genesis_of(options));
  const auto waiting = platform.aside();
  KEEL_ASSIGN(const auto disk, waiting->open_directory(options.directory));
  const auto found = read_data_directory(*disk);
  if (!found && found.error().code != ErrorCode::not_found) return std::unexpected(found.error());
  if (found) return remove_and_wait(waiting->runner(), *disk, correcting_file);
  KEEL_TRY(check_no_groups_are_left(*disk, survey));
  return begin_again(*disk, waiting->runner(), {corrected.cluster_id(), options.cluster, group, NodeId(options.id)});
}

}  // namespace keel
