#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "hosts/formats/records.hpp"
#include "hosts/links/host_clock.hpp"
#include "hosts/links/host_report.hpp"
#include "hosts/links/removal_note.hpp"
#include "hosts/links/slow_link_watch.hpp"
#include "keel/base/time.hpp"
#include "keel/wire/peer_message.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"

namespace keel::multi {

// The approximate size of a message in bytes, on the wire and in memory.
[[nodiscard]] std::size_t weight_of(const PeerMessage& message);
[[nodiscard]] std::size_t weight_of(const Message& message);

// The messages that a loop has encoded for one connection.
struct EncodedMessages {
  struct Part {
    GroupId group;
    std::size_t size = 0;
  };

  NodeId to;
  bool is_bulk = false;
  std::vector<std::byte> bytes = {};
  std::vector<Part> parts = {};  // one for each message
};

// The messages that wait for one connection, in a queue for each group. The groups take turns by bytes (deficit round
// robin), so a message waits for one turn of each other group, however much those have to send.
class FairQueue {
 public:
  static constexpr std::size_t bytes_per_turn = 16u << 10;

  // A message, or its encoding.
  using Item = std::variant<PeerMessage, std::vector<std::byte>>;

  void push(GroupId group, Item message);
  // `pop` and `drop_largest` require that the queue is not empty.
  [[nodiscard]] Item pop();
  // Drops the messages of the group that has the most bytes, and returns that group.
  GroupId drop_largest();

  [[nodiscard]] bool empty() const { return turns_.empty(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  struct Queue {
    std::deque<Item> messages;
    std::size_t bytes = 0;
    std::size_t credit = bytes_per_turn;
  };

  std::map<GroupId, Queue> queues_;  // none is empty
  std::deque<GroupId> turns_;
  std::size_t bytes_ = 0;
};

// Decides when a host that has failed may get leaderships again: after a time of good health, which grows with each
// relapse. With an election timeout of 1 s that time is 1 s, 4 s, 16 s and then 64 s. A host that has stayed well for
// 128 s begins again at 1 s.
class Probation {
 public:
  // Call when the host has been silent for an election timeout, or has restarted.
  void fail(Instant now) {
    const bool was_long_well = now >= unwell_at_ + 2 * longest * timeout_;
    timeouts_ = was_long_well ? 1 : std::clamp(4 * timeouts_, 1, longest);
    unwell_at_ = now;
  }
  // Call when the host's heartbeat has arrived, `silence` after its previous heartbeat. A host whose heartbeats come
  // late is too busy to lead.
  void hear(Instant now, Duration silence) {
    if (silence > timeout_ / 2 && timeouts_ > 0 && !is_over(now - silence)) unwell_at_ = now;
  }
  [[nodiscard]] bool is_over(Instant now) const { return now >= unwell_at_ + timeouts_ * timeout_; }
  void set_election_timeout(Duration timeout) { timeout_ = timeout; }

 private:
  static constexpr int longest = 64;

  Duration timeout_{};
  Instant unwell_at_{};
  int timeouts_ = 0;
};

// What is wrong with a host that still sends heartbeats. It travels in the three highest bits of HostHeartbeat::lapses,
// so that older versions take each change for a lapse.
struct HostTroubles {
  bool is_stalled = false;     // its disk or one of its threads hangs
  bool has_given_up = false;   // see Rebuilder::has_given_up
  bool has_last_copy = false;  // see Rebuilder::has_last_copy

  [[nodiscard]] static HostTroubles in(const HostHeartbeat& heartbeat) {
    return {(heartbeat.lapses >> 63) != 0, (heartbeat.lapses >> 62) % 2 != 0, (heartbeat.lapses >> 61) % 2 != 0};
  }
  [[nodiscard]] std::uint64_t bits() const {
    return (std::uint64_t{is_stalled} << 63) | (std::uint64_t{has_given_up} << 62) |
           (std::uint64_t{has_last_copy} << 61);
  }
};

// What a host knows of another one, from its heartbeats.
struct PeerHost {
  HostHeartbeat last = {};  // the peer's last heartbeat, without `sleep` and `wake`
  // The peer's SpaceLedger::reported_bytes.
  std::uint64_t free_bytes = ~std::uint64_t{0};
  Instant heard_at{};
  bool is_up = false;
  int rank = 0;             // the peer's priority minus this host's
  HostHeartbeat next = {};  // `sleep`, `wake` and `lapses` for the next heartbeat to the peer
  Probation probation = {};
  Duration stalled_for{};
  // The times of recent leadership transfers to the peer, which its heartbeats may not count yet.
  std::deque<Instant> handed_at = {};
};

// Carries the messages of all groups of a host over the connections of its catalogue, and the heartbeats between the
// hosts. Those stand in for Raft's heartbeats in all sleeping groups. Lives on the host's executor.
class HostLinks final : public GroupsReceiver {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_group_message(PeerMessage&& message) = 0;
    virtual void on_undecoded_message(const UndecodedMessage& message) = 0;
    virtual void on_notes(NodeId host, const HostHeartbeat& heartbeat) = 0;
    virtual void on_lost_messages(NodeId host) = 0;
    virtual void on_dropped_queue(NodeId host, GroupId group) = 0;
    // The host has fallen silent, or has restarted.
    virtual void on_host_gone(NodeId host) = 0;
    virtual void on_host_back(NodeId host) = 0;
    virtual void on_lapse(NodeId host) = 0;
  };

  // `max_queued_bytes`: for all hosts together.
  HostLinks(Executor& executor, Listener& listener, std::size_t max_queued_bytes)
      : executor_(executor), listener_(listener), max_queued_bytes_(max_queued_bytes) {}

  // Nothing is delivered before `start`. `cluster` and `directory` are those of the catalogue, and `run` is a new
  // random number.
  void start(TcpHub& connections, NodeId self, ClusterId cluster, Incarnation directory, std::uint64_t run);
  void stop() { connections_ = nullptr; }

  // While this host is cut off, no message of a group and no heartbeat is sent or delivered.
  void set_cut_off(bool is_cut_off);
  [[nodiscard]] bool is_cut_off() const { return is_cut_off_; }

  // A host that has heard no peer for several election timeouts is absent, whether it hung or its network did. Its groups
  // then get no messages until `end_absence`: see RemovalWatch. Returns when an absent host has heard a peer again.
  [[nodiscard]] std::optional<Instant> returned_at() const { return returned_at_; }
  void end_absence();

  // For this host's next heartbeats.
  void set_troubles(HostTroubles troubles) { troubles_ = troubles; }
  [[nodiscard]] HostTroubles troubles_of(NodeId host) const;
  // Whether the host is up, and not stalled.
  [[nodiscard]] bool works(NodeId host) const { return is_up(host) && !troubles_of(host).is_stalled; }

  // Call once per heartbeat interval. `hosts` are all hosts of the cluster.
  void tick(std::span<const Member> hosts, Duration timeout);
  // Sends a heartbeat to every host. The run, the lapses and the notes of `own` are ignored.
  void heartbeat(const HostHeartbeat& own, std::uint64_t free_bytes);
  // Sends a report to every host that is up and sends reports itself. It travels with the next heartbeat.
  void report(const HostReport& own);
  void when_reported(std::function<void(NodeId, HostReport)> take) { take_report_ = std::move(take); }
  // Only for a host that sends reports, or has sent such a note.
  void send_removal_note(NodeId host, const RemovalNote& note);
  void when_removal_noted(std::function<void(NodeId, RemovalNote)> take) { take_removal_note_ = std::move(take); }
  void tell_to_sleep(NodeId host, const HostHeartbeat::Sleeper& group) { peers_[host].next.sleep.push_back(group); }
  void tell_to_wake(NodeId host, GroupId group) { peers_[host].next.wake.push_back(group); }
  // Makes the other hosts wake the sleeping groups that this host leads. Call when a group that this host may have led
  // has stopped.
  void lapse();

  [[nodiscard]] NodeId self() const { return self_; }
  [[nodiscard]] std::uint64_t run() const { return run_; }
  [[nodiscard]] HostClock& clock() { return clock_; }
  [[nodiscard]] bool is_up(NodeId host) const;
  // Right after this host's start, silence proves nothing.
  [[nodiscard]] bool may_be_up(NodeId host) const { return is_up(host) || !has_listened_; }
  [[nodiscard]] const std::map<NodeId, PeerHost>& peers() const { return peers_; }
  // Records that a leadership transfer to `host` has begun.
  void count_transfer(NodeId host) { peers_[host].handed_at.push_back(executor_.now()); }
  [[nodiscard]] bool is_on_probation(const PeerHost& peer) const { return !peer.probation.is_over(executor_.now()); }
  [[nodiscard]] const SlowLinkWatch& slow_links() const { return slow_links_; }

  void send(PeerMessage&& message);
  void send(Message&& message, const Sender& sender);
  void send(const EncodedMessages& messages);
  // Sends the queued messages, after the turns of all groups that are ready now.
  void flush();
  // The number of messages sent to other hosts since the start, including heartbeats.
  [[nodiscard]] std::uint64_t sent_messages() const { return sent_messages_; }
  [[nodiscard]] std::uint64_t dropped_queues() const { return dropped_queues_; }

  void receive(PeerMessage&& message) override;
  [[nodiscard]] bool take_undecoded(const UndecodedMessage& message) override;
  void report_malformed(InboundId connection, const Error& error);
  void on_unreachable(NodeId peer) override;
  void on_stopped(NodeId peer) override;

 private:
  void take_heartbeat(NodeId host, HostHeartbeat heartbeat);
  void notice_absence();
  void watch_speed(Duration timeout);
  void lapse_both_ways();
  [[nodiscard]] bool is_window_full(NodeId host) const;
  void enqueue(PeerMessage message);
  void enqueue(NodeId to, GroupId from, FairQueue::Item message);
  void fill_windows();

  Executor& executor_;
  Listener& listener_;
  const std::size_t max_queued_bytes_;
  TcpHub* connections_ = nullptr;
  NodeId self_;
  // Identifies this host in its heartbeats. Two followers of the catalogue exchange nothing else that names their
  // directories.
  Sender sender_;
  std::uint64_t run_ = 0;
  HostClock clock_{executor_};
  SlowLinkWatch slow_links_;
  Instant speed_watched_at_{};
  std::map<NodeId, PeerHost> peers_;
  std::map<NodeId, FairQueue> queues_;  // none is empty
  std::uint64_t sent_messages_ = 0;
  std::uint64_t dropped_queues_ = 0;
  Instant ticked_at_{};
  Instant started_at_{};
  Instant heard_any_at_{};
  Duration least_absence_ = Duration::max();
  std::optional<Instant> returned_at_;
  bool is_absent_ = false;
  bool has_listened_ = false;  // for long enough to hear each host that runs
  HostTroubles troubles_;
  std::function<void(NodeId, HostReport)> take_report_;
  std::function<void(NodeId, RemovalNote)> take_removal_note_;
  bool is_cut_off_ = false;
  bool is_flush_posted_ = false;
};

}  // namespace keel::multi
