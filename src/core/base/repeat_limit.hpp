#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/time.hpp"

namespace keel {

// Limits repeated log lines. Lines with the same key are of one kind, and of each kind only `lines` pass in ten
// seconds.
class RepeatLimit {
 public:
  explicit RepeatLimit(unsigned lines) : lines_(lines) {}

  // None if the line must be omitted; otherwise how many lines of its kind were omitted since the last one that passed.
  std::optional<std::uint64_t> pass(const std::string& key, Instant now);

 private:
  struct Kind {
    Instant since{};
    unsigned passed = 0;  // since `since`
    std::uint64_t omitted = 0;
  };
  unsigned lines_;
  std::map<std::string, Kind, std::less<>> kinds_;
};

// A key under which lines that differ only in numbers (ids, addresses, counts) are of one kind.
[[nodiscard]] std::string without_numbers(std::string_view line);

}  // namespace keel
