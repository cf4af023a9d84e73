#include "server/multi/links/loop_links.hpp"

#include <algorithm>

namespace keel::multi {

bool LoopLinks::is_up(NodeId host) const {
  const auto peer = peers_.find(host);
  return host == self_ || (peer != peers_.end() && peer->second.is_up);
}

void LoopLinks::set_peers(PeerStates peers) {
  peers_ = std::move(peers);
  has_full_peer_ = std::ranges::any_of(
      peers_, [](const auto& peer) { return peer.second.is_up && peer.second.capacity >= Capacity::only_deletions; });
}

void LoopLinks::set_capacity(NodeId host, Capacity capacity) {
  peers_[host].capacity = capacity;
  has_full_peer_ = has_full_peer_ || capacity >= Capacity::only_deletions;
}

void LoopLinks::tell_to_sleep(NodeId host, const Beat::Sleeper& group) {
  to_host_.send([&links = links_, host, group] { links.tell_to_sleep(host, group); });
}

void LoopLinks::tell_to_wake(NodeId host, GroupId group) {
  to_host_.send([&links = links_, host, group] { links.tell_to_wake(host, group); });
}

void LoopLinks::lapse() {
  to_host_.send([&links = links_] { links.lapse(); });
}

void LoopLinks::count_transfer(NodeId host) {
  ++peers_[host].arriving;
  to_host_.send([&links = links_, host] { links.count_transfer(host); });
}

void LoopLinks::report_unreachable(GroupId group, NodeId host) const {
  if (const auto found = receivers_.find(group); found != receivers_.end()) found->second->on_unreachable(host);
}

void LoopLinks::send(PeerMessage message) {
  if (to_host_.is_direct()) return links_.send(std::move(message));
  to_host_.send([&links = links_, message = std::move(message)]() mutable { links.send(std::move(message)); });
}

void LoopLinks::send(Message&& message, const Sender& sender) {
  to_host_.is_direct() ? links_.send(std::move(message), sender) : send(with_sender(std::move(message), sender));
}

void LoopLinks::flush() {
  to_host_.send([&links = links_] { links.flush(); });
}

}  // namespace keel::multi
