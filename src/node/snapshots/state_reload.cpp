#include "node/snapshots/state_reload.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

constexpr int rest_per_reload = 10;
constexpr int longest_reload_pause = 64;  // election timeouts

}  // namespace

bool StateReload::is_possible() const {
  if (is_leader()) return snapshot_set.is_supported() && source_ != nobody && term_ == raft.term();
  const auto leader = reports.leader();
  return snapshot_set.is_supported() && raft.role() == RoleName::follower && raft.leader() != nobody && leader &&
         leader->is_trusted && leader->has_snapshots;
}

// A held release serves nobody, so it needs no right state.
StateFetch StateReload::needed() const {
  if (state.trust().is_trusted() || state.is_broken() || !is_possible()) return StateFetch::none;
  if (is_wanted() && !state.release().is_held) return StateFetch::state;
  return state.release().needs_snapshot ? StateFetch::copy : StateFetch::none;
}

void StateReload::run() {
  if (has_copy_ && restorer.has_state() && snapshot_set.newest() <= state.reported()) {
    has_copy_ = false;
    snapshot_set.drop_old();
  }
  if (restorer.is_installing()) return;
  if (begun_ != StateFetch::none && state.fetch() == StateFetch::none) finish(std::exchange(begun_, StateFetch::none));
  const bool is_new_term = std::exchange(term_, raft.term()) != raft.term();
  const bool runs_era = state.trust().runs_era();
  const bool is_new_era = state.trust().era() && std::exchange(ran_era_, runs_era) != runs_era;
  if (is_new_term) source_ = nobody;
  if (is_new_term || is_new_era || is_leader()) hurry();
  if (state.trust().is_trusted()) is_requested_ = state.release().needs_snapshot = false;
  if (!reports.leader().value_or(LeaderRelease()).has_snapshots) is_requested_ = false;
  const StateFetch fetch = needed();
  if (fetch == begun_) return;
  const bool may_begin =
      begun_ != StateFetch::none || (raft.log().has({raft.term(), applier.position()}) && node.now() >= due_at());
  if (fetch == StateFetch::none || may_begin) begin(fetch);
}

void StateReload::begin(StateFetch fetch) {
  if (fetch == StateFetch::state && !snapshot_set.unloadable().empty()) {
    return state.stop_as_failed(
        applier.position(),
        {ErrorCode::failed, "this release differs from the leader's, and cannot load its snapshots; run the same one"});
  }
  begun_ = fetch;
  asked_at_ = node.now();
  state.begin_fetch(fetch, std::max(raft.commit(), applier.applied()), is_leader() ? source_ : nobody);
  node.wake();
}

// Each snapshot costs the leader time. So the pauses double while differences keep appearing soon, unless somebody
// waits.
void StateReload::finish(StateFetch fetch) {
  const Instant now = node.now();
  const Duration timeout = raft.options().election_timeout;
  const bool is_frequent = asked_at_ < std::max(rests_until_, finished_at_ + pause_) + (2 * timeout);
  pause_ = is_frequent ? std::clamp(2 * pause_, timeout / 4, longest_reload_pause * timeout) : Duration();
  finished_at_ = now;
  rests_until_ = now + std::max(rest_per_reload * (now - asked_at_), raft.options().heartbeat_interval);
  has_copy_ = true;
  state.release().needs_snapshot = false;
  if (fetch != StateFetch::state) return;
  is_requested_ = false;
  state.release().is_compared = true;
  node.wake();
}

Instant StateReload::due_at() const {
  const bool is_awaited = reader.waiting() > 0 || state.release().needs_snapshot || !state.release().is_admitted;
  return is_awaited ? rests_until_ : std::max(rests_until_, finished_at_ + pause_);
}

std::optional<Instant> StateReload::next_deadline() const {
  return begun_ == StateFetch::none && needed() != StateFetch::none ? node.if_ahead(due_at()) : std::nullopt;
}

}  // namespace keel
