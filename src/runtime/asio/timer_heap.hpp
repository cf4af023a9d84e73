#pragma once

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
  struct Slot {
    Instant when{};
    std::uint64_t order = 0;
    Task task;
    std::uint32_t place = 0;       // position in heap_
    std::uint32_t generation = 0;  // how often the slot was used, to recognise old handles
  };

  [[nodiscard]] bool before(std::uint32_t a, std::uint32_t b) const;
  void put(std::size_t place, std::uint32_t slot);
  void sift_up(std::size_t place);
  void sift_down(std::size_t place);
  Task remove(std::uint32_t slot);

  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_;
  std::vector<std::uint32_t> heap_;  // indexes of slots, earliest first
  std::uint64_t added_ = 0;
};

}  // namespace keel
