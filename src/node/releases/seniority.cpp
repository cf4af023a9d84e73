#include "node/releases/seniority.hpp"

namespace keel {
namespace {

// A leader whose state machine records no results never answers.
constexpr int most_repeats_of_age = 20;

// The methods of a comparison's entry.
constexpr std::uint32_t names_state_since = 1;  // in its index
constexpr std::uint32_t vouches_for_no_past = 2;

}  // namespace

void Seniority::note_release(Index index, std::uint64_t release) {
  const std::uint64_t own = node.options().release;
  const bool differs = own != 0 && release != 0 && own != release;
  if (differs || runs_other_release_) node.steady().end();
  if (!differs && runs_other_release_) differed_at_ = std::max(differed_at_, index);
  runs_other_release_ = differs;
}

ResultReport Seniority::comparison() const {
  ResultReport entry{
      .kind = ResultReport::Kind::comparison, .method = vouches_for_no_past, .digest = node.options().release};
  if (!started_at_ || is_disputed()) return entry;
  entry.index = std::min(*started_at_, agreed_state_since_);
  entry.method = names_state_since;
  return entry;
}

// An entry with neither method leaves the age of the state to the leader's own start.
void Seniority::note_comparison(const ResultReport& entry) {
  const Index otherwise = entry.method == vouches_for_no_past ? never : leaders_start_.value_or(never);
  leaders_state_since_ = entry.method == names_state_since ? entry.index : otherwise;
}

void Seniority::note_agreement() {
  agreed_state_since_ = std::min(agreed_state_since_, leaders_state_since_);
  disputed_at_ = {};
}

Index Seniority::agrees_since() const {
  const Index since = state.is_suspect() || is_disputed() ? never : std::max(started_at_.value_or(never), differed_at_);
  return std::min(since + (runs_other_release_ ? HandOver::rank_of_other_release.value() : 0), never);
}

// The rank often changes right after a pause, which may have cost the connection. So it is repeated until it comes
// back.
void Seniority::tell_leader() {
  if (!started_at_ || raft.leader() == nobody) return;
  if (raft.role() == RoleName::leader) leaders_start_ = started_at_;
  if (raft.role() == RoleName::leader || raft.configurations().current()->format_level < format_with_host_facts) return;
  // A node that is less than fit would hand the lead straight back.
  const Index since = health.fitness() == Fitness::fit ? agrees_since() : never;
  const bool is_new = told_in_ != raft.term() || told_ != since;
  if (!is_new && (repeats_left_ == 0 || node.now() < repeats_at_)) return;
  repeats_left_ = is_new ? most_repeats_of_age : repeats_left_ - 1;
  repeats_at_ = node.now() + (raft.options().election_timeout / 2);
  told_in_ = raft.term();
  told_ = since;
  send_age(raft.leader(), since);
}

void Seniority::peer_told(NodeId peer, const ResultReport& age) {
  node.steady().end();
  if (peer == raft.leader()) {
    leaders_start_ = Index(age.digest);
    if (age.index == told_) repeats_left_ = 0;
    if (started_at_ && leaders_start_ > started_at_) state.set_barred(false);  // the operator has gone on
  } else if (raft.role() == RoleName::leader && raft.cluster().is_member(peer) && age.method == 0) {
    hand_over.peer_agrees_since(peer, age.index);
    send_age(peer, age.index);
  }
}

// The method marks a leader's answer, so that two leaders do not answer each other forever.
void Seniority::send_age(NodeId to, Index since) {
  messenger.send(to, message_of({.kind = ResultReport::Kind::age,
                                 .index = since,
                                 .method = raft.role() == RoleName::leader ? 1u : 0u,
                                 .digest = started_at_.value_or(raft.log().last().index).value()}));
}

}  // namespace keel
