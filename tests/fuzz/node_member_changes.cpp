// Reads the input as what a ChangeRequest asks for, and makes that change, joins included. Also reads it as a configuration
// and as a genesis, in each version of their format.
#include <algorithm>

#include "core/base/assert.hpp"
#include "node/members/change_forwarder.hpp"
#include "replay/accepted.hpp"

namespace {

using namespace keel;

void check_stored(const Configuration& configuration) {
  const Payload bytes = encode(configuration);  // asserts that it is valid
  KEEL_ASSERT(decode_configuration(bytes.bytes()) == configuration, "a configuration is read as it was written");
  KEEL_ASSERT(configuration.format_level > 1 || bytes.bytes()[0] == std::byte{4}, "level 1 keeps the old format");
}

// Three voters. From level 2 on they have directories, and a fourth member is joining.
Configuration members_at(std::uint32_t level) {
  Configuration made{.members = {}, .format_level = level};
  for (std::uint64_t id = 1; id <= 3; ++id) {
    made.members.push_back(
        {.id = NodeId(id), .address = "n:" + std::to_string(id), .directory = Incarnation(level > 1 ? id : 0)});
  }
  if (level == 1) return made;
  made.members.push_back(
      {.id = NodeId(4), .role = MemberRole::learner, .directory = Incarnation(4), .wanted_role = MemberRole::voter});
  return made;
}

void make_change(const Configuration& current, const RequestedChange& change) {
  const auto joint = joint_configuration(current, change.members, Index(9), change.cluster);
  if (!joint) return;
  fuzz::was_accepted = true;
  const Configuration next = new_half(*joint);
  check_stored(*joint);
  check_stored(next);
  for (const MemberChange& asked : change.members) {
    const Member* const before = current.find(asked.id);
    if (!asked.directory || (before != nullptr && before->directory == *asked.directory)) continue;
    const Member* const after = next.find(asked.id);
    KEEL_ASSERT(after != nullptr && after->directory == *asked.directory && after->role == MemberRole::learner,
                "a new directory begins without a vote");
  }
}

void take_change(ByteView bytes) {
  const auto change = decode_requested_change(bytes);
  if (!change) return;
  make_change(members_at(1), *change);
  make_change(members_at(2), *change);
  for (const MemberChange& member : change->members) {
    const bool is_short =
        member.address.value_or("").size() <= max_name_bytes && member.data.value_or("").size() <= max_name_bytes;
    if (!is_short) return;  // no configuration could hold it, so it is not written whole
  }
  KEEL_ASSERT(decode_requested_change(encode(*change).bytes()) == *change, "what was read can be written");
}

void check_encoding(const auto& decoded, ByteView bytes) {
  if (!decoded) return;
  fuzz::was_accepted = true;
  KEEL_ASSERT(std::ranges::equal(encode(*decoded).bytes(), bytes), "a configuration or genesis has one encoding");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView bytes(reinterpret_cast<const std::byte*>(data), size);
  take_change(bytes);
  check_encoding(decode_genesis(bytes), bytes);
  const auto configuration = decode_configuration(bytes);
  check_encoding(configuration, bytes);
  if (configuration) check_stored(new_half(*configuration));
  return 0;
}
