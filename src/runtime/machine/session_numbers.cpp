#include "runtime/machine/session_numbers.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace keel {

void ExecutedNumbers::add(std::uint64_t number) {
  KEEL_ASSERT(is_in_window(number), "a command raises the floor to within a window of its number");
  if (number == next_) return advance_to(number + 1);
  if (contains(number)) return;
  if (ahead_ == nullptr) ahead_ = std::make_unique<std::bitset<window>>();
  ahead_->set(number % window);
  ++count_ahead_;
}

void ExecutedNumbers::raise_floor(std::uint64_t floor) {
  floor_ = std::max(floor_, floor);
  if (floor > next_) advance_to(floor);
}

// Also passes the executed numbers that follow `number` without a gap.
void ExecutedNumbers::advance_to(std::uint64_t number) {
  for (; ahead_ != nullptr && (next_ < number || is_ahead(next_)); ++next_) {
    if (!is_ahead(next_)) continue;
    ahead_->reset(next_ % window);
    if (--count_ahead_ == 0) ahead_.reset();
  }
  next_ = std::max(next_, number);
}

void ExecutedNumbers::save(ByteWriter& out) const {
  out.put(next_);
  out.put(count_ahead_);
  std::uint16_t left = count_ahead_;
  for (std::uint16_t distance = 1; left > 0; ++distance) {
    if (!is_ahead(next_ + distance)) continue;
    out.put(distance);
    --left;
  }
}

void ExecutedNumbers::load(ByteReader& in) {
  next_ = in.take<std::uint64_t>();
  in.require(next_ >= floor_ && next_ - floor_ <= window);
  std::uint16_t before = 0;
  for (auto left = in.take<std::uint16_t>(); left > 0 && in.ok(); --left) {
    const auto distance = in.take<std::uint16_t>();
    in.require(distance > before && is_in_window(next_ + distance));
    if (in.ok()) add(next_ + distance);
    before = distance;
  }
}

}  // namespace keel
