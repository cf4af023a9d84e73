#include "core/base/repeat_limit.hpp"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <iterator>
#include <utility>

namespace keel {

namespace {

constexpr std::chrono::seconds interval{10};
constexpr std::size_t max_kinds = 1024;

}  // namespace

// Hexadecimal digits are removed because of IPv6 addresses and hashes.
std::string without_numbers(std::string_view line) {
  std::string kind;
  std::ranges::copy_if(line, std::back_inserter(kind),
                       [](unsigned char c) { return std::isxdigit(c) == 0 && c != '.' && c != ':'; });
  return kind;
}

std::optional<std::uint64_t> RepeatLimit::pass(const std::string& key, Instant now) {
  if (kinds_.size() >= max_kinds) kinds_.clear();
  const auto [found, is_new] = kinds_.try_emplace(key, Kind{.since = now});
  Kind& kind = found->second;
  if (now - kind.since >= interval) {
    kind.since = now;
    kind.passed = 0;
  }
  if (kind.passed == lines_) {
    ++kind.omitted;
    return std::nullopt;
  }
  ++kind.passed;
  return std::exchange(kind.omitted, 0);
}

}  // namespace keel
