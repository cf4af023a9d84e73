#include "input.hpp"

#include <algorithm>

#include "bounds.hpp"

namespace keel::check {

namespace {

constexpr unsigned change_bits = 2;
constexpr unsigned unchanged = 3;  // the other values are MemberRole::none, learner and voter

}  // namespace

std::vector<MemberChange> unpacked_changes(unsigned changes) {
  std::vector<MemberChange> all;
  for (unsigned node = 0; node < most_nodes; ++node) {
    const unsigned role = changes >> (change_bits * node) & unchanged;
    if (role != unchanged) all.push_back({.id = NodeId(node + 1), .role = static_cast<MemberRole>(role)});
  }
  return all;
}

std::vector<unsigned> possible_changes(const Raft& leader, unsigned nodes) {
  std::vector<unsigned> all;
  const Configuration& current = *leader.configurations().current();
  const unsigned nothing = (1u << (change_bits * most_nodes)) - 1;
  const unsigned end = 1u << (change_bits * nodes);
  for (unsigned low = 0; low + 1 < end; ++low) {
    const unsigned packed = (nothing & ~(end - 1)) | low;
    const std::vector<MemberChange> changes = unpacked_changes(packed);
    const bool changes_each = std::ranges::all_of(changes, [&](const MemberChange& change) {
      const Member* member = current.find(change.id);
      return *change.role != (member == nullptr ? MemberRole::none : member->role);
    });
    if (!changes_each) continue;
    const auto changed = Raft(leader).change_members(changes);
    if (changed) all.push_back(packed);
    if (!changed && changed.error().code != ErrorCode::invalid && changed.error().code != ErrorCode::no_quorum) break;
  }
  return all;
}

}  // namespace keel::check
