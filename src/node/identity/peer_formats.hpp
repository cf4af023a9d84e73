#pragma once

#include <cstdint>

#include "node/state/runtime.hpp"
#include "node/state/small_map.hpp"

namespace keel {

struct PeerFormatsNeeds {
  Runtime& node;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// The newest format level that each member can read, as far as this node has heard.
class PeerFormats : private PeerFormatsNeeds {
 public:
  struct Report {
    std::uint16_t newest = 0;
    Index added;  // Member::added at the time. A later holder of the same id may run an older release.

    bool operator==(const Report&) const = default;
  };

  explicit PeerFormats(const PeerFormatsNeeds& needs) : PeerFormatsNeeds(needs) {}

  void heard(NodeId member, std::uint16_t newest);
  [[nodiscard]] const SmallMap<NodeId, Report>& by_member() const { return formats_; }
  // False if the member has not been heard yet.
  [[nodiscard]] bool reads(NodeId member, std::uint32_t level) const {
    const auto heard = formats_.find(member);
    return heard != formats_.end() && heard->second.newest >= level;
  }
  // The highest format level that this node and all members heard so far can read.
  [[nodiscard]] std::uint16_t common() const;
  // Error: `wrong_version`.
  [[nodiscard]] Result<void> check(std::uint32_t level) const;

 private:
  SmallMap<NodeId, Report> formats_;
};

}  // namespace keel
