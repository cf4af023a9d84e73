// Noticing that replicas differ.
//
//   leader    appends an entry of kind `check`, at an interval and when a member asks for one
//   member    digests its state at that entry, beside normal work, and reports the digest to all others (MachineReports)
//   member    judges for itself (CheckResults), and stops serving if a majority of the voters has another digest
#include "node/checks.hpp"

#include <fmt/format.h>

#include "node/impl.hpp"

namespace keel {
namespace {

constexpr int check_patience = 10;  // election timeouts for which the next check waits for slow members
constexpr int campaign_delay = 3;   // election timeouts that a member which differs leaves to the others

}  // namespace

// Runs once per turn.
void Node::Impl::tend_checks() {
  if (differs() && raft.role() == RoleName::follower && raft.leader() != nobody)
    raft.delay_campaign(executor.now() + campaign_delay * raft.options().election_timeout);
  if (has_level_two()) exchange_reports();
  if (!verifiers.empty()) answer_verifiers();
  if (!runs() || !has_level_two() || raft.role() != RoleName::leader || !needs_check()) return;
  const auto position = propose(EntryKind::check, Payload::with_size(0), {}, std::nullopt);
  if (position) return check_schedule.appended(*position, executor.now());
  check_schedule.retry_at(executor.now() + raft.options().heartbeat_interval);
}

CheckResults::Members Node::Impl::checked_members() const {
  return {*raft.configurations().current(), raft.cluster(), reports};
}

void Node::Impl::exchange_reports() {
  if (const auto& current = raft.configurations().current(); current != reported_to) {
    reported_to = current;
    reports.set_members(*current, options.raft.id, peers.notes().joining);
  }
  reports.publish(own_facts());
  if (const auto due = reports.next_deadline(); !due || executor.now() < *due) return;
  for (auto& [member, report] : reports.take_due(executor.now(), raft.options().election_timeout / 2))
    outbox.send(to_peer(member, report), nullptr);
  for (const StatesDiffer& difference : check_results.take_differences(checked_members())) {
    events.record(difference);
    if (difference.member == options.raft.id && difference.stops) stop_as_different(difference.index);
  }
  reports.publish(own_facts());
}

MachineFacts Node::Impl::own_facts() const {
  const auto& stored = peers.notes().snapshot_digests;
  const auto newest = std::ranges::find(stored, snapshots.newest(), &DigestAt::index);
  const Index wanted = std::max(verifiers.wanted_after(), last_skipped);
  return {.version = machine_version,
          .is_applying = !machine_broken && held_at == Index(),
          .check = own_digest,
          .snapshot = newest == stored.end() ? DigestAt{} : *newest,
          .restored_at = state_restored_at,
          .wants_check_after = wanted >= check_results.newest() ? wanted : Index(),
          .differs_at = peers.notes().differs_at,
          .held_at = held_at};
}

void Node::Impl::handle_machine_report(NodeId from, const Sender& sender, const MachineReport& report) {
  const MachineFacts& facts = report.facts;
  if (!raft.is_possible(std::max({facts.check.index, facts.wants_check_after, facts.held_at})))
    return reject(from, "MachineReport", RejectReason::malformed);
  if (!reports.receive(from, sender, report)) return;
  if (raft.cluster().is_member(from) || peers.notes().joining) check_results.add(from, sender.incarnation, facts.check);
}

bool Node::Impl::needs_check() {
  if (!check_schedule.may_try(executor.now())) return false;
  const Index last = std::max(check_results.newest(), check_schedule.appended_in(raft.term()));
  const Configuration& configuration = *raft.configurations().current();
  const bool is_regular =
      check_schedule.is_due(executor.now()) && raft.log().last().index > last && configuration.members.size() > 1;
  const auto asks = [&](const Member& member) {
    const MachineFacts* facts = reports.of(member);
    return facts != nullptr && facts->wants_check_after != Index() && facts->wants_check_after >= last &&
           facts->wants_check_after <= raft.log().last().index;
  };
  if (!is_regular && std::ranges::none_of(configuration.members, asks)) return false;
  if (digester.is_busy() || free_bytes_for_commands() < options.min_free_bytes) return false;
  const Duration patience = check_patience * raft.options().election_timeout;
  return last != check_schedule.appended_in(raft.term()) || last == Index() ||
         check_results.is_settled(last, checked_members()) || executor.now() >= check_schedule.appended_at() + patience;
}

// Only the latest check is of interest. One from before this start is repeated if the others still have their digests.
void Node::Impl::check_state(Index index, std::uint32_t format_level) {
  const Index newest = check_results.newest();
  if (index < newest || (index <= last_index_at_start && index != newest)) {
    state_restored_at = index;
    return;
  }
  if (digester.is_busy()) return digest_finished({.index = index});
  digester.begin(index, format_level, snapshots.saving == nullptr);
  if (!digester.is_busy()) check_schedule.finished(executor.now(), digester.cost().total, digester.cost().blocking);
}

void Node::Impl::digest_finished(const DigestAt& digest) {
  check_schedule.finished(executor.now(), digester.cost().total, digester.cost().blocking);
  check_results.add(options.raft.id, peers.notes().incarnation, digest);
  if (digest.index > own_digest.index) own_digest = digest;
  wake();
}

// The state stays as it is, as evidence. Like a node whose machine has failed, this one still votes and stores entries.
void Node::Impl::stop_as_different(Index index) {
  if (differs()) return;
  peers.notes().differs_at = index;
  write_notes({});
  stop_applying(why_machine_stopped());
}

void Node::Impl::verify(Duration timeout, Completion<StateCheck> done) {
  wake();
  std::optional<Error> refused;
  if (!runs()) {
    refused = Error{ErrorCode::failed, "this node has failed: " + (failure ? failure->message : std::string())};
  } else if (!has_level_two() && !is_being_founded()) {
    refused = Error{ErrorCode::wrong_version,
                    "members compare their states from format level 2 on: raise it with `keelctl settings "
                    "format_level=2` once all run this release"};
  } else if (verifiers.is_full()) {
    refused = Error{ErrorCode::overloaded, "too many callers wait for a check; try again later"};
  }
  if (refused) return completions.add<StateCheck>(std::move(done), std::unexpected(std::move(*refused)));
  const Index after = std::max({raft.commit(), check_results.newest(), verifiers.wanted_after(), Index(1)});
  verifiers.add({after, executor.now() + std::min(timeout, Duration::max() / 4), std::move(done)});
}

void Node::Impl::answer_verifiers() {
  verifiers.answer(completions, [this](const Verifiers::Caller& caller) -> std::optional<Result<StateCheck>> {
    const Index index = check_results.first_after(caller.after);
    const bool is_late = executor.now() >= caller.deadline;
    if (index != Index() && (is_late || check_results.is_settled(index, checked_members())))
      return check_results.judge(index, checked_members());
    if (!is_late) return std::nullopt;
    return Result<StateCheck>(fail(ErrorCode::timed_out, "no member has finished a check in time: is there a leader?"));
  });
}

// The digests of the stored snapshots are kept in the notes, because every log store keeps those.
void Node::Impl::note_snapshot_digest(const DigestAt& digest) {
  auto& stored = peers.notes().snapshot_digests;
  if (!peers.notes().has_level_two || digest.method == MachineReport::no_digest) return;
  if (std::ranges::count(stored, digest) > 0) return;
  std::erase_if(stored, [&](const DigestAt& each) { return each.index == digest.index || !snapshots.has(each.index); });
  if (stored.size() == Notes::max_snapshot_digests) stored.erase(stored.begin());
  stored.push_back(digest);
  write_notes({});
}

// Called when a snapshot of `sender` is stored.
void Node::Impl::note_received_digest(NodeId sender, Index index) {
  if (const MachineFacts* facts = reports.of({.id = sender}); facts != nullptr && facts->snapshot.index == index)
    note_snapshot_digest(facts->snapshot);
}

Result<void> Node::Impl::check_restored(Index index) {
  const auto& stored = peers.notes().snapshot_digests;
  const auto saved = std::ranges::find(stored, index, &DigestAt::index);
  if (saved == stored.end()) return {};
  const DigestAt loaded = quick_digest_of(pilot.machine, index);
  if (loaded.method != saved->method || loaded.value == saved->value) return {};
  return fail(
      ErrorCode::invalid,
      fmt::format("the state had digest {:016x} when the snapshot was saved, and has {:016x} now that it is loaded: "
                  "the machine does not save or load all of it, or computes its digest in another way under "
                  "the same StateDigest::method",
                  saved->value, loaded.value));
}

}  // namespace keel
