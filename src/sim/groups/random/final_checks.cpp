#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "hosts/formats/range_format.hpp"
#include "sim/groups/random/host_steps.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// The keys and values in the host's database, in whichever key spaces they are.
std::multimap<std::string, std::string_view> stored_in(HostSite& site, std::uint64_t id, const KeyRange& range) {
  std::multimap<std::string, std::string_view> found;
  for (const auto& [stored, value] : site.server(id).ranges.keys()) {
    if (static_cast<multi::RangeTag>(stored.front()) != multi::RangeTag::data) continue;
    if (const std::string key = stored.substr(multi::range_prefix_bytes); range.contains(key))
      found.emplace(key, value);
  }
  return found;
}

// As CounterMachine::summary, for any kind of group.
std::string summary_on(HostSite& site, std::uint64_t id, const ListedGroup& group) {
  const auto replica = site.replica(id, group.info.id);
  if (replica == nullptr) site.fail("recovery", fmt::format("host {} has lost group {}", id, group.info.id));
  if (group.kind() == GroupKind::in_memory) return counters_in(replica->machine().own())->summary();
  std::string summary;
  const auto add = [&](const std::string& key, std::string_view value) {
    summary += fmt::format(" {} {} {}", key, count_of(key, value), value.size());
  };
  if (group.range) {
    for (const auto& [key, value] : stored_in(site, id, *group.range))
      add(key, value);
  } else {
    for (const std::string& key : group.keys)
      add(key, site.machine_files(id).at(group.info.id).contents().keys.get(key));
  }
  return summary;
}

// Begins with a write, which also decides the outcome of all earlier writes.
void check_replicas_agree(HostsScene& scene, const ListedGroup& group) {
  HostSite& site = scene.site;
  site.await(
      "recovery",
      [&] {
        auto reply = scene.users.write(scene.random.pick(group.voters), group.info.id, {.key = group.info.data}, 5s);
        for (const std::uint64_t id : group.voters) {
          if (reply) reply = scene.users.read(id, group.info.id, group.info.data);
        }
        return reply ? "" : fmt::format("group {} does not serve ({})", group.info.id, reply.error().message);
      },
      10s);
  const std::string first = summary_on(site, group.voters.front(), group);
  for (const std::uint64_t id : group.voters) {
    if (const std::string own = summary_on(site, id, group); own != first)
      site.fail("equal states", fmt::format("group {} has the states '{}' and '{}'", group.info.id, first, own));
  }
  if (!group.range) return;
  const std::uint64_t id = scene.random.pick(group.voters);
  const auto check =
      site.wait<StateCheck>([&](auto done) { site.begin_check(id, group.info.id, 20s, std::move(done)); });
  if (!check || check->outcome != CheckOutcome::equal)
    site.fail("equal states", fmt::format("a check does not find the replicas of group {} equal", group.info.id));
}

// The backup also has the keys of a child that never got its state on this host.
void check_whole_log(HostSite& site, const ListedGroup& group) {
  const std::uint64_t id = site.random().pick(group.voters);
  const std::string what = fmt::format("a backup of the whole log of group {} on host {}", group.info.id, id);
  Result<std::string> state = site.whole_log_of(id, group.info.id);
  if (!state && state.error().code == ErrorCode::overloaded) {  // by a backup that nobody reads
    site.pass(multi::LogBackups::patience);
    state = site.whole_log_of(id, group.info.id);
  }
  if (!state) site.fail("backup", what + " fails: " + state.error().message);
  const std::string summary = summary_on(site, id, group);
  for (const std::string& key : group.keys) {
    if (count_of(key, summary) > 0 && count_of(key, *state) != count_of(key, summary))
      site.fail("backup", what + " lacks writes to " + key);
  }
}

// A group keeps two snapshots and the log since the older one, and the shared log takes up to twice what the groups
// need. After a restart, a group that records results may keep as much log again for its program: see Retention.
// Segments that are spare, partly used or not yet worth cleaning come on top.
std::string why_too_large(HostSite& site, std::uint64_t id) {
  std::uint64_t allowed = 10 * site.server(id).options.segment_bytes;
  std::uint64_t log_bytes = 0;
  for (const auto& group : site.replicas_on(id)) {
    if (const CounterMachine* const counters = counters_in(group->machine().own())) {
      allowed += (64u << 10) + ((group->records_results() ? 12 : 8) * counters->stored_bytes());
      continue;
    }
    if (!group->node()->snapshots().empty())
      return fmt::format("group {} keeps a snapshot on host {}", group->id().value(), id);
    log_bytes += group->log_bytes();
  }
  // The logs of groups on disk keep two rounds of trimming, each of which may end with a large command.
  if (log_bytes > 300'000 + site.ledger().bytes_of_large_writes())
    return fmt::format("the groups on the disk of host {} have logs of {} bytes", id, log_bytes);
  if (log_bytes > 0) allowed += 2 * std::max<std::uint64_t>(log_bytes, 300'000);
  std::uint64_t used = 0;
  std::string files;
  for (const std::string& name : site.disk(id).files()) {
    if (!name.starts_with(prefix_of_shared_log)) continue;
    used += site.disk(id).size(name);
    files += fmt::format(" {} {},", name, site.disk(id).size(name));
  }
  if (used <= allowed) return {};
  return fmt::format("the groups of host {} take {} bytes, not {} at most:{}", id, used, allowed, files);
}

// Adds up the highest term of each group and of the catalogue.
std::uint64_t sum_of_terms(HostSite& site) {
  std::map<GroupId, Term> terms;
  for (const std::uint64_t id : site.running_hosts()) {
    terms[GroupId()] = std::max(terms[GroupId()], site.host(id).core().group().node().raft().term());
    for (const auto& group : site.replicas_on(id)) {
      if (group->raft() != nullptr) terms[group->id()] = std::max(terms[group->id()], group->raft()->term());
    }
  }
  std::uint64_t sum = 0;
  for (const auto& [group, term] : terms)
    sum += term.value();
  return sum;
}

// A host without any space cuts its groups off. They know no leader and cannot sleep, but must not wake those on other
// hosts.
std::string who_is_awake(HostSite& site) {
  for (const std::uint64_t id : site.all_hosts()) {
    if (site.runs(id) && site.host(id).parts().links.is_cut_off()) continue;
    for (const auto& group : site.replicas_on(id)) {
      if (group->raft() == nullptr || !group->raft()->is_asleep())
        return fmt::format("group {} is awake on host {}", group->id().value(), id);
    }
  }
  return {};
}

// A host stores each key of its own replicas once, and nothing else.
std::string what_is_left_over(HostSite& site, std::uint64_t id) {
  std::set<std::uint64_t> owners;
  for (const auto& [key, value] : site.server(id).ranges.keys()) {
    const auto tag = static_cast<multi::RangeTag>(key.front());
    if (tag == multi::RangeTag::garbage) return "the database has garbage";
    if (tag != multi::RangeTag::data && tag != multi::RangeTag::identity) owners.insert(multi::number_in_key(key));
  }
  for (const auto& [group, files] : site.machine_files(id))
    owners.insert(group);
  std::set<std::string> owned;
  for (const auto& [group, listing] : site.catalogue(id).groups) {
    if (!listing.holders.contains(NodeId(id))) continue;
    owners.erase(group.value());
    if (!listing.range) continue;
    for (const auto& [key, value] : stored_in(site, id, *listing.range))
      owned.insert(key);
  }
  if (!owners.empty()) return fmt::format("state of the groups {} is left over", owners);
  return stored_in(site, id, {}).size() == owned.size() ? "" : "keys are left over";
}

std::string what_is_unsplit(HostSite& site, std::uint64_t id) {
  for (const auto& [group, listing] : site.catalogue(id).groups) {
    if (!listing.range || site.shape().split_bytes == 0) continue;
    const auto stored = stored_in(site, id, *listing.range);
    std::uint64_t bytes = 0;
    std::uint64_t largest = 0;
    for (const auto& [key, value] : stored) {
      bytes += value.size();
      largest = std::max<std::uint64_t>(largest, value.size());
    }
    // A range that had only one key is measured again when an eighth of that size has been written, even if the key has
    // become smaller since.
    std::uint64_t measured = largest;
    for (const auto& [name, key] : site.ledger().keys())
      measured = std::max(measured, listing.range->contains(name) ? key.most_stored : 0);
    if (bytes > largest + (measured / 8) && bytes > site.shape().split_bytes / 4 * 5)
      return fmt::format("group {} has {} bytes, and is not split", group.value(), bytes);
  }
  return {};
}

std::string what_is_left_to_do(HostSite& site, std::uint64_t id) {
  if (std::string why = site.why_unsettled(id); !why.empty()) return why;
  const PlacementStatus placement = site.host(id).parts().placer.status();
  if (placement.moving > 0 || !placement.next.empty()) return "placement is not at rest";
  if (placement.problem) return placement.problem->message;
  const std::string unsplit = what_is_unsplit(site, id);
  return unsplit.empty() ? what_is_left_over(site, id) : unsplit;
}

// For longer than a host needs to count as dead, neither the catalogue nor a database changes.
void check_automation_rests(HostSite& site) {
  // After a split that has timed out, the RangeSplitter leaves its range alone for up to ten minutes.
  for (const std::uint64_t id : site.running_hosts())
    site.await("rest", [&] { return what_is_unsplit(site, id); }, 10min);
  std::uint64_t last = 0;
  SimTime changed_at = site.now();
  site.await(
      "rest",
      [&]() -> std::string {
        std::uint64_t activity = 0;
        for (const std::uint64_t id : site.all_hosts()) {
          if (const std::string what = what_is_left_to_do(site, id); !what.empty()) {
            changed_at = site.now();
            return fmt::format("on host {}, {}", id, what);
          }
          activity += site.catalogue(id).index.value() + site.server(id).ranges.operations();
        }
        if (std::exchange(last, activity) != activity) changed_at = site.now();
        return site.now() < changed_at + 6s ? "the hosts do not come to rest" : who_is_awake(site);
      },
      2min);
}

}  // namespace

// The writes decide the outcome of all earlier ones, which may set timers. They also have the ranges measured.
void check_background_work_ends(HostsScene& scene) {
  HostSite& site = scene.site;
  for (const ListedGroup& group : scene.admin.groups()) {
    for (const std::string& key : group.range ? group.keys : std::vector{group.info.data})
      insist_on_write(scene, {.key = key});
  }
  site.await("timers", [&] { return site.ledger().missing_timer(); }, 30s);
  if (site.shape().has_ranges || site.shape().has_placement) check_automation_rests(site);
}

void check_copy(HostsScene& scene, KeyFollower& follower) {
  HostSite& site = scene.site;
  const auto what_differs = [&]() -> std::string {
    const std::optional<KeyRange> keys = follower.keys_to_compare();
    if (!keys) return {};
    std::map<std::string, std::uint64_t> stored;
    for (const ListedGroup& group : scene.admin.groups()) {
      if (!group.range) continue;
      for (const auto& [key, value] : stored_in(site, group.voters.front(), group.range->intersection(*keys)))
        stored[key] = count_of(key, value);
    }
    if (stored != follower.copy()) return fmt::format("a consumer has {}, and the ranges {}", follower.copy(), stored);
    site.journal().count("consumers: copies compared");
    return {};
  };
  follower.start();
  site.await("consumers", what_differs);
  follower.stop();
}

void check_group_states(HostsScene& scene) {
  HostSite& site = scene.site;
  std::map<std::string, std::uint64_t> counts;
  for (const ListedGroup& group : scene.admin.groups()) {
    check_replicas_agree(scene, group);
    if (group.kind() != GroupKind::on_disk && scene.random.chance(0.3)) check_whole_log(site, group);
    if (group.info.id >= scene.admin.next_id()) site.journal().count("changes: automatic split done");
    const std::string summary = summary_on(site, group.voters.front(), group);
    for (const auto& [name, key] : site.ledger().keys()) {
      const std::uint64_t count = count_of(name, summary);
      if (count > 0 && !counts.emplace(name, count).second)
        site.fail("equal states", "two groups have the key " + name);
    }
  }
  for (const auto& [name, key] : site.ledger().keys()) {
    if (counts[name] != key.executed && (counts[name] != 0 || !key.may_be_removed))
      site.fail("durability", fmt::format("key {} has {} of its {} writes", name, counts[name], key.executed));
  }
}

void check_disk_use(HostSite& site) {
  for (const std::uint64_t id : site.all_hosts())
    site.await("disk use", [&] { return why_too_large(site, id); }, 2min);
}

// The balancer may still move leaders, whenever a host's probation ends. If they fill that host's disk, each moves away
// again, and may then be moved once more to even out the other hosts.
void check_hosts_rest(HostSite& site, bool may_fill_disk) {
  const std::uint64_t allowed =
      (may_fill_disk ? 3 : 2) * (site.catalogue(site.running_hosts().at(0)).groups.size() + 1);
  const std::uint64_t before = sum_of_terms(site);
  std::uint64_t last = before;
  SimTime changed_at = site.now();
  site.await("rest", [&] {
    const std::uint64_t terms = sum_of_terms(site);
    if (terms > before + allowed) site.fail("rest", fmt::format("{} elections without a fault", terms - before));
    if (std::exchange(last, terms) != terms) changed_at = site.now();
    return site.now() < changed_at + 2500ms ? "elections go on" : who_is_awake(site);
  });
}

}  // namespace keel::sim
