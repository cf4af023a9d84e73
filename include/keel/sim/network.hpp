#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <string_view>
#include <vector>

#include "keel/port/transport.hpp"
#include "keel/sim/messages.hpp"
#include "keel/sim/random.hpp"
#include "keel/sim/timeline.hpp"

namespace keel::sim {

// The distribution of latencies between a link's minimum and maximum.
enum class Spread : std::uint8_t {
  uniform,
  exponential,  // half within the first eighth of the range, one in 250 above the maximum
  heavy_tail,   // half within an eighth, one in 11 above the maximum, one in 150 beyond 10 ranges (Lomax, index 1.2)
};

// The connection from one node to another. With `reorder` 0 messages arrive in the order in which they were sent, as
// over TCP.
struct Link {
  Duration min_latency = std::chrono::microseconds(500);
  Duration max_latency = std::chrono::microseconds(500);
  Spread spread = Spread::uniform;
  // Probabilities for each message:
  double loss = 0;
  double duplicate = 0;  // it arrives a second time, later
  double reorder = 0;    // it may overtake or be overtaken
  double spike = 0;      // it takes up to `spike_latency` longer
  Duration spike_latency{};
  std::uint64_t bytes_per_second = 0;  // 0: no limit. A message that would queue for over a second is lost
  double unreachable_hint = 0;         // probability that a loss is reported to the sender (`on_unreachable`)
};

// Why a message was lost.
enum class Loss : std::uint8_t {
  chance,    // Link::loss
  cut,       // a partition
  script,    // a `drop` rule
  down,      // the receiver's process is not running
  overflow,  // too many messages in transit
  refused,   // the receiver could not decode it: a bug in the codec
};
[[nodiscard]] std::string_view to_string(Loss loss);

// Messages are numbered in the order of sending. A duplicate has the number of the original.
using MessageId = std::uint64_t;

// Observes every message and every partition. Called in the middle of a step: must not change anything.
class NetworkWatcher {
 public:
  virtual ~NetworkWatcher() = default;
  virtual void on_sent(const PeerMessage& message, MessageId id) = 0;
  virtual void on_delivered(const PeerMessage& message, MessageId id) = 0;
  virtual void on_lost(const PeerMessage& message, MessageId id, Loss why) = 0;
  virtual void on_held(const PeerMessage& message, MessageId id) = 0;
  // Called when the connection from `from` to `to` is cut or restored.
  virtual void on_cut(NodeId from, NodeId to, bool cut) = 0;
};

// What happened to the messages so far.
struct NetworkCounters {
  std::uint64_t sent = 0;
  std::uint64_t delivered = 0;
  std::uint64_t duplicated = 0;
  std::uint64_t reordered = 0;  // arrived before one that was sent earlier on the same link
  std::uint64_t delayed = 0;    // by a spike or a rule
  std::uint64_t queued = 0;     // waited for bandwidth
  std::uint64_t lost[6] = {};   // by Loss
  [[nodiscard]] std::uint64_t lost_by(Loss why) const { return lost[static_cast<std::size_t>(why)]; }
};

// Identifies a rule of a script, to remove it.
using RuleId = std::uint64_t;

// The network between the nodes of a World, with a Transport for each node. Every message is encoded and decoded, so
// sender and receiver share no memory, as over TCP.
//
// If a script's rules match a message, the newest of them decides what happens to it. All other messages are subject to
// the link's probabilities.
class Network {
 public:
  // Node ids are 1..nodes. Without `encode` messages are passed on as objects, as the in-process transport does.
  Network(Timeline& timeline, std::size_t nodes, Random random, ClusterId cluster, bool encode);
  ~Network();

  [[nodiscard]] Transport& transport(NodeArg node);
  void watch(NetworkWatcher& watcher) { watcher_ = &watcher; }
  // A node's process starts or dies. Deliveries to it are events of `owner`.
  void up(NodeArg node, Owner owner);
  void down(NodeArg node);
  // Messages to a paused process are delivered when it resumes, and lost if it dies first.
  void pause(NodeArg node);
  void resume(NodeArg node);
  // Tells `node` that the process of `peer` has ended (TransportReceiver::on_stopped), whether that is true or not.
  void report_stopped(NodeArg node, NodeArg peer);
  // Messages arrive only at multiples of `grain`. 0: at any time.
  void set_grain(Duration grain) { grain_ = grain; }

  // Links.
  void set_links(const Link& link);
  void set_link(NodeArg from, NodeArg to, const Link& link);
  [[nodiscard]] const Link& link(NodeArg from, NodeArg to) const;

  // Partitions. Messages in transit over a cut connection are lost too.
  void cut(NodeArg from, NodeArg to);  // one way
  void cut_between(NodeArg a, NodeArg b);
  void isolate(NodeArg node);
  // Only nodes of the same group can reach each other.
  void split(std::initializer_list<std::initializer_list<NodeArg>> groups);
  void restore(NodeArg from, NodeArg to);
  void heal();  // restores all connections; links keep their settings
  [[nodiscard]] bool is_cut(NodeArg from, NodeArg to) const;
  // The number of the simulation step of the last `heal`; 0: none yet.
  [[nodiscard]] std::uint64_t last_heal() const { return last_heal_; }

  // Rules for matching messages, in force until they are removed.
  RuleId hold(Messages which);  // kept back until `deliver_one` or `release`
  RuleId drop(Messages which);
  RuleId delay(Messages which, Duration by);
  RuleId duplicate(Messages which, unsigned copies = 1);
  RuleId reorder(Messages which);  // every second one overtakes the one before it
  RuleId alter(Messages which, std::function<void(PeerMessage&)> change);
  RuleId pass(Messages which);     // exempt from older rules
  RuleId deliver(Messages which);  // arrives at once, unless the connection is cut
  // Exempts the first `count` and holds the rest.
  RuleId deliver_and_hold(const Messages& which, std::uint64_t count = 1) { return hold(which.after(count)); }
  void remove(RuleId rule);
  void clear_rules();

  // Held messages, oldest first.
  [[nodiscard]] std::vector<const PeerMessage*> held() const;
  // Held messages and those in transit, in the order of sending.
  [[nodiscard]] std::vector<const PeerMessage*> in_flight() const;
  [[nodiscard]] std::size_t count_held(Messages which) const;
  // Held or in transit.
  [[nodiscard]] std::size_t count_in_flight(Messages which) const;
  // Delivers the oldest matching message, held or in transit, now. False if there is none.
  bool deliver_one(Messages which);
  // Drops the oldest matching message, held or in transit. False if there is none.
  bool drop_one(Messages which);
  // Sends all matching held messages on.
  void release(Messages which);

  [[nodiscard]] const NetworkCounters& counters() const { return counters_; }

 private:
  enum class Action : std::uint8_t { hold, drop, delay, duplicate, reorder, alter, pass, deliver };
  struct Rule {
    RuleId id;
    Messages which;
    Action action;
    Duration by{};
    unsigned copies = 0;
    std::function<void(PeerMessage&)> change = {};
    std::uint64_t waiting = 0;  // reorder: the message that the next one will overtake
  };
  struct Way {  // from one node to another
    void become(const Link& other);
    Link link;
    bool cut = false;
    SimTime last_arrival{};
    SimTime busy_until{};
    std::uint64_t last_delivered = 0;
    std::size_t in_flight = 0;
  };
  struct Flight {
    PeerMessage message;
    MessageId id = 0;
    std::uint64_t number = 0;  // in the order of sending, duplicates included; 0: the slot is free
    TimerId event{};           // 0: held
  };
  class Port;

  [[nodiscard]] static std::size_t at(NodeArg node) { return static_cast<std::size_t>(node.id.value()) - 1; }
  Way& way(NodeId from, NodeId to) { return ways_[at(from) * ports_.size() + at(to)]; }
  [[nodiscard]] const Way& way(NodeId from, NodeId to) const { return ways_[at(from) * ports_.size() + at(to)]; }
  RuleId add(Messages which, Action action, Duration by = {}, unsigned copies = 0);
  void send(PeerMessage message);
  Rule* rule_for(const PeerMessage& message);
  void set_cut(NodeArg from, NodeArg to, bool cut);
  void obey(Rule& rule, PeerMessage message, MessageId id);
  void dispatch(PeerMessage message, MessageId id, Duration extra = {});
  std::uint32_t take_off(PeerMessage message, MessageId id);
  SimTime arrival_of(Way& way, const PeerMessage& message, Duration extra);
  SimTime end_of_way(Way& way, const PeerMessage& message, Duration extra);
  Duration latency_of(const Link& link);
  void schedule(std::uint32_t flight, SimTime when);
  Flight land(std::uint32_t flight);
  void arrive(std::uint32_t flight);
  void hand_over(PeerMessage message, MessageId id);
  void lose(const PeerMessage& message, MessageId id, Loss why);
  [[nodiscard]] std::vector<std::uint32_t> flights_in_order(Messages& which, bool only_held) const;
  Result<PeerMessage> recode(const PeerMessage& message) const;

  Timeline& timeline_;
  Random random_;
  ClusterId cluster_;
  bool encode_;
  Duration grain_{};
  NetworkWatcher* watcher_ = nullptr;
  std::vector<std::unique_ptr<Port>> ports_;
  std::vector<Way> ways_;
  std::vector<Rule> rules_;
  RuleId last_rule_ = 0;
  std::vector<Flight> flights_;
  std::vector<std::uint32_t> free_flights_;
  std::uint64_t sent_ = 0;
  std::uint64_t last_heal_ = 0;
  NetworkCounters counters_;
};

}  // namespace keel::sim
