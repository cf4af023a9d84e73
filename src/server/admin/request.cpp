#include "server/admin/request.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/words.hpp"
#include "runtime/net/address.hpp"

namespace keel {
namespace {

char lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

bool same_word(std::string_view a, std::string_view b) { return std::ranges::equal(a, b, {}, lower, lower); }

// The host of "host", "host:port", "address" or "[address]:port".
std::string_view host_of(std::string_view host) {
  if (host.starts_with('[')) return host.substr(1, std::min(host.find(']'), host.size()) - 1);
  return host.substr(0, host.find(':'));
}

// Whether what follows the host is a port, or nothing.
bool ends_with_port(std::string_view host) {
  const std::size_t brackets = host.starts_with('[') ? 2 : 0;
  const std::string_view rest = host.substr(std::min(host_of(host).size() + brackets, host.size()));
  return rest.empty() || (rest.front() == ':' && rest.find_first_not_of("0123456789", 1) == std::string_view::npos);
}

// Guards against DNS rebinding: a web page can point its own host name at any address, but cannot make Host a numeric
// address or a name that it does not own.
bool names_this_server(std::string_view host, const std::vector<std::string>& names) {
  const bool is_printable = std::ranges::all_of(host, [](char c) { return c > ' ' && c < '\x7f'; });
  if (!is_printable || !ends_with_port(host)) return false;
  const std::string_view name = host_of(host);
  return net::Address{std::string(name)}.is_numeric() || same_word(name, "localhost") ||
         std::ranges::any_of(names, [&](const std::string& known) { return same_word(known, name); });
}

bool is_from_this_server(const AdminRequest& request) {
  const std::string_view origin = request.origin;
  return origin == "http://" + request.host || origin == "https://" + request.host;  // https: a proxy in between
}

constexpr std::string_view base64_digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

// Returns an empty string if `text` is malformed. OpenSSL's decoder is not used, because a build may lack OpenSSL.
std::string from_base64(std::string_view text) {
  std::string bytes;
  unsigned bits = 0;
  int count = 0;
  for (const char digit : text.substr(0, text.find_last_not_of('=') + 1)) {
    const std::size_t value = base64_digits.find(digit);
    if (value == std::string_view::npos) return {};
    bits = (bits << 6 | static_cast<unsigned>(value)) & 0xffff;
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes += static_cast<char>(bits >> count);
  }
  return bytes;
}

std::string to_base64(std::string_view bytes) {
  std::string text;
  unsigned bits = 0;
  int count = 0;
  for (const char byte : bytes) {
    bits = (bits << 8 | static_cast<unsigned char>(byte)) & 0xffff;
    for (count += 8; count >= 6; count -= 6)
      text += base64_digits[bits >> (count - 6) & 63];
  }
  if (count > 0) text += base64_digits[bits << (6 - count) & 63];
  return text.append((4 - text.size() % 4) % 4, '=');
}

std::optional<AdminAnswer> refusal_of_change(const AdminRequest& request) {
  const std::string_view type =
      std::string_view(request.content_type).substr(0, request.content_type.find_first_of("; \t"));
  const bool is_part = request.path() == restore_part_path && same_word(type, "application/octet-stream");
  if (!is_part && !same_word(type, "application/json")) {
    return refuse(415, "a change must be JSON: set the header Content-Type: application/json");
  }
  if (!request.has_keel_header) return refuse(403, "a change needs the header Keel-Request: 1");
  return std::nullopt;
}

}  // namespace

std::string_view AdminRequest::parameter(std::string_view name) const {
  std::string_view query = std::string_view(target).substr(std::min(path().size() + 1, target.size()));
  while (!query.empty()) {
    const std::string_view part = take_item(query, '&');
    if (part.starts_with(name) && part.substr(name.size(), 1) == "=") return part.substr(name.size() + 1);
  }
  return {};
}

std::uint64_t AdminRequest::number(std::string_view name) const {
  const std::string_view digits = parameter(name);
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  return error == std::errc() && end == digits.data() + digits.size() ? value : 0;
}

AdminAnswer refuse(unsigned status, std::string_view why, std::optional<ErrorCode> code) {
  JsonObject json;
  json.add("error", why);
  if (code) json.add("code", to_string(*code));
  return {.status = status, .body = json.text() + "\n"};
}

// RFC 6750 and RFC 7617.
HttpCredentials http_credentials_in(const AdminRequest& request) {
  std::string_view value = request.authorization;
  const std::string_view scheme = take_item(value, ' ');
  if (same_word(scheme, "Bearer")) return {.token = std::string(value)};
  if (!same_word(scheme, "Basic")) return {};
  const std::string both = from_base64(value);
  std::string_view password = both;
  const std::string_view user = take_item(password, ':');
  return {.user = std::string(user), .password = std::string(password)};
}

std::string basic_authorization(std::string_view user, std::string_view password) {
  return "Basic " + to_base64(fmt::format("{}:{}", user, password));
}

std::optional<AdminAnswer> refusal_of_sender(const AdminRequest& request, const AdminPolicy& policy) {
  // Browsers always send Host; health checkers need not.
  if (!policy.is_known && !request.host.empty() && !names_this_server(request.host, policy.host_names)) {
    return refuse(403,
                  fmt::format("'{}' is not a known name of this server: use its address, or a token", request.host));
  }
  const bool is_link = request.path() == "/" && request.method == AdminRequest::Method::get;
  const std::string_view site = request.fetch_site;
  const bool is_cross_site = !site.empty() && site != "same-origin" && site != "none" && !is_link;
  if (is_cross_site || (!request.origin.empty() && !is_from_this_server(request))) {
    return refuse(403, "requests from web pages of other sites are refused");
  }
  return std::nullopt;
}

std::optional<AdminAnswer> refusal_of(const AdminRequest& request, const AdminPolicy& policy) {
  if (auto refusal = refusal_of_sender(request, policy)) return refusal;
  return request.method == AdminRequest::Method::post ? refusal_of_change(request) : std::nullopt;
}

}  // namespace keel
