#include "hosts/offline/cluster_restore.hpp"

#include <algorithm>
#include <deque>
#include <set>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "hosts/formats/key_bounds.hpp"
#include "hosts/formats/range_format.hpp"
#include "hosts/offline/backup_directory.hpp"
#include "hosts/offline/restore_journal.hpp"
#include "node/identity/first_position.hpp"
#include "server/admin/hex.hpp"
#include "server/group/fencing.hpp"

namespace keel {
namespace {

constexpr std::size_t max_spreading = 8;  // groups whose other voters are still getting their state
constexpr Duration longest_part = std::chrono::minutes(1);
constexpr std::string_view use_only_missing =
    "use `ClusterRestoreOptions::only_missing` to restore only what this cluster lacks";

// A group of the manifest whose file was found intact.
struct CheckedGroup {
  SavedGroup saved;
  LogBase base;
  LogPosition used;  // its import begins after this

  [[nodiscard]] std::uint64_t mark() const { return RestoreJournal::mark_of(saved, used); }
};

struct CheckedBackup {
  std::vector<CheckedGroup> intact;
  std::vector<Error> damaged;
};

Result<LogBase> check_saved_group(const BackupDirectory& directory, const SavedGroup& saved) {
  const auto state = directory.check(saved.file);
  const auto bad_file = [&](ErrorCode code, std::string_view why) {
    return fail(code, fmt::format("cannot restore {}: {}", name_of_group(saved.id, saved.keys), why));
  };
  if (!state) return bad_file(state.error().code, state.error().message);
  const SnapshotInfo& info = (*state)->info().snapshot;
  const bool has_keys = saved.keys ? (*state)->keep_only(*saved.keys).has_value() : !(*state)->range();
  if (info.bytes != saved.bytes || hex_number(info.checksum) != saved.checksum || !has_keys) {
    return bad_file(ErrorCode::corrupt, fmt::format("{} is not the file that the manifest lists",
                                                    (directory.path() / saved.file).string()));
  }
  return info.base;
}

Result<CheckedBackup> check_saved_groups(const BackupDirectory& directory, const FencingOptions& fencing,
                                         const ReportStep& report) {
  const std::vector<SavedGroup>& all = directory.manifest()->groups;
  CheckedBackup checked;
  multi::KeySet keys;
  std::set<std::uint64_t> ids;
  for (const SavedGroup& saved : all) {
    const Result<LogBase> base = check_saved_group(directory, saved);
    if (base) {
      KEEL_ASSIGN(const LogPosition used, highest_used(base->position, fencing));
      checked.intact.push_back({saved, *base, used});
    } else {
      checked.damaged.push_back(base.error());
    }
    if (saved.keys ? keys.has_any_of(*saved.keys) : !ids.insert(saved.id).second)
      return fail(ErrorCode::corrupt,
                  fmt::format("the manifest has a duplicate of {}", name_of_group(saved.id, saved.keys)));
    if (saved.keys) keys.add(*saved.keys);
    report(fmt::format("[{}/{}] {}", checked.intact.size() + checked.damaged.size(), all.size(),
                       base ? "checked " + saved.file : base.error().message));
  }
  // A range can take another id, so the groups that need theirs come first.
  std::ranges::sort(checked.intact, {}, [](const CheckedGroup& each) {
    return std::pair(each.saved.keys.transform([](const KeyRange& range) { return range.begin; }), each.saved.id);
  });
  return checked;
}

std::uint64_t time_of(const CheckedGroup& group) {
  return static_cast<std::uint64_t>(group.base.time.time_since_epoch().count());
}

bool is_restored_from(const InventoryGroup& listed, const CheckedGroup& group, const FencingOptions& fencing) {
  const bool has_keys = group.saved.keys ? listed.first_keys && multi::covers(*group.saved.keys, *listed.first_keys)
                                         : listed.id == group.saved.id;
  return listed.parent == 0 && may_be_imported_from(listed.birth, group.base.position, fencing) &&
         listed.birth_time == time_of(group) && has_keys;
}

using GroupsById = std::map<std::uint64_t, const InventoryGroup*>;

// The result has a parent only if that was merged, replaced or removed. Otherwise it was created or imported.
const InventoryGroup& oldest_ancestor_of(const InventoryGroup& group, const GroupsById& all) {
  const InventoryGroup* oldest = &group;
  while (all.contains(oldest->parent) && all.at(oldest->parent)->created < oldest->created)
    oldest = all.at(oldest->parent);
  return *oldest;
}

class ClusterRestore {
 public:
  ClusterRestore(ReachedHosts& hosts, const BackupDirectory& directory, std::vector<CheckedGroup> groups,
                 const ClusterRestoreOptions& options, const ReportStep& report)
      : hosts_(hosts), directory_(directory), groups_(std::move(groups)), options_(options), report_(report) {}

  // Makes a plan from what the cluster has now, and carries it out.
  Result<void> run();
  [[nodiscard]] const ClusterRestoreTotals& totals() const { return totals_; }

 private:
  struct Step {
    const CheckedGroup* group;
    std::uint64_t id;
    std::optional<KeyRange> keys;
    std::uint64_t host = 0;  // that has begun this import already
  };
  struct Spreading {
    std::uint64_t id;
    std::uint64_t bytes;
  };

  Result<void> plan();
  Result<void> plan_ranges(const Inventory& cluster);
  Result<multi::KeySet> find_imported_keys(const GroupsById& ranges, std::set<std::uint64_t>& imports);
  Result<void> plan_other_group(const CheckedGroup& group);
  Result<void> meet_other(const InventoryGroup& listed, const InventoryGroup& ancestor, const Inventory& cluster);
  [[nodiscard]] bool began_empty(const InventoryGroup& ancestor, const Inventory& cluster) const;
  [[nodiscard]] std::unexpected<Error> refuse(std::string_view why, std::string_view other_way) const;
  void record(const CheckedGroup& group, const std::optional<KeyRange>& keys, std::uint64_t id);
  void take_over(const InventoryGroup& listed, const CheckedGroup& group);
  [[nodiscard]] Result<void> check_fits(const Inventory& cluster) const;
  [[nodiscard]] Result<BackupDirectory::State> open(const Step& step) const;
  [[nodiscard]] std::vector<std::uint64_t> hosts_for(const Step& step);
  Result<std::uint64_t> upload(const Step& step);
  Result<void> await_all_but(std::size_t count);

  ReachedHosts& hosts_;
  const BackupDirectory& directory_;
  const std::vector<CheckedGroup> groups_;
  const ClusterRestoreOptions& options_;
  const ReportStep& report_;
  std::optional<RestoreJournal> journal_;  // empty until the cluster has told its history
  bool has_warned_ = false;                // that the journal cannot be written
  std::vector<Step> steps_;
  multi::SessionChoice sessions_ = multi::SessionChoice::unknown;
  std::deque<Spreading> spreading_;
  std::map<std::uint64_t, std::uint64_t> sent_bytes_;  // by host
  ClusterRestoreTotals totals_{.in_backup = directory_.manifest()->groups.size(),
                               .damaged = directory_.manifest()->groups.size() - groups_.size()};
};

Result<void> ClusterRestore::run() {
  KEEL_TRY(plan());
  const std::uint64_t all = totals_.restored + steps_.size();
  for (const Step& step : steps_) {
    KEEL_TRY(await_all_but(max_spreading - 1));
    const SavedGroup& saved = step.group->saved;
    const auto id = upload(step);
    if (!id) {
      // A split or merge can make the plan out of date.
      return fail(id.error().code == ErrorCode::exists ? ErrorCode::conflict : id.error().code,
                  fmt::format("cannot restore {}: {}", name_of_group(saved.id, step.keys), id.error().message));
    }
    spreading_.push_back({*id, saved.bytes});
    totals_.bytes += saved.bytes;
    report_(fmt::format("[{}/{}] restored {}", ++totals_.restored, all, name_of_group(*id, step.keys)));
  }
  KEEL_TRY(await_all_but(0));
  if (steps_.empty()) return {};
  KEEL_TRY(plan());  // only the cluster can say that nothing is missing
  if (steps_.empty()) return {};
  return fail(ErrorCode::conflict, fmt::format("{} has gone since it was restored: repeat the restore",
                                               name_of_group(steps_.front().id, steps_.front().keys)));
}

Result<void> ClusterRestore::plan() {
  steps_.clear();
  spreading_.clear();
  totals_.left_out.clear();
  for (const CheckedGroup& group : groups_) {
    if (!group.saved.keys) KEEL_TRY(plan_other_group(group));
  }
  KEEL_ASSIGN(const auto cluster, hosts_.list(0, false));
  const auto history = parse_hex_number(cluster.history);
  if (!history) return fail(ErrorCode::failed, "unexpected reply: is this a Keel host?");
  if (!journal_) journal_.emplace(directory_.path(), *history);
  sessions_ = multi::session_choice(cluster.has_sessions, cluster.format_level);
  KEEL_TRY(plan_ranges(cluster));
  return check_fits(cluster);
}

// The keys that no range has are restored. All others must have come from this backup: through splits from one of its
// imports, or, where a merge has cut that line, from keys that it is known to have imported.
Result<void> ClusterRestore::plan_ranges(const Inventory& cluster) {
  GroupsById ranges;
  multi::KeySet taken;
  for (const InventoryGroup& listed : cluster.groups) {
    if (!listed.keys || (listed.is_unborn && listed.parent != 0)) continue;  // the parent still has those keys
    ranges.emplace(listed.id, &listed);
    taken.add(*listed.keys);
  }
  std::set<std::uint64_t> imports;
  KEEL_ASSIGN(const auto imported, find_imported_keys(ranges, imports));
  multi::KeySet wanted;
  for (const CheckedGroup& group : groups_) {
    if (!group.saved.keys) continue;
    wanted.add(*group.saved.keys);
    for (KeyRange& keys : taken.gaps_in(*group.saved.keys))
      steps_.push_back({&group, group.saved.id, std::move(keys)});
  }
  for (const auto& [id, listed] : ranges) {
    const InventoryGroup& ancestor = oldest_ancestor_of(*listed, ranges);
    if (imports.contains(ancestor.id)) continue;
    const KeyRange keys = listed->keys.value_or(KeyRange());
    // Imported keys may have been removed since, and have got a new range.
    const bool may_be_imported = ancestor.parent != 0 && !began_empty(ancestor, cluster);
    const std::vector<KeyRange> others = may_be_imported ? imported.gaps_in(keys) : std::vector{keys};
    if (std::ranges::any_of(others, [&](const KeyRange& each) { return wanted.has_any_of(each); }))
      KEEL_TRY(meet_other(*listed, ancestor, cluster));
  }
  return {};
}

// Adds the ids of this backup's imports that are still listed to `imports`. An import that was given up leaves no removed
// id behind.
Result<multi::KeySet> ClusterRestore::find_imported_keys(const GroupsById& ranges, std::set<std::uint64_t>& imports) {
  std::multimap<std::uint64_t, const InventoryGroup*> by_birth_time;
  for (const auto& [id, listed] : ranges)
    by_birth_time.emplace(listed->birth_time, listed);
  multi::KeySet imported;
  for (const CheckedGroup& group : groups_) {
    if (!group.saved.keys) continue;
    for (auto [each, end] = by_birth_time.equal_range(time_of(group)); each != end; ++each) {
      const InventoryGroup& listed = *each->second;
      if (!listed.first_keys || !is_restored_from(listed, group, options_.fencing)) continue;
      imports.insert(listed.id);
      imported.add(*listed.first_keys);
      record(group, listed.first_keys, listed.id);  // the earlier attempt may have had another copy of the directory
      take_over(listed, group);
    }
    const auto id = journal_ ? journal_->group_of(group.mark()) : std::nullopt;
    if (!id || ranges.contains(*id)) continue;
    KEEL_ASSIGN(const auto found, hosts_.ask_any({.id = *id}));
    if (found.was_removed) imported.add(*group.saved.keys);
  }
  return imported;
}

Result<void> ClusterRestore::plan_other_group(const CheckedGroup& group) {
  const std::uint64_t id = group.saved.id;
  KEEL_ASSIGN(const auto found, hosts_.ask_any({.id = id}));
  if (!found.groups.empty()) {
    const InventoryGroup& listed = found.groups.front();
    if (!is_restored_from(listed, group, options_.fencing)) return meet_other(listed, listed, found);
    take_over(listed, group);
  } else if (!found.was_removed) {
    steps_.push_back({&group, id, std::nullopt});
  } else if (options_.only_missing) {
    totals_.left_out.push_back(
        fmt::format("group {} was removed, and an id is never used again: `keelctl groups import` takes {}", id,
                    (directory_.path() / group.saved.file).string()));
  } else {
    return refuse(fmt::format("the cluster has had another group {}", id), use_only_missing);
  }
  return {};
}

// For a group that has keys or an id of the backup, but did not get them from it. With `only_missing`, it may stand in for
// the backup's group if it continues that one, or one from another backup.
Result<void> ClusterRestore::meet_other(const InventoryGroup& listed, const InventoryGroup& ancestor,
                                        const Inventory& cluster) {
  const std::string what = "the cluster has " + name_of_group(listed.id, listed.keys);
  if (!listed.is_unborn && !began_empty(ancestor, cluster))
    return options_.only_missing ? Result<void>() : refuse(what, use_only_missing);
  const std::string why = what + (listed.is_unborn ? ", which is being imported" : ", which has nothing from a backup");
  const std::string remove =
      listed.keys
          ? fmt::format("run `keelctl groups remove {}` if you need none of its keys, and restore again", listed.id)
          : "import the backup's group under another id with `keelctl groups import`";
  if (!options_.only_missing) return refuse(why, remove);
  totals_.left_out.push_back(fmt::format("{}: {}", why, remove));
  return {};
}

// Whether the data of the ancestor's descendants began neither with a backup, nor with a group that this backup has saved.
// A line that was cut is judged by its terms, which a restore raises.
bool ClusterRestore::began_empty(const InventoryGroup& ancestor, const Inventory& cluster) const {
  const BackupManifest& manifest = *directory_.manifest();
  const bool is_saved_cluster = cluster.history == manifest.history;
  if (ancestor.parent != 0)
    return !is_saved_cluster && !options_.fencing.keep_position && ancestor.birth.term < Term(fencing_term_step);
  return ancestor.birth == LogPosition() &&
         (!is_saved_cluster || std::ranges::count(manifest.groups, ancestor.id, &SavedGroup::id) == 0);
}

std::unexpected<Error> ClusterRestore::refuse(std::string_view why, std::string_view other_way) const {
  return fail(ErrorCode::exists,
              fmt::format("{}, so {}. Restore into a new cluster, whose program creates no group, or {}", why,
                          totals_.restored == 0 ? "nothing was restored" : "the restore has stopped", other_way));
}

// A part of a saved range is restored only beside other ranges, so the journal has just the whole ones.
void ClusterRestore::record(const CheckedGroup& group, const std::optional<KeyRange>& keys, std::uint64_t id) {
  if (!journal_ || !keys || keys != group.saved.keys) return;
  const Result<void> added = journal_->add(group.mark(), id);
  if (added || std::exchange(has_warned_, true)) return;
  report_(
      fmt::format("warning: {}. If this restore is interrupted, repeating it may need "
                  "`ClusterRestoreOptions::only_missing`",
                  added.error().message));
}

// For a group that an earlier attempt has begun.
void ClusterRestore::take_over(const InventoryGroup& listed, const CheckedGroup& group) {
  if (listed.is_unborn && !listed.holders.empty()) {
    steps_.push_back({&group, listed.id, listed.first_keys, listed.holders.front()});
  } else if (listed.lacks_replicas && !options_.only_missing) {
    spreading_.push_back({listed.id, group.saved.bytes});
  }
}

Result<void> ClusterRestore::check_fits(const Inventory& cluster) const {
  const auto groups = cluster.in_cluster + static_cast<std::uint64_t>(std::ranges::count(steps_, 0u, &Step::host));
  if (!steps_.empty() && groups > cluster.max_groups) {
    return fail(ErrorCode::invalid, fmt::format("the cluster would have {} groups, and HostOptions::max_groups is {}",
                                                groups, cluster.max_groups));
  }
  for (const Step& step : steps_) {
    if (const std::uint32_t level = step.group->base.configuration->format_level; level > cluster.format_level) {
      return fail(ErrorCode::wrong_version,
                  fmt::format("the backup has format level {0}, and this cluster {1}: run `keelctl settings "
                              "format_level={0}` first",
                              level, cluster.format_level));
    }
    if (step.keys ? !cluster.has_ranges : !cluster.has_machines) {
      return fail(ErrorCode::invalid,
                  fmt::format("the backup has {}: set HostOptions::{} on every host", name_of_group(step.id, step.keys),
                              step.keys ? "ranges" : "make_machine"));
    }
    if (sessions_ == multi::SessionChoice::without) KEEL_TRY(open(step));
  }
  return {};
}

Result<BackupDirectory::State> ClusterRestore::open(const Step& step) const {
  KEEL_ASSIGN(auto state, multi::ImportedState::open_unchecked(directory_.path() / step.group->saved.file, sessions_));
  if (step.keys) KEEL_TRY(state->keep_only(*step.keys));
  return state;
}

// The hosts that have got the fewest bytes come first.
std::vector<std::uint64_t> ClusterRestore::hosts_for(const Step& step) {
  if (hosts_.all().contains(step.host)) return {step.host};
  std::vector<std::uint64_t> hosts;
  for (const auto& [host, about] : hosts_.all())
    hosts.push_back(host);
  std::ranges::sort(hosts, {}, [this](std::uint64_t host) { return std::pair(sent_bytes_[host], host); });
  return hosts;
}

// A failed upload counts for its host too, so the next attempt goes to another. A host that is full or busy is skipped.
Result<std::uint64_t> ClusterRestore::upload(const Step& step) {
  const SavedGroup& saved = step.group->saved;
  KEEL_ASSIGN(const auto state, open(step));
  const RestoreRequest request{
      {step.id, {}, saved.data, step.keys, saved.min_election_voters}, saved.replicas, state->info(), options_.fencing};
  Result<CopyReply> begun;
  std::uint64_t host = 0;
  for (const std::uint64_t each : hosts_for(step)) {
    host = each;
    sent_bytes_[host] += std::max<std::uint64_t>(saved.bytes, max_restore_body_bytes);
    begun = hosts_.send(host, restore_path, to_json(request), longest_part);
    if (begun || begun.error().code != ErrorCode::overloaded) break;
  }
  KEEL_ASSIGN(auto reply, std::move(begun));
  record(*step.group, step.keys, reply.id);  // before the group has its state, and so before it can be merged
  for (std::uint64_t offset = 0; reply.upload != 0;) {
    std::string part;
    while (part.size() < max_restore_body_bytes) {
      KEEL_ASSIGN(const auto piece, state->read(max_restore_body_bytes - part.size()));
      if (piece.empty()) break;
      part += as_text(piece);
    }
    KEEL_ASSIGN(reply, hosts_.send(host, target_of({reply.upload, offset, part}), part, longest_part));
    offset += part.size();
    if (reply.upload == 0) hosts_.note_progress();
  }
  return reply.id;
}

// A range is merged only after all its voters have got it. The last plan notices a group that was removed.
Result<void> ClusterRestore::await_all_but(std::size_t count) {
  for (; spreading_.size() > count; spreading_.pop_front()) {
    const auto [id, bytes] = spreading_.front();
    const auto spread = hosts_.await_replicas(id, bytes, false);
    if (!spread && !hosts_.ask_any({.id = id}).value_or(Inventory()).was_removed)
      return std::unexpected(spread.error());
  }
  return {};
}

}  // namespace

Result<ClusterRestoreTotals> restore_cluster(HostPorts& ports, const std::filesystem::path& directory,
                                             const ClusterRestoreOptions& options, const ReportStep& report) {
  KEEL_ASSIGN(const auto folder, BackupDirectory::open_for_reading(directory));
  ReachedHosts hosts(ports, options.patience);
  KEEL_TRY(hosts.connect());
  KEEL_ASSIGN(auto groups, check_saved_groups(folder, options.fencing, report));
  if (!groups.damaged.empty() && !options.skips_damaged) {
    const Error& first = groups.damaged.front();
    return fail(first.code,
                fmt::format("{}. Nothing was changed: put the file back, use another backup, or restore the "
                            "intact groups ({} of {}) with `ClusterRestoreOptions::skips_damaged`",
                            first.message, groups.intact.size(), folder.manifest()->groups.size()));
  }
  ClusterRestore restore(hosts, folder, std::move(groups.intact), options, report);
  KEEL_TRY(hosts.insist([&] { return restore.run(); }));
  return restore.totals();
}

Result<ClusterRestoreTotals> verify_cluster_backup(const std::filesystem::path& directory, const ReportStep& report) {
  KEEL_ASSIGN(const auto folder, BackupDirectory::open_for_reading(directory));
  KEEL_ASSIGN(const auto groups, check_saved_groups(folder, {}, report));
  return ClusterRestoreTotals{.in_backup = groups.intact.size() + groups.damaged.size(),
                              .damaged = groups.damaged.size()};
}

}  // namespace keel
