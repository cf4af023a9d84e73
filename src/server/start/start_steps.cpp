#include "server/start/start_steps.hpp"

#include <algorithm>
#include <cstddef>
#include <map>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "node/identity/founding_number.hpp"
#include "runtime/net/same_address.hpp"

namespace keel {
namespace {

// A blank server with a longer list can found nothing without the asker. It joins after the founding.
bool comes_later(const Standing& standing, const Asker& asker) {
  const Configuration& first = asker.genesis.configuration;
  return standing.stage == StartStage::blank && first.find(standing.id) == nullptr &&
         std::ranges::all_of(first.members, [&](const Member& member) {
           return std::ranges::count(standing.cluster.genesis.configuration.members, member) > 0;
         });
}

// Empty if the answer is a clear "I have none".
std::string obstacle_in(const Result<Standing>& standing, const Asker& asker) {
  if (!standing) return standing.error().message;
  const Genesis& genesis = standing->cluster.genesis;
  if (!is_related(*standing, asker)) {
    return escape_controls(fmt::format("it belongs to another cluster, \"{}\" with the members {}",
                                       genesis.cluster_name, list_of(standing->cluster.members.members)));
  }
  if (standing->stage == StartStage::member) return "it has data";
  if (genesis == asker.genesis || comes_later(*standing, asker)) return {};
  return "it has other first members, " + escape_controls(describe_founders(genesis));
}

void weigh_cluster(const PortAnswer& answer, const Asker& asker, Findings& found) {
  const Standing& standing = *answer.standing;
  const bool is_same = standing.cluster.genesis == asker.genesis;
  const ClusterSeen with_leader = is_same ? ClusterSeen::with_leader : ClusterSeen::with_other_genesis;
  const ClusterSeen seen = standing.has_leader() ? with_leader : ClusterSeen::leaderless;
  if (seen > found.cluster) found.witness = &standing;
  found.cluster = std::max(found.cluster, seen);
  if (!standing.has_leader() || !may_be_same_founding(standing.founding, asker.founding)) return;
  if (found.newest == nullptr || standing.cluster.members.changed_at > found.newest->changed_at)
    found.newest = &standing.cluster.members;
  if (!is_same) return;
  found.ports_to_join.push_back(answer.port);
  if (standing.verdict == MemberVerdict::unknown || found.verdict == MemberVerdict::member) return;
  found.verdict = standing.verdict;
  found.witness = &standing;
}

bool lacks_majority(const Founders& founders, const Founders& present) {
  std::size_t lost = 0;
  for (std::size_t i = 0; i < founders.size(); ++i) {
    if (present[i] != Incarnation() && present[i] != founders[i]) ++lost;
  }
  return 2 * lost >= present.size();
}

}  // namespace

bool is_related(const Standing& standing, const Asker& asker) {
  const auto is_listed = [&](const Member& member) {
    const auto listed = asker.members.find(member.id.value());
    if (listed == asker.members.end()) return false;
    const auto given = net::Address::parse(listed->second);
    const auto recorded = net::Address::parse(member.address);
    return given && recorded && net::is_same_address(*given, *recorded);
  };
  const Invitation& cluster = standing.cluster;
  const bool is_recovered_caller = cluster.members.history.parent != 0 && asker.callers.contains(standing.id);
  return cluster.genesis.cluster_name == asker.genesis.cluster_name &&
         (cluster.genesis == asker.genesis || is_recovered_caller ||
          std::ranges::any_of(cluster.members.members, is_listed) ||
          std::ranges::any_of(cluster.genesis.configuration.members, is_listed));
}

bool proves_removal(const Standing& standing, NodeId id, const Configurations& own) {
  if (standing.verdict != MemberVerdict::removed) return false;
  const Member* const self = own.current()->find(id);
  const bool knows_of_it = self == nullptr || self->role == MemberRole::none;
  const Index changed_at = standing.cluster.members.changed_at;
  return knows_of_it ? changed_at >= own.changed_at() : changed_at > own.changed_at();
}

Findings weigh_answers(const std::vector<PortAnswer>& answers, const Asker& asker) {
  Findings found;
  std::map<NodeId, Incarnation> directories{{asker.id, asker.directory}};
  for (const PortAnswer& answer : answers) {
    if (const std::string why = obstacle_in(answer.standing, asker); !why.empty())
      found.obstacles.push_back(answer.name + ": " + why);
    if (!answer.standing || !is_related(*answer.standing, asker)) continue;
    const Standing& standing = *answer.standing;
    if (standing.stage == StartStage::member) weigh_cluster(answer, asker, found);
    if (standing.cluster.genesis != asker.genesis) continue;
    if (directories.emplace(standing.id, standing.directory).first->second != standing.directory)
      found.obstacles.push_back(fmt::format("{}: another server has its id {} too", answer.name, standing.id.value()));
    if (standing.id != asker.id && (standing.stage != StartStage::blank || !standing.agrees))
      found.undecided.insert(standing.id);
    if (!standing.founders.empty()) found.offered = standing.founders;
  }
  for (const Member& member : asker.genesis.configuration.members) {
    if (!directories.contains(member.id)) found.silent.insert(member.id);
    found.present.push_back(directories[member.id]);
  }
  if (!found.silent.empty() && found.obstacles.empty())
    found.obstacles.emplace_back("`join_through` must lead to the admin ports of all first members");
  found.has_lost_founders = lacks_majority(asker.founders.empty() ? found.offered : asker.founders, found.present);
  return found;
}

// The first rule that applies decides.
StartStep plan_step(const StepFacts& facts) {
  const bool can_join = facts.cluster == ClusterSeen::with_leader;
  const bool has_nobody_data = facts.cluster == ClusterSeen::none && facts.agreement != Agreement::none;

  if (facts.stage == StartStage::writing || facts.is_held_out) return StartStep::wait;
  if (facts.is_removed) return StartStep::start_again;
  if (facts.stage == StartStage::member) return StartStep::wait;
  if (facts.cluster == ClusterSeen::with_other_genesis) return StartStep::start_again;
  if (facts.stage == StartStage::founder)
    return has_nobody_data && facts.has_lost_founders ? StartStep::withdraw : StartStep::wait;
  if (facts.stage == StartStage::blank && facts.is_expected && !facts.has_lost_founders)
    return StartStep::follow_founders;
  if (can_join) return StartStep::join;
  if (!has_nobody_data) return StartStep::wait;
  if (facts.stage == StartStage::joiner) return StartStep::withdraw;
  return facts.is_lowest && facts.agreement == Agreement::lasting ? StartStep::found : StartStep::wait;
}

// Discarding a vote is like losing the disk: the directory comes back as another one, which must join.
Result<Reuse> plan_reuse(Misfit misfit, Contents contents, bool has_copy, bool is_store_fixed) {
  const bool has_entries = contents >= Contents::part;
  if (misfit == Misfit::removed ? contents == Contents::nothing : has_entries) return Reuse::keep;
  if (is_store_fixed && misfit == Misfit::other_list) return Reuse::keep;
  if (is_store_fixed) {
    return fail(ErrorCode::invalid,
                fmt::format("this node {}, and Keel cannot empty the database that has its log: move that database "
                            "and the files of this directory aside, and start again to join",
                            misfit == Misfit::removed ? "was removed from the cluster"
                                                      : "has no data, but other first members than its cluster"));
  }
  return contents == Contents::data || (has_entries && !has_copy) ? Reuse::set_aside : Reuse::discard;
}

}  // namespace keel
