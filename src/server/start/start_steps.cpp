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
  return escape_controls(fmt::format("it has other first members, {}, while this node has {}",
                                     describe_founders(genesis), describe_founders(asker.genesis)));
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

// A server may answer at its admin port before its name resolves, or at only one of that name's addresses.
bool has_answered_elsewhere(const PortAnswer& failed, const std::vector<PortAnswer>& answers) {
  return !failed.standing && failed.port.peer != nobody && std::ranges::any_of(answers, [&](const PortAnswer& each) {
    return each.standing && each.standing->id == failed.port.peer;
  });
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
    return listed != asker.members.end() && net::is_same_address(listed->second, member.address);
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

// Members that are not joint show that the joint configuration with the replacement is committed.
bool proves_replacement(const Standing& standing, const Asker& asker, const Configurations& own) {
  if (asker.directory == Incarnation()) return false;  // its notes were not readable
  const Member* const before = own.current()->find(asker.id);
  const Member* const now = standing.cluster.members.find(asker.id);
  return standing.has_leader() && !standing.cluster.members.joint && before != nullptr && now != nullptr &&
         before->directory == asker.directory && now->directory != asker.directory && now->directory != Incarnation() &&
         now->added > before->added && net::is_same_address(now->address, asker.members.at(asker.id.value()));
}

Result<void> check_own_place(const Configuration& members, NodeId id, const std::string& address) {
  const Member* const member = members.find(id);
  if (member == nullptr || member->role == MemberRole::none) {
    return fail(ErrorCode::denied, fmt::format("node {} is not a member of its cluster: to add it, name the admin port "
                                               "of a member in its `join_through`",
                                               id.value()));
  }
  if (net::is_same_address(member->address, address)) return {};
  return fail(ErrorCode::denied, escape_controls(fmt::format(
                                     "the cluster has node {0} at {1}, and not at {2}: if that node has moved, run "
                                     "'keelctl move {0} {2}', or name the admin port of a member in its "
                                     "`join_through`",
                                     id.value(), member->address, address)));
}

Findings weigh_answers(const std::vector<PortAnswer>& answers, const Asker& asker) {
  Findings found;
  std::map<NodeId, Incarnation> directories{{asker.id, asker.directory}};
  for (const PortAnswer& answer : answers) {
    if (has_answered_elsewhere(answer, answers)) continue;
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
    found.obstacles.emplace_back("`members` must have the addresses of all first members");
  found.has_lost_founders = lacks_majority(asker.founders.empty() ? found.offered : asker.founders, found.present);
  return found;
}

// The first rule that applies decides.
StartStep plan_step(const StepFacts& facts) {
  const bool can_join = facts.cluster == ClusterSeen::with_leader && facts.may_join;
  const bool has_nobody_data = facts.cluster == ClusterSeen::none && facts.agreement != Agreement::none;

  if (facts.stage == StartStage::writing || facts.is_held_out) return StartStep::wait;
  if (facts.is_removed) return StartStep::start_again;
  if (facts.stage == StartStage::member) return StartStep::wait;
  if (facts.cluster == ClusterSeen::with_other_genesis)
    return facts.may_join ? StartStep::start_again : StartStep::wait;
  if (facts.stage == StartStage::founder)
    return has_nobody_data && facts.has_lost_founders ? StartStep::withdraw : StartStep::wait;
  if (facts.stage == StartStage::blank && facts.is_expected && !facts.has_lost_founders)
    return StartStep::follow_founders;
  if (can_join) return StartStep::join;
  if (!has_nobody_data) return StartStep::wait;
  if (facts.stage == StartStage::joiner) return StartStep::withdraw;
  return facts.is_lowest && facts.agreement == Agreement::lasting ? StartStep::found : StartStep::wait;
}

std::string_view describe(Misfit misfit) {
  if (misfit == Misfit::removed) return "was removed from the cluster";
  if (misfit == Misfit::replaced) return "was replaced while it ran with another data directory";
  return "has no data, but other first members than its cluster";
}

// Discarding a vote is like losing the disk: the directory comes back as another one, which must join.
Result<Reuse> plan_reuse(Misfit misfit, Contents contents, bool has_copy, bool is_store_fixed) {
  const bool has_entries = contents >= Contents::part;
  const bool is_out = misfit == Misfit::removed || misfit == Misfit::replaced;
  if (is_out ? contents == Contents::nothing : has_entries) return Reuse::keep;
  if (is_store_fixed && misfit == Misfit::other_list) return Reuse::keep;
  if (is_store_fixed) {
    return fail(ErrorCode::invalid,
                fmt::format("this node {}, and Keel cannot empty the database that has its log: move that database "
                            "and the files of this directory aside, and start again to join",
                            describe(misfit)));
  }
  return contents == Contents::data || (has_entries && !has_copy) ? Reuse::set_aside : Reuse::discard;
}

}  // namespace keel
