#include "hosts/placement/voter_keeper.hpp"

#include <utility>

#include <fmt/format.h>

namespace keel::multi {
namespace {

// In election timeouts. A host that has just joined needs a moment to record its zone.
constexpr int calm_before_new_roles = 1;
constexpr int calm_before_zone_warning = 10;
constexpr int patience_with_new_roles = 5;

}  // namespace

void VoterKeeper::run(const Sites& sites) {
  const Instant now = host_.executor.now();
  const Duration timeout = host_.options.election_timeout;
  const Raft& raft = host_.catalogue_raft;
  const Configuration& hosts = *raft.configurations().current();
  if (now < next_look_ || hosts.joint) return;
  next_look_ = now + (timeout / 2);
  VoterPlan plan = plan_catalogue_voters(hosts.members, sites, raft.genesis()->min_election_voters, raft.leader());
  const bool is_paused = host_.catalogue.state().placement.is_paused;
  if (!plan.warning.empty() && !plan.changes.empty() && is_paused)
    plan.warning += ". Placement chooses other voters after `keelctl groups resume`";
  if (std::exchange(plan_, plan) != plan) planned_since_ = now;
  const bool has_lasted = now >= planned_since_ + (calm_before_zone_warning * timeout);
  if (plan.warning.empty()) warning_.clear();
  if (has_lasted && std::exchange(warning_, plan.warning) != plan.warning) log_(LogLevel::warn, warning_);
  const bool is_due = now >= planned_since_ + (calm_before_new_roles * timeout);
  if (is_due && !plan.changes.empty() && !is_paused && raft.role() == RoleName::leader) change_roles();
}

// `expected` keeps the change from undoing what an operator has just done.
void VoterKeeper::change_roles() {
  if (std::exchange(is_changing_, true)) return;
  for (const MemberChange& each : plan_.changes) {
    log_(LogLevel::info, fmt::format("making host {} a {} of the catalogue, which then tolerates more failures",
                                     each.id.value(), each.role == MemberRole::voter ? "voter" : "learner"));
  }
  const Duration patience = patience_with_new_roles * host_.options.election_timeout;
  const ChangeOptions options{.expected = host_.catalogue_raft.configurations().changed_at(), .timeout = patience};
  host_.catalogue_calls.change_members(plan_.changes, options, [this, patience](const Result<Index>& changed) {
    is_changing_ = false;
    if (!changed) next_look_ = host_.executor.now() + patience;
  });
}

}  // namespace keel::multi
