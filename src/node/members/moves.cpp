// A leader that runs at another address than the recorded one may lead copies of disks, and a member that does not
// answer it may be the original. That member would believe any node whose address the copies have recorded. So such a
// leader records an address only if a member answers at its recorded address, which no original does for a copy, or if
// each peer that it calls answers or moves in the same change. It waits while that is not known yet, and while it still
// calls a silent peer that has been removed.
#include "node/members/moves.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {
namespace {

// After a restart at a recorded address, a node prefers its options to the log only for a member that the log still has
// at its first address. So the other members that run at new addresses move with the first one. A member that claims an
// address has not moved: the options are out of date for it.
void add_later_moves(const Raft& raft, const std::vector<Member>& given, const ClaimedAddress& claimed,
                     std::vector<MemberChange>& changes) {
  for (const Member& option : given) {
    const Member* const member = raft.configurations().current()->find(option.id);
    if (member == nullptr || member->address == option.address || (claimed && !claimed(option.id).empty())) continue;
    const Member* const first = raft.genesis()->configuration.find(option.id);
    if (first != nullptr && (first->address == member->address || first->address == option.address)) continue;
    if (std::ranges::count(changes, option.id, &MemberChange::id) == 0)
      changes.push_back({.id = option.id, .address = option.address});
  }
}

}  // namespace

Result<std::optional<std::vector<MemberChange>>> plan_moves(const Raft& raft, const std::vector<Member>& given,
                                                            const ClaimedAddress& claimed,
                                                            std::vector<MemberChange> wanted) {
  const Configuration& current = *raft.configurations().current();
  const auto differs = [&](NodeId id, const std::optional<std::string>& address) {
    const Member* const member = current.find(id);
    return address && (member == nullptr || *address != member->address);
  };
  const auto given_for = [&](NodeId id) {
    const auto option = std::ranges::find(given, id, &Member::id);
    return option == given.end() ? std::nullopt : std::optional(option->address);
  };
  const auto moves = [&](const MemberChange& change) { return differs(change.id, change.address); };
  const NodeId self = raft.options().id;
  if (!differs(self, given_for(self)) || std::ranges::none_of(wanted, moves)) return wanted;

  NodeId silent = nobody;
  bool is_known = true;
  for (const Progress& peer : std::get<Leader>(raft.role_state()).peers) {
    const bool is_silent = raft.now() >= peer.last_heard + (2 * raft.options().election_timeout);
    const bool has_answered = !is_silent && (peer.round != 0 || peer.match != Index());
    if (has_answered && given_for(peer.id) && !differs(peer.id, given_for(peer.id))) return wanted;
    const auto is_moved = [&](const MemberChange& change) { return change.id == peer.id && moves(change); };
    if (has_answered || std::ranges::any_of(wanted, is_moved)) continue;
    is_known = false;
    if (is_silent && current.find(peer.id) != nullptr) silent = peer.id;
  }
  if (silent != nobody) {
    return fail(ErrorCode::invalid,
                fmt::format("the leader runs at a new address, and node {0} does not answer it, so this cluster may be "
                            "a copy that must never call that node: start node {0} or remove it first",
                            silent.value()));
  }
  if (!is_known) return std::nullopt;
  add_later_moves(raft, given, claimed, wanted);
  return wanted;
}

}  // namespace keel
