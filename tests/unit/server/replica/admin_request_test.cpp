// Who may ask an admin port for what.
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/secret.hpp"
#include "server/admin/command_body.hpp"
#include "server/admin/group_change.hpp"
#include "server/admin/request.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using testing::HasSubstr;
using Method = AdminRequest::Method;

constexpr unsigned served = 200;
const std::string secret = "a-token-of-24-characters";

AdminRequest get(std::string target, std::string host = "127.0.0.1:9101") {
  return {.target = std::move(target), .host = std::move(host)};
}
AdminRequest change(std::string target) {
  AdminRequest request = get(std::move(target));
  request.method = Method::post;
  request.content_type = "application/json";
  request.has_keel_header = true;
  return request;
}

unsigned status_of(const AdminRequest& request, const AdminPolicy& policy = {}) {
  const auto refusal = refusal_of(request, policy);
  return refusal ? refusal->status : served;
}

// DNS rebinding: the page's own name leads to this machine.
TEST(AdminRequest, RefusesNamesThatAreNotThisServers) {
  for (const char* host : {"127.0.0.1:9101", "[::1]:9101", "10.0.0.7", "localhost:9101", "LOCALHOST", ""})
    EXPECT_EQ(status_of(get("/status", host)), served) << host;
  for (const char* host : {"evil.example:9101", "127.0.0.1.evil.example", "localhost.evil.example", "[", "[]", ":9101",
                           "node1.internal:9101"})
    EXPECT_EQ(status_of(get("/status", host)), 403u) << host;
  EXPECT_EQ(status_of(get("/health", "evil.example")), 403u);
  EXPECT_EQ(status_of(get("/status", "Node1.internal:9101"), {.host_names = {"node1.internal"}}), served);
}

TEST(AdminRequest, RefusesOtherSitesPages) {
  AdminRequest request = get("/status");
  request.origin = "http://127.0.0.1:9101";
  EXPECT_EQ(status_of(request), served);
  for (const char* origin :
       {"http://evil.example", "http://127.0.0.1:8080", "http://127.0.0.1", "null", "127.0.0.1:9101"}) {
    request.origin = origin;
    EXPECT_EQ(status_of(request), 403u) << origin;
  }
  request.origin.clear();
  for (const char* site : {"cross-site", "same-site", "new-kind"}) {  // same-site: another port of this machine
    request.fetch_site = site;
    EXPECT_EQ(status_of(request), 403u) << site;
  }
  for (const char* site : {"same-origin", "none"}) {
    request.fetch_site = site;
    EXPECT_EQ(status_of(request), served) << site;
  }
}

TEST(AdminRequest, AnotherPageMayLinkToThePage) {
  AdminRequest link = get("/");
  link.fetch_site = "cross-site";
  EXPECT_EQ(status_of(link), served);
  link.target = "/events";
  EXPECT_EQ(status_of(link), 403u);
}

// A browser asks before it sends these to another site, and gets no permission.
TEST(AdminRequest, AChangeMustBeWhatNoFormCanSend) {
  EXPECT_EQ(status_of(change("/transfer")), served);
  AdminRequest request = change("/transfer");
  request.has_keel_header = false;
  EXPECT_EQ(status_of(request), 403u);
  request = change("/transfer");
  request.content_type = "Application/JSON; charset=utf-8";
  EXPECT_EQ(status_of(request), served);
  request.content_type = "application/json ; charset=utf-8";
  EXPECT_EQ(status_of(request), served);
  for (const char* type : {"", "text/plain", "application/x-www-form-urlencoded", "application/jsonp"}) {
    request.content_type = type;
    EXPECT_EQ(status_of(request), 415u) << type;
  }
}

TEST(AdminRequest, AKnownSenderMayUseAnyNameButNoOtherSite) {
  AdminRequest request = get("/status", "node1.internal:9101");
  EXPECT_EQ(status_of(request, {.is_known = true}), served);
  request.origin = "http://evil.example";
  EXPECT_EQ(status_of(request, {.is_known = true}), 403u);
}

TEST(AdminRequest, FindsATokenOrAPassword) {
  const auto presented = [](std::string header) { return http_credentials_in({.authorization = std::move(header)}); };
  EXPECT_EQ(presented("bEARER " + secret).token, secret);
  for (const std::string& other : {secret, std::string("Bearer"), "Basic " + secret, "Digest " + secret})
    EXPECT_EQ(presented(other).token, "") << other;
  EXPECT_EQ(basic_authorization("Aladdin", "open sesame"), "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==");  // RFC 7617
  for (const char* password : {"", "a", "a:b", "\xff\xfe\x01 "}) {
    const HttpCredentials both = presented(basic_authorization("alice", password));
    EXPECT_EQ(both.user, "alice");
    EXPECT_EQ(both.password, password);
  }
  EXPECT_EQ(presented("Basic not base64").user, "");
}

TEST(AdminRequest, ReadsNumbersOfTheQuery) {
  const AdminRequest request = get("/events?after=12&run=345&afters=1&bad=1x&big=99999999999999999999&none");
  EXPECT_EQ(request.path(), "/events");
  EXPECT_EQ(request.number("after"), 12u);
  EXPECT_EQ(request.number("run"), 345u);
  for (const char* name : {"bad", "big", "none", "absent"})
    EXPECT_EQ(request.number(name), 0u) << name;
  EXPECT_EQ(get("/events?").number("after"), 0u);
  EXPECT_EQ(get("").path(), "");
}

TEST(AdminToken, IsOneLineOfEnoughCharacters) {
  const test::TemporaryDirectory folder;
  const std::string file = folder.path() / "token";
  const auto read = [&](const std::string& text) {
    std::ofstream(file, std::ios::binary) << text;
    return read_token(file);
  };
  EXPECT_EQ(read(secret + "\n"), secret);
  EXPECT_EQ(read(secret + "\r\n"), secret);
  for (const std::string& bad : {std::string(), std::string("short\n"), secret + " " + secret, secret + "\n" + secret,
                                 std::string(513, 'x'), std::string(5000, 'x')}) {
    const auto token = read(bad);
    ASSERT_FALSE(token) << bad;
    EXPECT_THAT(token.error().message, HasSubstr("make one with: head -c 24 /dev/urandom | base64"));
  }
  EXPECT_THAT(read_token(folder.path() / "absent").error().message, HasSubstr("cannot read the token from"));
}

TEST(CommandBody, IsAnObjectWithKnownFields) {
  const auto node = [](std::string_view text) -> Result<std::optional<NodeId>> {
    CommandBody body(text, {"to", "at"});
    const auto value = body.node("to");
    if (!body.status()) return std::unexpected(body.status().error());
    return body.has("to") ? std::optional(value) : std::nullopt;
  };
  for (const char* without : {"", "{}", " { } ", R"({"at":"x"})"})
    EXPECT_EQ(node(without).value(), std::optional<NodeId>()) << without;
  EXPECT_EQ(node("\n{ \"at\" : \"\" ,\t\"to\" : 3 }\r\n").value(), std::optional(NodeId(3)));
  for (const char* bad : {"[]", "3", "{", "{} {}", R"({"to": 3,})", R"({"to" 3})", R"({"to": 03})", R"({"to": 0})",
                          R"({"to": -1})", R"({"to": "x"})", R"({"to": 1.5})", R"({"to": null})", R"({"to": {}})",
                          R"({"to": 18446744073709551616})", R"({to: 3})", R"({"to": 3)"})
    EXPECT_FALSE(node(bad)) << bad;
  EXPECT_EQ(node(R"({"too": 3})").error().message, "unknown field 'too': expected to, at; did you mean 'to'?");
  for (const char* typed : {R"({"to": "010"})", R"({"To": 10.0})", "\xef\xbb\xbf{\"to\": 10}\r\n"})
    EXPECT_EQ(node(typed).value(), std::optional(NodeId(10))) << typed;
  EXPECT_EQ(node(R"({"to": 1, "TO": 2})").error().message, "duplicate field 'to'");
  EXPECT_FALSE(node(std::string(16'000, '[')));
}

TEST(CommandBody, ReadsTexts) {
  const auto text = [](std::string_view json) -> Result<std::optional<std::string>> {
    CommandBody body(json, {"at"});
    const auto value = body.text("at");
    if (!body.status()) return std::unexpected(body.status().error());
    return body.has("at") ? std::optional(value) : std::nullopt;
  };
  EXPECT_EQ(text(R"({"at": "a\"b\\c\/dü"})").value(), std::optional<std::string>("a\"b\\c/dü"));
  EXPECT_EQ(text("{}").value(), std::optional<std::string>());
  for (const char* bad : {R"({"at": 3})", R"({"at": "x)", R"({"at": "x\)", "{\"at\": \"\n\"}"})
    EXPECT_FALSE(text(bad)) << bad;
}

TEST(GroupImportBody, CarriesBothFencingBounds) {
  const auto change =
      parse_group_change("/groups/import", R"({"id":7,"voters":"1","file":"f","above":5,"above_term":9})");
  ASSERT_TRUE(change) << change.error().message;
  EXPECT_EQ(change->fencing.above, Index(5));
  EXPECT_EQ(change->fencing.above_term, Term(9));
}

}  // namespace
}  // namespace keel
