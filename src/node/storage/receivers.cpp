#include "node/storage/receivers.hpp"

#include <algorithm>

namespace keel {

const Progress* Receivers::progress_if_behind(const Receiver& receiver, const Facts& facts) {
  const auto peer = std::ranges::find(facts.peers, receiver.id, &Progress::id);
  if (peer == facts.peers.end() || peer->match >= facts.commit) return nullptr;
  const bool keeps_up = facts.now < peer->synced_at.value_or(Instant::min()) + facts.election_timeout;
  return keeps_up && peer->match > receiver.snapshot ? nullptr : &*peer;
}

// A peer whose disk is full or hangs still answers heartbeats, but stores nothing.
bool Receivers::is_expected(const Receiver& receiver, const Progress& peer, const Facts& facts) {
  const bool stands_still = !peer.is_fit && peer.standstill.since != Instant() && peer.standstill.match == peer.match;
  const Instant last_sign = stands_still ? std::min(peer.standstill.since, peer.last_heard) : peer.last_heard;
  const Duration patience =
      std::clamp<Duration>(2 * (receiver.last_piece - receiver.first_piece), shortest_patience * facts.election_timeout,
                           longest_patience * facts.election_timeout);
  return facts.now < last_sign + patience;
}

void Receivers::forget_finished(const Facts& facts) {
  std::erase_if(
      all_, [&](const Receiver& each) { return each.sample.lag == 0 && progress_if_behind(each, facts) == nullptr; });
}

void Receivers::note_piece(NodeId peer, Index snapshot, const Facts& facts) {
  std::erase_if(all_, [&](const Receiver& each) { return each.id == peer && each.snapshot != snapshot; });
  auto found = std::ranges::find(all_, peer, &Receiver::id);
  if (found == all_.end()) found = all_.insert(found, {peer, snapshot, facts.now});
  found->last_piece = facts.now;
  forget_finished(facts);
}

Receivers::Needs Receivers::needs(Index recoverable, const Facts& facts) {
  Needs found;
  for (Receiver& each : all_) {
    const auto peer = std::ranges::find(facts.peers, each.id, &Progress::id);
    Receiver::Sample& sample = each.sample;
    if (peer == facts.peers.end() || peer->match < facts.base || peer->match >= recoverable ||
        !is_expected(each, *peer, facts)) {
      sample = {};
      continue;
    }
    if (recoverable > sample.recoverable) {
      const std::uint64_t lag = std::max(facts.commit, recoverable) - peer->match;
      sample = {recoverable, peer->match, lag, sample.first_lag == 0 ? lag : sample.first_lag};
    }
    std::optional<Index>& first = sample.lag <= 2 * sample.first_lag ? found.catching_up : found.falling_behind;
    first = std::min(sample.match.next(), first.value_or(recoverable));
  }
  forget_finished(facts);
  return found;
}

bool Receivers::is_any_behind(const Facts& facts) const {
  return std::ranges::any_of(all_, [&](const Receiver& each) {
    const Progress* const peer = progress_if_behind(each, facts);
    return peer != nullptr && is_expected(each, *peer, facts);
  });
}

}  // namespace keel
