#include "keelkv/server/repeat_limit.hpp"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <iterator>
#include <utility>

namespace keelkv {

namespace {

constexpr std::chrono::seconds interval{10};
constexpr unsigned lines_in_interval = 5;
constexpr std::size_t max_kinds = 1024;

// The line without numbers and addresses. Hexadecimal digits are removed because of IPv6 addresses and hashes.
std::string kind_of_line(std::string_view line) {
  std::string kind;
  std::ranges::copy_if(line, std::back_inserter(kind),
                       [](unsigned char c) { return std::isxdigit(c) == 0 && c != '.' && c != ':'; });
  return kind;
}

}  // namespace

std::optional<std::uint64_t> RepeatLimit::pass(std::string_view line, Instant now) {
  if (kinds_.size() >= max_kinds) kinds_.clear();
  const auto [found, is_new] = kinds_.try_emplace(kind_of_line(line), Kind{.since = now});
  Kind& kind = found->second;
  if (now - kind.since >= interval) {
    kind.since = now;
    kind.passed = 0;
  }
  if (kind.passed == lines_in_interval) {
    ++kind.omitted;
    return std::nullopt;
  }
  ++kind.passed;
  return std::exchange(kind.omitted, 0);
}

}  // namespace keelkv
