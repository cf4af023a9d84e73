#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "keel/base/ids.hpp"
#include "keel/raft/raft.hpp"
#include "keel/sim/messages.hpp"

namespace keel::sim {

class World;

// A condition on a World that a script waits for, with a description for error messages. Combine with && || !.
class Condition {
 public:
  using Test = std::function<bool(const World&)>;
  Condition(std::string text, Test test) : text_(std::move(text)), test_(std::move(test)) {}

  [[nodiscard]] bool holds(const World& world) const { return test_(world); }
  [[nodiscard]] const std::string& text() const { return text_; }
  // The description of those parts that do not hold.
  [[nodiscard]] std::string missing(const World& world) const { return missing_ ? missing_(world) : text_; }

  friend Condition operator&&(const Condition& a, const Condition& b);
  friend Condition operator||(const Condition& a, const Condition& b);
  friend Condition operator!(const Condition& a);

 private:
  using Explain = std::function<std::string(const World&)>;
  Condition(std::string text, Test test, Explain missing)
      : text_(std::move(text)), test_(std::move(test)), missing_(std::move(missing)) {}

  std::string text_;
  Test test_;
  Explain missing_;
};

// Conditions on one node: `world.run_until(node(2).has_entry(command.index()))`. While a node is down only `is_down`
// holds.
struct NodeRef {
  NodeId id;
  operator NodeArg() const { return NodeArg(id); }  // NOLINT(google-explicit-constructor)

  [[nodiscard]] Condition is_leader() const;  // it considers itself the leader
  [[nodiscard]] Condition is_ready() const;   // leader, and has applied its term-start entry
  [[nodiscard]] Condition is_candidate() const;
  [[nodiscard]] Condition is_follower() const;
  [[nodiscard]] Condition follows(NodeArg leader) const;
  [[nodiscard]] Condition knows_no_leader() const;
  [[nodiscard]] Condition in_term(Term at_least) const;
  [[nodiscard]] Condition has_entry(Index index) const;  // durable on this node
  [[nodiscard]] Condition committed(Index index) const;
  [[nodiscard]] Condition applied(Index index) const;
  // Any other condition: node(2).where("has seen ten terms", [](const Raft& raft) { return …; }).
  [[nodiscard]] Condition where(std::string_view text, const std::function<bool(const Raft&)>& test) const;
  [[nodiscard]] Condition voted_for(NodeArg candidate) const;  // in its current term, perhaps not durable yet
  [[nodiscard]] Condition is_down() const;
  [[nodiscard]] Condition has_failed() const;
};
[[nodiscard]] NodeRef node(std::uint64_t id);
[[nodiscard]] NodeRef node(NodeId id);

// Conditions on all nodes that are up. Those that the leader does not count as members are left out.
[[nodiscard]] Condition one_leader();  // all follow the same ready leader
[[nodiscard]] Condition all_applied(Index index);
[[nodiscard]] Condition all_caught_up();  // one ready leader, equal logs, every entry applied
// Conditions on the network: at least `count` matching messages are held by a rule, or held or in transit.
[[nodiscard]] Condition is_held(Messages which, std::size_t count = 1);
[[nodiscard]] Condition in_flight(Messages which, std::size_t count = 1);

}  // namespace keel::sim
