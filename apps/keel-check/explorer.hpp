#pragma once

#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "digest.hpp"
#include "driver.hpp"
#include "store.hpp"

namespace keel::check {

struct Progress {
  std::size_t states = 0;   // distinct states found
  std::size_t waiting = 0;  // of these, not yet expanded
  std::uint64_t steps = 0;  // transitions between states
  unsigned depth = 0;       // steps from the initial state
  double seconds = 0;
};

enum class Ending : std::uint8_t { finished, violated, memory_full, out_of_time };

// One step of a scenario, with what is needed to print it and to replay it in a test.
struct Taken {
  Kind kind{};
  NodeId node{};  // the node that takes the step
  unsigned operand = 0;
  LogPosition snapshot = {};       // the last entry in the snapshot installed in this step
  std::optional<Message> message;  // delivered or lost in this step
  bool alone = true;               // no other message in flight has the same short form
  bool repeated = false;           // a copy of the message stays in flight
  std::vector<Message> left;       // messages sent in this step
  unsigned fetches = 0;
  std::optional<RaftStatus> after;  // empty if the step broke a rule
};

struct Outcome {
  Ending ending = Ending::finished;
  Progress progress;
  std::size_t capacity = 0;     // visited states that fit into memory
  std::size_t node_states = 0;  // distinct states of single nodes
  std::size_t messages = 0;     // distinct messages
  std::uint64_t audited = 0;    // inputs tried on pairs of unequal nodes that have the same identity
  std::uint64_t too_many = 0;   // steps skipped because they exceed the limit of messages in flight
  std::uint64_t too_late = 0;   // steps skipped because they exceed the last term
  std::string full;             // memory_full: which part of the memory
  std::string violation;        // violated: the broken rule, as a sentence
  std::vector<Taken> scenario;  // violated: the shortest path to the violation

  // Upper bound of the probability that a state was skipped because its hash equals that of another state.
  [[nodiscard]] double miss() const;
};

// Breadth-first search through everything that can happen to a few nodes within bounds.
//
// What a node does depends only on its own state and the input. Each such step is therefore executed once, with the
// production Raft, and memoized. A state of the whole cluster is then a few numbers: the ids of the node states, of the
// messages in flight and of the ledger of committed entries, the leader of each term, and the budgets used.
//
// A snapshot is not a message in flight: it exists from the moment it is taken, so late, lost and repeated transfers
// need no state of their own.
class Explorer {
 public:
  explicit Explorer(const Bounds& bounds);
  Explorer(const Explorer&) = delete;
  Explorer& operator=(const Explorer&) = delete;

  // Call this only once. `report` is called about once per second.
  [[nodiscard]] Outcome run(const std::function<void(const Progress&)>& report = {});

 private:
  static constexpr std::uint32_t none = FlatMap::none;

  struct World {
    std::uint32_t number = 0;
    std::uint32_t ledger = 0;
    std::uint32_t leaders = 0;  // four bits per term: the id of its leader, 0 if none
    std::uint64_t used = 0;     // four bits per budget
    std::uint32_t floors = 0;   // eight bits per pending read: the highest commit index when it was requested
    std::uint32_t under_way = 0;
    std::array<std::uint32_t, most_nodes> nodes{};
    std::array<std::uint32_t, most_inflight> messages{};  // ascending
  };
  struct Found {
    World world;
    std::uint64_t hash = 0;
    std::uint16_t action = 0;
    std::uint8_t changed = 0;  // the node that took the step
  };

  // Identifies an entry's term and content.
  struct Content {
    Term term;
    std::uint64_t digest = 0;
    bool operator==(const Content&) const = default;
  };
  // A log as far as it is compared with others.
  struct Contents {
    LogPosition base;
    std::vector<Content> entries;  // after the base
    [[nodiscard]] std::size_t end() const { return base.index.value() + entries.size(); }
    // Whether the entry at `index` is this one, or in the snapshot before the log.
    [[nodiscard]] bool has(std::size_t index, const Content& entry) const;
  };
  struct Committed {
    Content entry;
    Term seen;  // not below the term in which it was committed; leaders of later terms must have the entry
    std::optional<unsigned> snapshot = {};  // the number of the one that ends with this entry, if there is one
    bool operator==(const Committed&) const = default;
  };
  using Ledger = std::vector<Committed>;  // by index, from 1

  // A step that a node can take in this state without receiving a message.
  struct Offer {
    Kind kind;
    std::optional<Budget> budget;
    unsigned operand = 0;
  };
  struct Node {
    Replica replica;
    std::vector<Offer> offers;
    Contents log;            // all entries written, durable or not
    Contents disk;           // durable entries
    std::uint32_t view = 0;  // the same number for nodes with equal log, role, term and commit index
  };
  // The memoized result of one input to one node state.
  struct Step {
    std::uint32_t node = none;    // the resulting state; none: a rule is broken, or the step exceeds the last term
    std::uint32_t left = 0;       // first message sent, in left_
    std::uint32_t broken = none;  // the broken rule, in sentences_
    std::uint16_t count = 0;      // number of messages sent
    std::uint8_t fetches = 0;
    std::uint8_t answered = 0;  // number of reads answered, in reads_ from `reads` on
    std::uint32_t reads = 0;
    bool elected = false;
    bool committed = false;
  };

  // An action (see explorer.cpp) decoded in the context of a state.
  struct Choice {
    Kind kind{};
    unsigned node = 0;               // index from 0
    std::uint32_t input = none;      // input for `step`; none: the step changes no node
    std::size_t message = no_place;  // position in World::messages; removed from there unless `repeated`
    bool repeated = false;
    std::optional<Budget> budget;
  };
  static constexpr std::size_t no_place = ~std::size_t{0};

  // explorer.cpp
  [[nodiscard]] World begin();
  void explore(const std::function<void(const Progress&)>& report);
  void expand(const World& from);
  void expand_snapshots(const World& from);
  void consider(const World& from, std::uint16_t action);
  [[nodiscard]] bool change(World& world, const Choice& choice, const Step& step);
  void take(const World& from, Found& found);
  void look_at_clock(const std::function<void(const Progress&)>& report);
  void end(Ending ending, std::string full = {});
  [[nodiscard]] Choice choice_of(const World& from, std::uint16_t action) const;
  [[nodiscard]] Progress progress() const;
  [[nodiscard]] std::size_t memory_of_the_rest() const;
  void push(const World& world);
  [[nodiscard]] World unpack(std::span<const std::uint32_t> words) const;
  [[nodiscard]] std::uint64_t hash_of(const World& world) const;

  // steps.cpp: steps of single nodes.
  const Step& step(std::uint32_t node, std::uint32_t input);
  Step perform(std::uint32_t node, const Input& input);
  std::uint32_t intern(Replica&& replica);
  std::uint32_t intern(const Message& message);
  std::uint32_t intern(const Ledger& ledger);
  // Checks that two nodes with the same identity also behave the same: every possible input must lead both to states
  // with the same identity, and make them send the same messages. Throws InvariantBroken otherwise.
  void audit(const Node& known, const Replica& other);
  void audit(const Node& known, const Replica& other, const Input& input);
  [[nodiscard]] Input input_of(std::uint32_t input) const;
  [[nodiscard]] std::vector<Offer> offers_in(const Replica& replica) const;

  // rules.cpp: rules that involve all nodes and the history of the run. Each returns the first broken rule as a
  // sentence.
  using Broken = std::optional<std::string>;
  [[nodiscard]] Broken note(World& world, const Choice& choice, const Step& step);
  [[nodiscard]] Broken note_leader(World& world, unsigned node);
  [[nodiscard]] Broken note_commit(World& world, unsigned node);
  [[nodiscard]] static bool holds(const Node& node, std::size_t index, const Content& entry);
  [[nodiscard]] Broken note_snapshot(World& world, unsigned node);
  [[nodiscard]] Broken note_reads(World& world, const Choice& choice, const Step& step);
  [[nodiscard]] Broken judge_pairs(const World& world, unsigned node);
  [[nodiscard]] static Broken judge_pair(const Node& a, const Node& b);
  void violate(const World& from, std::uint16_t action, const std::string& sentence);

  [[nodiscard]] std::vector<Taken> path();

  Bounds bounds_;
  Driver driver_;
  Visited visited_;
  Queue waiting_;
  std::vector<Found> found_;
  std::optional<std::pair<std::uint32_t, std::uint16_t>> broken_at_;  // the state before the violation, and the action
  Outcome outcome_;
  bool ended_ = false;
  unsigned depth_ = 0;
  std::uint64_t taken_ = 0;
  std::chrono::steady_clock::time_point started_;
  std::chrono::steady_clock::time_point last_report_;

  std::deque<Node> nodes_;
  std::unordered_map<std::uint64_t, std::uint32_t> node_numbers_;
  std::unordered_map<std::uint64_t, std::uint32_t> view_numbers_;
  std::deque<Message> messages_;
  std::unordered_map<std::uint64_t, std::uint32_t> message_numbers_;
  std::vector<Ledger> ledgers_;
  std::unordered_map<std::uint64_t, std::uint32_t> ledger_numbers_;
  FlatMap step_numbers_;
  std::vector<Step> steps_;
  std::vector<std::uint32_t> left_;
  std::vector<ReadReady> reads_;
  std::vector<std::string> sentences_;
  FlatMap pairs_;  // pairs of views already checked against each other
  std::size_t node_bytes_ = 0;
};

}  // namespace keel::check
