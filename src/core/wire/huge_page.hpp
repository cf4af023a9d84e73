#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>

namespace keel {

inline constexpr std::size_t huge_page_bytes = 2u << 20;

struct UnmapHugePage {
  void operator()(std::byte* page) const { ::munmap(page, huge_page_bytes); }
};
using HugePage = std::unique_ptr<std::byte[], UnmapHugePage>;

// Maps zeroed memory that costs one page fault instead of 512, and is contiguous for a device. Where the kernel has no
// huge page to give, it is ordinary memory. Throws std::bad_alloc.
inline HugePage map_huge_page() {
  void* const twice = ::mmap(nullptr, 2 * huge_page_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (twice == MAP_FAILED) throw std::bad_alloc();
  const std::size_t before = -reinterpret_cast<std::uintptr_t>(twice) % huge_page_bytes;  // the next boundary
  HugePage page(static_cast<std::byte*>(twice) + before);
  if (before > 0) ::munmap(twice, before);
  ::munmap(page.get() + huge_page_bytes, huge_page_bytes - before);
  ::madvise(page.get(), huge_page_bytes, MADV_HUGEPAGE);
  return page;
}

}  // namespace keel
