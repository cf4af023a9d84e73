// Settings from the environment: KEELKV_MAX_CLIENTS is --max-clients.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The variable for a flag, whose name is given without dashes in front.
[[nodiscard]] std::string variable_for(std::string_view flag);

// A variable with keelkv's prefix that names no setting. A start script may have such variables for its own use.
struct UnknownVariable {
  enum class Protection : std::uint8_t { none, password, tls, admin_token };

  std::string message;
  Protection asks_for = Protection::none;  // judging by the name
};

// Values by the name of their setting, or "config". A value may be empty.
using EnvironmentValues = std::map<std::string_view, std::string>;
struct Environment {
  EnvironmentValues values;
  std::vector<UnknownVariable> unknown;  // without the empty ones
};
// Picks keelkv's variables from entries of the form NAME=VALUE, and removes the blanks and quotes around their values.
// The settings in `overridden` have flags, so their variables may have any value.
// Error: `invalid`. Messages name the variable and never show a value, which may be a password.
[[nodiscard]] Result<Environment> parse_environment(std::span<const std::string_view> entries,
                                                    std::span<const std::string_view> overridden = {});

}  // namespace keelkv
