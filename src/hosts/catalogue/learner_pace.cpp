#include "hosts/catalogue/learner_pace.hpp"

#include <algorithm>
#include <utility>

namespace keel::multi {
namespace {

constexpr int timeouts_per_period = 3;

// The learner that is furthest ahead; null if none is taking entries from the log.
const Progress* learner_of(const Raft& raft) {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return nullptr;
  const Progress* best = nullptr;
  for (const Progress& peer : leader->peers) {
    if (peer.leaves || peer.state != ReplicationState::pipeline || raft.cluster().is_voter(peer.id)) continue;
    if (best == nullptr || peer.match > best->match) best = &peer;
  }
  return best;
}

std::uint64_t entries_between(Index from, Index to) { return to.value() - std::min(from, to).value(); }

}  // namespace

void LearnerPace::look(const Raft& leader, Instant now) {
  const Progress* const learner = learner_of(leader);
  if (learner == nullptr) {
    *this = {};
    return;
  }
  const Sample sample{leader.term(), learner->id, learner->match, leader.log().last().index, now};
  if (!period_ || period_->term != sample.term || period_->learner != sample.learner) {
    period_ = sample;
    return brake_.reset();
  }
  const Duration timeout = leader.options().election_timeout;
  if (brake_ && std::exchange(brake_->match, sample.match) != sample.match) brake_->risen_at = now;
  if (brake_ && now >= brake_->risen_at + timeout) brake_.reset();
  if (now < period_->at + (timeouts_per_period * timeout)) return;
  const Sample before = *period_;
  period_ = sample;
  end_period(before, sample, learner->synced_at && now < *learner->synced_at + (timeout / 2));
}

// A learner that will have caught up within four periods needs no help.
void LearnerPace::end_period(const Sample& before, const Sample& now, bool keeps_up) {
  const std::uint64_t progress = entries_between(before.match, now.match);
  const std::uint64_t growth = entries_between(before.last, now.last);
  if (brake_) {
    if (progress < brake_->usual_progress / 4) brake_.reset();
    return;
  }
  const bool gains = progress >= growth + (entries_between(now.match, now.last) / 4);
  if (!keeps_up && !gains && progress > growth / 2) brake_ = {now, progress, now.match, now.at};
}

// In the end the learner lags by what it stores in an eighth of an election timeout, which is close enough for its vote.
bool LearnerPace::is_ahead_of_learner(const Raft& leader) const {
  const Progress* const learner = learner_of(leader);
  if (!brake_ || learner == nullptr || learner->id != brake_->from.learner || leader.term() != brake_->from.term)
    return false;
  const Index last = leader.log().last().index;
  return entries_between(learner->match, last) > brake_->usual_progress / timeouts_per_period / 8 &&
         entries_between(brake_->from.last, last) > entries_between(brake_->from.match, learner->match) / 2;
}

}  // namespace keel::multi
