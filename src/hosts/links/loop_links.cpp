#include "hosts/links/loop_links.hpp"

#include <algorithm>

#include "core/wire/in_place.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel::multi {
namespace {

// Copying a larger message costs more than a task of its own.
constexpr std::size_t max_encoded_on_loop = 16u << 10;

// The bundle with a loop's messages, in a buffer for each connection.
class OutgoingMessages {
 public:
  explicit OutgoingMessages(HostLinks& links) : links_(links) {}

  void add(NodeId to, bool bulk, GroupId group, const wire::Encoded& message) {
    auto buffer =
        std::ranges::find_if(buffers_, [&](const auto& each) { return each.to == to && each.is_bulk == bulk; });
    if (buffer == buffers_.end()) buffer = buffers_.insert(buffer, EncodedMessages{to, bulk});
    for (const ByteView piece : message.pieces())
      buffer->bytes.insert(buffer->bytes.end(), piece.data(), piece.data() + piece.size());
    buffer->parts.push_back({group, message.size()});
  }

  void unpack() {
    for (const EncodedMessages& buffer : buffers_)
      links_.send(buffer);
    links_.flush();
  }

 private:
  HostLinks& links_;
  std::vector<EncodedMessages> buffers_;
};

}  // namespace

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

void LoopLinks::tell_to_sleep(NodeId host, const HostHeartbeat::Sleeper& group) {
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

// Returns false for a large message.
template <class AnyMessage, class... Rest>
bool LoopLinks::send_encoded(const AnyMessage& message, const Rest&... rest) {
  if (weight_of(message) > max_encoded_on_loop || !wire::encode(message, rest..., scratch_)) return false;
  to_host_.bundle<OutgoingMessages>(links_).add(message.to, is_bulk(message), message.group, scratch_);
  scratch_.clear();
  return true;
}

void LoopLinks::send_as_task(PeerMessage message) {
  to_host_.send([&links = links_, message = std::move(message)]() mutable {
    links.send(std::move(message));
    links.flush();
  });
}

void LoopLinks::send(PeerMessage message) {
  if (to_host_.is_direct()) return links_.send(std::move(message));
  if (!send_encoded(message)) send_as_task(std::move(message));
}

void LoopLinks::send(Message&& message, const Sender& sender) {
  if (to_host_.is_direct()) return links_.send(std::move(message), sender);
  if (!send_encoded(message, sender)) send_as_task(with_sender(std::move(message), sender));
}

// Messages that cross the bridge are flushed when they arrive.
void LoopLinks::flush() {
  if (to_host_.is_direct()) links_.flush();
}

}  // namespace keel::multi
