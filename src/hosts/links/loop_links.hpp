#pragma once

#include <map>

#include "hosts/links/host_links.hpp"
#include "hosts/replicas/channel.hpp"
#include "keel/port/transport.hpp"
#include "keel/wire/codec.hpp"
#include "node/state/shared_parts.hpp"

namespace keel::multi {

// What the groups of one loop know of another host.
struct PeerState {
  bool is_up = false;
  bool is_draining = false;
  std::uint64_t leads = 0;
  int rank = 0;                // the peer's priority in the catalogue minus this host's
  std::uint64_t arriving = 0;  // leadership transfers from this host that `leads` may not count yet
  bool is_on_probation = false;
  Capacity capacity = Capacity::all;
  std::uint64_t free_bytes = ~std::uint64_t{0};  // as in PeerHost
  bool is_heard_slowly = false;                  // see SlowLinkWatch
};
using PeerStates = std::map<NodeId, PeerState>;

// The transport of the groups of one loop, and their proxy for HostLinks. Lives on that loop.
class LoopLinks final : public Transport, public SharedTransport {
 public:
  LoopLinks(NodeId self, Channel& to_host, HostLinks& links) : self_(self), to_host_(to_host), links_(links) {}

  [[nodiscard]] NodeId self() const { return self_; }
  [[nodiscard]] const PeerStates& peers() const { return peers_; }
  [[nodiscard]] const SharedClock& clock() const { return links_.clock().agreed(); }
  [[nodiscard]] bool is_up(NodeId host) const;
  void set_peers(PeerStates peers);
  void set_capacity(NodeId host, Capacity capacity);
  // After a peer has regained space, the result may stay true until the next `set_peers`.
  [[nodiscard]] bool has_full_peer() const { return has_full_peer_; }
  void set_up(NodeId host, bool is_up) { peers_[host].is_up = is_up; }

  // These calls are forwarded to the functions of the same names in HostLinks.
  void tell_to_sleep(NodeId host, const HostHeartbeat::Sleeper& group);
  void tell_to_wake(NodeId host, GroupId group);
  void lapse();
  void count_transfer(NodeId host);

  // Tells the group's node, if it runs, that messages to `host` may have been lost.
  void report_unreachable(GroupId group, NodeId host) const;

  // The loop delivers the messages, and the catalogue names the peers.
  void attach(GroupId group, TransportReceiver& receiver) override { receivers_[group] = &receiver; }
  void detach(GroupId group) override { receivers_.erase(group); }
  void members(GroupId /*group*/, std::span<const Member> /*members*/) override {}
  void send(PeerMessage message) override;
  void send(Message&& message, const Sender& sender) override;
  void flush() override;

 private:
  template <class AnyMessage, class... Rest>
  [[nodiscard, gnu::noinline]] bool send_encoded(const AnyMessage& message, const Rest&... rest);
  void send_as_task(PeerMessage message);

  const NodeId self_;
  Channel& to_host_;
  HostLinks& links_;  // only for tasks in the channel, and for `clock`
  PeerStates peers_;
  bool has_full_peer_ = false;
  std::map<GroupId, TransportReceiver*> receivers_;
  wire::Encoded scratch_;  // empty between calls
};

}  // namespace keel::multi
