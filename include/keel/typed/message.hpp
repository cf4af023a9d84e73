// The bytes around typed calls, replies and snapshots. They are stored, so they never change. Numbers have four bytes,
// the lowest first. Only Keel's own headers use what is declared here.
//
//   call      'T', the version that it needs, the caller's version, the length of the name in one byte, the name,
//             the value
//   reply     'R', a ReplyStatus, the version of the value, the value; or version 0 alone if the result could not
//             be encoded
//   snapshot  'S', the version of the value, the value
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"

namespace keel::detail {

// A command or a query whose value is still encoded.
struct TypedCall {
  std::uint32_t version = 1;
  std::uint32_t callers_version = 1;  // the reply has no later fields
  std::string_view name;              // at most 255 bytes
  std::string_view value;
};

// The caller's version in a timer that TypedApi::schedule has set.
inline constexpr std::uint32_t checked_timer = 0xffff'ffff;

// An encoded result or state, with the fields of this version.
struct TypedValue {
  std::uint32_t version = 1;
  std::string_view bytes;
};

// Only a query can be answered with `too_new`, unless a wrapper hides `version_needed_for`.
enum class ReplyStatus : std::uint8_t { done, unknown, malformed, too_new };

// Each of these returns the beginning of a message, to which the caller appends the value.
[[nodiscard]] std::string begin_call(std::uint32_t version, std::uint32_t callers_version, std::string_view name);
[[nodiscard]] std::string begin_reply(ReplyStatus status, std::uint32_t version = 1);
[[nodiscard]] std::string begin_snapshot(std::uint32_t version);

// These take any bytes, and their results point into them. `name` is for the message of an error.
[[nodiscard]] std::optional<TypedCall> parse_call(std::string_view bytes);
[[nodiscard]] Result<TypedValue> parse_reply(std::string_view bytes, std::string_view name);
[[nodiscard]] std::optional<TypedValue> parse_snapshot(std::string_view bytes);

[[nodiscard]] std::unexpected<Error> undecodable_reply(std::string_view name);

// What a caller gets for a status other than `done`.
[[nodiscard]] inline Error error_for(ReplyStatus status, std::string_view name) {
  return parse_reply(begin_reply(status), name).error();
}

}  // namespace keel::detail
