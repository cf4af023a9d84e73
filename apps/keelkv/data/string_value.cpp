#include "keelkv/data/string_value.hpp"

#include <algorithm>

#include "keelkv/data/release.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

namespace {

constexpr std::size_t block_bytes = 4096;

// The sum of the hashes of the blocks from `first` to `end` (exclusive). Each depends on the block's position, bytes
// and size.
std::uint64_t hash_of_blocks(std::string_view text, std::size_t first, std::size_t end) {
  std::uint64_t sum = 0;
  for (std::size_t at = first * block_bytes; at < std::min(end * block_bytes, text.size()); at += block_bytes)
    sum += hash_bytes(text.substr(at, block_bytes), at + 1);
  return sum;
}

std::size_t blocks_in(std::size_t bytes) { return (bytes + block_bytes - 1) / block_bytes; }

// Grows the buffer by a quarter where std::string would double it, because spare capacity is not counted.
void extend(std::string& text, std::size_t size) {
  if (size > text.capacity()) {
    std::string larger;
    larger.reserve(std::max(size, text.size() + text.size() / 4));
    larger.append(text);
    text.swap(larger);
  }
  text.resize(size);
}

}  // namespace

void StringValue::assign(std::string_view text) {
  assign_tightly(text_, text);
  hash_ = hash_of_blocks(text_, 0, blocks_in(text_.size()));
}

void StringValue::write(std::size_t at, std::string_view bytes) {
  const std::size_t end = at + bytes.size();
  const std::size_t first = std::min(at, text_.size()) / block_bytes;
  const std::size_t behind = blocks_in(end);
  hash_ -= hash_of_blocks(text_, first, behind);
  if (end > text_.size()) extend(text_, end);
  std::ranges::copy(bytes, text_.begin() + static_cast<std::ptrdiff_t>(at));
  hash_ += hash_of_blocks(text_, first, behind);
}

}  // namespace keelkv
