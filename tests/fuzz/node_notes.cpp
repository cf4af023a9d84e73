// Decodes a node's notes from arbitrary bytes, as a damaged log store might return them.
#include "core/base/assert.hpp"
#include "node/identity/peers.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const keel::ByteView bytes(reinterpret_cast<const std::byte*>(data), size);
  const auto notes = keel::decode_notes(bytes);
  if (notes) KEEL_ASSERT(keel::decode_notes(encode(*notes)) == notes, "notes that were read can be written");
  return 0;
}
