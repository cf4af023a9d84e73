#include "server/ports/repeated_change.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/raft/holds.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/group/standby_mark.hpp"

namespace keel {
namespace {

Completion<ChangeDone> with_absent(std::vector<NodeId> absent, Completion<ChangeDone> done) {
  return [absent = std::move(absent), done = std::move(done)](Result<ChangeDone> rest) mutable {
    if (rest) rest->absent.insert(rest->absent.end(), absent.begin(), absent.end());
    done(std::move(rest));
  };
}

// Drops the removal of nodes that are not members, but still holds them out: such a node may be about to join. Returns
// whether it has changed anything.
bool drop_removals(std::vector<MemberChange>& changes, const std::vector<NodeId>& absent,
                   const Configuration& current) {
  const auto is_needless = [&](const MemberChange& each) {
    return each.role == MemberRole::none && std::ranges::count(absent, each.id) > 0;
  };
  const bool has_any = std::ranges::any_of(changes, is_needless);
  for (MemberChange& each : changes) {
    if (is_needless(each) && each.hold.value_or(can_hold(current, each.id))) each = {.id = each.id, .hold = true};
  }
  std::erase_if(changes, is_needless);
  return has_any;
}

// Some of the changes may be in force, and the others still wanted.
void drop_what_is_in_force(GroupCore& group, const Executor& clock, std::vector<MemberChange> changes,
                           const ChangeOptions& options, const Error& refusal, Completion<ChangeDone> done) {
  const Raft& raft = group.node().raft();
  const Configurations& known = raft.configurations();
  if (known.current_index() > raft.commit()) return done(std::unexpected(refusal));
  const Configuration& current = *known.current();
  std::vector<NodeId> absent;
  for (const MemberChange& each : changes) {
    if (each.role == MemberRole::none && each.hold != false && is_in_force({.id = each.id, .role = each.role}, current))
      absent.push_back(each.id);
  }
  const bool had_removals = drop_removals(changes, absent, current);
  const auto dropped = std::erase_if(changes, [&](const MemberChange& each) { return is_in_force(each, current); });
  if (changes.empty() && is_in_force(options.cluster, current))
    return done(ChangeDone{.members_index = known.changed_at(), .was_in_force = true, .absent = std::move(absent)});
  if (dropped == 0 && !had_removals) return done(std::unexpected(refusal));
  change_unless_in_force(group, clock, std::move(changes), options, with_absent(std::move(absent), std::move(done)));
}

// Placement may leave the catalogue no more voters than it must have. A voter that joins with a new disk is a learner at
// first, so a standby gets a vote in the same change. The standbys take turns, because one may be down.
void promote_standby_for_join(const Raft& catalogue, Instant now, std::vector<MemberChange>& changes) {
  if (changes.size() != 1 || !changes.front().directory) return;
  const Configuration& current = *catalogue.configurations().current();
  const Member* const earlier = current.find(changes.front().id);
  if (earlier == nullptr || earlier->role <= MemberRole::learner || earlier->directory == changes.front().directory ||
      catalogue.cluster().incoming().size() > catalogue.genesis()->min_election_voters)
    return;
  std::vector<NodeId> standbys;
  for (const Member& member : current.members) {
    if (member.role == MemberRole::learner && member.data == standby_mark) standbys.push_back(member.id);
  }
  if (standbys.empty()) return;
  const auto turn = static_cast<std::size_t>(now.time_since_epoch() / std::chrono::seconds(1));
  changes.push_back({.id = standbys[turn % standbys.size()], .role = MemberRole::voter, .data = ""});
}

}  // namespace

// The leader refuses a repetition as `invalid`. This node may lag, so it looks at its own configuration only after a
// linearizable read: otherwise it could report as removed a member that it has not heard of yet.
void change_unless_in_force(GroupCore& group, const Executor& clock, std::vector<MemberChange> changes,
                            const ChangeOptions& options, Completion<ChangeDone> done) {
  auto then = [&group, &clock, changes, options, began = clock.now(),
               done = std::move(done)](const Result<Index>& changed) mutable {
    if (changed) return done(ChangeDone{.members_index = *changed});
    if (changed.error().code != ErrorCode::invalid) return done(std::unexpected(changed.error()));
    group.calls().read({}, [&group, &clock, changes = std::move(changes), rest = options, began,
                            refusal = changed.error(), done = std::move(done)](const Result<ReadPoint>& read) mutable {
      if (!read) return done(std::unexpected(refusal));
      rest.timeout -= clock.now() - began;
      drop_what_is_in_force(group, clock, std::move(changes), rest, refusal, std::move(done));
    });
  };
  group.calls().change_members(std::move(changes), options, std::move(then));
}

// A removal must reach the leader only while its host is retired. So the timeout counts from before the retirement, and
// the removal of an absent host is not sent: it could arrive after the host has joined.
void change_hosts(GroupAdmin& groups, GroupCore& catalogue, const Executor& clock, std::vector<MemberChange> changes,
                  ChangeOptions options, Completion<ChangeDone> done) {
  std::vector<NodeId> leaving;
  for (const MemberChange& each : changes) {
    if (std::ranges::count(changes, each.id, &MemberChange::id) > 1)
      return done(fail(ErrorCode::invalid, "member " + std::to_string(each.id.value()) + " is changed twice"));
    if (each.role == MemberRole::none) leaving.push_back(each.id);
    const Member* const earlier = catalogue.node().raft().configurations().current()->find(each.id);
    if (!each.directory || earlier == nullptr || earlier->directory == each.directory) continue;
    if (auto spare = groups.check_disk_is_spare(each.id); !spare) return done(std::unexpected(spare.error()));
  }
  promote_standby_for_join(catalogue.node().raft(), clock.now(), changes);
  if (leaving.empty()) return change_unless_in_force(catalogue, clock, std::move(changes), options, std::move(done));
  const Index current = catalogue.node().raft().configurations().changed_at();
  if (options.expected &&
      *options.expected < current) {  // the leader would refuse it too, but after a host was emptied
    return done(fail(ErrorCode::conflict, "the members have changed since they were read, in entry " +
                                              std::to_string(current.value()) + ": read them again"));
  }
  auto then = [&catalogue, &clock, changes, options, began = clock.now(),
               done = std::move(done)](const Result<std::vector<NodeId>>& absent) mutable {
    if (!absent) return done(std::unexpected(absent.error()));
    options.timeout -= clock.now() - began;
    if (!options.expected) {
      drop_removals(changes, *absent, *catalogue.node().raft().configurations().current());
      done = with_absent(*absent, std::move(done));
    }
    if (changes.empty() && options.cluster == ClusterChange{})
      return done(
          ChangeDone{.members_index = catalogue.node().raft().configurations().changed_at(), .was_in_force = true});
    change_unless_in_force(catalogue, clock, std::move(changes), options, std::move(done));
  };
  groups.prepare_removal(std::move(leaving), options.timeout / 4 * 3, std::move(then));
}

}  // namespace keel
