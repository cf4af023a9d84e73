// What operators see of a RecipeMachine. All texts are users' bytes, which are not escaped yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "keel/base/time.hpp"

namespace keel {

struct LockReport {
  std::string name;
  std::uint64_t waiters = 0;
  std::uint64_t token = 0;  // 0 between two holders; then the other fields are empty too
  std::string process = {};
  std::string value = {};
  WallTime expires = {};
};

struct QueueReport {
  std::string name;
  std::uint64_t ready = 0;
  std::uint64_t delayed = 0;
  std::uint64_t taken = 0;
  std::uint64_t bytes = 0;
};

struct RecipeReport {
  struct Total {
    std::uint64_t objects = 0;
    std::uint64_t bytes = 0;
  };

  Total maps, locks, queues, counters;
  std::vector<LockReport> longest_lines;
  std::vector<QueueReport> longest_queues;
};

namespace detail {

class RecipeReporter {
 public:
  virtual ~RecipeReporter() = default;
  // This replica's state, with at most `limit` locks and as many queues. Safe on any thread.
  [[nodiscard]] virtual RecipeReport report(std::size_t limit) const = 0;
};

}  // namespace detail
}  // namespace keel
