#include "runtime/asio/timer_heap.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

constexpr std::size_t children = 4;  // of each item; the heap has half the levels of a binary one

}  // namespace

TimerId TimerHeap::add(Instant when, Task task) {
  if (free_.empty()) {
    free_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
    places_.emplace_back();
  }
  const std::uint32_t index = free_.back();
  free_.pop_back();
  Slot& slot = slots_[index];
  slot.task = std::move(task);
  ++slot.generation;
  heap_.push_back({when, added_++, index});
  sift_up(heap_.size() - 1);
  return TimerId((std::uint64_t{slot.generation} << 32) | index);
}

void TimerHeap::cancel(TimerId timer) {
  const auto index = static_cast<std::uint32_t>(timer.value());
  const auto generation = static_cast<std::uint32_t>(timer.value() >> 32);
  if (index < slots_.size() && slots_[index].generation == generation && slots_[index].task) remove(index);
}

std::optional<Instant> TimerHeap::next() const {
  if (heap_.empty()) return std::nullopt;
  return heap_.front().when;
}

std::optional<Task> TimerHeap::take_due(Instant now, std::uint64_t limit) {
  if (heap_.empty() || heap_.front().when > now || heap_.front().order >= limit) return std::nullopt;
  return remove(heap_.front().slot);
}

void TimerHeap::put(std::size_t place, const Item& item) {
  heap_[place] = item;
  places_[item.slot] = static_cast<std::uint32_t>(place);
}

void TimerHeap::sift_up(std::size_t place) {
  const Item item = heap_[place];
  while (place > 0) {
    const std::size_t parent = (place - 1) / children;
    if (heap_[parent] < item) break;
    put(place, heap_[parent]);
    place = parent;
  }
  put(place, item);
}

void TimerHeap::sift_down(std::size_t place) {
  const Item item = heap_[place];
  for (std::size_t first = (children * place) + 1; first < heap_.size(); first = (children * place) + 1) {
    std::size_t earliest = first;
    for (std::size_t child = first + 1; child < std::min(first + children, heap_.size()); ++child) {
      if (heap_[child] < heap_[earliest]) earliest = child;
    }
    if (item < heap_[earliest]) break;
    put(place, heap_[earliest]);
    place = earliest;
  }
  put(place, item);
}

Task TimerHeap::remove(std::uint32_t slot) {
  const std::size_t place = places_[slot];
  const Item last = heap_.back();
  heap_.pop_back();
  if (last.slot != slot) {
    put(place, last);
    sift_up(place);
    sift_down(places_[last.slot]);
  }
  free_.push_back(slot);
  return std::exchange(slots_[slot].task, nullptr);
}

}  // namespace keel
