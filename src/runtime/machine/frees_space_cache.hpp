#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <set>

#include "core/wire/checksum.hpp"
#include "keel/base/payload.hpp"

namespace keel {

// Remembers which commands free space, for a machine whose thread was busy when the node asked. The command is refused
// then, and finds the answer here when it is repeated. Safe from any thread.
class FreesSpaceCache {
 public:
  // Whether the thread should be asked about this command. If so, `answered` must follow.
  [[nodiscard]] bool begin_question(ByteView command) {
    const std::scoped_lock lock(mutex_);
    if (asked_.size() >= max_commands || asked_bytes_ >= max_asked_bytes) return false;
    if (!asked_.insert(wire::checksum_of(command)).second) return false;
    asked_bytes_ += command.size();
    return true;
  }
  void answered(ByteView command, bool frees_space) {
    const std::uint64_t hash = wire::checksum_of(command);
    const std::scoped_lock lock(mutex_);
    if (asked_.erase(hash) > 0) asked_bytes_ -= command.size();
    if (!frees_space) return;
    if (freeing_.size() >= max_commands) freeing_.clear();  // drops the answers for commands that were not repeated
    freeing_.insert(hash);
  }
  // Whether the thread has said that this command frees space. Each answer serves once.
  [[nodiscard]] bool take(ByteView command) {
    const std::scoped_lock lock(mutex_);
    return !freeing_.empty() && freeing_.erase(wire::checksum_of(command)) > 0;
  }
  void clear() {
    const std::scoped_lock lock(mutex_);
    asked_.clear();
    freeing_.clear();
    asked_bytes_ = 0;
  }

 private:
  static constexpr std::size_t max_commands = 4096;
  static constexpr std::size_t max_asked_bytes = 16u << 20;

  std::mutex mutex_;
  std::set<std::uint64_t> asked_;  // both sets hold hashes of commands
  std::set<std::uint64_t> freeing_;
  std::size_t asked_bytes_ = 0;
};

}  // namespace keel
