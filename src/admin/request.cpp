#include "admin/request.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "keel/base/json.hpp"
#include "keel/base/secret.hpp"
#include "net/address.hpp"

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

// A page can give its own name any address, but it cannot be called by an address or by a name that it does not own.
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

constexpr std::string_view bearer = "Bearer ";

bool has_token(const AdminRequest& request, const std::string& token) {
  const std::string_view given = request.authorization;
  if (token.empty() || given.size() <= bearer.size()) return false;
  return same_word(given.substr(0, bearer.size()), bearer) && is_secret(token, given.substr(bearer.size()));
}

// What load balancers ask for, and the page, which holds nothing: it asks for the token itself.
bool is_open(const AdminRequest& request) {
  return request.is_health_check() || request.path() == "/" || request.path() == "*";
}

// RFC 6750, section 3.
AdminAnswer demand_token(const AdminRequest& request) {
  const bool has_tried = same_word(std::string_view(request.authorization).substr(0, bearer.size()), bearer);
  AdminAnswer answer = refuse(401, has_tried ? "the token is wrong: send the one in this node's token file"
                                             : "a token is required: set the header Authorization: Bearer TOKEN");
  answer.challenge = has_tried ? R"(Bearer realm="keel", error="invalid_token")" : R"(Bearer realm="keel")";
  return answer;
}

std::optional<AdminAnswer> refusal_of_change(const AdminRequest& request) {
  const std::string_view type =
      std::string_view(request.content_type).substr(0, request.content_type.find_first_of("; \t"));
  if (!same_word(type, "application/json")) {
    return refuse(415, "a change must be JSON: set the header Content-Type: application/json");
  }
  if (!request.has_keel_header) return refuse(403, "a change needs the header Keel-Request: 1");
  return std::nullopt;
}

}  // namespace

std::uint64_t AdminRequest::number(std::string_view name) const {
  std::string_view query = std::string_view(target).substr(std::min(path().size() + 1, target.size()));
  while (!query.empty()) {
    const std::string_view part = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(part.size() + 1, query.size()));
    if (!part.starts_with(name) || part.substr(name.size(), 1) != "=") continue;
    const std::string_view digits = part.substr(name.size() + 1);
    std::uint64_t value = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
    return error == std::errc() && end == digits.data() + digits.size() ? value : 0;
  }
  return 0;
}

AdminAnswer refuse(unsigned status, std::string_view why) {
  return {.status = status, .body = JsonObject().add("error", why).text() + "\n"};
}

std::optional<AdminAnswer> refusal_of_sender(const AdminRequest& request, const AdminPolicy& policy) {
  const bool is_known = has_token(request, policy.token);
  // Browsers always send Host; health checkers need not.
  if (!is_known && !request.host.empty() && !names_this_server(request.host, policy.host_names)) {
    return refuse(403,
                  fmt::format("'{}' is not a known name of this server: use its address, or a token", request.host));
  }
  if (!request.origin.empty() && !is_from_this_server(request)) {
    return refuse(403, "requests from web pages of other sites are refused");
  }
  const bool is_link = request.path() == "/" && request.method == AdminRequest::Method::get;
  const std::string_view site = request.fetch_site;
  if (!site.empty() && site != "same-origin" && site != "none" && !is_link) {
    return refuse(403, "requests from web pages of other sites are refused");
  }
  if (!is_known && !policy.token.empty() && !is_open(request)) return demand_token(request);
  return std::nullopt;
}

std::optional<AdminAnswer> refusal_of(const AdminRequest& request, const AdminPolicy& policy) {
  if (auto refusal = refusal_of_sender(request, policy)) return refusal;
  return request.method == AdminRequest::Method::post ? refusal_of_change(request) : std::nullopt;
}

}  // namespace keel
