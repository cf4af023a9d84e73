// Reads the input, followed by its checksum, as a data directory's record of its log store.
#include <algorithm>
#include <cstdint>
#include <vector>

#include "core/base/assert.hpp"
#include "replay/accepted.hpp"
#include "server/group/store_record.hpp"
#include "stores/storage/fields.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::vector<std::byte> bytes;
  keel::FieldWriter out(bytes);
  out.bytes(std::as_bytes(std::span(data, size)));
  out.checksum(0x31525453'4c45454bULL);
  const auto record = keel::decode_store_record(bytes);
  keel::fuzz::was_accepted = record.has_value();
  if (!record) return 0;
  const std::vector<std::byte> again = encode(*record);
  KEEL_ASSERT(std::ranges::mismatch(again, bytes).in1 == again.end(), "every byte has a meaning");
  KEEL_ASSERT(again.size() <= keel::record_slot_bytes, "a record fits its slot");
  return 0;
}
