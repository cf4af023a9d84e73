// Reads the input as the admin port's text for changes of the members, as that for settings, and as a key.
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/assert.hpp"
#include "replay/accepted.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/admin/key_text.hpp"

namespace {

using namespace keel;

void take_member_changes(std::string_view text) {
  const auto changes = parse_member_changes(text);
  KEEL_ASSERT(changes ? !changes->empty() : changes.error().code == ErrorCode::invalid, "changes, or `invalid`");
  if (!changes) return;
  fuzz::was_accepted = true;
  for (const MemberChange& change : *changes) {
    KEEL_ASSERT(change.id != nobody && change != MemberChange{.id = change.id}, "a change names a member and a value");
    if (!change.address) continue;
    const std::string_view host = std::string_view(*change.address).substr(0, change.address->rfind(':') + 1);
    KEEL_ASSERT(text.contains(host), "a host is taken as it was written");  // a port loses its leading zeros
    const auto again = parse_member_changes("1 " + *change.address);
    KEEL_ASSERT(again && again->front().address == change.address, "an address can be typed as it is stored");
  }
}

void take_settings(std::string_view text) {
  const auto change = change_settings({.pre_vote = false}, text);
  KEEL_ASSERT(change || change.error().code == ErrorCode::invalid, "settings, or `invalid`");
  if (!change) return;
  fuzz::was_accepted = true;
  (void)validate(*change->settings);  // must not overflow
  std::string shown = "format_level=1";
  for (const auto& [name, value] : texts_of(*change->settings))
    shown += "," + name + "=" + value;
  const auto again = change_settings({}, shown);
  KEEL_ASSERT(again && again->settings == change->settings, "settings can be set as they are shown");
}

void take_key(std::string_view text) {
  KEEL_ASSERT(parse_key_text(key_text(text)) == text, "a key can be typed as it is shown");
  const auto key = parse_key_text(text);
  KEEL_ASSERT(key == text || text.contains('%'), "only `%` has a meaning");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  take_member_changes(text);
  take_settings(text);
  take_key(text);
  return 0;
}
