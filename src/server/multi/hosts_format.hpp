#pragma once

#include <atomic>
#include <cstdint>

#include "keel/raft/raft.hpp"

namespace keel::multi {

// The format level of a cluster of hosts, which is that of its catalogue. No group gets a higher one: the members of a
// group do not know all hosts that it may move to, nor whether the operator still wants a way back to an older version.
class HostsFormat {
 public:
  // Call on the host's executor. Only a committed level counts, because an uncommitted one may still be rolled back.
  void follow(const Raft& catalogue) {
    const Configurations& known = catalogue.configurations();
    if (catalogue.commit() >= known.current_index() && known.current()->format_level > level_)
      level_ = static_cast<std::uint16_t>(known.current()->format_level);
  }
  // Any thread may read the level. After a start it may lag behind the catalogue's.
  [[nodiscard]] std::uint16_t level() const { return level_; }

 private:
  std::atomic<std::uint16_t> level_ = format_with_directories;  // every version with hosts reads this level
};

// Hosts of version 0.3 serve a child before its split is decided, so at their level only a state machine can refuse a
// split.
[[nodiscard]] inline bool may_abandon_splits(const HostsFormat& format) {
  return format.level() >= format_with_histories;
}

}  // namespace keel::multi
