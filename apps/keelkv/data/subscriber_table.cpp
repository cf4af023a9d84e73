#include "keelkv/data/subscriber_table.hpp"

#include <utility>

#include "keelkv/data/fields.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

std::uint64_t TopicCounts::count(const Topic& topic) const {
  const auto found = counts_.find(topic);
  return found == counts_.end() ? 0 : found->second;
}

void TopicCounts::set(const Topic& topic, std::uint64_t count) {
  const std::uint64_t topic_hash = hash_bytes(topic.name, std::to_underlying(topic.kind));
  const std::size_t as_pattern = topic.kind == TopicKind::pattern ? topic.memory() : 0;
  const auto at = counts_.try_emplace(topic, 0).first;
  if (at->second > 0) {
    hash_ -= mix(topic_hash + mix(at->second));
    memory_ -= topic.memory();
    pattern_memory_ -= as_pattern;
  }
  if (count == 0) {
    counts_.erase(at);
    return;
  }
  at->second = count;
  hash_ += mix(topic_hash + mix(count));
  memory_ += topic.memory();
  pattern_memory_ += as_pattern;
}

std::ranges::subrange<TopicCounts::Map::const_iterator> TopicCounts::of_kind(TopicKind kind) const {
  const auto begin = counts_.lower_bound({kind, {}});
  if (kind == TopicKind::shard_channel) return {begin, counts_.end()};
  return {begin, counts_.lower_bound({static_cast<TopicKind>(std::to_underlying(kind) + 1), {}})};
}

void SubscriberTable::set(NodeId node, const Topic& topic, std::uint64_t count) {
  TopicCounts& counts = nodes_[node];
  if (counts.memory() < 2 * max_node_memory || counts.count(topic) > 0) counts.set(topic, count);
  if (counts.empty()) nodes_.erase(node);
}

const TopicCounts& SubscriberTable::of(NodeId node) const {
  static const TopicCounts none;
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? none : found->second;
}

std::uint64_t SubscriberTable::count(const Topic& topic) const {
  std::uint64_t total = 0;
  for (const auto& [node, counts] : nodes_)
    total += counts.count(topic);
  return total;
}

std::uint64_t SubscriberTable::hash() const {
  std::uint64_t total = 0;
  for (const auto& [node, counts] : nodes_)
    total += mix(counts.hash() + mix(node.value()));
  return total;
}

void SubscriberTable::append_records(std::string& out) const {
  for (const auto& [node, counts] : nodes_) {
    for (const auto& [topic, count] : counts.all()) {
      const snapshot_format::Record record(out);
      append_number(out, static_cast<std::uint64_t>(snapshot_format::Kind::subscribers));
      append_number(out, node.value());
      append_number(out, std::to_underlying(topic.kind));
      append_number(out, count);
      out += topic.name;
    }
  }
}

bool SubscriberTable::restore(std::string_view record) {
  const auto node = take_number(record);
  const auto kind = take_number(record);
  const auto count = take_number(record);
  if (!node || !kind || *kind >= topic_kinds || !count || *count == 0) return false;
  const Topic topic{static_cast<TopicKind>(*kind), std::string(record)};
  TopicCounts& counts = nodes_[NodeId(*node)];
  if (counts.count(topic) > 0) return false;
  counts.set(topic, *count);
  return true;
}

}  // namespace keelkv
