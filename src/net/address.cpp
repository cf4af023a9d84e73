#include "net/address.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include <fmt/format.h>

namespace keel::net {
namespace {

using Ipv6 = std::array<std::uint8_t, 16>;

constexpr std::array<std::uint8_t, 12> ipv4_prefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
constexpr Ipv6 ipv6_loopback{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};

// 10.0.0.1 becomes ::ffff:10.0.0.1, as it does on a socket that serves both families. "%eth0" may follow an IPv6 address.
std::optional<Ipv6> as_ipv6(const std::string& host) {
  Ipv6 bytes{};
  if (::inet_pton(AF_INET6, host.substr(0, host.find('%')).c_str(), bytes.data()) == 1) return bytes;
  std::ranges::copy(ipv4_prefix, bytes.begin());
  if (::inet_pton(AF_INET, host.c_str(), &bytes[ipv4_prefix.size()]) == 1) return bytes;
  return std::nullopt;
}

}  // namespace

Result<Address> Address::parse(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  std::string_view host = text.substr(0, colon);
  const std::string_view digits = colon == std::string_view::npos ? std::string_view() : text.substr(colon + 1);
  const bool is_bracketed = host.size() >= 2 && host.front() == '[' && host.back() == ']';
  if (is_bracketed) host = host.substr(1, host.size() - 2);
  const bool is_ambiguous = !is_bracketed && host.contains(':');
  std::uint16_t port = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  if (host.empty() || is_ambiguous || error != std::errc() || end != digits.data() + digits.size()) {
    return fail(ErrorCode::invalid,
                fmt::format("invalid address '{}': expected host:port, or [address]:port for IPv6, with a port from 0 "
                            "to 65535",
                            text));
  }
  return Address{std::string(host), port};
}

std::string Address::text() const {
  return host.contains(':') ? fmt::format("[{}]:{}", host, port) : fmt::format("{}:{}", host, port);
}

bool Address::is_numeric() const { return as_ipv6(host).has_value(); }

bool Address::is_loopback() const {
  const auto bytes = as_ipv6(host);
  if (!bytes) return false;
  const bool is_ipv4 = std::equal(ipv4_prefix.begin(), ipv4_prefix.end(), bytes->begin());
  return is_ipv4 ? (*bytes)[ipv4_prefix.size()] == 127 : *bytes == ipv6_loopback;
}

}  // namespace keel::net
