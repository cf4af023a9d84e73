#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "keel/raft/configuration.hpp"

namespace keel {

// The state of a vote, as far as it has been counted.
enum class Tally : std::uint8_t { pending, won, lost };

// All quorum arithmetic for one configuration; no other code counts votes. While the configuration is joint, every
// decision needs a majority of both halves (thesis 4.3). Immutable and cheap to copy.
class Cluster {
 public:
  Cluster() = default;
  explicit Cluster(const Configuration& configuration);

  [[nodiscard]] bool is_voter(NodeId id) const;  // in either half; includes witnesses
  [[nodiscard]] bool is_member(NodeId id) const;
  [[nodiscard]] bool can_lead(NodeId id) const;        // voters of either half, except witnesses
  [[nodiscard]] bool can_still_lead(NodeId id) const;  // also when the joint configuration is left
  [[nodiscard]] bool joint() const { return !outgoing_.empty(); }
  [[nodiscard]] std::span<const NodeId> members() const { return members_; }
  [[nodiscard]] std::span<const NodeId> incoming() const { return incoming_; }
  [[nodiscard]] std::span<const NodeId> outgoing() const { return outgoing_; }

  // Whether the nodes for which `in` is true form a quorum.
  template <class Predicate>
  [[nodiscard]] bool is_quorum(Predicate in) const {
    return majority(incoming_, in) && (outgoing_.empty() || majority(outgoing_, unless_replaced(in)));
  }

  // The state of an election. `vote(id)` is true, false, or nullopt if the vote is not known yet.
  template <class Vote>
  [[nodiscard]] Tally tally(Vote vote) const {
    if (is_quorum([&](NodeId id) { return vote(id) == std::optional(true); })) return Tally::won;
    const bool open = is_quorum([&](NodeId id) { return vote(id) != std::optional(false); });
    return open ? Tally::pending : Tally::lost;
  }

  // The highest value that a quorum has reached: used for commit index, confirmed round and time of last contact.
  template <class Value>
  [[nodiscard]] auto quorum_value(Value value) const -> decltype(value(NodeId{})) {
    auto reached = majority_value(incoming_, value);
    if (!outgoing_.empty()) reached = std::min(reached, majority_value(outgoing_, unless_replaced(value)));
    return reached;
  }

  // Whether any candidate can still win. `chosen(id)` is the candidate that the voter chose, `nobody` if unknown.
  template <class Chosen>
  [[nodiscard]] bool can_anyone_win(Chosen chosen) const {
    return std::ranges::any_of(members_, [&](NodeId candidate) {
      return is_quorum([&](NodeId id) { return chosen(id) == candidate || chosen(id) == nobody; });
    });
  }

 private:
  // The seat of a directory that is being replaced has voted for nobody and reached nothing.
  template <class Function>
  static auto unless_replaced(Function& of) {
    return [&of](NodeId id) { return id == nobody ? decltype(of(id)){} : of(id); };
  }
  template <class Predicate>
  static bool majority(const std::vector<NodeId>& half, Predicate in) {
    return static_cast<std::size_t>(std::ranges::count_if(half, in)) > half.size() / 2;
  }
  template <class Value>
  static auto majority_value(const std::vector<NodeId>& half, Value value) -> decltype(value(NodeId{})) {
    if (half.size() == 3) {  // the usual case, without sorting
      const auto a = value(half[0]);
      const auto b = value(half[1]);
      return std::clamp(value(half[2]), std::min(a, b), std::max(a, b));
    }
    return half.size() <= 8 ? majority_value_of<8>(half, value) : majority_value_of<max_members>(half, value);
  }
  template <std::size_t capacity, class Value>
  static auto majority_value_of(const std::vector<NodeId>& half, Value value) -> decltype(value(NodeId{})) {
    if (half.empty()) return {};
    std::array<decltype(value(NodeId{})), capacity> values{};
    const auto end = std::ranges::transform(half, values.begin(), value).out;
    const auto middle = values.begin() + static_cast<std::ptrdiff_t>(half.size() / 2);
    std::ranges::nth_element(values.begin(), middle, end, std::ranges::greater{});
    return *middle;
  }

  std::vector<NodeId> incoming_;     // voters and witnesses of the current configuration (joint: of the new half)
  std::vector<NodeId> outgoing_;     // joint only: those of the old half; `nobody` for one that is replaced
  std::vector<NodeId> members_;      // all members, including learners
  std::vector<NodeId> leaders_;      // members that can lead
  std::vector<NodeId> old_leaders_;  // joint only: members that can lead until the old half is left
};

}  // namespace keel
