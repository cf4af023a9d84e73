#include "core/wire/arena.hpp"

#include <pthread.h>

#include <algorithm>
#include <mutex>
#include <utility>
#include <vector>

#include "core/wire/bytes.hpp"
#include "core/wire/huge_page.hpp"

// AddressSanitizer is told which bytes belong to no entry.
#if __has_include(<sanitizer/asan_interface.h>)
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(begin, size)
#define ASAN_UNPOISON_MEMORY_REGION(begin, size)
#endif

namespace keel::wire {
namespace {

// Held during a fork, so that the child does not inherit it from a thread that the child does not have.
constinit std::mutex pool_mutex;
[[maybe_unused]] const int pool_fork_handlers =
    ::pthread_atfork([] { pool_mutex.lock(); }, [] { pool_mutex.unlock(); }, [] { pool_mutex.unlock(); });

// The blocks that no thread and no entry uses.
class BlockPool {
 public:
  // Never destroyed: entries may outlive main.
  static BlockPool& get() {
    static auto* const pool = new BlockPool;
    return *pool;
  }

  // Null if the arena is full.
  Block* take() {
    const std::scoped_lock lock(pool_mutex);
    if (free_.empty() && bytes_ < max_arena_bytes) grow();
    if (free_.empty()) return nullptr;
    std::byte* const memory = free_.back();
    free_.pop_back();
    ASAN_UNPOISON_MEMORY_REGION(memory, sizeof(Block));
    return Block::make_in({memory, arena_block_bytes}, give_back);
  }

  std::size_t bytes() {
    const std::scoped_lock lock(pool_mutex);
    return bytes_;
  }

 private:
  BlockPool() { free_.reserve(max_arena_bytes / arena_block_bytes); }  // so that give_back cannot fail

  void grow() {
    std::byte* const page = map_huge_page().release();
    // The first page is not a huge page, because a quiet node touches little of it.
    if (bytes_ == 0) ::madvise(page, huge_page_bytes, MADV_NOHUGEPAGE);
    ASAN_POISON_MEMORY_REGION(page, huge_page_bytes);
    bytes_ += huge_page_bytes;
    for (std::size_t end = huge_page_bytes; end > 0; end -= arena_block_bytes)
      free_.push_back(page + end - arena_block_bytes);
  }

  static void give_back(void* memory) {
    ASAN_POISON_MEMORY_REGION(memory, arena_block_bytes);
    BlockPool& pool = get();
    const std::scoped_lock lock(pool_mutex);
    pool.free_.push_back(static_cast<std::byte*>(memory));
  }

  std::vector<std::byte*> free_;
  std::size_t bytes_ = 0;
};

// The block that one thread is filling.
class OpenBlock {
 public:
  ~OpenBlock() { replace(nullptr); }

  Payload allocate_unframed(std::size_t size) {
    Payload payload = allocate(Payload::head_room, size);
    std::fill_n(payload.begin() - Payload::head_room, Payload::head_room, std::byte{});
    return payload;
  }

  // A payload with `before` bytes of space for its header.
  Payload allocate(std::size_t before, std::size_t size) {
    constexpr std::size_t alignment = 8;
    const std::size_t whole = (before + size + Payload::tail_room + alignment - 1) / alignment * alignment;
    if (whole > max_arena_frame) return Payload::with_size(size);
    if (block_ == nullptr || used_ + whole > block_->size()) replace(BlockPool::get().take());
    if (block_ == nullptr) return Payload::with_size(size);
    ASAN_UNPOISON_MEMORY_REGION(block_->data() + used_, whole);
    return Payload::slice_of(*block_, std::exchange(used_, used_ + whole) + before, size, 0);
  }

 private:
  void replace(Block* next) {
    if (Block* const full = std::exchange(block_, next)) full->release();
    used_ = 0;
  }

  Block* block_ = nullptr;
  std::size_t used_ = 0;
};

thread_local OpenBlock open_block;
thread_local OpenBlock short_lived_block;

}  // namespace

Payload copy_command(ByteView command) {
  Payload payload = open_block.allocate_unframed(command.size());
  copy_bytes(payload.begin(), command);
  return payload;
}

Payload copy_frame(ByteView frame, std::size_t head) {
  Payload payload = open_block.allocate(head, frame.size() - head - Payload::tail_room);
  copy_bytes(payload.begin() - head, frame);
  payload.set_head(head);
  return payload;
}

Payload make_short_lived(std::size_t size) { return short_lived_block.allocate_unframed(size); }

std::size_t arena_bytes() { return BlockPool::get().bytes(); }

}  // namespace keel::wire
