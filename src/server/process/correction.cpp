#include "server/process/correction.hpp"

#include <algorithm>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/storage/read_only_disk.hpp"
#include "node/identity/peers.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "server/access/peer_access.hpp"
#include "server/group/first_start.hpp"
#include "server/group/genesis.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "stores/storage/disk/prefixed_disk.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

constexpr Duration longest_asking = std::chrono::seconds(1);
constexpr Duration asking_interval = std::chrono::milliseconds(10);
// A log that has nothing but the genesis has its first segment, and those that are prepared after it.
constexpr std::uint64_t last_unused_segment = 4;

struct UnusedLog {
  std::optional<Genesis> genesis;  // empty if the first start ended before it was written
  Notes notes;
};

// Empty if the log is more than the genesis, or if there is any doubt. The start itself then reports what is wrong.
std::optional<UnusedLog> read_unused_log(StartingDirectory& directory) {
  const auto names = directory.disk().list();
  const auto shows_use = [](const std::string& name) {
    return segment_sequence(name) > last_unused_segment || is_set_aside(name);
  };
  if (!names || std::ranges::any_of(*names, shows_use)) return std::nullopt;
  const DirectoryFiles files = classify_files(*names);
  if (!files.sign_of_data.empty() || !files.has_log) return std::nullopt;  // the log may be in another store
  ReadOnlyDisk disk(directory.disk());
  WriteAheadLog log(disk, directory.executor(), {.salt_seed = 1}, directory.owner());
  const auto found = log.open();
  if (!found) return std::nullopt;
  log.close();
  const NodeId vote = found->hard_state.vote;
  if (found->last > Index(1) || found->acknowledged.index > Index(1) || !found->untrusted.empty() ||
      (vote != nobody && vote != directory.owner().node))
    return std::nullopt;
  auto notes = found->notes.empty() ? Notes() : decode_notes(found->notes);
  if (!notes || notes->founding != 0 || notes->outdated) return std::nullopt;
  // A write that a power cut has torn cannot have been acknowledged to a peer that was never met. An intact log that
  // ends at a sector's boundary is in doubt too, but shows no such write.
  if ((found->torn_tail || found->doubt.end == LogEnd::lost) && !notes->peers.empty()) return std::nullopt;
  if (!notes->joining && notes->acknowledged.index > Index(1)) return std::nullopt;
  if (found->configurations.empty()) return UnusedLog{std::nullopt, std::move(*notes)};
  auto genesis = decode_genesis(found->configurations.front().payload.bytes());
  if (!genesis) return std::nullopt;
  return UnusedLog{std::move(*genesis), std::move(*notes)};
}

// The owner that a segment names, because the directory may have no identity any more.
Result<LogIdentity> owner_of_segment(Disk& disk, const std::string& name) {
  KEEL_ASSIGN(const auto file, disk.open(name));
  KEEL_ASSIGN(const auto bytes, disk.read_now(*file, 0, segment_prefix));
  KEEL_ASSIGN(const auto header, decode_segment_header(bytes));
  return header.identity;
}

// An unused catalogue does not show that a host has no groups: release 0.3 founded a lost one again.
bool has_no_groups(StartingDirectory& directory, SurveyGroups survey) {
  if (directory.owner().group != catalogue_group) return true;
  const auto found = survey(directory.disk(), directory.owner());
  return found && found->can_start && !found->has_groups;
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
      KEEL_ASSIGN(const auto found, survey(disk, *owner));
      if (!found.has_groups) return {};
    }
    return fail(ErrorCode::exists,
                "a correction of the first members was interrupted, but the files groups.* have data: move them to "
                "the directory that they belong to");
  }
  return {};
}

std::string ids_of(const Genesis& genesis) {
  std::string ids;
  for (const Member& member : genesis.configuration.members)
    ids += std::to_string(member.id.value()) + "\n";
  return ids;
}

bool has_same_ids(Disk& disk, const UnusedLog& log, const Genesis& corrected) {
  const std::string ids = ids_of(corrected);
  if (log.genesis) return ids_of(*log.genesis) == ids;
  const auto file = disk.open(first_ids_file);
  if (!file) return false;
  const auto recorded = disk.read_now(**file, 0, ids.size() + 1);
  return recorded && std::ranges::equal(*recorded, as_bytes(ids));
}

// A node that waits to be added belongs to a cluster that exists, unless it has met nobody and was only told to wait.
bool may_begin_again(const UnusedLog& log, Start start) {
  if (log.notes.joining && start == Start::automatic) return false;
  return log.notes.peers.empty() || (log.genesis && !log.notes.joining);
}

// Connects to the other members at their corrected addresses, as a member of the earlier list.
EarlierList ask_members(Platform& waiting, Guard& guard, const TcpOptions& tcp, ClusterId earlier,
                        const Genesis& corrected) {
  PeerAccess access(guard, waiting.executor());
  TcpOptions options{.self = tcp.self, .addresses = tcp.addresses};
  options.self.cluster = earlier;
  const auto hub = std::make_shared<TcpHub>(waiting.network(), std::move(options));
  if (guard.has_tls()) hub->set_guard(access);
  hub->members(GroupId(), corrected.configuration.members);
  Executor& executor = waiting.executor();
  for (const Instant end = executor.now() + longest_asking;;) {
    EarlierList list{.members = corrected.configuration.members.size()};
    for (const TcpPeerStats& peer : hub->stats().peers) {
      if (peer.connects > 0) {
        ++list.accepting;
      } else if (hub->is_of_other_cluster(peer.peer)) {
        ++list.refusing;
      }
    }
    if (list.accepting + list.refusing + 1 == list.members || executor.now() >= end) return list;
    const auto paused = wait_for<void>(waiting.runner(), [&](Completion<void> done) {
      executor.at(executor.now() + asking_interval, [done = std::move(done)]() mutable { done({}); });
    });
    if (!paused) return list;
  }
}

// The identity is removed first, because without it no version starts on what is left of the log.
Result<void> begin_again(Disk& disk, const RunUntil& run, const DirectoryIdentity& identity) {
  KEEL_ASSIGN(const auto names, disk.list());
  KEEL_TRY(disk.replace_now(correcting_file, {}));
  if (std::ranges::count(names, "identity") > 0) KEEL_TRY(remove_and_wait(run, disk, "identity"));
  for (const std::string& name : names) {
    if (!is_log_file(name) && !name.starts_with(prefix_of_shared_log) && name != mark_file) continue;
    KEEL_TRY(remove_and_wait(run, disk, name));
  }
  KEEL_TRY(assign_data_directory(disk, identity));
  return remove_and_wait(run, disk, correcting_file);
}

DirectoryIdentity corrected_identity(const Genesis& genesis, const ReplicaOptions& options, GroupId group) {
  return {.cluster = genesis.cluster_id(), .cluster_name = options.cluster, .group = group, .node = NodeId(options.id)};
}

}  // namespace

Result<void> record_first_ids(Disk& disk, const Genesis& genesis) {
  const std::string ids = ids_of(genesis);
  return disk.replace_now(first_ids_file, as_bytes(ids));
}

// If the directory has an identity, the correction has either removed nothing yet, or is complete.
Result<void> finish_correction(Platform& platform, const ReplicaOptions& options, GroupId group, SurveyGroups survey) {
  KEEL_ASSIGN(const auto corrected, genesis_of(options));
  const auto waiting = platform.aside();
  KEEL_ASSIGN(const auto disk, waiting->open_directory(options.directory));
  const auto found = read_data_directory(*disk);
  if (!found && found.error().code != ErrorCode::not_found) return std::unexpected(found.error());
  if (found) return remove_and_wait(waiting->runner(), *disk, correcting_file);
  KEEL_TRY(check_no_groups_are_left(*disk, survey));
  return begin_again(*disk, waiting->runner(), corrected_identity(corrected, options, group));
}

Result<void> correct_first_members(Platform& platform, const ReplicaOptions& options, GroupId group,
                                   SurveyGroups survey, const TcpOptions& tcp, const EventLog& log) {
  KEEL_ASSIGN(const auto corrected, genesis_of(options));
  const DirectoryIdentity identity = corrected_identity(corrected, options, group);
  const auto waiting = platform.aside();
  const auto opened = StartingDirectory::open(*waiting, options, waiting->runner());
  if (!opened || *opened == nullptr || (*opened)->owner().cluster == identity.cluster ||
      (*opened)->owner().group != group)
    return {};
  const auto unused = read_unused_log(**opened);
  if (!unused || !may_begin_again(*unused, options.start) || !has_same_ids((*opened)->disk(), *unused, corrected))
    return {};
  if (!has_no_groups(**opened, survey)) return {};
  KEEL_ASSIGN(const auto guard, Guard::open(options, *waiting, log));
  EarlierList earlier = ask_members(*waiting, *guard, tcp, (*opened)->owner().cluster, corrected);
  earlier.has_met_peer = !unused->notes.peers.empty();
  if (unused->genesis && earlier.may_be_in_use()) return {};
  log.write(LogSubject::membership, LogLevel::info,
            "this node has never had data, so it begins again with the corrected members " +
                list_of(corrected.configuration.members));
  return begin_again((*opened)->disk(), (*opened)->run(), identity);
}

}  // namespace keel
