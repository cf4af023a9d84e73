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
  if (!can_hold(before, change.id))
    return fail(ErrorCode::invalid, who + " cannot be held out: no member can have this id");
  if (change.hold == false) {
    if (changes_only_hold(change)) return {};
    return fail(ErrorCode::invalid, "take back the hold of " + who + " without another change of that node");
  }
  if (change.role == MemberRole::none || (changes_only_hold(change) && before.find(change.id) == nullptr)) return {};
  return fail(ErrorCode::invalid, who + " cannot be a member and be held out: give it the role none");
}

// The list has the holds in the order in which they were made. Format level 2 cannot merge revocations, so there the
// holds also give way to those.
void fit_holds(AccessList& access, const Configuration& members) {
  const auto drop_oldest = [&] { access.revoked.erase(std::ranges::find_if(access.revoked, is_hold)); };
  auto holds = static_cast<std::size_t>(std::ranges::count_if(access.revoked, is_hold));
  for (; holds > max_held_ids; --holds)
    drop_oldest();
  fit_revocations(access, members);
  const auto users = static_cast<std::size_t>(std::ranges::count(access.revoked, nobody, &Revocation::node));
  for (; holds > 0 && access.revoked.size() - users > max_revocations; --holds)
    drop_oldest();
}

}  // namespace

bool can_hold(const Configuration& configuration, NodeId id) {
  return configuration.format_level >= format_with_directories && id != nobody && id != all_non_members;
}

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
  bool holds_any = false;
  for (const MemberChange& change : changes) {
    if (!change.hold) continue;
    KEEL_TRY(check_hold(change, next));
    if (!*change.hold) {
      take_back_hold(next.access, change.id);
    } else if (!has_hold(next.access, change.id)) {
      next.access.revoked.push_back(hold_of(change.id));
    }
    holds_any = holds_any || *change.hold;
  }
  if (holds_any) fit_holds(next.access, next);
  return {};
}

void keep_holds(AccessList& access, const Configuration& current) {
  const std::size_t given = access.revoked.size();
  for (const Revocation& each : current.access.revoked) {
    if (is_hold(each) && !has_hold(access, complement_of(each.node))) access.revoked.push_back(each);
  }
  if (access.revoked.size() > given) fit_revocations(access, current);
}

void take_back_hold(AccessList& access, NodeId id) { std::erase(access.revoked, hold_of(id)); }

}  // namespace keel
