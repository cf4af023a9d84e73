// Decodes a peer's report of results from arbitrary bytes, and compares it with a node's own.
#include "core/base/assert.hpp"
#include "node/releases/own_results.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto report = keel::decode_result_report({reinterpret_cast<const std::byte*>(data), size});
  if (!report) return 0;
  KEEL_ASSERT(keel::decode_result_report(encode(*report).bytes()) == report, "a report that was read can be written");
  keel::OwnResults own;
  for (std::uint32_t index = 3; index < 9; ++index)
    own.add(keel::Index(index), index);
  const auto found = own.first_difference(*report, {});
  KEEL_ASSERT(!found || report->hash_at(found->index) != 0, "a difference lies inside the report");
  own.forget_up_to(report->index);
  KEEL_ASSERT(!own.first_difference(*report, {}), "forgotten results differ from nothing");
  return 0;
}
