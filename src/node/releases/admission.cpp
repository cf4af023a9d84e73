#include "node/releases/admission.hpp"

#include <array>
#include <string_view>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

constexpr int timeouts_for_a_stalled_replay = 10;

}  // namespace

void ReleaseAdmission::run() {
  if (!eras.is_on()) return;
  if (eras.has_applied_term()) {
    judge();
    admit();
  }
  reports.report(own_report());
}

// A rolling update stops the next node once this one is ready. That may be the leader, with the last trusted state.
void ReleaseAdmission::admit() {
  if (!caught_up_at_) catch_up.update(raft);  // a host may put the group to sleep right after this turn
  if (!catch_up.is_caught_up() && raft.role() != RoleName::leader) return;
  caught_up_at_ = caught_up_at_.value_or(raft.commit());
  ReleaseCondition& release = state.release();
  release.is_compared = release.is_compared || state.trust().is_trusted();
  has_run_era_ = has_run_era_ || (eras.is_guarded() && state.trust().is_current());
  if (release.is_compared && !release.is_held && (state.trust().runs_era() || reports.leader_stays()))
    release.is_admitted = true;
}

void ReleaseAdmission::judge() {
  const StateTrust& trust = state.trust();
  if (trust.is_current()) finding_.clear();
  has_offended_ = has_offended_ && !trust.runs_era();
  const LeaderRelease leader = reports.leader().value_or(LeaderRelease());
  is_accepted_ = is_accepted_ || leader.accepts;
  const bool awaits_operator = waits_in_ == raft.term() || leader.awaits_operator;
  const bool can_reload = snapshot_set.is_supported() && leader.has_snapshots;
  const bool is_stuck = trust.rank() == StateRank::unfit && (awaits_operator || !can_reload);
  const bool is_held = has_offended_ && !is_accepted_ && !has_run_era_;
  ReleaseCondition& release = state.release();
  const bool has_other_leader = release.differs || is_held || (reports.leader() && leader.decides);
  const bool is_reported = is_stuck || (!finding_.empty() && !trust.runs_era() && has_other_leader);
  release.awaits_operator = awaits_operator;
  if (is_stuck == release.is_stuck && is_held == release.is_held && is_reported == release.differs) return;
  release.is_stuck = is_stuck;
  release.is_held = is_held;
  release.differs = is_reported;
  release.is_admitted = release.is_admitted && !is_held;
  release.difference = is_reported ? describe_difference() : alarm_;
  if (is_reported) node.record(OptionsWarning{release.difference});
  if (!state.refuses_callers()) return;
  const Error why = state.why_refused();
  reader.end_all(why);
  snapshotter.end_all(why);
  const Error unknown{ErrorCode::leadership_lost, why.message + "; the command may have been applied"};
  submitter.end_all(unknown, unknown);
}

std::string ReleaseAdmission::describe_difference() const {
  const std::string what = finding_.empty() ? "its database may differ" : finding_ + " differs";
  if (state.release().is_stuck && !state.release().awaits_operator) {
    return fmt::format(
        "this release changes the past: {} from what callers were given, and this node cannot get a snapshot of the "
        "leader's state. Roll out a release that can save snapshots, and changes nothing else, first "
        "(docs/guide/releases.md)",
        what);
  }
  if (state.release().is_stuck) {
    return fmt::format(
        "this release changes the past: {} from what callers were given, and no member can supply their state. Start "
        "the earlier release on one node, or accept the new results: start one node with KEEL_ACCEPT_RESULTS={} "
        "(docs/guide/releases.md)",
        what, advised_number_.value_or(raft.log().last().index.value()));
  }
  if (state.release().is_held) {
    return fmt::format(
        "this release changes the past: {} from what callers were given, so this node stays unready. Start another "
        "release, or accept this one with `keelctl accept-release` (docs/guide/releases.md)",
        what);
  }
  return fmt::format(
      "this node runs another release than its leader, and {}. Callers get the leader's results, and the release that "
      "most voters run will lead (docs/guide/releases.md)",
      what);
}

// A node with an empty log replays the whole past, whose commands a later release may rightly refuse.
void ReleaseAdmission::found(Difference difference, Index index) {
  constexpr std::array<std::string_view, 4> names = {"the result", "the result (an exception)", "the state",
                                                     "the timer (which cannot be read)"};
  const Index start = node.last_index_at_start();
  const bool is_new = index > (start > Index(1) ? start : caught_up_at_.value_or(unknown_end.index));
  const bool offends = options.hold_differing_release || (difference == Difference::crash && is_new);
  if (finding_.empty() || (offends && !has_offended_))
    finding_ = fmt::format("{} at entry {}", names.at(std::to_underlying(difference)), index.value());
  has_offended_ = has_offended_ || offends;
  state.trust().found_difference(index);
  node.wake();
}

void ReleaseAdmission::raise_alarm(Index index) {
  if (!alarm_.empty()) return;
  alarm_ = fmt::format(
      "the result at entry {} differs from the leader's, although both run one release: either the command is not "
      "deterministic, or the states differ. `keelctl verify` shows which "
      "(docs/guide/releases.md)",
      index.value());
  if (!state.release().differs) state.release().difference = alarm_;
  if (options.check_interval > Duration()) state.release().wants_check_after = raft.commit();
  node.record(OptionsWarning{alarm_});
  node.wake();
}

bool ReleaseAdmission::accept(bool always) {
  bool was_held = state.release().is_held;
  is_accepted_ = is_accepted_ || was_held || always;
  for (const NodeId peer : raft.cluster().members()) {
    const MemberRelease* const report = raft.role() == RoleName::leader ? peers.find(peer) : nullptr;
    if (report != nullptr && report->is_held) accepted_release_ = report->name;
    was_held = was_held || (report != nullptr && report->is_held);
  }
  node.wake();
  return was_held && !state.release().awaits_operator;
}

// After an election, a node that has all else needs only the new leader's first entry, so it reports after that.
std::optional<MemberRelease> ReleaseAdmission::own_report() {
  if (!eras.is_guarded() || raft.role() != RoleName::follower || raft.leader() == nobody) return std::nullopt;
  const LogPosition reached{raft.term(), applier.position()};
  if (std::exchange(seen_, reached) != reached || restorer.is_installing() || snapshot_set.is_receiving())
    moved_at_ = node.now();
  const StateTrust& trust = state.trust();
  if (trust.is_current() && !eras.has_applied_term() && caught_up_at_ && reached.index >= raft.commit())
    return std::nullopt;
  const bool is_stalled = node.now() >= moved_at_ + (timeouts_for_a_stalled_replay * raft.options().election_timeout);
  StateRank rank = is_stalled ? StateRank::unfit : StateRank::replaying;
  if (eras.has_applied_term()) rank = trust.claim();
  if (state.release().is_held || state.is_broken()) rank = StateRank::unfit;
  return MemberRelease{
      .name = options.release,
      .rank = rank,
      .trusted_until = rank == StateRank::matching ? trust.trusted_until() : Index(),
      .serves = caught_up_at_ && state.release().is_compared && !state.refuses_callers() && !state.is_broken(),
      .is_held = state.release().is_held,
      .is_accepted = is_accepted_};
}

void ReleaseAdmission::handle_report(NodeId from, const ResultReport& age) {
  const auto report = reports.receive(from, age);
  if (!report) return;
  peers.set(from, *report);
  if (peers.are_all_different() && !std::exchange(has_warned_of_names_, true)) {
    node.record(OptionsWarning{
        "each voter runs a release with another name, so the loss of the leader may change results or stop the "
        "cluster. If their code is equal, give them the same option `release` (docs/guide/releases.md)"});
  }
  if (report->is_accepted) accepted_release_ = report->name;
  reports.answer(from, age,
                 {.is_trusted = state.trust().is_trusted() && eras.has_applied_term(),
                  .decides = eras.decides(),
                  .has_snapshots = snapshotter.can_save(),
                  .hands_over = peers.may_succeed_own(report->name),
                  .awaits_operator = waits_in_ == raft.term(),
                  .accepts = accepted_release_ == report->name});
}

}  // namespace keel
