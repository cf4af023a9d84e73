// Reads the input as an address, as it is stored and as a person types it.
#include <cstdint>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/base/text.hpp"
#include "replay/accepted.hpp"
#include "runtime/net/address.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using keel::net::Address;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto plain = Address::parse_typed(text);
  const auto admin = Address::parse_typed(text, "http");
  KEEL_ASSERT(!plain || (plain == Address::parse(text) && plain == admin), "all parsers agree on a plain address");
  const std::string shown = admin ? admin->text() : admin.error().message;
  KEEL_ASSERT(keel::escape_controls(shown) == shown, "an address and a refusal are only text");
  KEEL_ASSERT(!admin || Address::parse_typed("http://" + shown, "http") == admin,
              "an address can be read as it is shown");
  keel::fuzz::was_accepted = admin.has_value();
  return 0;
}
