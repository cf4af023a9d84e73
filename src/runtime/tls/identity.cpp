#include "runtime/tls/identity.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/words.hpp"
#include "runtime/net/address.hpp"
#include "runtime/tls/file_text.hpp"

namespace keel::tls {
namespace {

constexpr std::string_view scheme = "uri:keel://";
constexpr std::array<std::string_view, 4> user_roles = {"none", "read", "write", "admin"};
constexpr std::array<std::string_view, 5> name_kinds = {"dns", "uri", "email", "cn", "ip"};

std::string uri_escaped(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    const bool is_plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                          std::string_view("-._~").contains(c);
    escaped += is_plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return escaped;
}

// Empty if an escape is malformed.
std::string uri_unescaped(std::string_view text) {
  std::string plain;
  while (!text.empty()) {
    auto code = static_cast<unsigned char>(text.front());
    const std::size_t length = code == '%' ? 3 : 1;
    if (text.size() < length) return {};
    if (length == 3 && std::from_chars(text.data() + 1, text.data() + 3, code, 16).ptr != text.data() + 3) return {};
    plain += static_cast<char>(code);
    text.remove_prefix(length);
  }
  return plain;
}

// Only digits, so that an id has one spelling but for leading zeros.
NodeId node_named(std::string_view digits) { return NodeId(parse_exactly<std::uint64_t>(digits).value_or(0)); }

// False if the URI is malformed, or says something else than an earlier one.
bool add_uri(Identity& identity, std::string_view uri) {
  const std::string cluster = uri_unescaped(take_item(uri, '/'));
  if (cluster.empty() || identity.is_foreign_to(cluster)) return false;
  identity.cluster = cluster;
  if (uri.empty()) return true;
  const std::string_view kind = take_item(uri, '/');
  if (kind == "role") {
    const auto role = parse_role(uri);
    return role && std::exchange(identity.role, *role) == UserRole::none;
  }
  if (!identity.is_nobody()) return false;
  if (kind == "node") identity.node = node_named(uri);
  if (kind == "user" && validate_user_name(uri_unescaped(uri))) identity.user = uri_unescaped(uri);
  return !identity.is_nobody();
}

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

// Case matters in all but host names, which an email address has too.
std::string comparable(std::string_view name) {
  if (name.starts_with("dns:")) return lower_case(name.substr(0, name.size() - (name.ends_with('.') ? 1 : 0)));
  const std::size_t host = name.starts_with("email:") ? std::min(name.rfind('@'), name.size()) : name.size();
  return std::string(name.substr(0, host)) + lower_case(name.substr(host));
}

// An IPv6 address as Certificate::names has it: "[FD00::0a:*]" becomes "fd00:0:0:0:0:0:a:*".
std::string full_address(std::string_view address) {
  constexpr std::size_t ipv6_groups = 8;
  if (address.starts_with('[') && address.ends_with(']')) address = address.substr(1, address.size() - 2);
  std::string text = lower_case(address.substr(0, address.find('%')));
  if (!text.contains(':') || text.find("::") != text.rfind("::")) return text;
  const std::size_t gap = std::min(text.find("::"), text.size());
  auto groups = typed::items_of(std::string_view(text).substr(0, gap), ":");
  const auto after_gap = typed::items_of(std::string_view(text).substr(gap), ":");
  if (gap < text.size() && groups.size() + after_gap.size() < ipv6_groups)
    groups.resize(ipv6_groups - after_gap.size(), "0");
  groups.insert(groups.end(), after_gap.begin(), after_gap.end());
  for (std::string_view& group : groups)
    group.remove_prefix(std::min(group.find_first_not_of('0'), group.size() - 1));
  return fmt::format("{}", fmt::join(groups, ":"));
}

// "KIND:NAME", also as `openssl x509 -text` prints it.
Result<std::string> parse_name(std::string_view text) {
  const auto wrong = [text](std::string_view expected) {
    return fail(ErrorCode::invalid, fmt::format("invalid name '{}': expected {}", excerpt(text), expected));
  };
  const std::size_t colon = text.find_first_of(":=");
  std::string kind = lower_case(typed::trimmed(text.substr(0, colon)));
  if (kind == "ip address") kind = "ip";
  std::string_view name = colon == std::string_view::npos ? "" : typed::trimmed(text.substr(colon + 1));
  if (name.size() > 1 && name.starts_with('"') && name.ends_with('"')) name = name.substr(1, name.size() - 2);
  if (std::ranges::count(name_kinds, kind) == 0 || name.empty())
    return wrong("dns:, uri:, email:, cn: or ip:, and a name");
  if (kind != "ip") return comparable(kind + ":" + std::string(name));
  const net::Address address{full_address(name)};
  if (!address.host.contains('*') && !address.is_numeric()) return wrong("one address, such as 10.0.0.7 or fd00::7");
  return "ip:" + address.host;
}

// What the pattern's star stands for; the whole name if it has none. A star never stands for a separator, or for a
// wildcard.
std::optional<std::string> match(std::string_view pattern, const std::string& name) {
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == name ? std::optional(name) : std::nullopt;
  if (name.size() < pattern.size() || !name.starts_with(pattern.substr(0, star)) ||
      !name.ends_with(pattern.substr(star + 1)))
    return std::nullopt;
  std::string part = name.substr(star, name.size() - pattern.size() + 1);
  if (part.find_first_of(name.starts_with("dns:") ? "/@*." : "/@*") != std::string::npos) return std::nullopt;
  return part;
}

std::string_view take_word(std::string_view& line) {
  const std::string_view word = line.substr(0, line.find_first_of(typed::blanks));
  line = typed::trimmed(line.substr(word.size()));
  return word;
}

}  // namespace

std::string Identity::text() const {
  if (is_nobody()) return "no node or user";
  return node != nobody ? fmt::format("node {}", node.value()) : "user " + escape_controls(user);
}

std::vector<std::string> uris_of(const Identity& identity) {
  const std::string cluster = "keel://" + uri_escaped(identity.cluster);
  if (identity.is_nobody()) return {cluster};
  if (identity.node != nobody) return {fmt::format("{}/node/{}", cluster, identity.node.value())};
  return {cluster + "/user/" + uri_escaped(identity.user),
          fmt::format("{}/role/{}", cluster, to_string(identity.role))};
}

std::optional<Identity> identity_in_uris(const net::Certificate& certificate) {
  std::optional<Identity> identity;
  for (const std::string_view name : certificate.names) {
    if (!name.starts_with(scheme)) continue;
    if (!identity) identity.emplace();
    if (!add_uri(*identity, name.substr(scheme.size()))) return Identity();
  }
  if (identity && identity->user.empty()) identity->role = UserRole::none;
  return identity;
}

Result<UserRole> parse_role(std::string_view word) {
  if (const auto found = typed::find_name(word, user_roles)) return static_cast<UserRole>(*found);
  return fail(ErrorCode::invalid, fmt::format("unknown role '{}': expected read, write, admin or none{}", excerpt(word),
                                              typed::suggestion(word, user_roles)));
}

Result<IdentityMap::Rule> IdentityMap::parse_rule(std::string_view line) {
  const auto wrong = [](std::string why) { return fail(ErrorCode::invalid, std::move(why)); };
  const std::string kind = lower_case(take_word(line));
  if (kind != "node" && kind != "user") return wrong("expected 'node ID NAME' or 'user USER ROLE NAME'");
  Rule rule;
  rule.is_node = kind == "node";
  rule.who = take_word(line);
  if (rule.is_node && rule.who != "*" && node_named(rule.who) == nobody)
    return wrong(fmt::format("invalid id '{}': expected a number from 1, or *", excerpt(rule.who)));
  if (!rule.is_node) {
    KEEL_TRY(validate_user_name(rule.who));
    KEEL_ASSIGN(rule.role, parse_role(take_word(line)));
  }
  KEEL_ASSIGN(rule.name, parse_name(line));
  const auto stars = std::ranges::count(rule.name, '*');
  if (stars > 1 || (rule.who == "*" && stars == 0))
    return wrong("a name has at most one *, and needs it for an id or user *");
  if (rule.is_node && rule.who != "*" && stars > 0) return wrong("a node with an id needs a name without *");
  return rule;
}

Result<IdentityMap> IdentityMap::parse(std::string_view text) {
  const std::string decoded = tidy_text(text);
  if (decoded.contains('\0')) return fail(ErrorCode::invalid, "binary data: save this file as UTF-8 text");
  IdentityMap map;
  std::string_view rest = decoded;
  for (int number = 1; !rest.empty(); ++number) {
    std::string_view line = take_until(rest, '\n');
    line = typed::trimmed(line.substr(0, std::min(line.find(" #"), line.find("\t#"))));
    if (line.empty() || line.starts_with('#')) continue;
    auto rule = parse_rule(line);
    if (!rule) return fail(ErrorCode::invalid, fmt::format("line {}: {}", number, rule.error().message));
    map.rules_.push_back(std::move(*rule));
  }
  return map;
}

Identity IdentityMap::of(const net::Certificate& certificate) const {
  if (auto own = identity_in_uris(certificate)) return std::move(*own);
  for (const Rule& rule : rules_) {
    for (const std::string& name : certificate.names) {
      const auto part = match(rule.name, comparable(name));
      if (!part) continue;
      const std::string& who = rule.who == "*" ? *part : rule.who;
      if (rule.is_node && node_named(who) != nobody) return {.node = node_named(who)};
      if (!rule.is_node && validate_user_name(who)) return {.user = who, .role = rule.role};
    }
  }
  return {};
}

}  // namespace keel::tls
