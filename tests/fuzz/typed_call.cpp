// Reads the input as a typed command, query, reply and snapshot. Two releases must agree on it while the version is old,
// and no command that may enter the log stops them.
#include <cstdint>
#include <string_view>

#include "core/base/assert.hpp"
#include "replay/accepted.hpp"
#include "typed_shop.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace keel::test;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  OldShopMachine older;
  ShopMachine newer;
  const keel::Reply old_reply = check_and_execute(older, input, 1);
  const keel::Reply new_reply = check_and_execute(newer, input, 1);
  const auto call = keel::detail::parse_call(input);
  KEEL_ASSERT(old_reply == new_reply || (call && call->version > 1), "both releases give the same reply");
  KEEL_ASSERT(older.save() == newer.save(), "and have the same state");

  const bool is_command = keel::detail::parse_reply(check_and_execute(newer, input, 2), "").has_value();
  const bool is_query = ShopApi::decode_reply<Count>(newer.answer(input)).has_value();
  const bool is_reply = ShopApi::decode_reply<Take>(input).has_value();
  ShopMachine loaded;
  const bool is_snapshot = loaded.load(input);
  const std::string snapshot = (is_snapshot ? loaded : newer).save().value_or("");
  KEEL_ASSERT(loaded.load(snapshot) && loaded.save() == snapshot, "what is saved can be loaded");
  keel::fuzz::was_accepted = is_command || is_query || is_reply || is_snapshot;
  return 0;
}
