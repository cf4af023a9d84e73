#include "keel-bench/clock.hpp"

#include <dlfcn.h>

#include <array>
#include <atomic>
#include <ctime>

namespace {

constexpr std::int64_t nanoseconds_per_second = 1'000'000'000;

// How far the clocks are behind real time, as a function of the real monotonic time. All values are nanoseconds.
struct Slowness {
  std::int64_t since = 0;
  std::int64_t lag_then = 0;
  int factor = 1;

  [[nodiscard]] std::int64_t lag_at(std::int64_t now) const {
    return lag_then + (now - since) - ((now - since) / factor);
  }
};

std::atomic<bool> is_counting{false};
std::atomic<std::uint64_t> readings{0};
std::atomic<const Slowness*> slowness{nullptr};

int read_real(clockid_t clock, timespec* time) {
  static const auto original = reinterpret_cast<decltype(&clock_gettime)>(dlsym(RTLD_NEXT, "clock_gettime"));
  return original(clock, time);
}

std::int64_t nanoseconds_of(const timespec& time) { return (time.tv_sec * nanoseconds_per_second) + time.tv_nsec; }

std::int64_t real_now() {
  timespec now{};
  read_real(CLOCK_MONOTONIC, &now);
  return nanoseconds_of(now);
}

}  // namespace

std::uint64_t bench::clock_readings() {
  is_counting = true;
  return readings;
}

void bench::slow_down_clocks(int factor) {
  static std::array<Slowness, 2> steps;  // other threads may still read the earlier one
  const Slowness* const before = slowness;
  const std::int64_t now = real_now();
  // The clocks begin a day ahead. If they fell behind the kernel's, each wait with a deadline would end at once, and spin.
  constexpr std::int64_t first_lag = -86'400 * nanoseconds_per_second;
  const std::int64_t lag = before == nullptr ? first_lag : before->lag_at(now);
  slowness = &(steps.at(before == nullptr ? 0 : 1) = {now, lag, factor});
}

// Replaces the C library's function in this program, also for the C++ library's clocks.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the library's names are reserved
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  if (is_counting.load(std::memory_order_relaxed)) readings.fetch_add(1, std::memory_order_relaxed);
  const Slowness* const slow = slowness;
  const int result = read_real(clock, time);
  if (result != 0 || slow == nullptr) return result;
  const std::int64_t real = nanoseconds_of(*time);
  const std::int64_t shown = real - slow->lag_at(clock == CLOCK_MONOTONIC ? real : real_now());
  *time = {shown / nanoseconds_per_second, shown % nanoseconds_per_second};
  return 0;
}
