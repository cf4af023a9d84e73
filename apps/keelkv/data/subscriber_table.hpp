#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <ranges>
#include <string>
#include <string_view>

#include "keel/base/ids.hpp"
#include "keelkv/data/topic.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The number of subscribers of each topic on one node.
class TopicCounts {
 public:
  using Map = std::map<Topic, std::uint64_t>;

  [[nodiscard]] std::uint64_t count(const Topic& topic) const;
  // 0 removes the topic.
  void set(const Topic& topic, std::uint64_t count);

  [[nodiscard]] const Map& all() const { return counts_; }
  [[nodiscard]] std::ranges::subrange<Map::const_iterator> of_kind(TopicKind kind) const;
  [[nodiscard]] bool empty() const { return counts_.empty(); }
  // Equal counts have equal hashes. 0 if there are none.
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  // The sum of Topic::memory over all topics, and over the patterns.
  [[nodiscard]] std::size_t memory() const { return memory_; }
  [[nodiscard]] std::size_t pattern_memory() const { return pattern_memory_; }

 private:
  Map counts_;
  std::uint64_t hash_ = 0;
  std::size_t memory_ = 0;
  std::size_t pattern_memory_ = 0;
};

// The subscribers of all nodes, as each node has announced them through the log (see Announcer). The table is
// replicated state, so PUBLISH and PUBSUB give the same reply on every replica, also in a script. Messages are
// delivered without it.
class SubscriberTable {
 public:
  // The most that a node accepts from its clients, in Topic::memory.
  static constexpr std::size_t max_node_memory = 32u << 20;
  static constexpr std::size_t max_node_pattern_memory = 2u << 20;

  // A new topic is ignored if the node has twice its limit. A node that has restarted needs the excess until it has
  // withdrawn its old topics.
  void set(NodeId node, const Topic& topic, std::uint64_t count);
  void forget(NodeId node) { nodes_.erase(node); }
  void clear() { nodes_.clear(); }

  // Only nodes that have subscribers.
  [[nodiscard]] const std::map<NodeId, TopicCounts>& nodes() const { return nodes_; }
  [[nodiscard]] const TopicCounts& of(NodeId node) const;
  // The topic's subscribers on all nodes.
  [[nodiscard]] std::uint64_t count(const Topic& topic) const;
  // 0 if the table is empty.
  [[nodiscard]] std::uint64_t hash() const;

  // Appends a snapshot record for each topic of each node.
  void append_records(std::string& out) const;
  // Adds one such record, without its kind. False if it is invalid or repeated.
  [[nodiscard]] bool restore(std::string_view record);

 private:
  std::map<NodeId, TopicCounts> nodes_;
};

}  // namespace keelkv
