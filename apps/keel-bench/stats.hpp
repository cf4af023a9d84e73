#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace bench {

// The median. For an even number of values, the mean of the two in the middle. Empty if there are no values.
[[nodiscard]] std::optional<double> median(std::vector<double> values);

// The median of the rounds' ratios, their range, and the medians of both figures. Each vector has one value per round.
[[nodiscard]] std::string ratio_in_words(const std::vector<double>& ones, const std::vector<double>& bases,
                                         std::string_view unit);

// The results of so many calls of `run`, sorted by their `per_second`.
[[nodiscard]] auto sorted_runs(int runs, const auto& run) {
  std::vector<decltype(run())> all(static_cast<std::size_t>(runs));
  std::ranges::generate(all, run);
  std::ranges::sort(all, {}, [](const auto& each) { return each.per_second; });
  return all;
}

[[nodiscard]] inline double seconds_since(std::chrono::steady_clock::time_point began) {
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
}
double seconds_of(const auto& work) {
  const auto began = std::chrono::steady_clock::now();
  work();
  return seconds_since(began);
}

// A histogram of times in nanoseconds. Each slot is at most 1/64 as wide as its values. Memory does not depend on the
// number of values, and adding one takes a few instructions.
class Histogram {
 public:
  void add(std::int64_t nanoseconds, std::uint64_t times = 1);
  [[nodiscard]] std::uint64_t count() const { return count_; }
  // The quantile `share` (0 to 1), as the middle of its slot. 0 if the histogram is empty.
  [[nodiscard]] double quantile(double share) const;

 private:
  static constexpr unsigned fine_bits = 6;
  static constexpr std::size_t slots = (64 - fine_bits) << fine_bits;
  static std::size_t slot_of(std::uint64_t value);
  static double middle_of(std::size_t slot);

  std::array<std::uint64_t, slots> counts_{};
  std::uint64_t count_ = 0;
};

}  // namespace bench
