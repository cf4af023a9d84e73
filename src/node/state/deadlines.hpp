#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <vector>

#include "keel/base/time.hpp"

namespace keel {

// Keys with deadlines. When a key ends early, it is not searched for: its owner calls `removed`, and once most of the
// keys are dead they are removed together. So the memory used follows the number of live keys.
template <class Key>
class Deadlines {
 public:
  void add(Instant when, Key key) {
    heap_.push_back({when, key});
    std::ranges::push_heap(heap_, later);
    ++live_;
  }

  // One key has ended before its deadline. `alive(key)` returns whether a key is still in use.
  template <class Alive>
  void removed(Alive alive) {
    if (--live_ == 0) return heap_.clear();
    if (heap_.size() < 2 * live_ + slack) return;
    std::erase_if(heap_, [&](const Item& item) { return !alive(item.key); });
    std::ranges::make_heap(heap_, later);
  }

  // Passes each key whose deadline has come to `end`, which returns whether the key was still in use.
  template <class End>
  void expire(Instant now, End end) {
    while (!heap_.empty() && heap_.front().when <= now) {
      const Key key = heap_.front().key;
      std::ranges::pop_heap(heap_, later);
      heap_.pop_back();
      if (end(key)) --live_;
    }
  }

  // The earliest deadline, which may belong to a key that is no longer in use.
  [[nodiscard]] std::optional<Instant> next() const {
    return heap_.empty() ? std::nullopt : std::optional(heap_.front().when);
  }
  [[nodiscard]] std::size_t size() const { return heap_.size(); }
  void clear() {
    heap_.clear();
    live_ = 0;
  }

 private:
  static constexpr std::size_t slack = 64;
  struct Item {
    Instant when;
    Key key;
  };
  static bool later(const Item& a, const Item& b) { return a.when > b.when; }

  std::vector<Item> heap_;
  std::size_t live_ = 0;
};

}  // namespace keel
