#include "keelkv/server/write_window.hpp"

#include <utility>

namespace keelkv {

void WriteWindow::did_not_fit(std::size_t bytes) {
  writes_.was_full = writes_.was_full || !writes_.fits(1);
  bytes_.was_full = bytes_.was_full || !bytes_.fits(bytes);
}

void WriteWindow::submitted(std::uint64_t write, std::size_t bytes, Instant now, std::uint64_t steps) {
  if (!timed_) {
    timed_ = {.write = write, .since = now, .alone = writes_.used == 0};
    for (Measure* const measure : {&bytes_, &writes_}) {
      measure->peak = 0;
      measure->was_full = false;
    }
  }
  bytes_.add(bytes);
  writes_.add(1);
  if (steps > 0) steps_by_write_[write] += steps;
  steps_ += steps;
}

void WriteWindow::answered(std::uint64_t write, std::size_t bytes, Instant now, bool succeeded) {
  bytes_.used -= bytes;
  writes_.used -= 1;
  if (steps_ > 0) {
    if (const auto found = steps_by_write_.extract(write)) steps_ -= found.mapped();
  }
  if (!timed_ || timed_->write != write) return;
  const Timed timed = *std::exchange(timed_, std::nullopt);
  if (!succeeded) return;
  const Duration took = now - timed.since;
  // The baseline latency falls immediately and rises slowly: a single slow write means little.
  if (timed.alone) alone_takes_ = std::min(took, (3 * alone_takes_ + took) / 4);
  for (Measure* const measure : {&bytes_, &writes_})
    measure->adapt(took > alone_takes_ + longest_wait);
}

void WriteWindow::Measure::add(std::size_t more) {
  used += more;
  peak = std::max(peak, used);
}

void WriteWindow::Measure::adapt(bool waited_too_long) {
  if (waited_too_long) {
    allowed = std::min(allowed, peak) / 2;
  } else if (was_full) {
    allowed *= 2;
  } else if (peak < allowed / 4) {
    allowed /= 2;
  }
  allowed = std::min(std::max(allowed, least), most);
}

}  // namespace keelkv
