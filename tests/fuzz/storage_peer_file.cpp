// Reads the input, followed by its checksum, as the file `peers-forgotten`.
#include <cstdint>
#include <vector>

#include "core/base/assert.hpp"
#include "replay/accepted.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/peer_files.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::vector<std::byte> bytes;
  keel::FieldWriter out(bytes);
  out.bytes(std::as_bytes(std::span(data, size)));
  out.checksum(keel::peer_file_magic);
  const auto peers = keel::decode_peer_file("peers", bytes);
  KEEL_ASSERT(!peers || size == 16 + 16 * peers->size(), "every byte has a meaning");
  bytes.back() ^= std::byte{1};
  KEEL_ASSERT(!keel::decode_peer_file("peers", bytes), "damage is noticed");
  keel::fuzz::was_accepted = peers.has_value();
  return 0;
}
