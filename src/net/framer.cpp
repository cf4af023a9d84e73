#include "net/framer.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "keel/base/assert.hpp"

namespace keel::net {

std::span<std::byte> Framer::writable() {
  constexpr std::size_t read_ahead = 16u << 10;
  constexpr std::size_t most_kept = 1u << 20;
  if (taken_ > 0) {
    std::memmove(buffer_.data(), buffer_.data() + taken_, filled_ - taken_);
    filled_ -= std::exchange(taken_, 0);
  }
  if (filled_ == 0 && buffer_.size() > most_kept) buffer_ = std::vector<std::byte>();  // after a large frame
  if (buffer_.size() - filled_ < read_ahead) buffer_.resize(filled_ + std::max(filled_, read_ahead));
  return std::span(buffer_).subspan(filled_);
}

ByteView Framer::take(std::size_t bytes) {
  KEEL_ASSERT(bytes <= filled_ - taken_, "only bytes that have arrived can be taken");
  const ByteView frame = arrived().first(bytes);
  taken_ += bytes;
  return frame;
}

}  // namespace keel::net
