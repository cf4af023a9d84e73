#include "node/members/membership.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

constexpr int farewell = 4;  // election timeouts for which a former member stays connected

constexpr std::string_view check_quorum_advice =
    "pre_vote is on and check_quorum is off: a leader that can send but not receive keeps its role, and nothing is "
    "committed until its links are repaired; turn check_quorum on";

}  // namespace

Result<void> check_own_format(const Configuration& configuration, const NodeOptions& options) {
  if (configuration.format_level <= options.internal.newest_format) return {};
  return fail(ErrorCode::wrong_version,
              fmt::format("the cluster uses format {}, and this version of Keel reads formats up to "
                          "{}: start a newer version on this node",
                          configuration.format_level, options.internal.newest_format));
}

void Membership::start() {
  warn_of_options();
  was_joining_ = metadata.notes().joining;
  was_member_ = raft.is_member() && !was_joining_;
}

void Membership::run() {
  const bool is_joining = metadata.notes().joining;
  if (std::exchange(was_joining_, is_joining) && !is_joining) connect_members();
  if (is_joining) was_member_ = false;
  if (auto good = check_own_format(*raft.configurations().current(), options); !good) {
    return node.fail_node(good.error(), ErrorCode::failed);
  }
  if (auto good = versions.check_program(); !good) {
    return node.fail_node(good.error(), ErrorCode::failed);
  }
  if (auto good = gate.check_program(); !good) {
    return node.fail_node(good.error(), ErrorCode::failed);
  }
  const Instant now = node.now();
  if (std::erase_if(former_members_, [&](const FormerMember& former) { return now >= former.until; }) > 0) {
    connect_members();
  }
  write_records();
  // A node that is catching up may see old removals of its id that were followed by additions. Those are not reported.
  if (is_joining || (raft.lacks_entries() && !raft.was_removed())) return;
  const bool is_member = raft.is_member();
  const Index current = raft.configurations().current_index();
  const bool is_committed = raft.was_removed() || raft.commit() >= current;
  if (is_committed && std::exchange(was_member_, is_member) && !is_member) {
    node.record(LeftCluster{raft.was_removed() ? raft.removed_at().index : current});
  }
}

std::optional<Instant> Membership::next_deadline() const {
  if (former_members_.empty()) return std::nullopt;
  return std::ranges::min_element(former_members_, {}, &FormerMember::until)->until;
}

// A new configuration is in force.
void Membership::changed(std::shared_ptr<const Configuration> in_force) {
  const Configuration& configuration = *in_force;
  const Instant until = node.now() + farewell * raft.options().election_timeout;
  for (const Member& member : known_members()) {
    if (configuration.find(member.id) == nullptr) former_members_.push_back({member, until});
  }
  in_force_ = std::move(in_force);
  std::erase_if(former_members_,
                [&](const FormerMember& former) { return configuration.find(former.member.id) != nullptr; });
  metadata.follow_directories();
  if (peers.forget_replaced(configuration)) metadata.write();
  connect_members();
  identity.begin_introductions();
  warn_of_options();
}

std::vector<NodeId> Membership::leaving_with(const Configuration& next) const {
  std::vector<NodeId> leaving;
  for (const Member& member : known_members()) {
    const Member* const same_id = next.find(member.id);
    if (same_id == nullptr || same_id->added != member.added) leaving.push_back(member.id);
  }
  return leaving;
}

void Membership::set_contacts(std::vector<Member> members) {
  contacts_ = std::move(members);
  node.guard([this] { connect_members(); });
}

// What the configuration should say and does not: the format level that is due, the directories that
// this node has met, and what the members' reports call for.
Records Membership::records() {
  metadata.follow_directories();
  const Configuration& current = *raft.configurations().current();
  Records due;
  due.format_level = founding.level_to_record();
  due.requires_tls = due.format_level != 0 && founding.is_new() && options.internal.requires_tls;
  if (std::max(current.format_level, due.format_level) >= format_with_directories)
    due.directories = peers.unrecorded(options.raft.id);
  due.history = founding.history_to_record(std::max(current.format_level, due.format_level));
  if (current.format_level >= format_with_directories) {
    versions.add_records(due);
    due.skipped = versions.entry_to_skip();
  } else if (due.format_level >= format_with_directories && versions.knows_hosts()) {
    due.machine_version = versions.version_to_record();  // so that a group's first command has it
  }
  if (std::max(current.format_level, due.format_level) >= format_with_tagged_fields) {
    const Member* const self = current.find(options.raft.id);
    due.has_gate = gate.should_be_recorded(self != nullptr && self->added == Index() && metadata.notes().starts <= 1);
  }
  return due;
}

// If Raft is busy with another change, a later turn tries again.
void Membership::write_records() {
  has_due_records_ = false;
  if (raft.role() != RoleName::leader || raft.is_start_pending()) return;
  const Configurations& known = raft.configurations();
  const bool may_begin = options.start || known.current()->format_level >= format_with_directories;
  if (!may_begin || known.current()->joint || raft.commit() < known.current_index()) return;
  const Records due = records();
  has_due_records_ = due.format_level != 0 || !due.directories.empty() || due.machine_version != 0 ||
                     due.skipped != Index() || due.history.number != 0 || due.offered_version != 0 || due.schema ||
                     due.has_gate;
  if (has_due_records_) (void)raft.record(due);
}

void Membership::warn_of_options() {
  const RaftOptions& in_force = raft.options();
  if (in_force.pre_vote && !in_force.check_quorum && !std::exchange(warned_of_options_, true))
    node.record(OptionsWarning{std::string(check_quorum_advice)});
}

// Before a joining node has the log, it knows only the first members, and those may be gone.
void Membership::connect_members() {
  std::vector<Member> all;
  const auto add = [&](const Member& member) {
    if (std::ranges::find(all, member.id, &Member::id) == all.end()) all.push_back(member);
  };
  // The contacts' addresses are newer than those of the first members. The log may bring older ones while it is
  // replayed, and newer ones at its end.
  const bool is_new = metadata.notes().joining || !raft.cluster().is_member(options.raft.id);
  const bool has_only_founders = raft.configurations().changed_at() == Index(1);
  if (is_new && has_only_founders) std::ranges::for_each(contacts_, add);
  std::ranges::for_each(known_members(), add);
  for (const FormerMember& former : former_members_)
    add(former.member);
  if (is_new) std::ranges::for_each(contacts_, add);
  outbox.set_members(options.raft.group, all);
}

}  // namespace keel
