// Reads the input as a release's schema, as a recorded one, and as a typed call of Python.
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/assert.hpp"
#include "replay/accepted.hpp"
#include "runtime/machine/cbor_call.hpp"
#include "runtime/machine/schema.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using keel::SchemaComparison;
  constexpr auto all = SchemaComparison::Scope::all;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const SchemaComparison before(input, input, 2);
  (void)before.check(2);
  (void)before.triggers();
  const std::string recorded = before.extended(all, 2, keel::Index(7));
  KEEL_ASSERT(recorded.empty() || SchemaComparison(input, recorded, 2).extended(all, 2, keel::Index(8)) == recorded,
              "recording comes to rest");
  const keel::CborCall call = keel::parse_cbor_call(input);
  KEEL_ASSERT(call.version >= 1 && input.contains(call.name), "a call's name is in its bytes");
  keel::fuzz::was_accepted = !recorded.empty() || !call.name.empty();
  return 0;
}
