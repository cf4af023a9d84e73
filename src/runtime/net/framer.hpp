#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "keel/base/payload.hpp"

namespace keel::net {

// Collects the bytes of a stream in one piece of memory, until a protocol finds a whole frame in them. Memory grows
// only with what has arrived, whatever size a frame claims to have; the protocol limits how much that may be.
class Framer {
 public:
  // Where to put the next bytes of the stream; never empty. Invalidates what `arrived` and `take` have returned.
  [[nodiscard]] std::span<std::byte> writable();
  // Reports how many bytes were put into the space from `writable`.
  void commit(std::size_t bytes);

  // The bytes that were not taken yet.
  [[nodiscard]] ByteView arrived() const { return ByteView(buffer_).first(filled_).subspan(taken_); }
  // Removes a frame from the start of `arrived`, and returns it.
  ByteView take(std::size_t bytes);

 private:
  std::vector<std::byte> buffer_;
  std::size_t taken_ = 0;
  std::size_t filled_ = 0;
  std::size_t read_ahead_ = 16u << 10;  // grows until what the other side sends at once fits into one read
};

}  // namespace keel::net
