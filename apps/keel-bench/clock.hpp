#pragma once

#include <cstdint>

namespace bench {

// The number of calls of clock_gettime in this process since the first call of this function. Counting begins only then,
// so that it does not slow down the timed benchmarks.
[[nodiscard]] std::uint64_t clock_readings();

// From now on the clocks of this process run so many times slower than real time. Call it from one thread, and at most
// twice.
void slow_down_clocks(int factor);

}  // namespace bench
