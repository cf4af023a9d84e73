#include "hosts/offline/cluster_backup.hpp"

#include <algorithm>
#include <set>
#include <tuple>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "hosts/formats/key_bounds.hpp"
#include "hosts/formats/range_format.hpp"
#include "hosts/offline/backup_directory.hpp"
#include "server/admin/hex.hpp"

namespace keel {
namespace {

constexpr int max_rounds_of_splits = 20;

using ReplicasByHost = std::map<std::uint64_t, InventoryReplica>;

// An entry that was committed before the group was listed is in the log of one of any majority of its voters.
std::optional<LogPosition> last_of_majority(const InventoryGroup& group, const ReplicasByHost& replicas) {
  std::map<LogPosition, std::size_t> counts;
  for (const auto& [host, replica] : replicas) {
    if (!group.is_changing && ++counts[replica.last] > group.voters.size() / 2) return replica.last;
  }
  return std::nullopt;
}

bool is_any_well(const ReplicasByHost& replicas) {
  return std::ranges::any_of(replicas, [](const auto& each) { return !each.second.has_problem; });
}

// Followers come first, to keep load off the leader. A replica with a problem may differ from the others, so it is used
// only if all have one.
std::vector<std::uint64_t> hosts_to_copy_from(const ReplicasByHost& replicas) {
  std::vector<std::uint64_t> hosts;
  for (const auto& each : replicas) {
    if (!each.second.has_problem || !is_any_well(replicas))
      hosts.insert(each.second.leader == each.first ? hosts.end() : hosts.begin(), each.first);
  }
  return hosts;
}

class ClusterBackup {
 public:
  ClusterBackup(ReachedHosts& hosts, BackupDirectory& directory, std::string history, const ReportStep& report)
      : hosts_(hosts), directory_(directory), report_(report), manifest_{std::move(history)} {}

  Result<void> save_ranges();
  Result<void> save_other_groups();
  Result<void> save_survivors();
  Result<ClusterBackupTotals> finish();

 private:
  struct Copy {
    std::string file;
    BackupDirectory::State state;
    bool is_unchanged = false;
  };

  Result<void> save_last_range_in(std::vector<KeyRange>& unsaved);
  Result<void> save_other_group(std::uint64_t id);
  ReplicasByHost find_replicas(const InventoryGroup& group);
  Result<Copy> copy(const InventoryGroup& group);
  Result<Copy> download(const InventoryGroup& group, const std::vector<std::uint64_t>& sources, bool whole_log);
  void record(const InventoryGroup& group, const Copy& copy, const std::optional<KeyRange>& keys);

  ReachedHosts& hosts_;
  BackupDirectory& directory_;
  const ReportStep& report_;
  BackupManifest manifest_;
  std::map<std::uint64_t, std::size_t> places_;  // in the manifest, of the groups that are not ranges
  multi::KeySet saved_keys_;
  std::uint64_t expected_ = hosts_.first().in_cluster;
  ClusterBackupTotals totals_;
};

// The walk goes from the highest keys down. Upwards, it would never catch up with keys that are appended faster.
Result<void> ClusterBackup::save_ranges() {
  for (std::vector unsaved{KeyRange()}; !unsaved.empty();)
    KEEL_TRY(hosts_.insist([&] { return save_last_range_in(unsaved); }));
  return {};
}

// Only the bounds in the file count, because the range may have split since it was looked up.
Result<void> ClusterBackup::save_last_range_in(std::vector<KeyRange>& unsaved) {
  const KeyRange wanted = unsaved.back();
  KEEL_ASSIGN(const auto found, hosts_.ask_any({.before = wanted.end}));
  expected_ = found.in_cluster;
  const auto wanted_of = [&](const std::optional<KeyRange>& keys) {
    return keys ? multi::overlap_of(*keys, wanted) : std::nullopt;
  };
  if (found.groups.empty() || !wanted_of(found.groups.front().keys)) return unsaved.pop_back(), Result<void>();
  const InventoryGroup& range = found.groups.front();
  KEEL_ASSIGN(const Copy saved, copy(range));
  const std::optional<KeyRange> keys = wanted_of(saved.state->range());
  if (!keys)
    return fail(ErrorCode::conflict, fmt::format("the keys of group {} have changed while it was saved", range.id));
  record(range, saved, keys);
  unsaved.pop_back();
  std::ranges::move(saved_keys_.gaps_in(wanted), std::back_inserter(unsaved));
  return {};
}

// Only their machines know what a split takes from such a group. So if a child appears, its parent is saved again.
Result<void> ClusterBackup::save_other_groups() {
  std::set<std::uint64_t> seen;
  for (int round = 0; round < max_rounds_of_splits; ++round) {
    std::set<std::uint64_t> due;
    KEEL_TRY(hosts_.insist([&]() -> Result<void> {
      KEEL_ASSIGN(const auto all, hosts_.list(0, false));
      for (const InventoryGroup& group : all.groups) {
        if (group.keys || group.is_unborn || seen.contains(group.id)) continue;
        due.insert(group.id);
        if (seen.contains(group.parent)) due.insert(group.parent);
      }
      return {};
    }));
    const auto was_seen = [&](std::uint64_t id) { return seen.contains(id); };
    if (due.empty() || (round > 0 && std::ranges::none_of(due, was_seen))) return {};
    for (const std::uint64_t id : due)
      KEEL_TRY(hosts_.insist([&] { return save_other_group(id); }));
    seen.merge(due);
  }
  return fail(ErrorCode::conflict, "groups that are not ranges keep splitting: stop that, and repeat the backup");
}

Result<void> ClusterBackup::save_other_group(std::uint64_t id) {
  KEEL_ASSIGN(const auto found, hosts_.ask_any({.id = id}));
  expected_ = found.in_cluster;
  if (found.groups.empty()) return {};  // it was removed
  KEEL_ASSIGN(const Copy saved, copy(found.groups.front()));
  record(found.groups.front(), saved, std::nullopt);
  return {};
}

ReplicasByHost ClusterBackup::find_replicas(const InventoryGroup& group) {
  ReplicasByHost replicas;
  for (const std::uint64_t host : group.voters) {
    if (!hosts_.all().contains(host)) continue;
    const auto there = hosts_.ask(host, {.id = group.id, .local = true});
    if (there && !there->groups.empty() && there->groups.front().replica)
      replicas.emplace(host, *there->groups.front().replica);
  }
  return replicas;
}

Result<ClusterBackup::Copy> ClusterBackup::copy(const InventoryGroup& group) {
  ReplicasByHost replicas = find_replicas(group);
  // A host that was dropped may be back with a better replica.
  if (!replicas.empty() && !is_any_well(replicas) && hosts_.connect()) replicas = find_replicas(group);
  if (replicas.empty()) {
    return fail(ErrorCode::not_found,
                fmt::format("no named host has {}: name all admin ports, and see `keelctl groups`",
                            name_of_group(group.id, group.keys)));
  }
  if (const auto last = last_of_majority(group, replicas)) {
    const std::string file = BackupDirectory::name_for(manifest_.history, group.id, *last, false);
    if (auto state = directory_.check(file)) return Copy{file, std::move(*state), true};
  }
  auto saved = download(group, hosts_to_copy_from(replicas), false);
  if (saved) return saved;
  const bool has_majority = std::ranges::any_of(replicas, [](const auto& each) { return each.second.has_majority; });
  return fail(saved.error().code,
              fmt::format("cannot save {}: {}{}", name_of_group(group.id, group.keys), saved.error().message,
                          has_majority ? "" : "; it has no majority: see `keelctl groups recover`"));
}

Result<ClusterBackup::Copy> ClusterBackup::download(const InventoryGroup& group,
                                                    const std::vector<std::uint64_t>& sources, bool whole_log) {
  const BackupOptions options{.group = group.id, .whole_log = whole_log};
  using enum waits::Request;
  using enum waits::Substitute;
  const auto of_range = whole_log ? range_log : range_state;
  const auto for_last = group.voters.size() > 1 ? dropped : none;
  Result<BackupInfo> made;
  for (const std::uint64_t host : sources) {
    const auto substitute = host == sources.back() ? for_last : next;
    if (made = hosts_.back_up(host, directory_.incoming(), options, group.keys ? of_range : other, substitute); made)
      break;
  }
  if (!made) return std::unexpected(made.error());
  const std::string file =
      BackupDirectory::name_for(manifest_.history, options.group, made->snapshot.base.position, options.whole_log);
  KEEL_ASSIGN(auto state, directory_.keep_incoming(file));
  return Copy{file, std::move(state)};
}

// A survivor that has missed a split or a recovery still has keys of a newer group, so the newest groups come first.
Result<void> ClusterBackup::save_survivors() {
  struct Survivors {
    InventoryGroup group;
    std::vector<std::uint64_t> best = {};
  };
  std::map<std::uint64_t, Survivors> known;
  for (const auto& [host, about] : hosts_.all()) {
    KEEL_ASSIGN(const auto all, hosts_.list(host, true));
    for (const InventoryGroup& group : all.groups) {
      Survivors& found = known.try_emplace(group.id, Survivors{group}).first->second;
      if (!group.replica || !group.replica->has_state) continue;
      if (found.best.empty() || group.replica->last > found.group.replica->last) found = {group};
      if (group.replica->last == found.group.replica->last) found.best.push_back(host);
    }
  }
  std::multimap<std::uint64_t, const Survivors*, std::greater<>> by_age;
  for (const auto& [id, found] : known)
    by_age.emplace(found.group.created, &found);
  expected_ = known.size();
  std::vector<std::pair<const InventoryGroup*, std::string>> left_out;
  for (const auto& [created, found] : by_age) {
    const InventoryGroup& group = found->group;
    if (group.is_unborn && found->best.empty()) continue;
    Result<Copy> saved = fail(ErrorCode::not_found, "no named host has its state");
    const auto attempt = [&, &sources = found->best] {
      saved = download(group, sources, true);
      return saved ? Result<void>() : std::unexpected(saved.error());
    };
    if (found->best.empty() || !hosts_.insist(attempt)) {
      left_out.emplace_back(&group, saved.error().message);
    } else if (const std::optional<KeyRange>& keys = saved->state->range()) {
      if (keys->is_empty()) continue;  // its log ends with a merge
      for (const KeyRange& part : saved_keys_.gaps_in(*keys))
        record(group, *saved, part);
    } else {
      record(group, *saved, std::nullopt);
    }
  }
  for (const auto& [group, why] : left_out) {
    const bool is_covered = group->keys && saved_keys_.gaps_in(*group->keys).empty();
    if (is_covered && known.at(group->id).best.empty()) continue;
    totals_.missing.push_back(fmt::format("{}: {}{}", name_of_group(group->id, group->keys), why,
                                          is_covered ? "; the backup has older values of its keys" : ""));
  }
  return {};
}

void ClusterBackup::record(const InventoryGroup& group, const Copy& copy, const std::optional<KeyRange>& keys) {
  const SnapshotInfo& info = copy.state->info().snapshot;
  std::vector<SavedGroup>& groups = manifest_.groups;
  const std::size_t place = keys ? groups.size() : places_.try_emplace(group.id, groups.size()).first->second;
  groups.resize(std::max(groups.size(), place + 1));
  groups[place] = {group.id,
                   group.data,
                   keys,
                   group.voters.size(),
                   group.min_election_voters,
                   copy.file,
                   info.bytes,
                   hex_number(info.checksum)};
  if (keys) saved_keys_.add(*keys);
  totals_.unchanged += copy.is_unchanged ? 1 : 0;
  report_(fmt::format("[{}/{}] {} {}", groups.size(), std::max<std::uint64_t>(expected_, groups.size()),
                      copy.is_unchanged ? "unchanged:" : "saved", name_of_group(group.id, keys)));
}

Result<ClusterBackupTotals> ClusterBackup::finish() {
  if (manifest_.groups.empty()) {
    return fail(ErrorCode::not_found, totals_.missing.empty() ? "the cluster has no groups, so there is nothing to save"
                                                              : "cannot save " + totals_.missing.front());
  }
  const BackupManifest last = directory_.manifest().value_or(BackupManifest());
  for (const SavedGroup& old : last.groups) {
    const std::vector<KeyRange> lost = old.keys ? saved_keys_.gaps_in(*old.keys) : std::vector<KeyRange>();
    if (lost.empty()) continue;
    return fail(ErrorCode::exists,
                fmt::format("no range has the keys {} any more, so the last backup may be their only copy, and stays: "
                            "restore {} with `ClusterRestoreOptions::only_missing`, or choose another directory",
                            multi::describe(lost.front()), directory_.path().string()));
  }
  totals_.groups = manifest_.groups.size();
  for (const SavedGroup& group : manifest_.groups)
    totals_.bytes += group.bytes;
  if (saved_keys_.has_any_of({})) totals_.gaps = saved_keys_.gaps_in({});
  KEEL_TRY(directory_.commit(std::move(manifest_)));
  return totals_;
}

// The hosts of a new cluster learn its history only from their first leader.
Result<std::string> history_of_cluster(ReachedHosts& hosts) {
  std::string history;
  KEEL_TRY(hosts.insist([&]() -> Result<void> {
    KEEL_ASSIGN(const auto fresh, hosts.ask_any({}));
    history = fresh.history;
    return {};
  }));
  return history;
}

}  // namespace

Result<ClusterBackupTotals> back_up_cluster(HostPorts& ports, const std::filesystem::path& directory,
                                            const ClusterBackupOptions& options, const ReportStep& report) {
  ReachedHosts hosts(ports, options.patience, options.whole_log ? waits::Purpose::salvage : waits::Purpose::backup);
  KEEL_TRY(hosts.connect());
  auto history = options.whole_log ? hosts.first().history : history_of_cluster(hosts);
  if (!history) {
    history.error().message += "; if that majority is lost for good, use `BackupOptions::whole_log`";
    return std::unexpected(history.error());
  }
  if (!parse_hex_number(*history)) return fail(ErrorCode::failed, "unexpected reply: is this a Keel host?");
  KEEL_ASSIGN(auto folder, BackupDirectory::open_for_writing(directory));
  if (folder.manifest() && (options.whole_log || folder.manifest()->history != *history)) {
    return fail(ErrorCode::exists,
                fmt::format("{} has a backup {}, which may be the only one: choose another directory",
                            directory.string(), options.whole_log ? "already" : "of another cluster"));
  }
  ClusterBackup backup(hosts, folder, std::move(*history), report);
  if (options.whole_log) {
    KEEL_TRY(backup.save_survivors());
  } else {
    KEEL_TRY(backup.save_ranges());
    KEEL_TRY(backup.save_other_groups());
  }
  return backup.finish();
}

}  // namespace keel
