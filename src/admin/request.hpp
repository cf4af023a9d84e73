#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"

namespace keel {

// A request to the admin port: the parts of HTTP that matter to it. Absent header fields are empty.
struct AdminRequest {
  enum class Method : std::uint8_t { get, post, options, other };  // HEAD counts as `get`
  Method method = Method::get;
  std::string target = {};  // "/events?after=5"
  std::string host = {};
  std::string origin = {};
  std::string fetch_site = {};  // Sec-Fetch-Site
  std::string content_type = {};
  std::string authorization = {};
  bool has_keel_header = false;  // Keel-Request, with any value
  std::string body = {};

  // "/events"
  [[nodiscard]] std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
  [[nodiscard]] bool is_health_check() const { return path() == "/health" || path() == "/ready"; }
  // The value of `after` in "/events?after=5&run=7"; 0 if it is absent or not a number.
  [[nodiscard]] std::uint64_t number(std::string_view name) const;
};

struct AdminAnswer {
  unsigned status = 200;
  std::string body = {};
  std::string_view type = "application/json";  // empty if there is no content
  std::string_view allow = {};                 // the methods of this path, for OPTIONS and status 405
  std::string_view challenge = {};             // WWW-Authenticate, for status 401
};
// {"error":"..."}
[[nodiscard]] AdminAnswer refuse(unsigned status, std::string_view why);

// Who may ask for what.
struct AdminPolicy {
  std::string token;                    // empty: none is required
  std::vector<std::string> host_names;  // see AdminOptions
};

// Why this request must not be served; nothing if it may be. Keeps out whoever lacks the token, and every web page, even
// one in a browser on this machine:
//   * its name is not one of this server's (Host, if there is no token), or it comes from elsewhere (Origin);
//   * a change must be JSON and have a header of our own, which browsers send for no other site without asking it first.
[[nodiscard]] std::optional<AdminAnswer> refusal_of(const AdminRequest& request, const AdminPolicy& policy);
// The same without the rule for changes: for a request that no command will get.
[[nodiscard]] std::optional<AdminAnswer> refusal_of_sender(const AdminRequest& request, const AdminPolicy& policy);

}  // namespace keel
