// Decodes a snapshot's head from arbitrary bytes. The checksum is corrected first: a fuzzer would never find it.
#include "replay/accepted.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"
#include "wal_fuzz.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::vector<std::byte> bytes(size);
  std::copy_n(reinterpret_cast<const std::byte*>(data), size, bytes.begin());
  if (size >= 16) keel::fuzz::fix_checksum(bytes, keel::wire::load<std::uint64_t>(bytes.data()));
  const auto head = keel::decode_snapshot_head(bytes);
  keel::fuzz::was_accepted = head.has_value();
  if (head) KEEL_ASSERT(encode(*head) == bytes, "a head has one encoding");
  return 0;
}
