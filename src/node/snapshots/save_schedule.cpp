#include "node/snapshots/save_schedule.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "core/raft/succession.hpp"

namespace keel {
namespace {

constexpr std::chrono::microseconds longest_noticed_time = std::chrono::minutes(10);

}  // namespace

// A shorter pause costs callers little more than a hand-over does.
Duration SaveSchedule::limit() const { return std::min<Duration>(std::chrono::milliseconds(100), timeout() / 2); }

std::uint64_t SaveSchedule::state_bytes() const {
  return state.log_bytes() + (snapshot_set.stored().empty() ? 0 : snapshot_set.stored().back().bytes);
}

// If a leader's computer dies during a pause, the election is late by this much.
Duration SaveSchedule::longest_pause() const {
  constexpr std::uint64_t slowest_save = 20u << 20;  // bytes per second
  const std::chrono::seconds by_size(length() == SaveLength::unknown ? state_bytes() / slowest_save : 0);
  return std::max<Duration>(5 * timeout(), std::chrono::seconds(3)) + (2 * cost_.last()) + by_size;
}

// Enough for every voter to save and catch up.
Duration SaveSchedule::patience() const {
  return longest_pause() + (static_cast<int>(raft.cluster().incoming().size()) * ((3 * cost_.last()) + timeout()));
}

// A node without a leader waits only for the election of a hand-over, which may need its vote.
bool SaveSchedule::takes_part() const {
  return raft.configurations().current()->format_level >= format_with_host_facts && node.policy().coordinates_saves &&
         raft.cluster().is_voter(raft.options().id) && raft.cluster().members().size() > 1 &&
         (leader_ != nobody || node.now() < leader_since_ + timeout());
}

void SaveSchedule::run() {
  follow_leader();
  silences_.run(node.now());
  report_recovery();
  if (!has_waiting_peer()) return;
  for (Peer& each : peers_) {
    const bool is_valid = raft.role() == RoleName::leader && node.now() < each.noticed_at + timeout();
    if (each.notice == SaveNotice::waiting && !is_valid) each.notice = SaveNotice::resumed;
  }
  if (const NodeId next = next_in_turn(); next != nobody && next != raft.options().id) grant(next);
}

std::optional<Instant> SaveSchedule::next_deadline() const {
  std::optional<Instant> next = earliest(silences_.next_deadline(), node.if_ahead(budget_.allows_from()));
  if (wait_) next = earliest(next, node.if_ahead(wait_->asked_at + heartbeat()));
  return recovery_ ? earliest(next, recovery_->next_notice) : next;
}

void SaveSchedule::follow_leader() {
  if (leader_ == raft.leader()) return;
  leader_ = raft.leader();
  leader_since_ = node.now();
  silences_.tell_raft();
}

bool SaveSchedule::may_save(SaveCause cause) {
  follow_leader();
  if (!takes_part()) return true;
  const Instant now = node.now();
  if (!wait_) wait_ = Wait{.since = now};
  Wait& wait = *wait_;
  const bool asks = now >= wait.asked_at + heartbeat();
  if (asks) wait.asked_at = now;
  const SaveFacts facts = facts_for(cause, wait);
  const SaveStep step = next_step(facts);
  if (step == SaveStep::save) return may_pause();
  if (step == SaveStep::hand_over) wait.has_handed_over = begin_hand_over();
  if (asks && !recovery_ && !facts.leads && leader_ != nobody) send(leader_, SaveNotice::waiting, now - wait.since);
  return false;
}

SaveFacts SaveSchedule::facts_for(SaveCause cause, const Wait& wait) const {
  SaveFacts facts{.length = length(), .cause = cause, .is_overdue = node.now() >= wait.since + patience()};
  if (const auto* leader = std::get_if<Leader>(&raft.role_state())) {
    facts.leads = true;
    facts.has_turn = next_in_turn() == raft.options().id;
    facts.can_hand_over = leader->transfer.has_value() || (!wait.has_handed_over && has_successor());
  } else {
    // While the leader pauses, the cluster stands still anyway.
    const bool leader_pauses = peer(leader_).notice == SaveNotice::pausing && silences_.covers(leader_);
    facts.has_turn = node.now() < wait.granted_until || leader_pauses;
  }
  return facts;
}

// Only for a leader.
std::vector<TurnTaker> SaveSchedule::voters() const {
  using enum TurnTaker::State;
  const Instant now = node.now();
  std::vector<TurnTaker> all{{.id = raft.options().id}};
  // The followers reach an entry a little later than the leader, and are to go first.
  if (wait_ && now < wait_->asked_at + timeout()) all.front().waited = now - wait_->since - (2 * heartbeat());
  const succession::Facts facts = succession::facts_of(raft);
  for (const Progress& progress : facts.leader.peers) {
    if (!raft.cluster().is_voter(progress.id)) continue;
    const Peer known = peer(progress.id);
    TurnTaker voter{.id = progress.id, .state = succession::keeps_up(progress, facts) ? current : lagging};
    if (now >= progress.last_heard + timeout() && now >= known.noticed_at + timeout()) voter.state = down;
    const bool pauses = known.notice == SaveNotice::granted || known.notice == SaveNotice::pausing;
    const bool recovers = known.notice == SaveNotice::recovering && now < known.noticed_at + timeout();
    if (recovers || (pauses && silences_.covers(progress.id))) voter.state = busy;
    if (known.notice == SaveNotice::waiting) voter.waited = now - known.waiting_since;
    all.push_back(voter);
  }
  return all;
}

// After a hand-over, the old leader must go on answering until its clients have found the new one. A save of unknown
// length waits for as little as possible, because it may not block at all.
NodeId SaveSchedule::next_in_turn() const {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  const bool is_known = length() == SaveLength::slow;
  if (leader == nullptr || leader->transfer || (is_known && node.now() < leader_since_ + (timeout() / 2)))
    return nobody;
  return whose_turn(voters(), raft.cluster(), is_known ? patience() / 2 : Duration());
}

// Whether waiting may bring a successor. A peer that is busy reports its fitness again afterwards. Another release
// does not get the lead merely for a save.
bool SaveSchedule::has_successor() const {
  const std::vector<TurnTaker> all = voters();
  const auto may_lead = [this](const TurnTaker& voter) {
    const auto report = hand_over.peer_fitness().find(voter.id);
    const bool is_fit = report == hand_over.peer_fitness().end() || report->second == Fitness::fit;
    return voter.id != raft.options().id && raft.cluster().can_still_lead(voter.id) &&
           !hand_over.needs_take_over(voter.id) &&
           (voter.state == TurnTaker::State::busy || (is_fit && voter.state != TurnTaker::State::down));
  };
  return can_spare(raft.options().id, all, raft.cluster()) && std::ranges::any_of(all, may_lead);
}

bool SaveSchedule::begin_hand_over() {
  const auto merit = [this](NodeId id) {
    return std::pair(raft.configurations().current()->find(id)->priority, peer(id).saved_at);
  };
  const auto is_better = [&](NodeId one, NodeId other) { return merit(one) > merit(other); };
  return hand_over.request(TransferReason::saving, {.is_better = is_better}) != nobody;
}

void SaveSchedule::grant(NodeId id) {
  note(id, SaveNotice::granted);
  silences_.extend(id, node.now(), longest_pause());
  send(id, SaveNotice::granted, {});
}

// A leader announces every pause, because a few commands can make a quick save slow. A transport that has just written
// sends more only in a task of its own, so the pause waits for that task. It waits only once, or a machine that is
// seldom idle would never get to it.
bool SaveSchedule::may_pause() {
  follow_leader();
  const bool is_harmless = raft.role() != RoleName::leader && cost_.is_own() && length() == SaveLength::quick;
  if (is_harmless || !takes_part()) return true;
  if (announcement_ == Announcement::none || node.now() >= announced_at_ + heartbeat()) {
    announced_at_ = node.now();
    tell_voters(SaveNotice::pausing, longest_pause());
    outbox.flush_transport();
  }
  if (!node.runs()) return false;  // the transport may stop the node
  if (announcement_ != Announcement::none) return announcement_ == Announcement::sent;
  announcement_ = Announcement::leaving;
  node.steady().end();
  node.executor().post(node.while_running([this] {
    if (announcement_ == Announcement::leaving) announcement_ = Announcement::sent;
    node.wake();
  }));
  return false;
}

void SaveSchedule::end_pause(Instant began, bool has_saved) {
  if (!node.runs()) return;
  const Instant now = node.executor().now();
  const Duration pause = now - began;
  const Duration saved_in = has_saved ? std::max<Duration>(pause, std::chrono::microseconds(1)) : Duration();
  if (has_saved) cost_.measured(pause, state_bytes());
  const bool was_announced = std::exchange(announcement_, Announcement::none) != Announcement::none;
  if (!is_slow(pause) || !node.policy().coordinates_saves) {
    if (was_announced) tell_voters(SaveNotice::resumed, saved_in);
    return;
  }
  // The peers may have closed their connections to this node, and may need longer for the same work.
  const Duration allowance = pause + (2 * timeout());
  for (const NodeId id : raft.cluster().members()) {
    if (id != raft.options().id) silences_.extend(id, now, allowance);
  }
  if (takes_part()) recovery_ = Recovery{saved_in, now + heartbeat(), now + allowance};
  raft.prolong_transfer(now + timeout());  // the successor may have waited for this very save
  raft.advance_after_pause(now);
  node.wake();
}

bool SaveSchedule::may_pause_for_peer() const {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  return leader == nullptr || leader->transfer || node.now() >= budget_.allows_from();
}

void SaveSchedule::paused_for_peer(Duration pause) {
  if (is_slow(pause) && node.policy().coordinates_saves) budget_.spend(node.now(), pause);
}

// The leader sees how much of the log a peer has, but not how much of it the peer has applied.
void SaveSchedule::report_recovery() {
  if (!recovery_ || node.now() < recovery_->next_notice) return;
  Recovery& recovery = *recovery_;
  const auto* follower = std::get_if<Follower>(&raft.role_state());
  const bool is_informed = follower == nullptr || node.now() < follower->last_heard + (2 * heartbeat());
  const bool has_ended = applier.position() >= recovery.goal || node.now() >= recovery.until;
  if (is_informed) recovery.goal = raft.commit();
  recovery.next_notice = node.now() + heartbeat();
  tell_voters(has_ended ? SaveNotice::resumed : SaveNotice::recovering, recovery.saved_in);
  if (has_ended) recovery_.reset();
}

bool SaveSchedule::handle_request(NodeId from, const DataRequest& request) {
  using enum SaveNotice;
  if (request.tag != save_notice_tag) return false;
  const bool is_known = request.max_bytes > 0 && request.max_bytes <= std::to_underlying(resumed);
  if (!is_known || !raft.cluster().is_voter(from)) return true;
  const Instant now = node.now();
  const std::chrono::microseconds time(std::min<std::uint64_t>(request.offset, longest_noticed_time.count()));
  switch (const auto notice = static_cast<SaveNotice>(request.max_bytes); notice) {
    case waiting:
      // A request may cross its grant. If the grant was lost instead, its excuse lapses.
      if (peer(from).notice != granted || !silences_.covers(from)) note(from, notice).waiting_since = now - time;
      break;
    case granted:
      if (wait_ && from == raft.leader()) wait_->granted_until = now + (timeout() / 2);
      break;
    case pausing:
      note(from, notice);
      silences_.extend(from, now, time);
      break;
    case recovering:
    case resumed: {
      Peer& sender = note(from, notice);
      if (notice == resumed) silences_.shorten(from, now + timeout());
      if (time == Duration() || !raft.cluster().can_lead(from)) break;  // a witness may have no state
      sender.saved_at = now;
      cost_.peer_measured(time, state_bytes(), limit());
    }
  }
  return true;
}

SaveSchedule::Peer SaveSchedule::peer(NodeId id) const {
  const auto found = std::ranges::find(peers_, id, &Peer::id);
  return found == peers_.end() ? Peer{.id = id} : *found;
}

SaveSchedule::Peer& SaveSchedule::note(NodeId id, SaveNotice notice) {
  std::erase_if(peers_, [this](const Peer& each) { return !raft.cluster().is_voter(each.id); });
  const auto found = std::ranges::find(peers_, id, &Peer::id);
  Peer& known = found == peers_.end() ? peers_.emplace_back(id) : *found;
  known.notice = notice;
  known.noticed_at = node.now();
  hand_over.peer_pauses(id, notice == SaveNotice::granted || notice == SaveNotice::pausing);
  return known;
}

bool SaveSchedule::has_waiting_peer() const {
  return std::ranges::count(peers_, SaveNotice::waiting, &Peer::notice) > 0;
}

void SaveSchedule::send(NodeId to, SaveNotice notice, Duration time) {
  const auto microseconds = static_cast<std::uint64_t>(time / std::chrono::microseconds(1));
  messenger.send(to, DataRequest{save_notice_tag, microseconds, std::to_underlying(notice), {}});
}

void SaveSchedule::tell_voters(SaveNotice notice, Duration time) {
  for (const NodeId id : raft.cluster().members()) {
    if (id != raft.options().id && raft.cluster().is_voter(id)) send(id, notice, time);
  }
}

}  // namespace keel
