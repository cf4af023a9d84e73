#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace keelkv::lua {

// The memory of a Lua state, in one range of addresses. Not malloc, for three reasons:
// - A state is reset by copying some 16 KiB back, which is much faster than making a new one.
// - The same requests give the same addresses and fail at the same point, on every node.
// - Lua hashes a table or function by the low 32 bits of its address. The range starts at a multiple of 4 GiB, so
//   `pairs` has one order on every node, even with such keys.
//
// Blocks lie side by side up to `top`. A free block is merged with its free neighbours, and kept in a list by size.
class Heap {
  struct Books {
    std::uint32_t top = 16;       // offset 0 means no block
    std::uint32_t last_size = 0;  // of the block that ends at `top`, which is never free
    std::uint64_t filled = 0;     // a bit for each list that has a block
    std::array<std::uint32_t, 64> lists{};
  };

 public:
  static constexpr std::size_t capacity = 256u << 20;

  struct Image {
    // Aligned like the heap, which makes the copy a quarter faster.
    struct alignas(64) Line {
      std::array<std::byte, 64> bytes;
    };
    Books books;
    std::vector<Line> lines;
  };

  Heap();  // throws std::bad_alloc
  ~Heap();
  Heap(const Heap&) = delete;
  Heap& operator=(const Heap&) = delete;

  // Aligned to 8 bytes. Null if `used` would exceed `limit`, which is at most `capacity`.
  [[nodiscard]] void* allocate(std::size_t size, std::size_t limit);
  void free(void* pointer);
  // Includes the gaps between blocks.
  [[nodiscard]] std::size_t used() const { return books_.top; }

  [[nodiscard]] Image save() const;
  // The image must come from this heap.
  void restore(const Image& image);
  // Drops all blocks, and returns most of the memory to the system.
  void clear();

 private:
  struct Block;
  [[nodiscard]] Block& at(std::uint32_t offset) const;
  [[nodiscard]] std::uint32_t take_free_block(std::uint32_t size);
  void link(std::uint32_t offset, std::uint32_t size);
  void unlink(std::uint32_t offset);

  std::byte* base_;
  Books books_;
  std::size_t touched_ = 0;  // the highest `top` since `clear`
};

}  // namespace keelkv::lua
