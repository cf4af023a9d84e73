#include "keelkv/data/remains.hpp"

namespace keelkv {

namespace {

constexpr Duration freeing_turn = std::chrono::milliseconds(2);
constexpr std::size_t freed_at_once = 256;  // between two checks of the clock

}  // namespace

bool Remains::free_some(std::size_t most) {
  for (; most > 0 && !expiries.empty(); --most)
    expiries.erase(expiries.begin());
  for (; most > 0 && !keys.empty(); --most)
    keys.pop_back();
  return !expiries.empty() || !keys.empty();
}

void free_in_steps(std::unique_ptr<Remains> remains, Executor& executor) {
  executor.post([remains = std::move(remains), &executor]() mutable {
    const Instant end = executor.now() + freeing_turn;
    while (remains->free_some(freed_at_once)) {
      if (executor.now() >= end) return free_in_steps(std::move(remains), executor);
    }
  });
}

}  // namespace keelkv
