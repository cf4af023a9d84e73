#include "hosts/replicas/quiescence.hpp"

#include <algorithm>
#include <ranges>

namespace keel::multi {
namespace {

// A group that is busy, or stuck, must not keep the others waiting forever. But one that is only slow shows that some
// host is overloaded, and more groups would make that worse.
constexpr int longest_settling_ticks = 200;
constexpr int penalty_ticks = 10;  // a tick with new entries, or without a quorum, counts as this many ticks
constexpr int ticks_to_trust_space = 10;
constexpr int ticks_to_find_leader = 10;
constexpr int ticks_to_linger = CommitNotices::ticks_between_writes;
constexpr std::uint64_t short_replay = 256;  // entries

bool is_loading(const Progress& peer, const HostedGroup& group) {
  return !peer.is_fit && group.shared_node()->fitness_of(peer.id) == Fitness::loading;
}

// Whether a tick would find nothing to do for this replica: the group has a leader, only fit voters, and has finished
// with the entries up to `earlier`.
bool only_replicates(const HostedGroup& group, Index earlier) {
  const Raft& raft = *group.raft();
  if (raft.leader() == nobody || raft.last_applied() < std::min(earlier, raft.commit()) ||
      group.shared_node()->machine_fault() != MachineFault::none)
    return false;
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return true;
  if (!leader->defers_notices || (group.is_range() && group.machine().range()->may_be_large())) return false;
  return std::ranges::all_of(leader->peers, [&](const Progress& peer) {
    return peer.is_fit && peer.match >= earlier && raft.cluster().is_voter(peer.id);
  });
}

}  // namespace

void Quiescence::add(GroupId group) {
  begin_settling(group);
  const Raft* const raft = groups_.at(group)->raft();
  if (raft != nullptr && raft->log().stable() > Index(1)) restarted_.emplace(group, 0);
}

void Quiescence::begin_settling(GroupId group) {
  awake_.try_emplace(group.value(), groups_.at(group).get()).first->second.ticks_to_settle = longest_settling_ticks;
  load_ += load_of_election;
}

// A restarted replica that finds a leader needs no election.
void Quiescence::after_message(HostedGroup& group) {
  if (is_called_by_leader_ && group.raft() != nullptr && !group.raft()->is_asleep())
    awake_.try_emplace(group.id().value(), &group);
  if (restarted_.empty() || group.raft() == nullptr || group.raft()->leader() == nobody) return;
  const auto seen = awake_.find(group.id().value());
  if (restarted_.erase(group.id()) == 0 || seen == awake_.end()) return;
  seen->second.load = 1;
  load_ -= std::min(load_, load_of_election - 1);
}

// A leader answers a restarted replica at once. If none has, then probably all hosts have restarted, and each batch of
// groups would wait for an election timeout. So the last leader asks for pre-votes at every other tick, unless it has
// much to replay.
void Quiescence::campaign_after_restart(bool is_allowed) {
  std::erase_if(restarted_, [this](const auto& each) {
    const Raft* const raft = groups_.at(each.first)->raft();
    return raft == nullptr || raft->leader() != nobody || each.second == ticks_to_find_leader;
  });
  for (auto& [id, ticks] : restarted_) {
    const HostedGroup& group = *groups_.at(id);
    const Raft& raft = *group.raft();
    const auto* candidate = std::get_if<Candidate>(&raft.role_state());
    ticks = is_allowed ? ticks + 1 : 1;
    if (ticks % 2 != 0 || (candidate != nullptr && !candidate->pre_vote) || !has_quorum(raft)) continue;
    if (raft.hard_state().vote == links_.self() && raft.log().last().index <= raft.last_applied() + short_replay)
      group.node()->expire(Timer::election);
  }
}

// The order of a hash table may differ between builds, and a seed must do the same in all of them.
std::vector<HostedGroup*> Quiescence::awake_groups(int most_ticks_to_skip) const {
  std::vector<std::pair<std::uint64_t, HostedGroup*>> found;
  for (const auto& [id, seen] : awake_) {
    if (seen.ticks_to_skip <= most_ticks_to_skip) found.emplace_back(id, seen.group);
  }
  std::ranges::sort(found);
  const auto groups = std::views::values(found);
  return {groups.begin(), groups.end()};
}

std::vector<HostedGroup*> Quiescence::groups_to_visit() const { return awake_groups(0); }

// The `visited` groups are still awake: the host removes a group only in a task of its own, never during a tick.
void Quiescence::tick(Visited visited, bool is_crowded, bool may_skip) {
  for (const GroupId id : retries_.tick(links_.peers()))
    alarms_.try_emplace(id, Alarm::check);
  load_ = 0;
  for (auto& [id, seen] : awake_) {
    if (seen.ticks_to_skip == 0) continue;
    seen.ticks_to_skip = may_skip ? seen.ticks_to_skip - 1 : 0;
    ++seen.skipped_ticks;
  }
  for (const HostedGroup* const group : visited) {
    const std::uint64_t id = group->id().value();
    if (visit(awake_.at(id), is_crowded, may_skip)) awake_.erase(id);
  }
  const auto is_skipped_with_entries = [](const Awake& seen) { return seen.ticks_to_skip > 0 && seen.idle_ticks == 0; };
  skipped_with_entries_ =
      static_cast<std::size_t>(std::ranges::count_if(std::views::values(awake_), is_skipped_with_entries));
  if (awake_.empty()) awake_.rehash(0);
  while (!alarms_.empty() && has_room()) {
    const auto alarm = alarms_.extract(alarms_.begin());
    ring(alarm.key(), alarm.mapped());
  }
}

// Returns whether the group has gone to sleep.
bool Quiescence::visit(Awake& seen, bool is_crowded, bool may_skip) {
  HostedGroup& group = *seen.group;
  const Raft* const raft = group.raft();
  if (raft == nullptr) return false;
  group.expedite_first_election();
  break_tie(group, seen);
  wake_silent_leader(group, seen);
  const LogPosition last = raft->log().last();
  const Index before = std::exchange(seen.last, last.index);
  const bool has_grown = before != last.index;
  const int ticks = 1 + std::exchange(seen.skipped_ticks, 0);
  seen.idle_ticks = has_grown ? 0 : std::min(seen.idle_ticks + ticks, ticks_to_linger);
  const bool lingers = is_crowded && seen.ticks_to_settle == 0 && seen.idle_ticks < ticks_to_linger;
  if (has_grown || lingers || !may_sleep(group) || !sleep(group)) {
    seen.ticks_to_settle = std::max(seen.ticks_to_settle - (has_grown || !has_quorum(*raft) ? penalty_ticks : 1), 0);
    if (seen.ticks_to_settle > 0) load_ += seen.load;
    if (may_skip && lingers && before != Index() && only_replicates(group, before))
      seen.ticks_to_skip = ticks_between_visits - 1;
    return false;
  }
  for (const NodeId member : raft->cluster().members()) {
    if (member != links_.self() && links_.is_up(member)) links_.tell_to_sleep(member, {group.id(), last});
  }
  schedule_retry(group);
  return true;
}

void Quiescence::visit_soon(GroupId group) {
  if (const auto seen = awake_.find(group.value()); seen != awake_.end()) seen->second.ticks_to_skip = 0;
}

// Among thousands of elections some votes split, and Raft would wait a whole timeout for the hosts that are down. The
// candidates take turns instead, two ticks apart. A host that seems down may only be slow to vote, so the pauses grow
// until Raft's own timeout comes first.
void Quiescence::break_tie(HostedGroup& group, Awake& seen) {
  const Raft& raft = *group.raft();
  if (raft.leader() != nobody) seen.tie_pause = 0;
  const auto* candidate = std::get_if<Candidate>(&raft.role_state());
  const auto is_up_voter = [&](NodeId member) { return raft.cluster().is_voter(member) && links_.is_up(member); };
  const auto is_awaited = [&](NodeId member) {
    return is_up_voter(member) &&
           std::ranges::find(candidate->ballots, member, &Ballot::voter) == candidate->ballots.end();
  };
  const std::span<const NodeId> members = raft.cluster().members();
  if (candidate == nullptr || candidate->pre_vote || std::ranges::any_of(members, is_awaited)) {
    seen.tied_ticks = 0;
    return;
  }
  const auto goes_first = [&](NodeId member) { return member < links_.self() && is_up_voter(member); };
  if (seen.tied_ticks++ < seen.tie_pause + 2 * std::ranges::count_if(members, goes_first)) return;
  ++seen.tie_pause;
  group.node()->expire(Timer::election);
}

// A follower's pre-vote wakes a leader that sleeps without it. But a learner sends none, and a follower that lags may
// not know that the leader is a member.
void Quiescence::wake_silent_leader(const HostedGroup& group, Awake& seen) {
  const NodeId former = std::exchange(seen.leader, group.raft()->leader());
  const auto* follower = std::get_if<Follower>(&group.raft()->role_state());
  const std::optional<Instant> heard = std::exchange(seen.heard_before_waking, std::nullopt);
  const bool woke_alone = follower != nullptr && heard == follower->last_heard;
  const NodeId silent = woke_alone ? seen.leader : seen.leader == nobody ? former : nobody;
  if (silent != nobody && silent != links_.self() && links_.is_up(silent)) links_.tell_to_wake(silent, group.id());
}

bool Quiescence::has_quorum(const Raft& raft) const {
  return raft.cluster().is_quorum([this](NodeId id) { return links_.is_up(id); });
}

// Whether only more space would help the peer. One that lacks its state, or must catch up before it can compare that
// state, reports that it is loading, and not its space. So the heartbeats of its host decide.
bool Quiescence::is_short_of_space(const Progress& peer, const HostedGroup& group) const {
  const bool needs_snapshot = peer.is_fit ? peer.state == ReplicationState::snapshot : is_loading(peer, group);
  if (!needs_snapshot) return !peer.is_fit && group.shared_node()->fitness_of(peer.id) == Fitness::full;
  const bool lacks_entries = peer.is_fit || peer.match < group.raft()->log().base().index;
  const std::uint64_t next_entry = peer.match < group.raft()->commit() ? group.raft()->options().max_entry_bytes : 0;
  const std::uint64_t bytes = lacks_entries ? group.node()->status().snapshot_bytes : next_entry;
  return !ledger_.fits_on_peer(links_.peers().at(peer.id).free_bytes, SpaceUse::command, 2 * bytes);
}

// The balancer relies on the peers' last fitness reports, so a group stays awake until a restarted peer has reported
// that it is fit again.
bool Quiescence::may_sleep(const HostedGroup& group) const {
  const Raft& raft = *group.raft();
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  return leader != nullptr && has_quorum(raft) && std::ranges::all_of(leader->peers, [&](const Progress& peer) {
           const bool is_current = peer.match == raft.commit() && peer.commit_sent == raft.commit() && peer.is_fit;
           return !peer.leaves && (is_current || !links_.is_up(peer.id) || is_short_of_space(peer, group));
         });
}

void Quiescence::schedule_retry(const HostedGroup& group) {
  const Raft& raft = *group.raft();
  for (const Progress& peer : std::get<Leader>(raft.role_state()).peers) {
    if ((peer.match < raft.commit() || is_loading(peer, group)) && links_.is_up(peer.id))
      return retries_.schedule(group.id(), {peer.id, peer.match, raft.log().base().index, raft.commit()},
                               links_.peers().at(peer.id).free_bytes);
  }
  retries_.forget(group.id());
}

// The leaders of groups that are awake now may still go to sleep on an old report, so more space counts only after a
// while.
void Quiescence::watch_space() {
  const Space space = ledger_.fits(SpaceUse::leadership) ? Space::to_lead
                      : ledger_.fits(SpaceUse::command)  ? Space::to_follow
                                                         : Space::none;
  ticks_with_more_space_ = space > space_ ? ticks_with_more_space_ + 1 : 0;
  if (space > space_ && ticks_with_more_space_ < ticks_to_trust_space) return;
  if (space <= std::exchange(space_, space)) return;
  std::erase_if(short_of_space_, [&](const auto& each) {
    if (each.second < space) alarms_.try_emplace(each.first, Alarm::check);
    return each.second < space;
  });
}

bool Quiescence::sleep(HostedGroup& group) {
  return group.node()->sleep([this, &group] { woken(group); });
}

// A pending alarm rings at once, regardless of `max_settling`, because whoever has woken the group is waiting for it.
void Quiescence::woken(HostedGroup& group) {
  if (group.node() == nullptr) return;  // it was removed during this turn
  const GroupId id = group.id();
  group.unpublish();
  const auto [seen, woke_by_itself] = awake_.try_emplace(id.value(), &group);
  const auto* follower = group.raft() == nullptr ? nullptr : std::get_if<Follower>(&group.raft()->role_state());
  if (woke_by_itself && follower != nullptr) seen->second.heard_before_waking = follower->last_heard;
  if (const auto alarm = alarms_.extract(id)) ring(id, alarm.mapped());
}

void Quiescence::ring(GroupId id, Alarm alarm) {
  const HostedGroup* const group = find_in(groups_, id);
  if (group == nullptr || group->raft() == nullptr) return;
  const NodeId leader = group->raft()->leader();
  if (group->raft()->is_asleep()) begin_settling(id);
  visit_soon(id);
  group->node()->wake(alarm == Alarm::leader_is_gone);
  if (group->leads()) group->node()->expire(Timer::heartbeat);
  if (alarm == Alarm::check && leader != links_.self() && leader != nobody) links_.tell_to_wake(leader, id);
}

// A pending alarm rings before a Raft message is delivered. Another follower may have woken first, and need this
// replica's vote. Any other message may be from a new leader, to which the alarm must not apply.
void Quiescence::before_message(HostedGroup& group, const PeerMessage& message) {
  const Raft* const raft = group.raft();
  is_called_by_leader_ = raft != nullptr && raft->is_asleep() && message.from == raft->leader();
  if (alarms_.empty() || !std::holds_alternative<Message>(message.body)) return;
  if (const auto alarm = alarms_.extract(group.id())) ring(group.id(), alarm.mapped());
}

bool Quiescence::sleep_as_follower(HostedGroup& group, NodeId leader, LogPosition last) {
  const Raft& raft = *group.raft();
  if (raft.leader() != leader || raft.term() != last.term || last < raft.log().last()) return false;
  // The leader may not know yet that the state is missing, so only the return of space is sure to end that sleep.
  const bool lacks_state = group.shared_node()->is_restoring();
  if (lacks_state && space_ != Space::none) return false;
  if (raft.log().last() == last && !lacks_state) {
    offered_.erase(group.id());
    return raft.is_asleep() || sleep(group);
  }
  // A replica that lags although it has space and was offered no snapshot has lost entries, and its leader does not
  // know yet.
  if (space_ == Space::to_lead && !offered_.contains(group.id())) return false;
  if (raft.is_asleep()) return true;
  return group.node()->sleep_while_lagging(last.index, [this, &group] { woken(group); });
}

void Quiescence::on_notes(NodeId host, const HostHeartbeat& heartbeat) {
  for (const auto& [id, last] : heartbeat.sleep) {
    HostedGroup* const group = find_in(groups_, id);
    if (group == nullptr || group->raft() == nullptr) continue;
    if (space_ != Space::to_lead) short_of_space_[id] = space_;
    if (sleep_as_follower(*group, host, last)) {
      awake_.erase(id.value());
    } else {
      links_.tell_to_wake(host, id);
    }
  }
  for (const GroupId id : heartbeat.wake) {
    const HostedGroup* const group = find_in(groups_, id);
    if (group == nullptr || !group->leads()) continue;
    const bool has_slept = group->raft()->is_asleep();
    visit_soon(id);
    group->node()->wake();
    // The follower's election timer is running, and the reply to a heartbeat carries a new fitness report.
    if (!group->leads()) continue;
    const Progress* const peer = progress_of(host, *group->raft());
    if (has_slept || (peer != nullptr && (!peer->is_fit || peer->state == ReplicationState::snapshot)))
      group->node()->expire(Timer::heartbeat);
  }
}

void Quiescence::on_lost_messages(NodeId host) {
  for (const HostedGroup* const group : awake_groups(ticks_between_visits)) {
    if (group->leads() && group->raft()->cluster().is_member(host)) links_.report_unreachable(group->id(), host);
  }
}

void Quiescence::on_host_gone(NodeId host) {
  for (const auto& [id, group] : groups_) {
    const Raft* const raft = group->raft();
    if (raft == nullptr) continue;
    if (raft->leader() == host) {  // a follower that lags may not know its leader as a member
      if (raft->is_asleep()) {
        alarms_[id] = Alarm::leader_is_gone;
      } else {
        ring(id, Alarm::leader_is_gone);
      }
    } else if (group->leads() && raft->cluster().is_member(host) && !has_quorum(*raft)) {
      alarms_.try_emplace(id, Alarm::check);
    }
  }
}

// A follower that lags may not know that it is a voter, or who the others are, so it cannot wake the leader itself.
void Quiescence::on_host_back(NodeId host) {
  for (const auto& [id, group] : groups_) {
    if (!group->leads()) continue;
    const Progress* const peer = progress_of(host, *group->raft());
    if (peer == nullptr || peer->match >= group->raft()->commit()) continue;
    retries_.forget(id);
    if (group->raft()->is_asleep()) alarms_.try_emplace(id, Alarm::check);
  }
}

void Quiescence::on_lapse(NodeId host) {
  for (const auto& [id, group] : groups_) {
    const Raft* const raft = group->raft();
    if (raft != nullptr && raft->is_asleep() && raft->leader() == host) alarms_.try_emplace(id, Alarm::check);
  }
}

}  // namespace keel::multi
