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
#include "server/admin/hex.hpp"

namespace keel {
namespace {

constexpr std::size_t max_spreading = 8;  // groups whose other voters are still getting their state
constexpr Duration longest_part = std::chrono::minutes(1);

// A group of the manifest whose file was found intact.
struct CheckedGroup {
  SavedGroup saved;
  LogBase base;
  LogPosition birth;  // of its import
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
      KEEL_ASSIGN(const LogPosition birth, fenced_position(base->position, fencing));
      checked.intact.push_back({saved, *base, birth});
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

bool is_restored_from(const InventoryGroup& listed, const CheckedGroup& group) {
  const auto time = static_cast<std::uint64_t>(group.base.time.time_since_epoch().count());
  const bool has_keys = group.saved.keys ? listed.first_keys && multi::covers(*group.saved.keys, *listed.first_keys)
                                         : listed.id == group.saved.id;
  return listed.parent == 0 && listed.birth == group.birth && listed.birth_time == time && has_keys;
}

std::unexpected<Error> is_in_the_way(std::string_view what) {
  return fail(ErrorCode::exists,
              fmt::format("{}, so nothing was restored. Restore into a new cluster, whose program creates no group, or "
                          "use `ClusterRestoreOptions::only_missing` to restore only what this cluster lacks",
                          what));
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
  Result<void> plan_other_group(const CheckedGroup& group);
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
  std::vector<Step> steps_;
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
      return fail(id.error().code,
                  fmt::format("cannot restore {}: {}", name_of_group(saved.id, step.keys), id.error().message));
    }
    spreading_.push_back({*id, saved.bytes});
    totals_.bytes += saved.bytes;
    report_(fmt::format("[{}/{}] restored {}", ++totals_.restored, all, name_of_group(*id, step.keys)));
  }
  return await_all_but(0);
}

Result<void> ClusterRestore::plan() {
  steps_.clear();
  spreading_.clear();
  for (const CheckedGroup& group : groups_) {
    if (!group.saved.keys) KEEL_TRY(plan_other_group(group));
  }
  KEEL_ASSIGN(const auto cluster, hosts_.list(0, false));
  KEEL_TRY(plan_ranges(cluster));
  return check_fits(cluster);
}

// A restored range may have split since, so its keys are those that it began with.
Result<void> ClusterRestore::plan_ranges(const Inventory& cluster) {
  std::multimap<LogPosition, const CheckedGroup*> by_birth;
  for (const CheckedGroup& group : groups_) {
    if (group.saved.keys) by_birth.emplace(group.birth, &group);
  }
  multi::KeySet restored;
  multi::KeySet taken;
  for (const InventoryGroup& listed : cluster.groups) {
    if (listed.keys) taken.add(*listed.keys);
    for (auto [each, end] = by_birth.equal_range(listed.birth); each != end; ++each) {
      if (!is_restored_from(listed, *each->second)) continue;
      restored.add(*listed.first_keys);
      take_over(listed, *each->second);
    }
  }
  multi::KeySet wanted;
  for (const CheckedGroup& group : groups_) {
    if (!group.saved.keys) continue;
    for (const KeyRange& keys : restored.gaps_in(*group.saved.keys))
      wanted.add(keys);
    for (KeyRange& keys :
         options_.only_missing ? taken.gaps_in(*group.saved.keys) : restored.gaps_in(*group.saved.keys))
      steps_.push_back({&group, group.saved.id, std::move(keys)});
  }
  for (const InventoryGroup& listed : cluster.groups) {
    if (!options_.only_missing && listed.keys && wanted.has_any_of(*listed.keys))
      return is_in_the_way("the cluster has " + name_of_group(listed.id, listed.keys));
  }
  return {};
}

Result<void> ClusterRestore::plan_other_group(const CheckedGroup& group) {
  const std::uint64_t id = group.saved.id;
  KEEL_ASSIGN(const auto found, hosts_.ask_any({.id = id}));
  if (found.groups.empty() && !found.was_removed) {
    steps_.push_back({&group, id, std::nullopt});
  } else if (!found.groups.empty() && is_restored_from(found.groups.front(), group)) {
    take_over(found.groups.front(), group);
  } else if (!options_.only_missing) {
    return is_in_the_way(fmt::format("the cluster {} another group {}", found.was_removed ? "has had" : "has", id));
  } else if (found.was_removed) {
    report_(fmt::format("group {} was removed, and an id is never used again: `keelctl groups import` takes {}", id,
                        (directory_.path() / group.saved.file).string()));
  }
  return {};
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
    if (!cluster.has_sessions) KEEL_TRY(open(step));
  }
  return {};
}

// An empty table of sessions takes the limits of the host that opens its first session.
Result<BackupDirectory::State> ClusterRestore::open(const Step& step) const {
  const auto sessions = hosts_.first().has_sessions ? std::optional(SessionLimits()) : std::nullopt;
  KEEL_ASSIGN(auto state, multi::ImportedState::open_unchecked(directory_.path() / step.group->saved.file, sessions));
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

Result<void> ClusterRestore::await_all_but(std::size_t count) {
  for (; spreading_.size() > count; spreading_.pop_front())
    KEEL_TRY(hosts_.await_replicas(spreading_.front().id, spreading_.front().bytes, false));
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
