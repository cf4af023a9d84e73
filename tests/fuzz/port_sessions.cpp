// Loads a SessionMachine's table from arbitrary bytes, as a snapshot of another program might contain them.
#include <algorithm>

#include "core/base/assert.hpp"
#include "runtime/machine/session_table.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const keel::ByteView bytes(reinterpret_cast<const std::byte*>(data), size);
  keel::SessionTable table{keel::SessionLimits()};
  if (table.load(bytes)) KEEL_ASSERT(std::ranges::equal(table.save(), bytes), "a table has one encoding");
  return 0;
}
