#include "multi/loop_links.hpp"

namespace keel::multi {

bool LoopLinks::is_up(NodeId host) const {
  const auto peer = peers_.find(host);
  return host == self_ || (peer != peers_.end() && peer->second.is_up);
}

Capacity LoopLinks::capacity_of(const Cluster& group) const {
  for (const Capacity least : {Capacity::only_commands, Capacity::only_deletions, Capacity::none}) {
    const auto has_it = [&](NodeId host) {
      const auto peer = peers_.find(host);
      return host == self_ || (peer != peers_.end() && peer->second.is_up && peer->second.capacity <= least);
    };
    if (group.is_quorum(has_it)) return least;
  }
  return Capacity::all;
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

void LoopLinks::flush() {
  to_host_.send([&links = links_] { links.flush(); });
}

}  // namespace keel::multi
