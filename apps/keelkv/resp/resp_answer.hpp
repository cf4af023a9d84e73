#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// A server's reply as its client sees it, in RESP2. An error reply is also an answer.
struct RespAnswer {
  enum class Kind : std::uint8_t { text, number, null, error, list } kind = Kind::null;
  std::string text;  // also holds the digits of a number
  std::vector<RespAnswer> items;
  bool operator==(const RespAnswer&) const = default;
};

inline constexpr std::size_t max_answer_bytes = 64u << 20;

// Removes one answer from the front of `bytes`. None if it is not complete yet; `bytes` is then unchanged. Error:
// `corrupt`: the bytes are not RESP, or a reply is larger than max_answer_bytes.
[[nodiscard]] Result<std::optional<RespAnswer>> take_answer(std::string_view& bytes);

}  // namespace keelkv
