#include <string>

#include "core/raft/event_rows.hpp"
#include "core/raft/text.hpp"
#include "keel/raft/event.hpp"

namespace keel {

std::string_view to_string(RoleName role) {
  switch (role) {
    case RoleName::follower: return "follower";
    case RoleName::candidate: return "candidate";
    case RoleName::leader: return "leader";
  }
  return "unknown";
}

std::string_view to_string(ReplicationState state) {
  switch (state) {
    case ReplicationState::probe: return "probe";
    case ReplicationState::pipeline: return "pipeline";
    case ReplicationState::snapshot: return "snapshot";
  }
  return "unknown";
}

std::string_view to_string(RejectReason reason) {
  switch (reason) {
    case RejectReason::old_term: return "old_term";
    case RejectReason::non_member: return "non_member";
    case RejectReason::not_for_us: return "not_for_us";
    case RejectReason::stale: return "stale";
    case RejectReason::malformed: return "malformed";
    case RejectReason::wrong_role: return "wrong_role";
  }
  return "unknown";
}

std::string_view to_string(StepDownReason reason) {
  switch (reason) {
    case StepDownReason::higher_term: return "higher_term";
    case StepDownReason::lost_quorum: return "lost_quorum";
    case StepDownReason::disk_stalled: return "disk_stalled";
    case StepDownReason::entries_lost: return "entries_lost";
    case StepDownReason::removed: return "removed";
    case StepDownReason::asked: return "asked";
  }
  return "unknown";
}

std::string_view to_string(TransferEnd end) {
  switch (end) {
    case TransferEnd::done: return "done";
    case TransferEnd::timed_out: return "timed_out";
    case TransferEnd::replaced: return "replaced";
    case TransferEnd::target_gone: return "target_gone";
    case TransferEnd::lost_leadership: return "lost_leadership";
  }
  return "unknown";
}

std::string short_form(const Configuration& configuration) {
  constexpr std::string_view letters = "-lvw";  // by MemberRole
  const auto letter = [&](MemberRole role) { return letters[static_cast<std::size_t>(role)]; };
  std::string out;
  for (const Member& member : configuration.members) {
    out += (out.empty() ? "" : " ") + text(member.id);
    if (configuration.joint && member.old_role != member.role) {
      out += {letter(member.old_role), '>', letter(member.role)};
    } else if (member.role != MemberRole::voter) {
      out += letter(member.role);
    }
  }
  return out;
}

std::string_view name_of(const RaftEvent& event) {
  return std::visit([]<class E>(const E&) { return event_rows::row<E>.kind.name; }, event);
}

std::string describe(const RaftEvent& event) {
  return std::visit([](const auto& each) { return event_rows::name_and_fields(each); }, event);
}

}  // namespace keel
