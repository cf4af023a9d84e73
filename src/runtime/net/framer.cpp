#include "runtime/net/framer.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/base/assert.hpp"

namespace keel::net {

std::span<std::byte> Framer::writable() {
  constexpr std::size_t most_kept = 1u << 20;
  if (taken_ > 0) {
    std::memmove(buffer_.data(), buffer_.data() + taken_, filled_ - taken_);
    filled_ -= std::exchange(taken_, 0);
  }
  if (filled_ == 0 && buffer_.size() > most_kept) *this = Framer();  // after a large frame
  if (buffer_.size() - filled_ < read_ahead_) buffer_.resize(filled_ + std::max(filled_, read_ahead_));
  return std::span(buffer_).subspan(filled_);
}

void Framer::commit(std::size_t bytes) {
  constexpr std::size_t most_read_ahead = 256u << 10;
  filled_ += bytes;
  if (filled_ == buffer_.size()) read_ahead_ = std::min(2 * read_ahead_, most_read_ahead);
}

ByteView Framer::take(std::size_t bytes) {
  KEEL_ASSERT(bytes <= filled_ - taken_, "only bytes that have arrived can be taken");
  const ByteView frame = arrived().first(bytes);
  taken_ += bytes;
  return frame;
}

}  // namespace keel::net
