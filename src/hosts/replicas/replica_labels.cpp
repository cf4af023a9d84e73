#include "hosts/replicas/replica_labels.hpp"

#include <string>

namespace keel::multi {

std::vector<std::byte> label_bytes(const Label& label) {
  const std::string text = encode_record(label);
  const ByteView bytes = bytes_in(text);
  return {bytes.begin(), bytes.end()};
}

HardState mark_of_undecided(const Label& child, NodeId self) { return {child.birth.position.term, self}; }

Birth mark_of_removed_group(Index created) { return {.position = {Term(), created}}; }

Result<Configurations> configurations_of(const shared::StoredGroup& group) {
  const auto stored = group.recovered();
  return stored ? Configurations::recover(*stored) : std::unexpected(stored.error());
}

bool is_salvaged(const Label& label, const shared::SharedLog& log, ClusterId cluster) {
  const auto known = configurations_of(log.groups().at(label.origin.group));
  return label.state == Label::State::live && known && known->genesis() != nullptr &&
         known->genesis()->cluster_name != genesis_of_group(label.origin, cluster).cluster_name;
}

}  // namespace keel::multi
