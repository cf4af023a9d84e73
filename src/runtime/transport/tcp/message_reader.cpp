#include "runtime/transport/tcp/message_reader.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "core/wire/in_place.hpp"

namespace keel {

namespace {

constexpr std::size_t least_block = 16u << 10;
constexpr std::size_t greatest_block = 256u << 10;  // except for larger messages

}  // namespace

MessageReader::MessageReader(ClusterId cluster, bool only_heads)
    : cluster_(cluster),
      only_heads_(only_heads),
      block_(Block::make(least_block)),
      usual_size_(least_block),
      wanted_(wire::length_prefix_bytes) {}

std::span<std::byte> MessageReader::writable() {
  make_room();
  return {block_->data() + filled_, block_->size() - filled_};
}

void MessageReader::commit(std::size_t bytes) {
  filled_ += bytes;
  KEEL_ASSERT(filled_ <= block_->size(), "no more can be read than writable() offered");
  if (filled_ == block_->size()) usual_size_ = std::clamp(2 * block_->size(), usual_size_, greatest_block);
}

Result<PeerMessage*> MessageReader::next() {
  while (wanted_ == wire::length_prefix_bytes) {
    if (filled_ - taken_ < wire::length_prefix_bytes) return no_message();
    KEEL_ASSIGN(const auto size, wire::decode_length({block_->data() + taken_, filled_ - taken_}));
    wanted_ += size;
    if (size == 0) taken_ += wire::length_prefix_bytes;  // a keepalive
  }
  if (filled_ - taken_ < wanted_) return no_message();

  const std::size_t at = taken_ + wire::length_prefix_bytes;
  taken_ += std::exchange(wanted_, wire::length_prefix_bytes);
  if (only_heads_) {
    bytes_ = {block_.get(), at, taken_ - at};
    KEEL_TRY(wire::decode_head_into(message_, *block_, at, taken_ - at));
  } else {
    KEEL_TRY(wire::decode_into(message_, *block_, at, taken_ - at, cluster_));
  }
  return &message_;
}

Result<void> MessageReader::complete() {
  return wire::decode_into(message_, *block_, bytes_.offset, bytes_.size, cluster_);
}

// The last message must not keep its entries, which may share the block.
PeerMessage* MessageReader::no_message() {
  message_.body.emplace<Introduction>();
  return nullptr;
}

void MessageReader::make_room() {
  const bool nothing_waits = taken_ == filled_;
  const bool free = !block_->shared();
  if (nothing_waits && free && block_->size() == usual_size_) {
    taken_ = filled_ = 0;
  } else if (nothing_waits && block_->size() != usual_size_) {  // usual_size_ has grown, or a large message is over
    move_to(Block::make(usual_size_));
  } else if (taken_ + wanted_ > block_->size() || filled_ == block_->size()) {
    const std::size_t needed = std::max(wanted_, usual_size_);
    move_to(free && block_->size() == needed ? block_.get() : Block::make(needed));
  }
}

void MessageReader::move_to(Block* block) {
  const std::size_t waiting = filled_ - taken_;
  std::memmove(block->data(), block_->data() + taken_, waiting);
  if (block != block_.get()) block_.reset(block);
  taken_ = 0;
  filled_ = waiting;
}

}  // namespace keel
