#pragma once

#include <map>

#include "keel/port/executor.hpp"
#include "keel/port/transport.hpp"
#include "multi/records.hpp"

namespace keel::multi {

// What a host knows of another one, from its beats.
struct PeerHost {
  Beat last = {};  // without its notes
  Instant heard_at{};
  bool is_up = false;
  Beat next = {};  // the notes for it, and the lapses so far
};

// The transport of all groups of a host, over the connections of its catalogue, and the beats between the hosts. The beats stand in
// for the heartbeats of all sleeping groups.
class HostLinks final : public Transport, public TransportReceiver {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_group_message(PeerMessage message) = 0;
    virtual void on_notes(NodeId host, const Beat& beat) = 0;
    virtual void on_lost_messages(NodeId host) = 0;
    // It is silent, or has restarted.
    virtual void on_host_gone(NodeId host) = 0;
    virtual void on_host_back(NodeId host) = 0;
    virtual void on_lapse(NodeId host) = 0;
  };

  HostLinks(Executor& executor, Listener& listener) : executor_(executor), listener_(listener) {}

  // Until then, nothing is delivered. `run` is a new random number.
  void start(Transport& connections, NodeId self, std::uint64_t run);
  void stop() { connections_ = nullptr; }

  // With each heartbeat interval. `hosts`: all that there are.
  void tick(std::span<const Member> hosts, Duration timeout);
  // Sends a beat to every host. The run, the lapses and the notes of `own` are ignored.
  void beat(const Beat& own);
  void tell_to_sleep(NodeId host, const Beat::Sleeper& group) { peers_[host].next.sleep.push_back(group); }
  void tell_to_wake(NodeId host, GroupId group) { peers_[host].next.wake.push_back(group); }
  // A group that this host may have led has stopped.
  void lapse();

  [[nodiscard]] NodeId self() const { return self_; }
  [[nodiscard]] bool is_up(NodeId host) const;
  [[nodiscard]] const std::map<NodeId, PeerHost>& peers() const { return peers_; }
  // A leadership is on its way there, which its next beat will count.
  void count_transfer(NodeId host) { ++peers_[host].last.leads; }

  // Passes that hint on to one group.
  void report_unreachable(GroupId group, NodeId host) const { receivers_.at(group)->on_unreachable(host); }

  // The listener delivers the messages, and the catalogue names the peers.
  void attach(GroupId group, TransportReceiver& receiver) override { receivers_[group] = &receiver; }
  void detach(GroupId group) override { receivers_.erase(group); }
  void members(GroupId /*group*/, std::span<const Member> /*members*/) override {}
  void send(PeerMessage message) override;
  // After the turns of all groups that are ready now.
  void flush() override;

  void on_message(PeerMessage message) override;
  void on_unreachable(NodeId peer) override;
  void on_stopped(NodeId peer) override;

 private:
  void take_beat(NodeId host, Beat beat);

  Executor& executor_;
  Listener& listener_;
  Transport* connections_ = nullptr;
  NodeId self_;
  std::uint64_t run_ = 0;
  std::map<NodeId, PeerHost> peers_;
  std::map<GroupId, TransportReceiver*> receivers_;
  Instant ticked_at_{};
  bool is_flush_posted_ = false;
};

}  // namespace keel::multi
