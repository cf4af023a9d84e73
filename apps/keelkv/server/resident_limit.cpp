#include "keelkv/server/resident_limit.hpp"

#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

namespace keelkv {

ResidentMemory resident_memory() {
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::uint64_t of_files = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> of_files;
  const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  return {.total = resident * page, .anonymous = (resident - std::min(resident, of_files)) * page};
}

void release_free_pages() { ::malloc_trim(0); }

ResidentLimit::ResidentLimit(std::uint64_t available, std::uint64_t needed)
    : soft_(std::max(available - available / 8, needed)), hard_(soft_ + available / 16) {}

std::uint64_t ResidentLimit::update(std::uint64_t data, std::uint64_t resident) {
  constexpr std::uint64_t noise = 1u << 20;
  const auto room_below = [resident](std::uint64_t size) { return size - std::min(size, resident); };
  const bool has_grown = resident > mark_ + noise;
  if (has_grown || resident < mark_) mark_ = resident;
  limit_ = std::max(has_grown ? 0 : limit_, data + room_below(soft_));
  // Deletions alone must not allow a burst of writes that takes the process past the hard limit.
  return std::max<std::uint64_t>(1, std::min(limit_, data + room_below(hard_)));
}

}  // namespace keelkv
