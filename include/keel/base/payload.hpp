#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

namespace keel {

// Bytes that belong to somebody else.
using ByteView = std::span<const std::byte>;

// A reference-counted block of bytes, shared by many slices. Freed with the last reference, on any thread.
class Block {
 public:
  // A new block with one reference, uninitialised. Throws std::bad_alloc.
  [[nodiscard]] static Block* make(std::size_t size);
  // The same in the caller's memory, which includes this object and is aligned for it. `give_back` gets the memory's
  // address when the last reference is gone.
  using GiveBack = void (*)(void* memory);
  [[nodiscard]] static Block* make_in(std::span<std::byte> memory, GiveBack give_back);

  void retain() { references_.fetch_add(1, std::memory_order_relaxed); }
  void release() {
    if (last_reference()) free();
  }
  [[nodiscard]] std::byte* data() { return reinterpret_cast<std::byte*>(this + 1); }
  [[nodiscard]] std::size_t size() const { return size_; }
  // Whether anyone but the caller holds a reference. If not, the bytes may be written to again.
  [[nodiscard]] bool shared() const { return references_.load(std::memory_order_acquire) != 1; }

 private:
  Block(std::size_t size, GiveBack give_back) : size_(size), give_back_(give_back) {}
  // The holder of the only reference can skip the decrement: nobody else can add a reference.
  bool last_reference() { return !shared() || references_.fetch_sub(1, std::memory_order_acq_rel) == 1; }
  void free();
  std::size_t size_;
  GiveBack give_back_;
  std::atomic<std::uint32_t> references_{1};
};

// The bytes of one log entry, shared and immutable once proposed. The block has space around them for the entry's
// frame: a header before and a checksum after. So an entry is framed once, in place, and then written and sent any
// number of times without a copy. Copying a Payload is cheap (one reference).
class Payload {
 public:
  static constexpr std::size_t head_room = 96;
  static constexpr std::size_t tail_room = 8;

  Payload() = default;
  // The only time that Keel copies a command's bytes.
  [[nodiscard]] static Payload copy_of(ByteView bytes);
  // Allocates `size` bytes, to be filled through `mutable_bytes` before the payload is shared. The head room is zeroed.
  [[nodiscard]] static Payload with_size(std::size_t size);
  // A payload at [offset, offset + size) of a block that already contains its whole frame, with `head` bytes of header
  // before it. Shares the block.
  [[nodiscard]] static Payload slice_of(Block& block, std::size_t offset, std::size_t size, std::size_t head);

  Payload(const Payload& other) noexcept
      : block_(other.block_), offset_(other.offset_), size_(other.size_), head_(other.head_) {
    if (block_ != nullptr) block_->retain();
  }
  Payload(Payload&& other) noexcept
      : block_(std::exchange(other.block_, nullptr)),
        offset_(std::exchange(other.offset_, 0)),
        size_(std::exchange(other.size_, 0)),
        head_(std::exchange(other.head_, 0)) {}
  Payload& operator=(const Payload& other) noexcept { return *this = Payload(other); }
  Payload& operator=(Payload&& other) noexcept {
    if (this == &other) return *this;
    if (block_ != nullptr) block_->release();
    block_ = std::exchange(other.block_, nullptr);
    offset_ = std::exchange(other.offset_, 0);
    size_ = std::exchange(other.size_, 0);
    head_ = std::exchange(other.head_, 0);
    return *this;
  }
  ~Payload() {
    if (block_ != nullptr) block_->release();
  }

  [[nodiscard]] ByteView bytes() const { return {begin(), size_}; }
  [[nodiscard]] std::span<std::byte> mutable_bytes() { return {begin(), size_}; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }

  // Only for the frame codec. `head` is the size of the header before the payload: 0 until it is framed.
  [[nodiscard]] std::size_t head() const { return head_; }
  void set_head(std::size_t head) { head_ = static_cast<std::uint32_t>(head); }
  // Start of the payload, with the header before it and the checksum after it. Null if the payload has no block.
  [[nodiscard]] std::byte* begin() const { return block_ == nullptr ? nullptr : block_->data() + offset_; }
  // The whole frame: header, payload, checksum. Only valid once the payload is framed.
  [[nodiscard]] ByteView frame() const { return {begin() - head_, head_ + size_ + tail_room}; }

  // Tells the processor that this payload will soon be released.
  void prefetch() const { __builtin_prefetch(block_, 1); }

  // Compares the bytes.
  friend bool operator==(const Payload& a, const Payload& b);

 private:
  Block* block_ = nullptr;
  std::uint32_t offset_ = 0;
  std::uint32_t size_ = 0;
  std::uint32_t head_ = 0;
};

}  // namespace keel
