#include "keelctl/cert_values.hpp"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "runtime/net/address.hpp"
#include "runtime/tls/identity.hpp"

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::Result;

constexpr std::size_t max_hosts = 60;  // Keel reads at most 64 names from a certificate

Result<std::string> parse_host(std::string_view item) {
  const auto wrong = [item](std::string_view why) {
    return keel::fail(ErrorCode::invalid, fmt::format("--host: invalid host '{}': {}", keel::excerpt(item), why));
  };
  std::string_view text = item;
  if (const std::size_t scheme = text.find("://"); scheme != std::string_view::npos) text.remove_prefix(scheme + 3);
  if (text.ends_with('/')) text.remove_suffix(1);
  const auto colons = std::ranges::count(text, ':');
  const bool is_bare_ipv6 = colons > 1 && !text.starts_with('[');
  const bool has_port = colons > 0 && !is_bare_ipv6 && !text.ends_with(']');
  const auto address = keel::net::Address::parse_typed(is_bare_ipv6 ? fmt::format("[{}]:1", text)
                                                                    : fmt::format("{}{}", text, has_port ? "" : ":1"));
  if (!address) return wrong("expected a name or an IP address, such as db1.example.com or 10.0.0.1");
  std::string host = address->is_numeric() ? address->host.substr(0, address->host.find('%')) : address->host;
  if (host == "0.0.0.0" || host == "::")
    return wrong("expected the address that clients dial, not the one to listen on");
  if (host.ends_with('.')) host.pop_back();
  std::ranges::transform(host, host.begin(), [](unsigned char c) { return std::tolower(c); });
  return host;
}

// RFC 5952: "0:0:0:0:0:0:0:1" becomes "::1".
std::string shortened(const std::string& address) {
  std::string text = ":" + address + ":";
  for (std::string zeros = ":0:0:0:0:0:0:0:0:"; zeros.size() > 3; zeros.resize(zeros.size() - 2)) {
    const std::size_t at = text.find(zeros);
    if (at == std::string::npos) continue;
    text.replace(at, zeros.size(), "::");
    break;
  }
  if (!text.starts_with("::")) text.erase(0, 1);
  if (!text.ends_with("::")) text.pop_back();
  return text;
}

}  // namespace

Result<std::chrono::seconds> parse_lifetime(std::string_view text) {
  constexpr std::chrono::days year{365};
  const auto wrong = [text](std::string_view why) {
    return keel::fail(ErrorCode::invalid, fmt::format("--days: invalid value '{}': {}", keel::excerpt(text), why));
  };
  const std::string plain = keel::typed::plain_name(text);
  const std::size_t digits = plain.find_last_of("0123456789") + 1;
  const std::string number = plain.substr(0, digits);
  const std::string_view unit = keel::typed::trimmed(std::string_view(plain).substr(digits));
  if (unit == "m") return wrong("'m' could be minutes or months: write 'min', or a number of days");
  const bool is_years = unit == "y" || unit == "year" || unit == "years";
  const auto time = keel::units::parse_duration(unit.empty() || is_years ? number + "d" : plain);
  const auto lifetime =
      std::chrono::floor<std::chrono::seconds>(time.value_or(keel::Duration())) * (is_years ? 365 : 1);
  if (lifetime.count() > 0 && lifetime <= 100 * year) return lifetime;
  return wrong("expected a number of days, or a time such as 12h or 2y, up to 100 years");
}

Result<std::vector<std::string>> parse_hosts(std::string_view list) {
  std::vector<std::string> hosts;
  const std::string all = fmt::format("{},localhost,127.0.0.1,::1", list);
  for (const std::string_view item : keel::typed::items_of(all, ",; \t\r\n")) {
    auto host = parse_host(item);
    if (!host) return std::unexpected(host.error());
    if (std::ranges::count(hosts, *host) == 0) hosts.push_back(std::move(*host));
    if (hosts.size() > max_hosts)
      return keel::fail(ErrorCode::invalid, fmt::format("--host: at most {} hosts, with the local ones", max_hosts));
  }
  return hosts;
}

std::vector<std::string> hosts_of(const keel::net::Certificate& certificate) {
  std::vector<std::string> hosts;
  for (const std::string& name : certificate.names) {
    if (name.starts_with("dns:")) hosts.push_back(name.substr(4));
    if (name.starts_with("ip:")) hosts.push_back(shortened(name.substr(3)));
  }
  return hosts;
}

std::string cluster_of(const keel::net::Certificate& certificate) {
  return keel::tls::identity_in_uris(certificate).value_or(keel::tls::Identity()).cluster;
}

}  // namespace keelctl
