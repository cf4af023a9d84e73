#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"

namespace keel::net {

struct Address {
  std::string host;  // a name or a numeric address, without brackets
  std::uint16_t port = 0;

  // "host:port" or "[IPv6]:port"; blanks around it are ignored. Error: `invalid`.
  [[nodiscard]] static Result<Address> parse(std::string_view text);
  // A stricter `parse` for user input: the host has no blanks or control characters, and is not a number that the
  // system would read as octal. With the `scheme` "http", "http://host:port/" is accepted too.
  [[nodiscard]] static Result<Address> parse_typed(std::string_view text, std::string_view scheme = {});
  // The form that `parse` accepts.
  [[nodiscard]] std::string text() const;

  // Whether the host is an IPv4 or IPv6 address, which needs no lookup.
  [[nodiscard]] bool is_numeric() const;
  // Whether the host is a numeric address that only this machine can reach.
  [[nodiscard]] bool is_loopback() const;

  bool operator==(const Address&) const = default;
};

using Addresses = std::vector<Address>;

}  // namespace keel::net
