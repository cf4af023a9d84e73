#pragma once

#include <cstddef>
#include <span>

#include "keel/base/error.hpp"
#include "keel/base/payload.hpp"
#include "keel/port/disk.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel {

// The bytes of a message, without its length prefix. They stay as they are while somebody retains the block.
struct MessageBytes {
  Block* block = nullptr;
  std::size_t offset = 0;
  std::size_t size = 0;
};

// Splits a byte stream into messages, skipping keepalives. Bytes are read ahead, directly into blocks that are reused;
// a large message gets its own block, which its entries share. Holds one block, which a peer can make as large as
// 16 MiB.
class MessageReader {
 public:
  // With `only_heads`, `next` decodes as wire::decode_head_into does.
  explicit MessageReader(ClusterId cluster, bool only_heads = false);

  // Where to put the next bytes of the stream; never empty. Call it once `next` has returned null.
  [[nodiscard]] std::span<std::byte> writable();
  // Reports how many bytes were put into the space from `writable`.
  void commit(std::size_t bytes);

  // The next complete message, or null. The caller may move it away, and must not use it after the next call. An error
  // ends the stream, because the start of the next message is unknown. Errors: those of wire::decode_length and
  // wire::decode.
  [[nodiscard]] Result<PeerMessage*> next();

  // Whether only a part of the next message has arrived. Call it once `next` has returned null.
  [[nodiscard]] bool is_inside_message() const { return taken_ != filled_; }

  [[nodiscard]] bool decodes_only_heads() const { return only_heads_; }
  // If so, these two functions give the bytes of the message that `next` has returned, and decode its rest.
  [[nodiscard]] const MessageBytes& bytes() const { return bytes_; }
  [[nodiscard]] Result<void> complete();

 private:
  [[nodiscard]] PeerMessage* no_message();
  void make_room();
  void move_to(Block* block);

  ClusterId cluster_;
  bool only_heads_;
  BlockPtr block_;
  std::size_t usual_size_;  // block size; doubles while the stream fills whole blocks
  std::size_t taken_ = 0;   // [taken_, filled_) of the block has arrived and is not decoded yet
  std::size_t filled_ = 0;
  // Size of the message at taken_, with its length prefix; that of the prefix alone until the prefix has arrived.
  std::size_t wanted_;
  PeerMessage message_;
  MessageBytes bytes_;
};

}  // namespace keel
