#include <algorithm>

#include <fmt/format.h>

#include "sim/groups/random/host_steps.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

const CounterMachine& machine_on(HostSite& site, std::uint64_t id, const ListedGroup& group) {
  const auto replica = site.replica(id, group.info.id);
  if (replica == nullptr) site.fail("recovery", fmt::format("host {} has lost group {}", id, group.info.id));
  return counters_in(replica->machine().own());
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
  const std::string first = machine_on(site, group.voters.front(), group).summary();
  for (const std::uint64_t id : group.voters) {
    if (const std::string own = machine_on(site, id, group).summary(); own != first)
      site.fail("equal states", fmt::format("group {} has the states '{}' and '{}'", group.info.id, first, own));
  }
}

// The backup also has the keys of a child that never got its state on this host.
void check_whole_log(HostSite& site, const ListedGroup& group) {
  const std::uint64_t id = site.random().pick(group.voters);
  const std::string what = fmt::format("a backup of the whole log of group {} on host {}", group.info.id, id);
  const Result<std::string> state = site.whole_log_of(id, group.info.id);
  if (!state) site.fail("backup", what + " fails: " + state.error().message);
  for (const auto& [key, value] : machine_on(site, id, group).values()) {
    if (!state->contains(fmt::format(" {} {} ", key, value.count)))
      site.fail("backup", what + " lacks writes to " + key);
  }
}

// A group keeps two snapshots and the log since the older one, and the shared log takes up to twice what the groups
// need. Segments that are spare, partly used or not yet worth cleaning come on top.
std::string why_too_large(HostSite& site, std::uint64_t id) {
  std::uint64_t allowed = 10 * site.server(id).options.segment_bytes;
  for (const auto& group : site.replicas_on(id))
    allowed += (64u << 10) + 8 * counters_in(group->machine().own()).stored_bytes();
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

}  // namespace

void check_group_states(HostsScene& scene) {
  HostSite& site = scene.site;
  std::map<std::string, std::uint64_t> counts;
  for (const ListedGroup& group : scene.admin.groups()) {
    check_replicas_agree(scene, group);
    if (scene.random.chance(0.3)) check_whole_log(site, group);
    for (const auto& [key, value] : machine_on(site, group.voters.front(), group).values()) {
      if (!counts.emplace(key, value.count).second) site.fail("equal states", "two groups have the key " + key);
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
