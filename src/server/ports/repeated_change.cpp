#include "server/ports/repeated_change.hpp"

#include <utility>

#include "server/admin/member_changes.hpp"

namespace keel {
namespace {

// Some of the changes may be in force, and the others still wanted.
void drop_what_is_in_force(GroupCore& group, const Executor& clock, std::vector<MemberChange> changes,
                           const ChangeOptions& options, const Error& refusal, Completion<ChangeDone> done) {
  const Raft& raft = group.node().raft();
  const Configurations& known = raft.configurations();
  if (known.current_index() > raft.commit()) return done(std::unexpected(refusal));
  const Configuration& current = *known.current();
  std::vector<NodeId> absent;
  for (const MemberChange& each : changes) {
    if (each.role == MemberRole::none && is_in_force(each, current)) absent.push_back(each.id);
  }
  const auto dropped = std::erase_if(changes, [&](const MemberChange& each) { return is_in_force(each, current); });
  if (changes.empty() && is_in_force(options.cluster, current))
    return done(ChangeDone{.members_index = known.changed_at(), .was_in_force = true, .absent = std::move(absent)});
  if (dropped == 0) return done(std::unexpected(refusal));
  change_unless_in_force(group, clock, std::move(changes), options,
                         [absent = std::move(absent), done = std::move(done)](Result<ChangeDone> rest) mutable {
                           if (rest) rest->absent.insert(rest->absent.end(), absent.begin(), absent.end());
                           done(std::move(rest));
                         });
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

}  // namespace keel
