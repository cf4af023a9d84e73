#include "core/raft/holds.hpp"

#include <algorithm>
#include <vector>

#include "core/base/try.hpp"
#include "core/raft/access_list.hpp"

namespace keel {
namespace {

NodeId complement_of(NodeId id) { return NodeId(~id.value()); }
Revocation hold_of(NodeId id) { return {.node = complement_of(id), .removed_at = Index(1)}; }
bool has_hold(const AccessList& access, NodeId id) { return std::ranges::count(access.revoked, hold_of(id)) > 0; }

Result<void> check_hold(const MemberChange& change, const Configuration& before) {
  const std::string who = "node " + std::to_string(change.id.value());
  if (before.format_level < format_with_directories)
    return fail(ErrorCode::wrong_version, "a hold needs format level 2: run 'keelctl settings format_level=2'");
  if (change.id == nobody || change.id == all_non_members)
    return fail(ErrorCode::invalid, who + " cannot be held out: no member can have this id");
  if (change.hold == false) {
    if (changes_only_hold(change)) return {};
    return fail(ErrorCode::invalid, "take back the hold of " + who + " without another change of that node");
  }
  if (change.role == MemberRole::none || (changes_only_hold(change) && before.find(change.id) == nullptr)) return {};
  return fail(ErrorCode::invalid, who + " cannot be a member and be held out: give it the role none");
}

}  // namespace

bool is_hold(const Revocation& revocation) {
  return revocation.node != nobody && revocation == hold_of(complement_of(revocation.node));
}

std::vector<NodeId> AccessList::held_ids() const {
  std::vector<NodeId> ids;
  for (const Revocation& each : revoked) {
    if (is_hold(each)) ids.push_back(complement_of(each.node));
  }
  std::ranges::sort(ids);
  return ids;
}

bool is_held_out(const Configuration& configuration, NodeId id) {
  return configuration.find(id) == nullptr && has_hold(configuration.access, id);
}

std::string why_held_out(NodeId id) {
  const std::string number = std::to_string(id.value());
  return "node " + number + " was removed, and is held out of the cluster: switch its server off, or let it join " +
         "again with 'keelctl admit " + number + "'";
}

bool changes_only_hold(const MemberChange& change) {
  return change.hold && change == MemberChange{.id = change.id, .hold = change.hold};
}

Result<void> change_holds(Configuration& next, std::span<const MemberChange> changes) {
  bool has_added = false;
  for (const MemberChange& change : changes) {
    if (!change.hold) continue;
    KEEL_TRY(check_hold(change, next));
    if (!*change.hold) {
      take_back_hold(next.access, change.id);
    } else if (!has_hold(next.access, change.id)) {
      next.access.revoked.push_back(hold_of(change.id));
      has_added = true;
    }
  }
  if (!has_added) return {};
  if (next.access.held_ids().size() > max_held_ids) {
    return fail(ErrorCode::too_large, "more than " + std::to_string(max_held_ids) +
                                          " ids would be held out, so nothing has changed: use 'keelctl admit' for "
                                          "ids whose servers are gone, or remove the node without a hold");
  }
  fit_revocations(next.access, next);
  return {};
}

void keep_holds(AccessList& access, const Configuration& current) {
  const std::size_t given = access.revoked.size();
  for (const NodeId id : current.access.held_ids()) {
    if (!has_hold(access, id)) access.revoked.push_back(hold_of(id));
  }
  if (access.revoked.size() > given) fit_revocations(access, current);
}

void take_back_hold(AccessList& access, NodeId id) { std::erase(access.revoked, hold_of(id)); }

}  // namespace keel
