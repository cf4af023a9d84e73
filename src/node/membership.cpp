// The configuration in force: what a leader records in it, and who this node stays connected to.
#include "node/membership.hpp"

#include <algorithm>

#include <fmt/core.h>

#include "node/founding.hpp"
#include "node/impl.hpp"

namespace keel {
namespace {

constexpr int farewell = 4;  // election timeouts for which a former member stays connected

constexpr std::string_view check_quorum_advice =
    "pre_vote is on and check_quorum is off: a leader that can send but not receive keeps its role, and nothing is "
    "committed until its links are repaired; turn check_quorum on";

}  // namespace

// What the configuration should say and does not: the level that the cluster was founded with, the directories that this
// node has met, and what the members' reports call for.
Records Node::Impl::records() {
  follow_directories();
  const Configuration& current = *raft.configurations().current();
  Records due;
  const std::uint32_t founded = level_of_founding(peers.notes().founding);
  if (founded > current.format_level && founded <= options.newest_format &&
      std::ranges::none_of(formats, [&](const auto& heard) { return heard.second < founded; })) {
    due.format_level = founded;
  }
  if (std::max(current.format_level, due.format_level) >= format_with_directories)
    due.directories = peers.unrecorded(options.raft.id);
  if (current.format_level >= format_with_directories) {
    if (machine_version > current.machine_version && version_of_all() > current.machine_version)
      due.machine_version = version_of_all();
    due.skipped = entry_to_skip();
  }
  return due;
}

// Called once a turn. If Raft is busy with another change, a later turn tries again.
void Node::Impl::write_records() {
  if (raft.role() != RoleName::leader) return;
  const Configurations& known = raft.configurations();
  const bool may_begin = options.start || known.current()->format_level >= format_with_directories;
  if (!may_begin || known.current()->joint || raft.commit() < known.current_index()) return;
  const Records due = records();
  if (due.format_level != 0 || !due.directories.empty() || due.machine_version != 0 || due.skipped != Index())
    (void)raft.record(due);
}

// Called before the first entry of that level is written.
void Node::Impl::note_format_level(std::uint32_t level) {
  if (level >= format_with_directories && !std::exchange(peers.notes().has_level_two, true)) write_notes({});
}

Result<void> check_own_format(const Configuration& configuration, const NodeOptions& options) {
  if (configuration.format_level <= options.newest_format) return {};
  return fail(ErrorCode::wrong_version,
              fmt::format("the cluster uses format {}, and this version of Keel reads formats up to "
                          "{}: start a newer version on this node",
                          configuration.format_level, options.newest_format));
}

// A new configuration is in force.
void Node::Impl::members_changed(const Configuration& configuration) {
  const Instant until = executor.now() + farewell * raft.options().election_timeout;
  for (const Member& member : known_members) {
    if (configuration.find(member.id) == nullptr) former_members.push_back({member, until});
  }
  known_members = configuration.members;
  std::erase_if(former_members,
                [&](const FormerMember& former) { return configuration.find(former.member.id) != nullptr; });
  follow_directories();
  if (peers.forget_replaced(configuration)) write_notes({});
  connect_members();
  begin_introductions();
  follow_settings();
}

// The cluster's shared settings replace this node's options.
void Node::Impl::follow_settings() {
  const RaftOptions& in_force = raft.options();
  forwards.set_patience(in_force.election_timeout);
  forwarded_changes.set_patience(in_force.election_timeout);
  transfers.set_patience(2 * in_force.election_timeout);
  if (in_force.pre_vote && !in_force.check_quorum && !std::exchange(warned_of_options, true))
    events.record(OptionsWarning{std::string(check_quorum_advice)});
}

// Before a joining node has the log, it knows only the first members, and those may be gone.
void Node::Impl::connect_members() {
  std::vector<Member> all;
  const auto add = [&](const Member& member) {
    if (std::ranges::find(all, member.id, &Member::id) == all.end()) all.push_back(member);
  };
  // The contacts' addresses are newer than those of the first members. The log may bring older ones while it is replayed, and
  // newer ones at its end.
  const bool is_new = peers.notes().joining || !raft.cluster().is_member(options.raft.id);
  const bool has_only_founders = raft.configurations().changed_at() == Index(1);
  if (is_new && has_only_founders) std::ranges::for_each(contacts, add);
  std::ranges::for_each(known_members, add);
  for (const FormerMember& former : former_members)
    add(former.member);
  if (is_new) std::ranges::for_each(contacts, add);
  outbox.set_members(options.raft.group, all);
}

// Called once a turn.
void Node::Impl::look_after_members() {
  if (auto good = check_own_format(*raft.configurations().current(), options); !good) {
    return fail_node(good.error(), ErrorCode::failed);
  }
  if (auto good = check_own_version(*raft.configurations().current(), machine_version); !good) {
    return fail_node(good.error(), ErrorCode::failed);
  }
  const Instant now = executor.now();
  if (std::erase_if(former_members, [&](const FormerMember& former) { return now >= former.until; }) > 0) {
    connect_members();
  }
  write_records();
  // On its way to the present, a log passes through removals of this id that were followed by additions.
  if (peers.notes().joining || (raft.lacks_entries() && !raft.was_removed())) return;
  const bool is_member = raft.is_member();
  const Index current = raft.configurations().current_index();
  const bool is_committed = raft.was_removed() || raft.commit() >= current;
  if (is_committed && std::exchange(was_member, is_member) && !is_member) {
    events.record(LeftCluster{raft.was_removed() ? raft.removed_at().index : current});
  }
}

}  // namespace keel
