#include "runtime/net/same_address.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <string>

namespace keel::net {
namespace {

// One spelling for each host. An IPv4 address is written as IPv6: "::ffff:10.0.0.1".
std::string canonical_host(std::string host) {
  const std::size_t zone_begins = std::min(host.find('%'), host.size());
  const std::string zone = host.substr(zone_begins);
  host.resize(zone_begins);
  if (host.ends_with('.')) host.pop_back();
  std::array<char, INET6_ADDRSTRLEN> written{};
  // Like the resolver, inet_aton also reads "127.1" and "0x7f.0.0.1".
  if (in_addr four{}; ::inet_aton(host.c_str(), &four) != 0)
    host = std::string("::ffff:") + ::inet_ntop(AF_INET, &four, written.data(), INET6_ADDRSTRLEN);
  if (in6_addr six{}; ::inet_pton(AF_INET6, host.c_str(), &six) == 1)
    host = ::inet_ntop(AF_INET6, &six, written.data(), INET6_ADDRSTRLEN);
  std::ranges::transform(host, host.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  // Dialling a wildcard address reaches the local machine.
  if (host == "::ffff:0.0.0.0") return "::ffff:127.0.0.1";
  if (host == "::" || host == "ip6-localhost") return "::1";
  return host == "localhost.localdomain" ? "localhost" : host + zone;
}

bool is_localhost_for(const std::string& name, const std::string& number) {
  return name == "localhost" && (number == "::ffff:127.0.0.1" || number == "::1");
}

}  // namespace

bool is_same_address(const Address& one, const Address& other) {
  if (one.port != other.port) return false;
  const std::string first = canonical_host(one.host);
  const std::string second = canonical_host(other.host);
  return first == second || is_localhost_for(first, second) || is_localhost_for(second, first);
}

bool is_same_address(std::string_view one, std::string_view other) {
  if (one == other) return true;
  const auto first = Address::parse(one);
  const auto second = Address::parse(other);
  return first && second && is_same_address(*first, *second);
}

}  // namespace keel::net
