// Snapshots: the log drops what a snapshot covers, or starts again after a snapshot that was received. How snapshots
// are taken, stored and sent is the node's business.
#include "core/base/assert.hpp"
#include "keel/raft/raft.hpp"

namespace keel {

LogBase Raft::base_at(Index index) const {
  KEEL_ASSERT(index >= applied_ && index <= apply_until_, "a snapshot shows the state after the last applied entry");
  return {.position = {log_.term_at(index).value(), index},
          .time = {},
          .genesis = configurations_.genesis(),
          .configuration = configurations_.at(index)};
}

void Raft::compact(const LogBase& base) {
  const Index index = base.position.index;
  if (index <= log_.base().index) return;
  KEEL_ASSERT(index <= applied_, "only applied entries are in a snapshot");
  has_input_ = true;
  log_.compact_to(base.position);
  writes_.compact_to(base);
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  for (Progress& peer : leader->peers) {
    if (peer.next <= index) request_snapshot(peer);  // the peer's next entry is compacted
  }
}

// A snapshot has only committed entries. A log that contains the last of them contains them all, and keeps what
// follows; any other log is replaced as a whole, because its end may contradict the snapshot (H46).
bool Raft::install(const LogBase& base) {
  const Index index = base.position.index;
  // A log that was lost has no configuration.
  const auto pending = configurations_.has_any() ? configurations_.current()->pending_start : std::nullopt;
  if (pending && pending->is_chosen && base.position == LogPosition{pending->term, pending->index} &&
      base.position.term > hard_state_.term) {
    // The copy that a restored member makes itself. A leader goes on at once, so that nobody waits for a timeout.
    const bool has_led = role() == RoleName::leader;
    become_follower(base.position.term, nobody);
    const bool is_replaced = install(base);
    if (has_led) campaign(true);
    return is_replaced;
  }
  if (index <= commit_ || base.position.term > hard_state_.term || role() == RoleName::leader) return false;
  has_input_ = true;
  if (log_.has(base.position)) {
    commit_to(index);
    return false;
  }
  if (role() == RoleName::candidate) become_follower(hard_state_.term, nobody);
  const IndexRange gone{commit_.next(), log_.last().index};
  log_ = Log(base.position);
  writes_.reset_to(base);
  configurations_ = Configurations(base);
  commit_ = applied_ = apply_until_ = index;
  protected_ = {};  // the snapshot replaces the state too
  if (!gone.empty()) emit(EntriesTruncated{gone});
  emit(LogReplaced{base.position});
  configuration_changed();
  return true;
}

std::unexpected<Error> Raft::pending_start_error() {
  return fail(ErrorCode::no_leader, "the restored cluster is still starting; try again");
}

}  // namespace keel
