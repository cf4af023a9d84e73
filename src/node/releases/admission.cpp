// A report and its answer are both ResultReport::Kind::age. Keel 0.5 sends no hashes in it, and ignores them.
//
//            index                                         method  digest                    hashes
//   report   a rank for a leader of 0.5, the best lowest   0       the release               bits, trusted_until (2)
//   answer   that of the report                            1       where the leader started  bits, those of the report
#include "node/releases/admission.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

// A leader whose state machine records no results never answers.
constexpr int most_repeats_of_report = 20;
constexpr int timeouts_for_a_stalled_replay = 10;

constexpr std::uint32_t is_answer = 1;
constexpr Index old_rank_of_other_release{std::uint64_t{1} << 62};
constexpr unsigned state_rank_bits = 4;
constexpr std::array report_flags = {&MemberRelease::serves, &MemberRelease::is_held, &MemberRelease::is_accepted};
constexpr std::array answer_flags = {&ReleaseAdmission::Answer::is_trusted,      &ReleaseAdmission::Answer::decides,
                                     &ReleaseAdmission::Answer::has_snapshots,   &ReleaseAdmission::Answer::hands_over,
                                     &ReleaseAdmission::Answer::awaits_operator, &ReleaseAdmission::Answer::accepts};

std::uint32_t pack_flags(const auto& object, const auto& flags) {
  std::uint32_t bits = 0;
  for (std::size_t place = 0; place < flags.size(); ++place)
    bits |= (object.*flags.at(place) ? 1u : 0u) << place;
  return bits;
}

void unpack_flags(std::uint32_t bits, auto& object, const auto& flags) {
  for (std::size_t place = 0; place < flags.size(); ++place)
    object.*flags.at(place) = ((bits >> place) & 1u) != 0;
}

std::uint32_t bits_of(const MemberRelease& report) {
  return std::to_underlying(report.rank) | (pack_flags(report, report_flags) << state_rank_bits);
}

// A leader of 0.5 gives way to any lower rank, so a node that would give way in turn reports a very high one.
ResultReport as_age(const MemberRelease& report, Index start) {
  const std::uint64_t until = report.trusted_until.value();
  const Index other = old_rank_of_other_release + (old_rank_of_other_release.value() / 2);
  return {.kind = ResultReport::Kind::age,
          .index = report.rank == StateRank::current ? std::max(start, Index(3)) : other,
          .digest = report.name,
          .hashes = {bits_of(report), static_cast<std::uint32_t>(until >> 32), static_cast<std::uint32_t>(until)}};
}

// A member of 0.5 tells only whether it runs the era's release, and judges its own state if it gets the lead.
MemberRelease release_in(const ResultReport& age, std::uint64_t era) {
  if (age.hashes.size() < 3) {
    const bool runs_era = age.index < old_rank_of_other_release;
    return {.name = runs_era ? era : 0,
            .rank = runs_era ? StateRank::current : StateRank::trusted,
            .serves = age.index < unknown_end.index,
            .is_of_older_keel = true};
  }
  const auto rank = static_cast<StateRank>(age.hashes[0] & ((1u << state_rank_bits) - 1));
  MemberRelease report{.name = age.digest,
                       .rank = rank > StateRank::current ? StateRank::unfit : rank,
                       .trusted_until = Index((std::uint64_t{age.hashes[1]} << 32) | age.hashes[2])};
  unpack_flags(age.hashes[0] >> state_rank_bits, report, report_flags);
  return report;
}

}  // namespace

void ReleaseAdmission::run() {
  if (!eras.is_on()) return;
  follow_term();
  if (eras.has_applied_term()) {
    judge();
    admit();
  }
  report();
}

void ReleaseAdmission::follow_term() {
  if (std::exchange(term_, raft.term()) == term_) return;
  told_.reset();
  answer_.reset();
  leads_in_vain_ = false;
  moved_at_ = node.now();
}

// A rolling update stops the next node once this one is ready. That may be the leader, with the last trusted state.
void ReleaseAdmission::admit() {
  if (!catch_up.is_caught_up() && raft.role() != RoleName::leader) return;
  caught_up_at_ = caught_up_at_.value_or(raft.commit());
  ReleaseCondition& release = state.release();
  release.is_compared = release.is_compared || state.trust().is_trusted();
  has_run_era_ = has_run_era_ || (eras.is_guarded() && state.trust().is_current());
  if (release.is_admitted || !release.is_compared || release.is_held) return;
  // A leader of 0.5 does not say whether it hands over, so it gets the time for that.
  const bool has_waited = node.now() >= told_at_ + raft.options().election_timeout;
  const bool is_let_in =
      answer_ && is_answered_ && answer_->decides && !answer_->hands_over && (!answer_->is_of_older_keel || has_waited);
  const bool has_asked = told_ && told_->serves;
  release.is_admitted = state.trust().runs_era() || (has_asked && (is_let_in || (!answer_ && repeats_left_ == 0)));
}

void ReleaseAdmission::judge() {
  const Trust& trust = state.trust();
  if (trust.is_current()) finding_.clear();
  has_offended_ = has_offended_ && !trust.runs_era();
  const bool awaits_operator = raft.role() == RoleName::leader ? leads_in_vain_ : answer_ && answer_->awaits_operator;
  const bool can_reload = snapshot_set.is_supported() && (!answer_ || answer_->has_snapshots);
  const bool is_stuck = trust.rank() == StateRank::unfit && (awaits_operator || !can_reload);
  const bool is_held = has_offended_ && !is_accepted_ && !has_run_era_;
  const bool is_reported = is_stuck || (!finding_.empty() && !trust.runs_era());

  ReleaseCondition& release = state.release();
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
  if (state.release().is_stuck) {
    return fmt::format(
        "this release changes the past: {} from what callers were given, and no member can supply their state. Start "
        "the earlier release on one node, or accept the new results with KEEL_ACCEPT_RESULTS={} "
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
      "deterministic, or the states differ. The members compare them now; see `keelctl verify` "
      "(docs/guide/releases.md)",
      index.value());
  if (!state.release().differs) state.release().difference = alarm_;
  state.release().wants_check_after = raft.commit();
  node.record(OptionsWarning{alarm_});
  node.wake();
}

bool ReleaseAdmission::accept(bool always) {
  bool was_held = state.release().is_held;
  is_accepted_ = is_accepted_ || was_held || always;
  for (const NodeId peer : raft.cluster().members()) {
    const MemberRelease* const report = raft.role() == RoleName::leader ? peers.find(peer) : nullptr;
    if (report == nullptr || !report->is_held) continue;
    was_held = true;
    accepted_release_ = report->name;
    answer(peer, *report, as_age(*report, {}).index);
  }
  node.wake();
  return was_held;
}

MemberRelease ReleaseAdmission::own_report() {
  const bool has_moved = std::exchange(seen_position_, applier.position()) != seen_position_;
  if (has_moved || restorer.is_installing() || snapshot_set.is_receiving()) moved_at_ = node.now();
  const bool is_stalled = node.now() >= moved_at_ + (timeouts_for_a_stalled_replay * raft.options().election_timeout);
  const ReleaseCondition& release = state.release();
  StateRank rank = is_stalled ? StateRank::unfit : StateRank::replaying;
  if (eras.has_applied_term()) rank = state.trust().rank();
  if (release.is_held || state.is_broken()) rank = StateRank::unfit;
  return {.name = options.release,
          .rank = rank,
          .trusted_until = rank == StateRank::matching ? state.trust().trusted_until() : Index(),
          .serves = caught_up_at_ && release.is_compared && !state.refuses_callers() && !state.is_broken(),
          .is_held = release.is_held,
          .is_accepted = is_accepted_};
}

// The leader only answers, so a node that depends on its answer keeps asking.
void ReleaseAdmission::report() {
  if (!eras.is_guarded() || raft.role() != RoleName::follower || raft.leader() == nobody) return report_at_.reset();
  const MemberRelease own = own_report();
  const Instant now = node.now();
  const Duration pause = raft.options().heartbeat_interval;
  if (!told_ && own.rank == StateRank::replaying && now < moved_at_ + pause && seen_position_ >= raft.commit()) {
    report_at_ = moved_at_ + pause;  // the new leader's first entry is on its way
    return;
  }
  if (std::exchange(told_, own) != own) {
    is_answered_ = false;
    repeats_left_ = most_repeats_of_report;
    if (!std::exchange(has_told_serving_, own.serves)) told_at_ = now;
    report_at_ = now;
  }
  const bool depends = answer_ && (!answer_->decides || own.rank != StateRank::current);
  if (repeats_left_ == 0 && !depends) return report_at_.reset();
  if (now < report_at_.value_or(now)) return;
  report_at_ = now + pause;
  messenger.send(raft.leader(), message_of(as_age(own, node.last_index_at_start())));
  if (answer_ && answer_->is_of_older_keel && own.serves && !state.trust().runs_era())
    messenger.send(raft.leader(), message_of({.kind = ResultReport::Kind::runs_fix}));
  if (!answer_ && repeats_left_ < most_repeats_of_report && own.rank != StateRank::current)
    messenger.send(raft.leader(), message_of({.kind = ResultReport::Kind::ask_results}));  // for `records_nothing`
  repeats_left_ = std::max(repeats_left_ - 1, 0);
}

void ReleaseAdmission::handle_report(NodeId from, const ResultReport& age) {
  node.steady().end();
  follow_term();
  if (age.method == is_answer && from == raft.leader()) return take_answer(age);
  if (age.method == is_answer || raft.role() != RoleName::leader || !raft.cluster().is_member(from)) return;
  const MemberRelease report = release_in(age, state.trust().era().value_or(0));
  peers.set(from, report);
  if (report.is_accepted) accepted_release_ = report.name;
  answer(from, report, age.index);
}

void ReleaseAdmission::answer(NodeId peer, const MemberRelease& report, Index echo) {
  const Answer own{.is_trusted = state.trust().is_trusted() && eras.has_applied_term(),
                   .decides = eras.decides(),
                   .has_snapshots = snapshot_set.is_supported(),
                   .hands_over = peers.succeeds_own(report.name),
                   .awaits_operator = leads_in_vain_,
                   .accepts = accepted_release_ == report.name};
  ResultReport age{ResultReport::Kind::age, echo, is_answer, node.last_index_at_start().value()};
  if (!report.is_of_older_keel) age.hashes = {pack_flags(own, answer_flags), bits_of(report)};
  messenger.send(peer, message_of(age));
}

void ReleaseAdmission::take_answer(const ResultReport& age) {
  if (!told_) return;
  Answer answer{.is_of_older_keel = age.hashes.size() < 2};
  if (!answer.is_of_older_keel) unpack_flags(age.hashes[0], answer, answer_flags);
  answer_ = answer;
  is_accepted_ = is_accepted_ || answer.accepts;
  is_answered_ = answer.is_of_older_keel || age.hashes[1] == bits_of(*told_);
  repeats_left_ = is_answered_ ? 0 : std::max(repeats_left_, 1);
}

}  // namespace keel
