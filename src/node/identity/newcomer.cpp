#include "node/identity/newcomer.hpp"

#include <algorithm>
#include <cstddef>

namespace keel {

// A directory that another way of starting has made a founder may not know all the others.
void Newcomer::start() {
  if (!options.internal.waits_for_server || has_data()) return;
  if (metadata.notes().joining || std::ranges::count(founders(), Incarnation()) > 0) stay_apart();
}

bool Newcomer::has_data() const {
  const Notes& notes = metadata.notes();
  return raft.log().last().index > Index(1) || notes.founding != 0 || (raft.lacks_entries() && !notes.joining);
}

StartStage Newcomer::stage() const {
  if (has_data()) return StartStage::member;
  if (is_writing_ || outbox.is_paused() || !node.runs()) return StartStage::writing;
  if (is_apart_) return StartStage::blank;
  return metadata.notes().joining ? StartStage::joiner : StartStage::founder;
}

void Newcomer::overhear(const PeerMessage& message) {
  if (callers_.size() < max_members) callers_[message.from] = message.sender.founding != 0;
}

Founders Newcomer::founders() const {
  const Notes& notes = metadata.notes();
  Founders all;
  for (const Member& member : raft.genesis()->configuration.members) {
    const auto peer = notes.peers.find(member.id);
    const Incarnation of_peer = peer == notes.peers.end() ? Incarnation() : peer->second.incarnation;
    all.push_back(member.id == options.raft.id ? notes.incarnation : of_peer);
  }
  return all;
}

bool Newcomer::expects(NodeId id, Incarnation directory) const {
  const auto peer = metadata.notes().peers.find(id);
  return !is_apart_ && raft.cluster().is_member(id) && peer != metadata.notes().peers.end() &&
         peer->second == Notes::Peer{directory, {}, {}};
}

// One write has both the right to vote and the founders, so no crash separates them.
void Newcomer::found(const Founders& all) {
  node.feed([&] {
    const std::vector<Member>& first = raft.genesis()->configuration.members;
    for (std::size_t i = 0; i < first.size(); ++i) {
      if (first[i].id != options.raft.id && all.at(i) != Incarnation())
        metadata.edit().peers[first[i].id] = {all[i], {}, {}};
    }
    eligibility.become_founder();
    is_writing_ = true;
    metadata.write([this] { is_apart_ = is_writing_ = false; });
  });
}

void Newcomer::join() { is_apart_ = false; }

void Newcomer::withdraw() {
  node.feed([this] {
    stay_apart();
    is_writing_ = true;
    metadata.write([this] { is_writing_ = false; });
  });
}

void Newcomer::stay_apart() {
  is_apart_ = true;
  eligibility.wait_to_be_added();
  metadata.edit().peers.clear();
}

}  // namespace keel
