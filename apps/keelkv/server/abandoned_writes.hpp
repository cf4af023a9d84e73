#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "keel/base/time.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The writes whose clients have given up waiting for them. A library with a timeout of its own, such as redis-rb, then
// connects again at once and repeats the write in silence. That copy is not submitted, and gets the TIMEOUT that the
// original did not get. If it was another client's equal write, that answer is still true.
class AbandonedWrites {
 public:
  // A client that leaves sooner did not mean to wait for the reply.
  static constexpr Duration shortest_patience = std::chrono::milliseconds(500);

  // The copy may wait for a leader for `command_timeout` before it is looked up.
  void add(const std::string& host, std::string_view entry, Instant now, Duration command_timeout) {
    if (writes_.size() == most_writes) writes_.erase(writes_.begin());
    writes_.emplace(key_of(host, entry), now);
    needed_until_ = now + time_to_reconnect + command_timeout;
  }
  // Whether this write, on a connection that was opened at `connected`, is such a copy. Each write has only one.
  [[nodiscard]] bool take_copy(const std::string& host, std::string_view entry, Instant connected, Instant now) {
    if (writes_.empty()) return false;
    if (now > needed_until_) writes_.clear();
    const auto [first, last] = writes_.equal_range(key_of(host, entry));
    // The node may see the new connection before the end of the old one.
    const auto is_near = [&](const auto& write) {
      return std::chrono::abs(connected - write.second) <= time_to_reconnect;
    };
    const auto found = std::find_if(first, last, is_near);
    if (found == last) return false;
    writes_.erase(found);
    return true;
  }

 private:
  static constexpr std::size_t most_writes = 1u << 14;
  static constexpr Duration time_to_reconnect = std::chrono::seconds(1);

  using Key = std::pair<std::size_t, std::string>;
  static Key key_of(const std::string& host, std::string_view entry) {
    return {std::hash<std::string_view>()(entry), host};
  }

  std::multimap<Key, Instant> writes_;  // with the time when the client left
  Instant needed_until_;
};

}  // namespace keelkv
