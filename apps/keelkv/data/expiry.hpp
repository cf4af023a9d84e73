#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace keelkv {

// The format in which a command gives a key's expiry.
struct ExpiryForm {
  bool in_seconds = false;  // otherwise in milliseconds
  bool relative = false;    // relative to the log's time; otherwise since 1970
  bool operator==(const ExpiryForm&) const = default;
};

// Parses EX, PX, EXAT and PXAT, case-insensitively.
[[nodiscard]] std::optional<ExpiryForm> expiry_option(std::string_view word);
// The expiry in milliseconds since 1970; none if out of range.
[[nodiscard]] std::optional<std::int64_t> expiry_of(std::int64_t value, ExpiryForm form, std::int64_t now);

}  // namespace keelkv
