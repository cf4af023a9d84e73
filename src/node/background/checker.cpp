#include "node/background/checker.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

constexpr int check_patience = 10;  // election timeouts for which the next check waits for slow members
constexpr int campaign_delay = 3;   // election timeouts by which a member whose state differs delays its campaign

}  // namespace

void Checker::run() {
  // A member whose state differs delays its campaign only while it hears a leader. Without a leader, this member's log
  // may be the only one that can win an election.
  if (std::exchange(has_heard_leader_, false) && state.differs() && raft.role() == RoleName::follower)
    raft.delay_campaign(node.now() + campaign_delay * raft.options().election_timeout);
  if (provisional_digest_.index != Index()) report_provisional_digest();
  if (has_level_two(raft)) exchange_reports();
  if (!verify_callers_.empty()) answer_verifiers();
  if (!node.runs() || !has_level_two(raft) || raft.role() != RoleName::leader || !needs_check()) return;
  const auto position = proposer.propose(EntryKind::check, Payload::with_size(0), {}, std::nullopt);
  if (position) return schedule_.appended(*position, node.now());
  if (position.error().code == ErrorCode::overloaded)
    return;  // retried in the turn after a commit, which has room before the next commands take it
  schedule_.pause_until(node.now() + raft.options().heartbeat_interval);
}

std::optional<Instant> Checker::next_deadline() const {
  if (!has_level_two(raft)) return verify_callers_.next_deadline();
  // A sleeping node sets no deadline for reports, because reports to a member that is down would be repeated forever.
  std::optional<Instant> next =
      raft.is_asleep() ? std::nullopt : earliest(reports.next_deadline(), verify_callers_.next_deadline());
  if (waits_until_) next = earliest(next, node.if_ahead(*waits_until_));
  if (raft.role() != RoleName::leader) return next;
  for (const Instant moment : {schedule_.regular_at(), schedule_.retry_at(), patience_ends_at()})
    next = earliest(next, node.if_ahead(moment));
  return next;
}

Instant Checker::patience_ends_at() const {
  return schedule_.appended_at() + check_patience * raft.options().election_timeout;
}

CheckResults::Members Checker::checked_members() const {
  return {*raft.configurations().current(), raft.cluster(), reports};
}

void Checker::exchange_reports() {
  if (const auto& current = raft.configurations().current(); current != reported_to_) {
    reported_to_ = current;
    reports.set_members(*current, options.raft.id, metadata.notes().joining);
  }
  reports.publish(own_facts());
  if (const auto due = reports.next_deadline(); !due || node.now() < *due) return;
  for (const NodeId id : raft.cluster().members()) {
    if (save_schedule.may_be_pausing(id)) reports.excuse(id);
  }
  for (auto& [member, report] : reports.take_due(node.now(), raft.options().election_timeout / 2))
    messenger.send(member, report);
  for (const StatesDiffer& difference : results_.take_differences(checked_members())) {
    node.record(difference);
    if (difference.member == options.raft.id && difference.stops) state.stop_as_different(difference.index);
  }
  note_own_verdict();
  reports.publish(own_facts());
}

void Checker::note_own_verdict() {
  const std::optional<StateCheck> check = latest();
  if (!check) return;
  const auto own = std::ranges::find(check->members, options.raft.id, &MemberCheck::id);
  if (own == check->members.end() || own->verdict == CheckVerdict::unknown) return;
  state.set_suspect(own->verdict == CheckVerdict::differs);
  if (!state.is_suspect() && check->index == own_digest_.index) proof.keep_agreed(own_digest_);
}

MachineFacts Checker::own_facts() const {
  const Index wanted = std::max({verify_callers_.wanted_after(), last_skipped_, state.release().wants_check_after});
  return {.version = versions.own(),
          .is_applying = !state.is_broken() && versions.held_at() == Index() && !progress.is_hung(),
          .check = own_digest_,
          .snapshot = digests.newest(),
          .restored_at = state.restored_at(),
          .wants_check_after = wanted >= results_.newest() ? wanted : Index(),
          .differs_at = metadata.notes().differs_at,
          .held_at = versions.held_at(),
          .schema = versions.schema_hash()};
}

void Checker::handle_report(NodeId from, const Sender& sender, const MachineReport& report) {
  const MachineFacts& facts = report.facts;
  if (!raft.is_possible(std::max({facts.check.index, facts.wants_check_after, facts.held_at})))
    return node.reject(from, "MachineReport", RejectReason::malformed);
  if (!reports.receive(from, sender, report)) return;
  if (raft.cluster().is_member(from) || metadata.notes().joining) results_.add(from, sender.incarnation, facts.check);
}

void Checker::repeat_report(NodeId member) {
  if (const auto report = reports.unconfirmed_by(member); report && has_level_two(raft))
    messenger.send(member, *report);
}

// Whether a check is due, or a member asks for one, if the log ends here.
bool Checker::is_check_wanted(Index log_end) const {
  const Index last = last_check();
  const Configuration& configuration = *raft.configurations().current();
  if (schedule_.is_due(node.now()) && log_end > last && configuration.members.size() > 1) return true;
  return std::ranges::any_of(configuration.members, [&](const Member& member) {
    const MachineFacts* facts = reports.of(member);
    return facts != nullptr && facts->wants_check_after != Index() && facts->wants_check_after >= last &&
           facts->wants_check_after <= log_end;
  });
}

bool Checker::is_steady() const {
  if (!verify_callers_.empty() || waits_until_) return false;
  return raft.role() != RoleName::leader || !has_level_two(raft) || !is_check_wanted(unknown_end.index);
}

bool Checker::needs_check() {
  if (node.now() < schedule_.retry_at() || !is_check_wanted(raft.log().last().index)) return false;
  const Index last = last_check();
  if (digester.is_busy() || !proof.is_steady() || !space.fits(SpaceUse::command)) return false;
  if (!digester.has_own_digest() && snapshotter.end_rests()) return false;
  return last != schedule_.appended_in(raft.term()) || last == Index() ||
         results_.is_settled(last, checked_members()) || node.now() >= patience_ends_at();
}

// A machine without a digest is checked through a snapshot, and has only one snapshot at a time. Under load the node
// may nearly always be saving one. Commands wait meanwhile, so the check waits for at most half an election timeout.
bool Checker::waits_for_snapshot() {
  if (waits_until_ && node.now() >= *waits_until_) return false;
  const bool is_in_use = snapshot_set.is_saving() && !digester.has_own_digest() && has_level_two(raft);
  const bool may_block = !digester.has_own_digest() || save_schedule.is_slow(digester.cost().blocking);
  if (!is_in_use && (!may_block || save_schedule.may_pause())) return false;
  if (is_in_use) snapshotter.give_way();
  if (!waits_until_) {
    waits_until_ = node.now() + raft.options().election_timeout / 2;
    waits_after_ = applier.position();
  }
  return true;
}

void Checker::resume_applying() {
  if (applier.position() != waits_after_) waits_until_.reset();  // a snapshot has replaced the entry
  if (waits_until_ && !waits_for_snapshot()) applier.data_arrived();
}

template <class Work>
void Checker::pause_for(Work work) {
  waits_until_.reset();
  const Instant began = node.executor().now();
  const bool had_snapshot = digester.holds_snapshot();
  work();
  save_schedule.end_pause(began, !had_snapshot && digester.holds_snapshot());
}

void Checker::check_state(Index index, std::uint32_t format_level) {
  pause_for([&] { begin_check(index, format_level); });
}

// Only the latest check is of interest. A check from before this start is repeated if the other members still have
// their digests.
void Checker::begin_check(Index index, std::uint32_t format_level) {
  if (proof.take_check(index)) return;
  is_digest_provisional_ = !state.trust().is_trusted();
  const Index newest = results_.newest();
  // The term is compared too, because a later leader may have replaced the end of the log since this node started.
  const bool is_from_before = index <= node.last_index_at_start() && raft.log().term_at(index) <= last_term_at_start_;
  if (index < newest || (is_from_before && index != newest)) return state.passed_check(index);
  if (digester.is_busy()) return digest_finished({.index = index});
  digester.begin(index, format_level, !snapshot_set.is_saving());
  if (!digester.is_busy()) schedule_.finished(node.now(), digester.cost().total, digester.cost().blocking);
}

void Checker::compare_state(Index index) {
  pause_for([&] { proof.compare_at(index); });
}

void Checker::digest_finished(const DigestAt& digest) {
  schedule_.finished(node.now(), digester.cost().total, digester.cost().blocking);
  if (is_digest_provisional_ && digest.method != MachineReport::no_digest) {
    provisional_digest_ = digest;
  } else {
    report_digest(digest);
  }
  node.wake();
}

void Checker::report_digest(const DigestAt& digest) {
  results_.add(options.raft.id, metadata.notes().incarnation, digest);
  if (digest.index > own_digest_.index) own_digest_ = digest;
}

void Checker::report_provisional_digest() {
  const Member* const leader = raft.configurations().current()->find(raft.leader());
  const DigestAt* const leaders = leader == nullptr ? nullptr : results_.find(provisional_digest_.index, *leader);
  const bool may_come = raft.role() != RoleName::leader && results_.newest() <= provisional_digest_.index;
  if (leaders == nullptr && may_come) return;
  const DigestAt own = std::exchange(provisional_digest_, {});
  if (leaders != nullptr) proof.compare_with_leader(own, *leaders);
  report_digest(leaders != nullptr && *leaders == own ? own : DigestAt{.index = own.index});
}

void Checker::verify(Duration timeout, Completion<StateCheck> done) {
  node.wake();
  std::optional<Error> refused;
  if (!node.runs()) {
    refused = node.failed_error();
  } else if (!has_level_two(raft) && !founding.is_in_progress()) {
    refused = Error{ErrorCode::wrong_version,
                    "members compare their states from format level 2 on: raise it with `keelctl settings "
                    "format_level=2` once all run this release"};
  } else if (verify_callers_.is_full()) {
    refused = Error{ErrorCode::overloaded, "too many callers wait for a check; try again later"};
  }
  if (refused) return node.refuse(std::move(done), std::move(*refused));
  const Index after = std::max({raft.commit(), results_.newest(), verify_callers_.wanted_after(), Index(1)});
  verify_callers_.add({after, node.now() + std::min(timeout, Duration::max() / 4), std::move(done)});
}

void Checker::answer_verifiers() {
  verify_callers_.answer(
      node.completions(), [this](const VerifyCallers::Caller& caller) -> std::optional<Result<StateCheck>> {
        const Index index = results_.first_after(caller.after);
        const bool is_late = node.now() >= caller.deadline;
        if (index != Index() && (is_late || results_.is_settled(index, checked_members()))) {
          // A command that is slow here is slow on the other members too, so those that seem hung are waited for.
          StateCheck check = results_.judge(index, checked_members());
          if (is_late || check.outcome != CheckOutcome::incomplete || !progress.is_nearly_hung()) return check;
        }
        if (!is_late) return std::nullopt;
        return Result<StateCheck>(
            fail(ErrorCode::timed_out, "no member has finished a check in time: is there a leader?"));
      });
}

}  // namespace keel
