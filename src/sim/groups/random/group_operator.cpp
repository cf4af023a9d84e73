#include "sim/groups/random/group_operator.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace keel::sim {

using namespace std::chrono_literals;

std::vector<ListedGroup> GroupOperator::groups() {
  std::vector<ListedGroup> all;
  std::vector<std::uint64_t> running = site_.running_hosts();
  std::erase_if(running, [this](std::uint64_t id) { return avoided_.contains(id); });
  if (running.empty()) return all;
  for (const auto& [id, listing] : site_.catalogue(random_.pick(running)).groups) {
    if (listing.is_unborn || listing.was_merged()) continue;
    all.push_back({listing.origin.info(), {}, {}, listing.range});
    // The child of an automatic split has the data of its parent.
    if (listing.range) all.back().info.data = std::max(listing.origin.data, listing.range->begin);
    for (const NodeId voter : listing.voters)
      all.back().voters.push_back(voter.value());
  }
  for (ListedGroup& group : all) {
    std::string key = group.info.data;
    do {
      group.keys.push_back(key);
      ++key.back();
    } while (key.back() <= 'h' && (!group.range || group.range->contains(key)) &&
             std::ranges::none_of(all, [&](const ListedGroup& each) { return each.info.data == key; }));
  }
  return all;
}

std::optional<ListedGroup> GroupOperator::any_group() {
  const std::vector<ListedGroup> all = groups();
  return all.empty() ? std::nullopt : std::optional(random_.pick(all));
}

// The host whose catalogue is read may lag, or may have just started.
ListedGroup GroupOperator::group_with(const std::string& key) {
  ListedGroup found;
  site_.await("durability", [&]() -> std::string {
    for (ListedGroup& group : groups()) {
      if (std::ranges::count(group.keys, key) == 0) continue;
      found = std::move(group);
      return "";
    }
    return "no group has the key " + key;
  });
  return found;
}

bool GroupOperator::can_split(const ListedGroup& group) {
  return group.kind() != GroupKind::on_disk && group.keys.size() >= 4 &&
         !site_.ledger().key(group.keys.back()).may_be_removed;
}

ListedGroup GroupOperator::splittable_group(std::optional<GroupKind> kind) {
  for (;;) {
    std::vector<ListedGroup> all = groups();
    std::erase_if(all, [&](const ListedGroup& each) {
      return !can_split(each) || each.voters.size() != 3 || (kind && each.kind() != *kind);
    });
    if (!all.empty()) return random_.pick(all);
    must_succeed("creating a group", create(kind));
    settle();
  }
}

std::uint64_t GroupOperator::host_outside(const ListedGroup& group) {
  std::vector<std::uint64_t> hosts = site_.all_hosts();
  std::erase_if(hosts, [&](std::uint64_t id) { return std::ranges::count(group.voters, id) > 0; });
  return hosts.empty() ? 0 : random_.pick(hosts);
}

GroupOperator::Pending GroupOperator::begin(std::string_view kind, const std::string& details,
                                            std::vector<std::uint64_t> hosts, const Call& call) {
  Pending change = std::make_shared<Pending::element_type>();
  std::erase_if(hosts, [this](std::uint64_t id) { return !site_.runs(id) || avoided_.contains(id); });
  if (hosts.empty()) {
    *change = fail(ErrorCode::stopping, "no host runs that could be asked");
    return change;
  }
  const std::uint64_t id = random_.pick(hosts);
  site_.journal().note(TraceKind::client, NodeId(id), kind, details);
  ++unanswered_;
  call(site_.host(id).parts(), [this, change, id, kind, details](const Result<void>& result) {
    --unanswered_;
    *change = result;
    site_.journal().count(fmt::format("changes: {} {}", kind, result ? "done" : to_string(result.error().code)));
    site_.journal().note(TraceKind::client, NodeId(id), kind,
                         details + ": " + (result ? "done" : result.error().message));
  });
  return change;
}

GroupOperator::Pending GroupOperator::create(std::optional<GroupKind> kind) {
  if (site_.shape().has_placement && random_.chance(0.5)) return create_on({}, kind);
  std::vector<std::uint64_t> voters = site_.all_hosts();
  std::ranges::rotate(voters, std::ranges::find(voters, site_.any_host()));
  std::erase(voters, leaving_);
  if (voters.size() != 5 || !random_.chance(0.2)) voters.resize(voters.size() > 3 && random_.chance(0.1) ? 4 : 3);
  return create_on(std::move(voters), kind);
}

// Range 1 has no upper bound, and range 2 no lower one.
GroupOperator::Pending GroupOperator::create_on(std::vector<std::uint64_t> voters, std::optional<GroupKind> kind) {
  using enum GroupKind;
  const std::uint64_t id = ++last_id_;
  if (!site_.shape().has_ranges) kind = in_memory;
  if (!kind) kind = id == 1 ? range : random_.pick(std::array{range, range, on_disk, on_disk, in_memory});
  std::string stem = fmt::format("{}{}", static_cast<char>(*kind), id);
  if (kind == range && id <= 2) stem = id == 1 ? "rz" : "r0";
  NewGroup group{id, std::move(voters), stem + "a"};
  if (kind == range) group.range = KeyRange{id == 2 ? "" : stem + "a", id == 1 ? "" : stem + "i"};
  return begin(
      "create", fmt::format("group {} at key {} on hosts {}", id, group.data, group.voters), site_.all_hosts(),
      [&](multi::HostParts& host, Completion<void> done) { host.placer.create(group, patience, std::move(done)); });
}

GroupOperator::Pending GroupOperator::import_backup(const NewGroup& group, const std::filesystem::path& file) {
  last_id_ = std::max(last_id_, group.id);
  return begin("import", fmt::format("group {} on hosts {}", group.id, group.voters), {group.voters.front()},
               [&](multi::HostParts& host, Completion<void> done) {
                 host.imports.add(group, file, {}, patience, std::move(done));
               });
}

GroupOperator::Pending GroupOperator::recover(const ListedGroup& group, std::uint64_t survivor) {
  const RecoverRequest request{group.info.id, group.info.id, ++last_id_};
  return begin("recover", fmt::format("group {} as group {}", request.id, request.new_id), {survivor},
               [&](multi::HostParts& host, Completion<void> done) {
                 host.recoveries.begin(request, [done = std::move(done)](const Result<CopyReply>& made) mutable {
                   done(made ? Result<void>() : std::unexpected(made.error()));
                 });
               });
}

GroupOperator::Pending GroupOperator::split(const ListedGroup& group, Duration timeout) {
  GroupSplit split{++last_id_, group.keys.at(random_.between(1, group.keys.size() - 1))};
  if (group.kind() == GroupKind::range) split.key = split.data;
  return begin("split", fmt::format("group {} at key {} into group {}", group.info.id, split.data, split.child),
               group.voters, [&](multi::HostParts& host, Completion<void> done) {
                 host.management.split(GroupId(group.info.id), split, timeout, std::move(done));
               });
}

GroupOperator::Pending GroupOperator::split_like_a_host(const ListedGroup& group, const std::string& key) {
  const GroupSplit split{1'500'000'000 + ++last_id_, group.info.data, key};
  return begin("split", fmt::format("group {} at key {} into group {}", group.info.id, key, split.child), group.voters,
               [&](multi::HostParts& host, Completion<void> done) {
                 host.management.split(GroupId(group.info.id), split, patience, std::move(done));
               });
}

GroupOperator::Pending GroupOperator::move(const ListedGroup& group, GroupMove move, Duration timeout) {
  return begin("move", fmt::format("group {} from host {} to {}", group.info.id, move.from, move.to), site_.all_hosts(),
               [&](multi::HostParts& host, Completion<void> done) {
                 host.management.move(GroupId(group.info.id), move, timeout, std::move(done));
               });
}

GroupOperator::Pending GroupOperator::remove(const ListedGroup& group) {
  for (const std::string& key : group.keys)
    site_.ledger().key(key).may_be_removed = true;
  return begin("remove", fmt::format("group {}", group.info.id), site_.all_hosts(),
               [&](multi::HostParts& host, Completion<void> done) {
                 host.management.remove(GroupId(group.info.id), patience, std::move(done));
               });
}

void GroupOperator::begin_any_change() {
  if (!may_change_) return;
  const std::optional<ListedGroup> group = any_group();
  if (!group) {
    create();
    return;
  }
  const std::uint64_t target = host_outside(*group);
  if (random_.chance(0.15)) {
    remove(*group);
    create();
  } else if (target != 0 && random_.chance(0.6)) {
    move(*group, {random_.pick(group->voters), target}, 5s);
  } else if (group->keys.size() > 1 && group->kind() != GroupKind::on_disk) {
    split(*group, 5s);
  }
}

void GroupOperator::begin_any_scan() {
  const std::optional<ListedGroup> group = any_group();
  if (!group) return;
  const std::uint64_t host = site_.any_running_host();
  const std::uint64_t id = group->info.id;
  site_.tell(host, fmt::format("scans group {}", id));
  if (random_.chance(0.5)) {
    const BackupOptions options{.whole_log = random_.chance(0.3)};
    unread_backups_.insert(id);
    return site_.host(host).parts().save_for_backup(GroupId(id), options, [](const Result<BackupInfo>&) {});
  }
  site_.begin_check(host, id, 5s, [this, id](const Result<StateCheck>& check) {
    if (check && check->outcome == CheckOutcome::differ)
      site_.journal().violate("equal states", fmt::format("a check finds that group {} differs", id));
  });
}

void GroupOperator::set_automation_paused(bool is_paused) {
  if (!site_.shape().has_placement && !site_.shape().has_ranges) return;
  is_automation_paused_ = is_paused;
  begin(is_paused ? "pause" : "resume", "placement and splits", site_.all_hosts(),
        [&](multi::HostParts& host, Completion<void> done) { host.placer.set_paused(is_paused, 5s, std::move(done)); });
}

Result<void> GroupOperator::result_of(const Pending& change) {
  site_.await("changes end", [&] { return change->has_value() ? "" : "a change has no answer"; });
  return **change;
}

void GroupOperator::must_succeed(std::string_view what, const Pending& change) {
  site_.require("changes end", what, result_of(change));
}

void GroupOperator::settle() {
  site_.await("changes end", [this] {
    site_.settle();
    if (unanswered_ > 0) {
      site_.await("changes end", [this] { return unanswered_ == 0 ? "" : "a change has no answer"; });
      site_.settle();
    }
    if (site_.catalogue(site_.any_host()).placement.is_paused == is_automation_paused_) return "";
    set_automation_paused(is_automation_paused_);
    return "placement cannot be paused or resumed";
  });
}

}  // namespace keel::sim
