// Version 0.1 applied two things differently: a transaction could take any amount of work, and ZREMRANGEBYLEX searched
// every set as if its scores were equal. What it has acknowledged must keep its effect, so `keelctl upgrade` marks
// those entries.
#pragma once

#include <algorithm>
#include <cctype>
#include <string_view>

#include "keel/wire/envelope.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace keelkv {

// The origin tag that marks an entry of version 0.1. No other command has a tag without an origin. Part of the disk
// format.
inline constexpr std::uint64_t tag_of_0_1 = 1;

[[nodiscard]] inline bool has_rules_of_0_1(const keel::Envelope& envelope) {
  return envelope.origin == keel::nobody && envelope.origin_tag == tag_of_0_1;
}

// The callback for UpgradeOptions::mark_command. Overwriting the entry's origin is safe, because its caller no longer
// waits.
inline void mark_rules_of_0_1(ByteView command, keel::Envelope& envelope) {
  DecodedEntry entry;
  if (!entry.decode(command) || entry.size() == 0) return;
  const auto lower = [](char c) { return std::tolower(static_cast<unsigned char>(c)); };
  if (entry.kind() == DecodedEntry::Kind::command &&
      !std::ranges::equal(entry.command(0)[0], std::string_view("zremrangebylex"), {}, lower)) {
    return;
  }
  envelope.origin = keel::nobody;
  envelope.origin_tag = tag_of_0_1;
}

}  // namespace keelkv
