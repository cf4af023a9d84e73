// Loads a SessionMachine's table from arbitrary bytes, as a snapshot of another program might contain them.
#include <algorithm>
#include <vector>

#include "core/base/assert.hpp"
#include "runtime/machine/session_table.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using Format = keel::SessionTable::Format;
  const keel::ByteView bytes(reinterpret_cast<const std::byte*>(data), size);
  for (const Format format : {Format::replicated_replies, Format::cached_replies}) {
    keel::SessionTable table{keel::SessionLimits()};
    if (!table.load(bytes, format)) continue;
    std::vector<std::byte> saved;
    keel::ByteWriter out(saved);
    table.save(out);
    KEEL_ASSERT(std::ranges::equal(saved, bytes), "a table has one encoding");
    keel::SessionTable stored{keel::SessionLimits()};
    KEEL_ASSERT(stored.load(table.all_values()) && stored.digest() == table.digest(), "a store keeps the same table");
  }
  return 0;
}
