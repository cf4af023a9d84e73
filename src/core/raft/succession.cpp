// Who leads next, and why. Whoever wants to move the leadership names a reason and a preference:
//
//   reason    comes from                                          prefers
//   leaving   Raft: it steps down, or may not lead any longer     -
//   asked     Node::transfer_leadership without a target          a voter with the same release of the program
//             a Replica that closes                               likewise
//             Balancer, if its disk hangs and `drain` finds none  as `drain`
//             LeaderChoice                                        the best state, or the majority's release
//   unfit     HandOver: broken, loading, full or damaged          the fittest, whatever its priority
//   drain     Balancer, also while its Host closes                hosts that stay and keep up, then as `balance`
//             MultiHost, for the catalogue                        any host that stays and has no lower priority
//   balance   Balancer, among hosts that have not failed lately   the highest priority, then the fewest leaderships
//   priority  Raft                                                the member with the highest priority
//   space     Balancer                                            the host with the most free space
//   refused   RefusedLeader                                       each voter in turn
//   saving    SaveSchedule, at most once for each slow save          the highest priority, then the latest save
//
// The successor is the preferred one of the peers that are eligible and fit enough. Among equals it has the longest
// log. Learners and witnesses are never chosen. A transfer ends if the successor does not catch up within an election
// timeout. A leader that closes then goes all the same, like one that dies, and an ordinary election follows.
#include "core/raft/succession.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <tuple>
#include <utility>

#include "core/base/assert.hpp"

namespace keel::succession {
namespace {

// The times are in election timeouts.
struct Rule {
  Fitness least;  // of the successor
  double first_pause;
  double longest_pause;
  double memory;  // see `next_pause`
  std::string_view because;
};

// One row for each TransferReason, the strongest first. `space` pauses long from the start, because a snapshot may fit
// on no host, and each failed attempt leaves its host with the least space for a while.
constexpr auto rules = std::to_array<Rule>({
    /* leaving  */ {Fitness::broken, 0, 0, 0, "it may not lead any longer"},
    /* asked    */ {Fitness::loading, 0, 0, 0, ""},
    /* unfit    */ {Fitness::loading, 2, 2, 0, "that node is better able to serve"},
    /* drain    */ {Fitness::fit, 0.25, 64, 4, "its host gives up all leaderships"},
    /* balance  */ {Fitness::fit, 2, 256, 30, "that host has a higher priority or leads fewer groups"},
    /* priority */ {Fitness::fit, 10, 300, 30, "that node has a higher priority"},
    /* space    */ {Fitness::full, 300, 300, 0, "it has no space for a snapshot that a peer needs"},
    /* refused  */ {Fitness::full, 10, 600, 600, "a member keeps refusing it"},
    /* saving   */ {Fitness::fit, 0.25, 600, 0, "saving a snapshot will block it"},
});
static_assert(rules.size() == std::to_underlying(TransferReason::saving) + 1);
static_assert(std::ranges::is_sorted(rules, {}, &Rule::longest_pause), "the weaker of two reasons must give in");

const Rule& rule_of(TransferReason reason) { return rules.at(std::to_underlying(reason)); }

// Such a leader cannot wait for a better successor.
bool is_last_chance(TransferReason reason) { return reason <= TransferReason::asked; }

// A voter that is being removed would soon hand over again. An unfit leader takes it all the same, because the removal
// may need a leader that works.
bool is_living_voter(const Progress& peer, TransferReason reason, const Facts& facts) {
  const bool may_lead =
      reason == TransferReason::unfit ? facts.cluster.can_lead(peer.id) : facts.cluster.can_still_lead(peer.id);
  return may_lead && facts.now < peer.last_heard + facts.election_timeout;
}

// Under load, a peer that is a little slower than the majority never has all committed entries, but has those of a
// moment ago.
bool lags_less_than(Duration lag, const Progress& peer, const Facts& facts) {
  return peer.match >= facts.commit || (peer.synced_at && facts.now < *peer.synced_at + lag);
}

// Lag is measured at heartbeats, so even the quickest peer shows up to two.
bool is_close(const Progress& peer, const Facts& facts) {
  return lags_less_than(2 * facts.heartbeat_interval, peer, facts);
}

// The leader appends nothing until its successor has the whole log, so that peer must answer and keep up.
bool is_eligible(const Progress& peer, TransferReason reason, const Facts& facts) {
  if (!is_living_voter(peer, reason, facts)) return false;
  const bool answers = facts.now <= peer.last_heard + facts.election_timeout / 2;
  if (answers && lags_less_than(facts.election_timeout, peer, facts)) return true;
  return is_last_chance(reason) && std::ranges::none_of(facts.leader.peers, [&](const Progress& other) {
           return other.match > peer.match && is_living_voter(other, reason, facts);
         });
}

// A new leader waits for reports, or it would hand straight back to a node that has just given up as unfit. Such a node
// does not let its group sleep, so a peer that has not reported within an election timeout is fit.
std::optional<Fitness> fitness_of(const Progress& peer, TransferReason reason, const Facts& facts) {
  if (facts.reports == nullptr) return peer.is_fit ? Fitness::fit : Fitness::broken;
  if (const auto report = facts.reports->find(peer.id); report != facts.reports->end()) return report->second;
  if (reason == TransferReason::unfit) return std::nullopt;  // the same fault may have just hit the peer
  if (is_last_chance(reason) || facts.has_led_for >= facts.election_timeout) return Fitness::fit;
  return std::nullopt;
}

}  // namespace

Facts facts_of(const Raft& raft) {
  return {.leader = std::get<Leader>(raft.role_state()),
          .cluster = raft.cluster(),
          .commit = raft.commit(),
          .now = raft.now(),
          .election_timeout = raft.options().election_timeout,
          .heartbeat_interval = raft.options().heartbeat_interval};
}

bool keeps_up(const Progress& peer, const Facts& facts) {
  return facts.now <= peer.last_heard + (facts.election_timeout / 2) && is_close(peer, facts);
}

// A leader that can serve first finishes its start, and any change of the members.
bool may_begin(TransferReason reason, const Facts& facts, const TransferPause& pause) {
  if (facts.leader.transfer || facts.now < pause.until) return false;
  const bool may_be_stuck = reason == TransferReason::unfit || reason == TransferReason::refused;
  return may_be_stuck || (facts.leader.ready && !facts.cluster.joint());
}

// An unfit leader takes the fittest peer, and only one that is fitter than itself. So the leadership stays where it is
// if all disks are full or all state machines have failed.
//
// A peer that is not close costs a pause that callers notice. Balance alone is not worth that, and a drain or a save
// takes such a peer last.
NodeId choose(TransferReason reason, const Facts& facts, const Preference& preference) {
  const bool is_unfit = reason == TransferReason::unfit;
  const bool minds_lag =
      reason == TransferReason::drain || reason == TransferReason::balance || reason == TransferReason::saving;
  const auto is_better = [&](NodeId one, NodeId other) {
    return preference.is_better && preference.is_better(one, other);
  };
  NodeId best = nobody;
  bool is_best_slow = false;
  std::tuple<Fitness, Index, Fitness> best_merit;
  for (const Progress& peer : facts.leader.peers) {
    const std::optional<Fitness> fitness = fitness_of(peer, reason, facts);
    if (!fitness || *fitness < rule_of(reason).least || (is_unfit && *fitness <= facts.own)) continue;
    if (!is_eligible(peer, reason, facts) || (preference.accepts && !preference.accepts(peer.id))) continue;
    const std::tuple merit(is_unfit ? *fitness : Fitness::fit, peer.match, *fitness);
    const bool is_slow =
        minds_lag && !is_close(peer, facts) && !(preference.is_worth_a_pause && preference.is_worth_a_pause(peer.id));
    if (is_slow && reason == TransferReason::balance) continue;
    const auto is_preferred = [&] {
      return is_better(peer.id, best) || (!is_better(best, peer.id) && merit > best_merit);
    };
    if (best == nobody || (is_slow == is_best_slow ? is_preferred() : is_best_slow)) {
      is_best_slow = is_slow;
      best = peer.id;
      best_merit = merit;
    }
  }
  return best;
}

// Pauses outlast a leadership. A reason that returns soon after its pause has achieved nothing: the transfer has
// failed, or another reason has brought the leadership back. The pause then doubles, so the weaker reason gives in.
//
//   Node 1 hands over for balance, and node 2 finds itself unfit and hands back. Node 1 tries again after 2, 4, 8, and
//   at last 256 election timeouts, while node 2 never waits longer than 2.
TransferPause next_pause(TransferReason reason, const Facts& facts, const TransferPause& last) {
  KEEL_ASSERT(may_begin(reason, facts, last), "an automatic transfer waits for its pause, and replaces no other");
  return pause_after(reason, facts.now, facts.election_timeout, last);
}

TransferPause pause_after(TransferReason reason, Instant now, Duration election_timeout, const TransferPause& last) {
  const Rule& rule = rule_of(reason);
  const auto timeouts = [&](double count) { return std::chrono::duration_cast<Duration>(count * election_timeout); };
  const bool has_returned = now < last.until + last.length + timeouts(rule.memory);
  const Duration length =
      std::clamp(has_returned ? 2 * last.length : Duration(), timeouts(rule.first_pause), timeouts(rule.longest_pause));
  return {.until = now + length, .length = length};
}

std::string_view explain(TransferReason reason) { return rule_of(reason).because; }

}  // namespace keel::succession
