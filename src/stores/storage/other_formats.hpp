// Tells the files of other releases from damaged ones. What this build cannot read is never repaired or removed.
#pragma once

#include <cstdint>
#include <string_view>

#include "keel/port/disk.hpp"

namespace keel {

inline constexpr std::string_view identity_file_name = "identity";
inline constexpr std::uint64_t identity_magic = 0x31444944'4c45454bULL;  // "KEELDID1"
// The format number in the slots of `vote` while an upgrade exchanges the files. No release reads this format, so none
// starts.
inline constexpr std::uint32_t upgrading_format = 0;

// These four functions return an error with the code `wrong_version`.
[[nodiscard]] std::unexpected<Error> needs_upgrade();
[[nodiscard]] std::unexpected<Error> unfinished_upgrade();
[[nodiscard]] std::unexpected<Error> other_format(std::uint32_t found);
[[nodiscard]] std::unexpected<Error> unknown_contents();  // for data that has a good checksum but cannot be decoded

// The format that the first 12 bytes claim, or 0 if they claim none. A claim is `magic` with any digit at its end,
// followed by the format's number.
[[nodiscard]] std::uint32_t claimed_format(ByteView bytes, std::uint64_t magic);
// Checks a file with two copies, of which neither has a good checksum: another format may keep its checksum elsewhere.
// Fails with `wrong_version` if the first copy claims another format, and the second claims the same or none.
[[nodiscard]] Result<void> check_claimed_format(ByteView first, ByteView second, std::uint64_t magic);

// Release 0.1 gave its files the same magic and format number as later releases do, so only the layout tells them
// apart.
[[nodiscard]] bool is_identity_of_0_1(ByteView file);
[[nodiscard]] Result<bool> has_log_of_0_1(Disk& disk);

// Checks a directory that looks damaged. Fails with `wrong_version` if its log is that of another release, or half
// converted.
[[nodiscard]] Result<void> check_log_format(Disk& disk);

}  // namespace keel
