#include "hosts/offline/group_recovery.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/try.hpp"
#include "hosts/formats/key_bounds.hpp"

namespace keel {
namespace {

constexpr Duration longest_replay = std::chrono::hours(6);  // a long log on a slow disk
constexpr std::uint64_t usual_group_bytes = 128u << 20;

struct KnownGroup {
  const InventoryGroup* group = nullptr;
  std::map<std::uint64_t, const InventoryReplica*> replicas = {};  // by host
};

// The replica with the most complete log knows the newest members.
bool has_lost_majority(const KnownGroup& known) {
  const InventoryReplica* best = nullptr;
  for (const auto& [host, replica] : known.replicas) {
    if (replica->leader == host && !replica->has_problem) return false;
    if (best == nullptr || replica->last > best->last) best = replica;
  }
  return best == nullptr || !best->has_majority;
}

// Whether the replica has missed the split that made `range`, and so has its keys as they were before.
bool has_keys_of(const KnownGroup& older, const InventoryReplica& replica, const InventoryGroup& range) {
  return range.keys && range.parent != 0 && older.group->created < range.created && replica.has_state && replica.keys &&
         multi::covers(*replica.keys, *range.keys);
}

void consider_survivor(LostGroup& lost, std::uint64_t source, std::uint64_t host, const InventoryReplica& replica) {
  if (lost.source != source || replica.last > lost.last) lost.survivors.clear();
  if (!lost.survivors.empty() && replica.last < lost.last) return;
  lost.survivors.push_back(host);
  lost.source = source;
  lost.last = replica.last;
}

// `stale` are the ranges of which a replica has more keys than the catalogue says, the oldest first.
LostGroup choose_survivors(const KnownGroup& known, std::span<const KnownGroup* const> stale) {
  LostGroup lost{*known.group};
  for (const KnownGroup* older : stale) {
    for (const auto& [host, replica] : older->replicas) {
      if (has_keys_of(*older, *replica, lost.group)) consider_survivor(lost, older->group->id, host, *replica);
    }
  }
  for (const auto& [host, replica] : known.replicas) {
    if (replica->has_state) consider_survivor(lost, lost.group.id, host, *replica);
  }
  return lost;
}

// False for a group that cannot have lost its majority.
Result<bool> may_be_lost(const InventoryGroup& group, std::span<const Inventory> hosts) {
  const std::vector<std::uint64_t>& up = hosts.front().up;
  if (group.is_unborn || (!group.is_changing && std::ranges::includes(up, group.holders))) return false;
  for (const std::uint64_t host : group.holders) {
    if (!std::ranges::binary_search(up, host) || std::ranges::count(hosts, host, &Inventory::host) > 0) continue;
    return fail(
        ErrorCode::invalid,
        fmt::format("host {} is up, and may have the newest state of group {}: name the admin ports of all hosts", host,
                    group.id));
  }
  return true;
}

}  // namespace

Result<std::vector<LostGroup>> plan_recovery(std::span<const Inventory> hosts) {
  std::map<std::uint64_t, KnownGroup> groups;
  for (const Inventory& host : hosts) {
    for (const InventoryGroup& group : host.groups) {
      KnownGroup& known = groups[group.id];
      known.group = &group;
      if (group.replica) known.replicas.emplace(host.host, &*group.replica);
    }
  }
  std::vector<const KnownGroup*> stale;
  for (const auto& [id, known] : groups) {
    const auto has_more = [&keys = known.group->keys](const auto& each) { return each.second->keys != keys; };
    if (std::ranges::any_of(known.replicas, has_more)) stale.push_back(&known);
  }
  std::ranges::sort(stale, {}, [](const KnownGroup* each) { return each->group->created; });

  std::vector<LostGroup> plan;
  for (const auto& [id, known] : groups) {
    KEEL_ASSIGN(const bool is_doubtful, may_be_lost(*known.group, hosts));
    if (is_doubtful && has_lost_majority(known)) plan.push_back(choose_survivors(known, stale));
  }
  std::ranges::sort(plan, std::greater(), [](const LostGroup& each) { return each.group.created; });
  for (const KnownGroup* older : stale) {
    const auto waiting = std::ranges::find(plan, older->group->id, [](const LostGroup& each) { return each.group.id; });
    for (const LostGroup& newer : std::span(plan.begin(), waiting == plan.end() ? plan.begin() : waiting)) {
      const auto is_copy = [&](const auto& each) { return has_keys_of(*older, *each.second, newer.group); };
      if (std::ranges::any_of(older->replicas, is_copy)) waiting->waits_for.push_back(newer.group.id);
    }
  }
  return plan;
}

std::string describe_recovery(const LostGroup& lost) {
  const InventoryGroup& group = lost.group;
  const std::string name =
      fmt::format("{}, on hosts {}", name_of_group(group.id, group.keys), fmt::join(group.voters, ","));
  if (lost.survivors.empty()) {
    return fmt::format(
        "{}: no running host has its state. Start one that has, or run `keelctl groups remove {}` and {}", name,
        group.id, group.keys ? "restore the missing keys from the last backup" : "import its last backup");
  }
  return fmt::format("{}: from host {}, up to entry {} of term {}{}", name, lost.survivors.front(),
                     lost.last.index.value(), lost.last.term.value(),
                     lost.source == group.id ? "" : fmt::format(" of group {}, before its split", lost.source));
}

Result<std::vector<LostGroup>> GroupRecovery::plan() {
  KEEL_TRY(hosts_.connect());
  std::vector<Inventory> lists;
  const auto listed = hosts_.insist([&]() -> Result<void> {
    lists.clear();
    for (const auto& [host, about] : hosts_.all()) {
      KEEL_ASSIGN(lists.emplace_back(), hosts_.list(host, false));
    }
    return {};
  });
  if (!listed) {
    return fail(listed.error().code, listed.error().message +
                                         ". If the catalogue has lost its majority for good, run `keelctl backup DIR "
                                         "--whole-log`, and restore that into a new cluster");
  }
  KEEL_ASSIGN(auto lost, plan_recovery(lists));
  std::erase_if(lost, [this](const LostGroup& each) { return options_.group != 0 && each.group.id != options_.group; });
  return lost;
}

std::size_t GroupRecovery::run(std::span<const LostGroup> plan, const ReportStep& report) {
  std::size_t failures = 0;
  std::size_t count = 0;
  for (const LostGroup& lost : plan) {
    const auto outcome = recover(lost);
    failures += outcome ? 0 : 1;
    report(fmt::format("[{}/{}] group {} {}", ++count, plan.size(), lost.group.id,
                       outcome ? *outcome : "was not recovered: " + outcome.error().message));
  }
  return failures;
}

Result<std::string> GroupRecovery::recover(const LostGroup& lost) {
  if (lost.survivors.empty()) return fail(ErrorCode::not_found, "no running host has its state");
  std::string outcome;
  std::uint64_t id = 0;
  KEEL_TRY(hosts_.insist([&]() -> Result<void> {
    if (id == 0) {
      KEEL_ASSIGN(id, replace(lost));
    }
    if (id == 0) return outcome = "was replaced or removed meanwhile", Result<void>();
    KEEL_ASSIGN(const auto made, hosts_.await_replicas(id, usual_group_bytes, true));
    outcome = fmt::format("was replaced by group {} on hosts {}", id, fmt::join(made.voters, ","));
    return {};
  }));
  return outcome;
}

// Returns the new group, or 0 if the old one is gone: a host goes on with a request whose answer was lost.
Result<std::uint64_t> GroupRecovery::replace(const LostGroup& lost) {
  KEEL_ASSIGN(const auto now, hosts_.ask_any({.id = lost.group.id}));
  if (now.groups.empty()) return 0;
  for (const std::uint64_t newer : lost.waits_for) {
    KEEL_ASSIGN(const auto found, hosts_.ask_any({.id = newer}));
    if (found.groups.empty()) continue;
    return fail(ErrorCode::failed,
                fmt::format("its survivor may have the last copy of the keys of group {}: recover or remove that first",
                            newer));
  }
  const RecoverRequest request{lost.group.id, lost.source, options_.new_id, options_.last_index};
  Result<CopyReply> reply;
  for (const std::uint64_t host : lost.survivors) {
    if (reply = hosts_.send(host, recover_path, to_json(request), longest_replay); reply) break;
  }
  return reply ? Result<std::uint64_t>(reply->id) : std::unexpected(reply.error());
}

}  // namespace keel
