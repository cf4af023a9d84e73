#include "hosts/replicas/incoming_messages.hpp"

#include <algorithm>
#include <utility>

#include "core/wire/in_place.hpp"
#include "hosts/replicas/group_loop.hpp"
#include "keel/wire/frame.hpp"

namespace keel::multi {

MessageBytes MessageCopier::keep(const MessageBytes& message) {
  constexpr std::size_t block_bytes = 64u << 10;
  if (wire::shares_block(message.size, message.block->size())) return message;
  if (block_ == nullptr || used_ + message.size > block_->size()) {
    block_.reset(Block::make(std::max(block_bytes, message.size)));
    used_ = 0;
  }
  std::copy_n(message.block->data() + message.offset, message.size, block_->data() + used_);
  return {block_.get(), std::exchange(used_, used_ + message.size), message.size};
}

void IncomingMessages::add(const MessageBytes& bytes, InboundId connection) {
  if (blocks_.empty() || blocks_.back().get() != bytes.block) blocks_.emplace_back(bytes.block)->retain();
  items_.push_back({bytes, connection});
}

// The messages after a malformed one are delivered too, because its intact head has shown where they begin.
void IncomingMessages::unpack() {
  PeerMessage message;
  run_for_each(items_, [&](const Item& item) {
    const auto& [block, offset, size] = item.bytes;
    const auto decoded = wire::decode_into(message, *block, offset, size, wire::cluster_of_sender);
    if (decoded) return loop_.on_group_message(std::move(message));
    to_host_.send(
        [&links = links_, from = item.connection, why = decoded.error()] { links.report_malformed(from, why); });
  });
}

}  // namespace keel::multi
