#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "keel/base/time.hpp"
#include "keel/port/executor.hpp"

namespace keel {

// Tasks ordered by time; tasks for the same time run in the order in which they were added. Adding and cancelling take
// logarithmic time, and no allocation unless the heap is fuller than ever before: a node moves its deadline every turn.
class TimerHeap {
 public:
  TimerId add(Instant when, Task task);
  // Destroys the task, if the timer still exists.
  void cancel(TimerId timer);
  [[nodiscard]] std::optional<Instant> next() const;
  // Removes and returns the first task that is due and was added before the timer numbered `limit` (see `added`).
  [[nodiscard]] std::optional<Task> take_due(Instant now, std::uint64_t limit);
  [[nodiscard]] std::uint64_t added() const { return added_; }

 private:
  // The heap holds the keys itself, so that ordering thousands of timers reads no slot.
  struct Item {
    Instant when;
    std::uint64_t order;
    std::uint32_t slot;

    auto operator<=>(const Item&) const = default;
  };
  struct Slot {
    Task task;
    std::uint32_t generation = 0;  // how often the slot was used, to recognise old handles
  };

  void put(std::size_t place, const Item& item);
  void sift_up(std::size_t place);
  void sift_down(std::size_t place);
  Task remove(std::uint32_t slot);

  std::vector<Slot> slots_;
  std::vector<std::uint32_t> places_;  // of each slot's item in `heap_`
  std::vector<std::uint32_t> free_;
  std::vector<Item> heap_;  // earliest first
  std::uint64_t added_ = 0;
};

}  // namespace keel
