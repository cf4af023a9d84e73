#include "sim/groups/random/group_operator.hpp"

#include <algorithm>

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
    if (listing.is_unborn) continue;
    all.push_back({listing.origin.info(), {}, {}});
    for (const NodeId voter : listing.voters)
      all.back().voters.push_back(voter.value());
  }
  for (ListedGroup& group : all) {
    std::string key = group.info.data;
    do {
      group.keys.push_back(key);
      ++key.back();
    } while (key.back() <= 'h' &&
             std::ranges::none_of(all, [&](const ListedGroup& each) { return each.info.data == key; }));
  }
  return all;
}

std::optional<ListedGroup> GroupOperator::any_group() {
  const std::vector<ListedGroup> all = groups();
  return all.empty() ? std::nullopt : std::optional(random_.pick(all));
}

bool GroupOperator::can_split(const ListedGroup& group) {
  return group.keys.size() >= 4 && !site_.ledger().key(group.keys.back()).may_be_removed;
}

ListedGroup GroupOperator::splittable_group() {
  for (;;) {
    std::vector<ListedGroup> all = groups();
    std::erase_if(all, [this](const ListedGroup& each) { return !can_split(each) || each.voters.size() != 3; });
    if (!all.empty()) return random_.pick(all);
    must_succeed("creating a group", create());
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
  call(site_.on(id), [this, change, id, kind, details](const Result<void>& result) {
    --unanswered_;
    *change = result;
    site_.journal().count(fmt::format("changes: {} {}", kind, result ? "done" : to_string(result.error().code)));
    site_.journal().note(TraceKind::client, NodeId(id), kind,
                         details + ": " + (result ? "done" : result.error().message));
  });
  return change;
}

GroupOperator::Pending GroupOperator::create() {
  if (site_.size() == 5 && random_.chance(0.2)) return create_on(site_.all_hosts());
  const std::uint64_t first = site_.any_host();
  std::vector<std::uint64_t> voters{first, first % site_.size() + 1, (first + 1) % site_.size() + 1};
  if (site_.size() > 3 && random_.chance(0.1)) voters.push_back((first + 2) % site_.size() + 1);
  return create_on(std::move(voters));
}

GroupOperator::Pending GroupOperator::create_on(std::vector<std::uint64_t> voters) {
  const std::uint64_t id = ++last_id_;
  const NewGroup group{id, std::move(voters), fmt::format("{}a", id)};
  return begin("create", fmt::format("group {} on hosts {}", id, group.voters), site_.all_hosts(),
               [&](multi::Management& host, Completion<void> done) { host.create(group, patience, std::move(done)); });
}

GroupOperator::Pending GroupOperator::split(const ListedGroup& group, Duration timeout) {
  const GroupSplit split{++last_id_, group.keys.at(random_.between(1, group.keys.size() - 1))};
  return begin("split", fmt::format("group {} at key {} into group {}", group.info.id, split.data, split.child),
               group.voters, [&](multi::Management& host, Completion<void> done) {
                 host.split(GroupId(group.info.id), split, timeout, std::move(done));
               });
}

GroupOperator::Pending GroupOperator::move(const ListedGroup& group, GroupMove move, Duration timeout) {
  return begin("move", fmt::format("group {} from host {} to {}", group.info.id, move.from, move.to), site_.all_hosts(),
               [&](multi::Management& host, Completion<void> done) {
                 host.move(GroupId(group.info.id), move, timeout, std::move(done));
               });
}

GroupOperator::Pending GroupOperator::remove(const ListedGroup& group) {
  for (const std::string& key : group.keys)
    site_.ledger().key(key).may_be_removed = true;
  return begin("remove", fmt::format("group {}", group.info.id), site_.all_hosts(),
               [&](multi::Management& host, Completion<void> done) {
                 host.remove(GroupId(group.info.id), patience, std::move(done));
               });
}

void GroupOperator::begin_any_change() {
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
  } else if (group->keys.size() > 1) {
    split(*group, 5s);
  }
}

Result<void> GroupOperator::result_of(const Pending& change) {
  site_.await("changes end", [&] { return change->has_value() ? "" : "a change has no answer"; });
  return **change;
}

void GroupOperator::must_succeed(std::string_view what, const Pending& change) {
  site_.require("changes end", what, result_of(change));
}

void GroupOperator::settle() {
  site_.settle();
  if (unanswered_ == 0) return;
  site_.await("changes end", [this] { return unanswered_ == 0 ? "" : "a change has no answer"; });
  site_.settle();
}

}  // namespace keel::sim
