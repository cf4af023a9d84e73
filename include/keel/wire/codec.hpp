#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/payload.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel::wire {

inline constexpr std::uint8_t message_version = 2;
inline constexpr std::size_t max_message_bytes = 16u << 20;  // enforced by sender and receiver
inline constexpr std::size_t length_prefix_bytes = 4;        // before each message: the number of bytes that follow

// Encoded messages, as a list of pieces for one vectored write. Small frames are copied into slabs; large ones are
// referenced in place and kept alive. Reusing it after `clear` avoids allocations.
class Encoded {
 public:
  Encoded() = default;
  Encoded(Encoded&& other) noexcept { swap(other); }  // `other` is empty afterwards
  Encoded& operator=(Encoded&& other) noexcept {
    Encoded(std::move(other)).swap(*this);
    return *this;
  }
  void swap(Encoded& other) noexcept;

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  // In order. Pieces stay valid until `clear`, even if this object is moved; later ones may be appended.
  [[nodiscard]] const std::vector<ByteView>& pieces() const { return pieces_; }
  // All pieces, copied into one buffer.
  [[nodiscard]] std::vector<std::byte> flatten() const;
  void clear();

 private:
  friend class Encoder;
  std::byte* reserve(std::size_t size);  // contiguous space for the next `commit` of at most `size` bytes
  void commit(std::size_t size);
  void refer(const Payload& owner, ByteView bytes);

  std::vector<std::unique_ptr<std::byte[]>> slabs_;
  std::size_t current_ = 0;  // the slab being filled
  std::size_t used_ = 0;     // bytes used in it
  std::size_t size_ = 0;
  std::vector<Payload> owners_;
  std::vector<ByteView> pieces_;
};

// Appends `message` with its length prefix (u32). Its entries must be framed.
// Error: `too_large` (max_message_bytes); nothing is appended then.
[[nodiscard]] Result<void> encode(const PeerMessage& message, Encoded& out);

// The size of the message whose length prefix starts `bytes`. 0 is a keepalive: no message, the next prefix follows.
// Error: `corrupt` (above max_message_bytes).
[[nodiscard]] Result<std::size_t> decode_length(ByteView bytes);

// For `decode`, where a connection carries groups with different first entries. Each node checks Sender::cluster.
inline constexpr ClusterId cluster_of_sender{~std::uint64_t{0}};

// Decodes one complete message, without its length prefix, at [offset, offset + size) of `block`. Its entries share the
// block as in decode_frame. The bytes may be hostile. Errors: `corrupt`, `wrong_version`, `wrong_cluster`.
[[nodiscard]] Result<PeerMessage> decode(Block& block, std::size_t offset, std::size_t size, ClusterId cluster);

}  // namespace keel::wire
