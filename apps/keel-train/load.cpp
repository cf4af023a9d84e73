#include "keel-train/load.hpp"

#include <array>
#include <condition_variable>
#include <cstdint>
#include <mutex>

#include <fmt/format.h>

#include "keel/raft/random.hpp"

namespace train {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::array<std::size_t, 4> depths{1, 8, 48, 200};
constexpr std::array<std::uint64_t, 3> read_percents{0, 25, 80};
constexpr std::size_t largest_value = 40'000;

std::size_t draw_size(keel::Random& random) {
  const std::uint64_t kind = random.next() % 1000;
  const std::size_t most = kind < 450 ? 60 : kind < 970 ? 700 : kind < 999 ? 5000 : largest_value;
  return 1 + (random.next() % most);
}

// Counts the calls in flight, and how they ended.
class Window {
 public:
  void begin(std::size_t depth) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return in_flight_ < depth; });
    ++in_flight_;
  }
  void end(bool has_succeeded) {
    const std::scoped_lock lock(mutex_);
    --in_flight_;
    ++(has_succeeded ? succeeded_ : failed_);
    changed_.notify_one();
  }
  // Waits for all calls, each of which has a timeout. Returns how many have succeeded and how many have failed.
  std::pair<std::uint64_t, std::uint64_t> finish() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return in_flight_ == 0; });
    return {succeeded_, failed_};
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::size_t in_flight_ = 0;
  std::uint64_t succeeded_ = 0;
  std::uint64_t failed_ = 0;
};

}  // namespace

void run_mixed_load(std::string_view name, const Caller& caller, std::chrono::milliseconds duration) {
  const std::string bytes(largest_value, 'v');
  keel::Random random(1);
  Window window;
  for (const std::size_t depth : depths) {
    for (const std::uint64_t read_percent : read_percents) {
      const auto end = Clock::now() + (duration / (depths.size() * read_percents.size()));
      do {
        window.begin(depth);
        caller({.is_read = random.next() % 100 < read_percent,
                .key = random.next() % 20'000,
                .value = std::string_view(bytes).substr(0, draw_size(random))},
               [&window](bool has_succeeded) { window.end(has_succeeded); });
      } while (Clock::now() < end);
    }
  }
  const auto [succeeded, failed] = window.finish();
  if (succeeded <= failed)
    throw std::runtime_error(fmt::format("{}: {} of {} calls failed", name, failed, succeeded + failed));
  fmt::print("{}: {} calls\n", name, succeeded);
}

}  // namespace train
