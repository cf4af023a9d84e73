#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "keel/base/ids.hpp"
#include "keelkv/data/topic.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The log entry that changes the SubscriberTable. It is a command that only nodes submit, so it is not in the command
// table. Its arguments are part of the disk format:
//
//   keel-subscribers NODE [KIND NAME COUNT ...]   sets the node's counts of these topics
//   keel-subscribers NODE gone                    removes all its counts
//
// Applying an announcement twice does no harm.

using TopicCount = std::pair<Topic, std::uint64_t>;
[[nodiscard]] std::string encode_announcement(NodeId node, std::span<const TopicCount> counts);
[[nodiscard]] std::string encode_departure(NodeId node);

}  // namespace keelkv
