#include "runtime/net/address.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <optional>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/words.hpp"

namespace keel::net {
namespace {

using Ipv6 = std::array<std::uint8_t, 16>;

constexpr std::array<std::uint8_t, 12> ipv4_prefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
constexpr Ipv6 ipv6_loopback{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};

// 10.0.0.1 becomes ::ffff:10.0.0.1, as it does on a socket that serves both families. "%eth0" may follow an IPv6
// address.
std::optional<Ipv6> as_ipv6(const std::string& host) {
  Ipv6 bytes{};
  if (::inet_pton(AF_INET6, host.substr(0, host.find('%')).c_str(), bytes.data()) == 1) return bytes;
  std::ranges::copy(ipv4_prefix, bytes.begin());
  if (::inet_pton(AF_INET, host.c_str(), &bytes[ipv4_prefix.size()]) == 1) return bytes;
  return std::nullopt;
}

constexpr std::size_t longest_host = 255;

std::unexpected<Error> invalid_address(std::string_view text, std::string_view why) {
  return fail(ErrorCode::invalid, fmt::format("invalid address '{}': {}", excerpt(text), why));
}

// getaddrinfo takes 10.0.0.010 for 10.0.0.8. Below 8, octal and decimal agree.
bool has_octal_part(std::string_view host) {
  if (host.find_first_not_of("0123456789.") != std::string_view::npos) return false;
  return std::ranges::any_of(typed::items_of(host, "."), [](std::string_view part) {
    const std::string_view digits = part.substr(std::min(part.find_first_not_of('0'), part.size()));
    return part.starts_with('0') && (digits.size() > 1 || digits >= "8");
  });
}

}  // namespace

Result<Address> Address::parse(std::string_view text) {
  text = typed::trimmed(text);
  const std::size_t colon = text.rfind(':');
  std::string_view host = text.substr(0, colon);
  const std::string_view digits = colon == std::string_view::npos ? std::string_view() : text.substr(colon + 1);
  const bool is_bracketed = host.size() >= 2 && host.front() == '[' && host.back() == ']';
  if (is_bracketed) host = host.substr(1, host.size() - 2);
  const bool is_ambiguous = !is_bracketed && host.contains(':');
  const auto port = parse_exactly<std::uint16_t>(digits);
  if (host.empty() || is_ambiguous || !port) {
    return invalid_address(text, "expected HOST:PORT, or [ADDRESS]:PORT for IPv6, with a port from 0 to 65535");
  }
  return Address{std::string(host), *port};
}

Result<Address> Address::parse_typed(std::string_view text, std::string_view scheme) {
  std::string_view rest = typed::trimmed(text);
  if (const std::size_t end = rest.find("://"); end != std::string_view::npos) {
    const std::string_view given = rest.substr(0, end);
    if (scheme.empty()) return invalid_address(text, fmt::format("expected HOST:PORT, without {}://", excerpt(given)));
    if (!typed::same_name(given, scheme)) {
      const bool wants_tls = typed::same_name(given, fmt::format("{}s", scheme));
      return invalid_address(text,
                             fmt::format("{}expected HOST:PORT or {}://HOST:PORT",
                                         wants_tls ? "the certificates turn TLS on, not the address; " : "", scheme));
    }
    rest.remove_prefix(end + 3);
  }
  if (!scheme.empty() && rest.ends_with('/')) rest.remove_suffix(1);
  if (rest.contains('/')) return invalid_address(text, "expected HOST:PORT, without a path");
  auto address = parse(rest);
  if (!address) return address;
  const std::string& host = address->host;
  if (host.size() > longest_host)
    return invalid_address(text, fmt::format("the host must have at most {} bytes", longest_host));
  if (host.find_first_of(" ,[]") != std::string::npos || escape_controls(typed::trimmed(host)) != host) {
    return invalid_address(
        text, "the host must not contain spaces, control characters, brackets or ','; in a list, separate with commas");
  }
  if (has_octal_part(host))
    return invalid_address(
        text, "a number with a leading 0 would be read as octal, 010 as 8; write the number that you mean without it");
  return address;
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
