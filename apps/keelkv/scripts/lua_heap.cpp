#include "keelkv/scripts/lua_heap.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <new>

namespace keelkv::lua {

struct Heap::Block {
  std::uint32_t size : 31;  // with this header; a multiple of `granule`
  std::uint32_t is_free : 1;
  std::uint32_t size_before;  // 0 for the first block
  // The header ends here. Only a free block has the rest.
  std::uint32_t next;
  std::uint32_t previous;
};

namespace {

constexpr std::uint32_t header_bytes = 8;
constexpr std::uint32_t granule = 16;
constexpr std::uint32_t size_mask = (1u << 31) - 1;
constexpr std::size_t kept_bytes = 1u << 20;  // stay mapped between scripts

// One list for each size below 512 bytes, and one for each power of two above.
unsigned list_of(std::uint32_t size) {
  return size < 512 ? size / granule : 22 + static_cast<unsigned>(std::bit_width(size));
}

std::byte* map_near(std::uintptr_t address) {
  void* const wanted = reinterpret_cast<void*>(address);  // NOLINT(performance-no-int-to-ptr)
  void* const got =
      mmap(wanted, Heap::capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (got == MAP_FAILED) throw std::bad_alloc();
  return static_cast<std::byte*>(got);
}

// Asks for aligned addresses on both sides of the kernel's own choice, which under Valgrind is below the first of them.
// Mapping 4 GiB and trimming them would fail under a limit on the address space.
std::byte* map_aligned() {
  constexpr std::uintptr_t alignment = std::uintptr_t{1} << 32;
  constexpr std::uintptr_t most_tries = 1u << 16;
  std::byte* got = map_near(0);
  const std::uintptr_t first = reinterpret_cast<std::uintptr_t>(got) / alignment;
  for (std::uintptr_t tries = 0; reinterpret_cast<std::uintptr_t>(got) % alignment != 0; ++tries) {
    munmap(got, Heap::capacity);
    if (tries == most_tries) throw std::bad_alloc();
    got = map_near((tries < first ? first - tries : tries + 1) * alignment);
  }
  return got;
}

}  // namespace

Heap::Heap() : base_(map_aligned()) {}
Heap::~Heap() { munmap(base_, capacity); }

Heap::Block& Heap::at(std::uint32_t offset) const { return *reinterpret_cast<Block*>(base_ + offset); }

void* Heap::allocate(std::size_t size, std::size_t limit) {
  if (size > limit) return nullptr;
  const auto needed = static_cast<std::uint32_t>((size + header_bytes + granule - 1) / granule * granule);
  std::uint32_t offset = take_free_block(needed);
  if (offset == 0) {
    if (books_.top + needed > limit) return nullptr;
    offset = books_.top;
    at(offset).size_before = books_.last_size;
    books_.top += needed;
    books_.last_size = needed;
    touched_ = std::max(touched_, used());
  }
  at(offset).size = needed & size_mask;
  at(offset).is_free = 0;
  return base_ + offset + header_bytes;
}

// Takes the first block of the smallest list that is sure to fit, and gives back what is too much. 0 if there is none.
std::uint32_t Heap::take_free_block(std::uint32_t size) {
  const unsigned own = list_of(size);
  std::uint32_t offset = books_.lists[own];
  if (offset == 0 || at(offset).size < size) {
    const std::uint64_t larger = books_.filled >> (own + 1);
    if (larger == 0) return 0;
    offset = books_.lists[own + 1 + std::countr_zero(larger)];
  }
  unlink(offset);
  if (const std::uint32_t rest = at(offset).size - size; rest > 0) {
    at(offset + size).size_before = size;
    link(offset + size, rest);
  }
  return offset;
}

void Heap::free(void* pointer) {
  auto offset = static_cast<std::uint32_t>(static_cast<std::byte*>(pointer) - base_) - header_bytes;
  std::uint32_t end = offset + at(offset).size;
  if (const std::uint32_t before = at(offset).size_before; before > 0 && at(offset - before).is_free != 0) {
    offset -= before;
    unlink(offset);
  }
  if (end == books_.top) {
    books_.top = offset;
    books_.last_size = at(offset).size_before;
    return;
  }
  if (at(end).is_free != 0) {
    unlink(end);
    end += at(end).size;
  }
  link(offset, end - offset);
}

// A block in use must follow.
void Heap::link(std::uint32_t offset, std::uint32_t size) {
  const unsigned list = list_of(size);
  Block& block = at(offset);
  block.size = size & size_mask;
  block.is_free = 1;
  block.next = books_.lists[list];
  block.previous = 0;
  if (block.next != 0) at(block.next).previous = offset;
  at(offset + size).size_before = size;
  books_.lists[list] = offset;
  books_.filled |= std::uint64_t{1} << list;
}

void Heap::unlink(std::uint32_t offset) {
  const Block& block = at(offset);
  const unsigned list = list_of(block.size);
  (block.previous == 0 ? books_.lists[list] : at(block.previous).next) = block.next;
  if (block.next != 0) at(block.next).previous = block.previous;
  if (books_.lists[list] == 0) books_.filled &= ~(std::uint64_t{1} << list);
}

Heap::Image Heap::save() const {
  Image image{books_, std::vector<Image::Line>((used() + sizeof(Image::Line) - 1) / sizeof(Image::Line))};
  std::memcpy(image.lines.data(), base_, used());
  return image;
}

void Heap::restore(const Image& image) {
  books_ = image.books;
  std::memcpy(base_, image.lines.data(), used());
  touched_ = std::max(touched_, used());
}

void Heap::clear() {
  if (touched_ > kept_bytes) madvise(base_ + kept_bytes, capacity - kept_bytes, MADV_DONTNEED);
  books_ = {};
  touched_ = 0;
}

}  // namespace keelkv::lua
