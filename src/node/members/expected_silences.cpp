#include "node/members/expected_silences.hpp"

#include <algorithm>
#include <variant>

namespace keel {

void ExpectedSilences::extend(NodeId peer, Instant now, Duration length) {
  if (all_.empty()) next_look_ = now + raft_.options().heartbeat_interval;
  const Instant until = std::max(end_for(peer), now + length);
  std::erase_if(all_, [peer](const Silence& each) { return each.peer == peer; });
  all_.push_back({peer, now, until});
  tell_raft();
}

void ExpectedSilences::shorten(NodeId peer, Instant until) {
  const auto found = std::ranges::find(all_, peer, &Silence::peer);
  if (found != all_.end()) found->until = std::min(found->until, until);
  tell_raft();
}

bool ExpectedSilences::covers(NodeId peer) const { return end_for(peer) != Instant(); }

// Messages that arrive soon after an expected silence has begun may be from before the pause.
void ExpectedSilences::run(Instant now) {
  if (all_.empty() || now < next_look_) return;
  next_look_ = now + raft_.options().heartbeat_interval;
  std::erase_if(all_, [&](const Silence& each) {
    return now >= each.until || last_heard(each.peer) > each.since + (raft_.options().election_timeout / 2);
  });
  tell_raft();
}

// A leader stays only while the peers that it hears and those that are excused make a majority.
void ExpectedSilences::tell_raft() {
  if (all_.empty() || raft_.role() != RoleName::leader) return raft_.excuse_silence(end_for(raft_.leader()));
  raft_.excuse_silence(raft_.cluster().quorum_value([this](NodeId id) {
    if (id == raft_.options().id) return Instant::max();
    return std::max(end_for(id), last_heard(id) + raft_.options().election_timeout);
  }));
}

Instant ExpectedSilences::last_heard(NodeId peer) const {
  if (const auto* leader = std::get_if<Leader>(&raft_.role_state())) {
    const auto found = std::ranges::find(leader->peers, peer, &Progress::id);
    return found == leader->peers.end() ? Instant() : found->last_heard;
  }
  const auto* follower = std::get_if<Follower>(&raft_.role_state());
  return follower != nullptr && follower->leader == peer ? follower->last_heard : Instant();
}

Instant ExpectedSilences::end_for(NodeId peer) const {
  const auto found = std::ranges::find(all_, peer, &Silence::peer);
  return found == all_.end() ? Instant() : found->until;
}

}  // namespace keel
