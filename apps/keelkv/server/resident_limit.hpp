#pragma once

#include <cstdint>
#include <limits>

#include "keel/base/time.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The process's resident memory in bytes: all of it, and the part that the kernel cannot reclaim without swapping.
struct ResidentMemory {
  std::uint64_t total = 0;
  std::uint64_t anonymous = 0;
};
[[nodiscard]] ResidentMemory resident_memory();
// Returns the allocator's free pages to the kernel.
void release_free_pages();

// How large the data may grow before the kernel would kill the process. The estimate of the data cannot tell, because
// deleted values leave gaps, which larger values do not fit into. Writes that fill the gaps cost nothing, so the limit
// falls only when the process has grown. With 1,024 MiB, of which the process should take at most 896:
//
//   data  process  limit
//    448      500    844
//     56      500    516   most keys were deleted; the limit never allows more than what is left below 960
//    440      896    440   larger values were written, and now writes are refused
//    400      896    440   deletions make room again
class ResidentLimit {
 public:
  static constexpr Duration interval = std::chrono::milliseconds(100);

  // `needed` is what the process may take without any gaps. That much is never held against it.
  ResidentLimit(std::uint64_t available, std::uint64_t needed);

  // Whether a process of this size is near enough to the limit to release its free pages.
  [[nodiscard]] bool is_tight(std::uint64_t resident) const { return resident + 2 * (hard_ - soft_) > soft_; }
  // Call this once per `interval`. Returns the limit for the data, which is never 0.
  [[nodiscard]] std::uint64_t update(std::uint64_t data, std::uint64_t resident);

 private:
  std::uint64_t soft_;      // from here on, the data may only fill gaps
  std::uint64_t hard_;      // from here on, the data may not grow at all
  std::uint64_t mark_ = 0;  // the smallest size of the process since it has last grown
  std::uint64_t limit_ = std::numeric_limits<std::uint64_t>::max();
};

}  // namespace keelkv
