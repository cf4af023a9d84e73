// The admin port's HTTP against RFC 9110 and 9112, on a network in memory.
#include "server/admin/http_server.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "runtime/net/memory_network.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;
using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// The server answers with what it has understood: "host target authorization body".
class Http : public testing::Test {
 protected:
  Http() { EXPECT_TRUE(server_.listen(address_)); }

  // Sends on the current connection. Returns the answer, with "<end>" if the server has closed the connection.
  std::string send(std::string_view text) {
    for (ByteView rest = std::as_bytes(std::span(text)); !rest.empty(); time_.advance(1ms))
      rest = rest.subspan(stream_->write(std::span(&rest, 1)).value());
    time_.advance(10ms);
    std::string answer;
    for (std::array<char, 4096> piece{};;) {
      const auto bytes = stream_->read(std::as_writable_bytes(std::span(piece)));
      if (!bytes || *bytes == 0) return bytes ? answer : answer + "<end>";
      answer.append(piece.data(), *bytes);
    }
  }
  std::string ask(std::string_view text) {
    stream_ = clients_.connect({address_});
    return send(text);
  }
  void expect_read_as(const std::string& request, const std::string& understood) {
    EXPECT_THAT(ask(request), AllOf(StartsWith("HTTP/1.1 200 OK\r\n"), EndsWith("\r\n\r\n" + understood))) << request;
  }
  // What follows a refused request is never served.
  void expect_refused(int status, const std::vector<std::string>& requests) {
    for (const std::string& request : requests) {
      EXPECT_THAT(ask(request + get_), AllOf(StartsWith("HTTP/1.1 " + std::to_string(status) + " "),
                                             HasSubstr("\r\nConnection: close\r\n"), EndsWith("\"}\n<end>")))
          << request.substr(0, 200);
    }
  }

  const std::string get_ = "GET /a HTTP/1.1\r\nHost: h\r\n\r\n";
  const std::string post_ = "POST /a HTTP/1.1\r\nHost: h\r\n";  // not complete
  const net::Address address_{"10.0.0.1", 9101};
  test::TestExecutor time_;
  net::MemoryFabric fabric_{time_, {}};
  net::MemoryNetwork network_{fabric_, time_, "10.0.0.1"};
  net::MemoryNetwork clients_{fabric_, time_, "10.0.0.2"};
  HttpServer server_{
      network_, [](const AdminRequest& request, HttpServer::Answer answer) {
        answer({.body = request.host + " " + request.target + " " + request.authorization + " " + request.body});
      }};
  std::unique_ptr<net::Stream> stream_;
};

TEST_F(Http, EveryAnswerHasTheDate) {
  time_.advance(784111777s);  // the example of RFC 9110
  EXPECT_THAT(ask(get_), HasSubstr("\r\nDate: Sun, 06 Nov 1994 08:49:37 GMT\r\n"));
  EXPECT_THAT(ask("nonsense\r\n"), HasSubstr("\r\nDate: Sun, 06 Nov 1994 08:49:37 GMT\r\n"));
}

TEST_F(Http, AcceptsWhatAServerMayTolerate) {
  expect_read_as("\r\n\n\r\n" + get_, "h /a  ");
  expect_read_as("GET /a HTTP/1.1\nhOST:\t h \n\n", "h /a  ");
  expect_read_as("GET /a HTTP/1.2\r\nHost: h\r\n\r\n", "h /a  ");
  expect_read_as("GET /a HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer\r\n  token\r\n\r\n", "h /a Bearer token ");
  expect_read_as("GET /a HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer   token\r\n\r\n", "h /a Bearer token ");
  expect_read_as("GET /a HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n", "h /a  ");
}

TEST_F(Http, ReadsEveryFormOfATarget) {
  const auto get = [](const std::string& target) { return "GET " + target + " HTTP/1.1\r\nHost: h\r\n\r\n"; };
  expect_read_as(get("http://other:1/a?b=1"), "other:1 /a?b=1  ");
  expect_read_as(get("HTTPS://[::1]:1"), "[::1]:1 /  ");
  expect_read_as(get("http://other?b"), "other /?b  ");
  expect_read_as(get("/a?to=http://other/"), "h /a?to=http://other/  ");
  expect_read_as(get("/%72%65ady?%61fter=%312"), "h /ready?after=12  ");
  expect_read_as(get("/a%2Fb%3F%00%zz%2541%4"), "h /a%2Fb%3F%00%zz%2541%4  ");
  expect_read_as("OPTIONS * HTTP/1.1\r\nHost: h\r\n\r\n", "h *  ");
  expect_refused(400, {get("*"), get("a"), get("/a#b"), get("/a b"), get("ftp://h/a"), get("http:///a"),
                       get("http://user@h/a"), get("http://h:port/a"), get("")});
}

TEST_F(Http, NeedsOneValidHostExceptForHealthChecks) {
  expect_read_as("GET /ready HTTP/1.1\r\n\r\n", " /ready  ");
  expect_read_as("GET /a HTTP/1.0\r\n\r\n", " /a  <end>");
  expect_read_as("GET /a HTTP/1.1\r\nHost:\r\n\r\n", " /a  ");
  expect_refused(400, {"GET /a HTTP/1.1\r\n\r\n", "GET http://h/a HTTP/1.1\r\n\r\n", post_ + "Host: h\r\n\r\n"});
  for (const std::string host : {"a b", "a/b", "[::1", "h:1:2", "h:x", "u@h", "\xc3\xa4"})
    expect_refused(400, {"GET /ready HTTP/1.0\r\nHost: " + host + "\r\n\r\n"});
}

TEST_F(Http, RefusesMalformedLinesAndFields) {
  expect_refused(400,
                 {"GET /a\r\n", "GET /a http/1.1\r\n", "GET /a HTTP/1.10\r\n", " GET /a HTTP/1.1\r\nHost: h\r\n\r\n",
                  "GET  /a HTTP/1.1\r\nHost: h\r\n\r\n", "GET /a\rb HTTP/1.1\r\n", "G(T /a HTTP/1.0\r\n\r\n",
                  "GET /a HTTP/1.0\r\n Host: h\r\n\r\n", post_ + "Name : value\r\n\r\n", post_ + "name\r\n\r\n",
                  post_ + ": value\r\n\r\n", post_ + "Name: a\rb\r\n\r\n", post_ + "Name: a\0b\r\n\r\n"s,
                  post_ + "Authorization: a\r\nAuthorization: b\r\n\r\n"});
}

TEST_F(Http, RefusesOtherProtocolsWithoutWaitingForMore) {
  EXPECT_THAT(ask("\x16\x03\x01"), AllOf(StartsWith("HTTP/1.1 400 "), HasSubstr("without TLS")));
  EXPECT_THAT(ask("*1\r\n"), StartsWith("HTTP/1.1 400 "));
  expect_refused(505, {"PRI * HTTP/2.0\r\n", "GET /a HTTP/0.9\r\n", "GET /a HTTP/3.0\r\n"});
}

TEST_F(Http, NamesWhatItDoesNotImplement) {
  expect_refused(501, {"BREW /a HTTP/1.0\r\n\r\n", "get /a HTTP/1.0\r\n\r\n",
                       "CONNECT h:1 HTTP/1.1\r\nHost: h:1\r\n\r\n", post_ + "Transfer-Encoding: gzip, chunked\r\n\r\n",
                       post_ + "Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n\r\n"});
  expect_refused(417, {post_ + "Expect: a-miracle\r\n\r\n", post_ + "Expect: 100-continue, more\r\n\r\n"});
  expect_refused(415, {post_ + "Content-Encoding: gzip\r\nContent-Length: 2\r\n\r\nab"});
}

TEST_F(Http, NamesWhatIsTooLarge) {
  const std::string filler(HttpServer::max_header_bytes - post_.size() - 7, 'x');
  expect_read_as(post_ + "X: " + filler + "\r\n\r\n", "h /a  ");
  expect_refused(431, {post_ + "X: x" + filler + "\r\n\r\n", std::string(HttpServer::max_header_bytes, '\n')});
  expect_refused(414, {"GET /" + filler + filler + " HTTP/1.1\r\n"});
  expect_refused(413, {post_ + "Content-Length: 16385\r\nExpect: 100-continue\r\n\r\n",
                       post_ + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n4000\r\n"});
}

TEST_F(Http, ReadsABodyByItsLengthOrItsChunks) {
  expect_read_as(post_ + "Content-Length: 2\r\n\r\nab", "h /a  ab");
  expect_read_as(post_ + "Content-Length: 2, 2\r\nContent-Length: 02\r\n\r\nab", "h /a  ab");
  expect_read_as(post_ + "Transfer-Encoding: Chunked\r\n\r\n1;x=y\r\na\r\nA\r\n0123456789\r\n0\r\n\r\n",
                 "h /a  a0123456789");
  expect_read_as(post_ + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\nAuthorization: trailer\r\n\r\n", "h /a  a");
}

TEST_F(Http, ReadsAnEmptyChunkedBodyThatArrivesInParts) {
  EXPECT_EQ(ask(post_ + "Transfer-Encoding: chunked\r\n\r\n0\r\n"), "");
  EXPECT_EQ(send("\r"), "");
  EXPECT_THAT(send("\n"), AllOf(StartsWith("HTTP/1.1 200 OK\r\n"), EndsWith("h /a  ")));
}

TEST_F(Http, RefusesABodyWhoseEndIsInDoubt) {
  for (const char* fields :
       {"Content-Length: 1\r\nContent-Length: 2", "Content-Length: -1", "Content-Length: +1", "Content-Length: 0x1",
        "Content-Length:", "Content-Length: 99999999999999999999", "Content-Length: 5\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked\r\nContent-Length: 5", "Transfer-Encoding: gzip\r\nContent-Length: 5",
        "Transfer-Encoding: gzip", "Transfer-Encoding: chunked, gzip", "Transfer-Encoding: chunked, chunked",
        "Transfer-Encoding:"})
    expect_refused(400, {post_ + fields + "\r\n\r\n0\r\n\r\n"});
  for (const char* chunks : {"x\r\n", "1\r\nab\r\n", "1\na\n0\n\n", "-1\r\n"})
    expect_refused(400, {post_ + "Transfer-Encoding: chunked\r\n\r\n" + chunks});
  expect_refused(400, {"POST /a HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"});
}

TEST_F(Http, SaysContinueOnceToAClientThatWaitsForIt) {
  const std::string fields = "Expect: 100-Continue\r\nContent-Length: 2\r\n\r\n";
  EXPECT_EQ(ask(post_ + fields), "HTTP/1.1 100 Continue\r\n\r\n");
  EXPECT_EQ(send("a"), "");
  EXPECT_THAT(send("b"), AllOf(StartsWith("HTTP/1.1 200 OK\r\n"), EndsWith("h /a  ab")));
  expect_read_as(post_ + fields + "ab", "h /a  ab");
  EXPECT_EQ(ask("POST /a HTTP/1.0\r\n" + fields), "");
}

TEST_F(Http, AnAnswerToHeadHasTheLengthButNoBody) {
  EXPECT_THAT(ask("HEAD /a HTTP/1.1\r\nHost: h\r\n\r\n"), EndsWith("\r\nContent-Length: 6\r\n\r\n"));
  EXPECT_THAT(ask("HEAD /a HTTP/1.1\r\n\r\n"), AllOf(StartsWith("HTTP/1.1 400 "), EndsWith("\r\n\r\n<end>")));
}

TEST_F(Http, KeepsAConnectionAsItsVersionSays) {
  EXPECT_THAT(ask(get_), AllOf(Not(HasSubstr("Connection:")), Not(EndsWith("<end>"))));
  EXPECT_THAT(send(post_ + "Connection: TE\r\nConnection: Close\r\n\r\n" + get_),
              AllOf(HasSubstr("\r\nConnection: close\r\n"), EndsWith("h /a  <end>")));
  EXPECT_THAT(ask("GET /a HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n"), HasSubstr("\r\nConnection: keep-alive\r\n"));
  EXPECT_THAT(send("GET /b HTTP/1.0\r\n\r\n"), AllOf(HasSubstr("\r\nConnection: close\r\n"), EndsWith("/b  <end>")));
}

TEST_F(Http, AnswersPipelinedRequestsInOrderAndAfterTheClientHasEnded) {
  const std::string requests = post_ + "Content-Length: 1\r\n\r\n1\r\n" + post_ + "Content-Length: 1\r\n\r\n2" + get_;
  stream_ = clients_.connect({address_});
  time_.advance(10ms);
  const ByteView bytes = std::as_bytes(std::span(requests));
  ASSERT_EQ(stream_->write(std::span(&bytes, 1)), requests.size());
  stream_->end_writing();
  EXPECT_THAT(send(""), testing::ContainsRegex("h /a  1HTTP/1.1 200 .*h /a  2HTTP/1.1 200 .*h /a  <end>$"));
}

}  // namespace
}  // namespace keel
