// Admin requests and the client, on a network in memory and virtual time.
#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/connector.hpp"
#include "runtime/net/memory_network.hpp"
#include "server/admin/admin_call.hpp"
#include "server/admin/http_server.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class VirtualNetwork : public testing::Test {
 protected:
  Result<AdminReply> ask(const std::string& host, std::optional<std::string_view> change = {}) {
    std::optional<Result<AdminReply>> reply;
    std::optional<AdminCall> call;
    call.emplace(caller_, AdminTarget{{host, "9101", "secret"}}, "/path", change, 1min, [&](Result<AdminReply> result) {
      reply = std::move(result);
      call.reset();
    });
    EXPECT_TRUE(time_.run_until([&] { return reply.has_value(); }, 0s));
    return reply.value();
  }
  // A server that sends this text to each caller, and then ends its writing.
  std::unique_ptr<net::Listener> recite(std::string text) {
    const auto accepted = [this, text = std::move(text)](std::unique_ptr<net::Stream> stream) {
      const ByteView bytes = std::as_bytes(std::span(text));
      EXPECT_EQ(stream->write(std::span(&bytes, 1)), text.size());
      stream->end_writing();
      streams_.push_back(std::move(stream));
    };
    return server_.listen(address_, {accepted}).value();
  }
  // What has arrived, and "<end>" if the stream has ended.
  static std::string arrived(net::Stream& stream) {
    std::string text(window, '\0');
    const auto bytes = stream.read(std::as_writable_bytes(std::span(text)));
    return bytes ? text.substr(0, *bytes) : "<end>";
  }

  static constexpr std::size_t window = 1000;
  const net::Address address_{"10.0.0.1", 9101};
  test::TestExecutor time_;
  net::MemoryFabric fabric_{time_, {.window = window}};
  net::MemoryNetwork server_{fabric_, time_, "10.0.0.1"};
  net::MemoryNetwork caller_{fabric_, time_, "10.0.0.2"};
  std::vector<std::unique_ptr<net::Stream>> streams_;
};

TEST_F(VirtualNetwork, AnAdminCallGetsItsReplyInManyPieces) {
  HttpServer http(server_, [](const AdminRequest& request, HttpServer::Answer answer) {
    EXPECT_EQ(request.host + request.target + " " + request.authorization, "admin:9101/path Bearer secret");
    answer({.status = 409, .body = request.body + request.body});
  });
  ASSERT_TRUE(http.listen(address_));
  EXPECT_THAT(ask("admin").error().message, HasSubstr("cannot look up 'admin'"));
  fabric_.set_name("admin", {"10.0.0.3", "10.0.0.1"});
  const auto reply = ask("admin", std::string(5000, 'x'));
  ASSERT_TRUE(reply) << reply.error().message;
  EXPECT_EQ(reply->status, 409u);
  EXPECT_EQ(reply->body, std::string(10'000, 'x'));
}

TEST_F(VirtualNetwork, AnAdminCallEndsAtItsTimeoutAndALateAnswerIsDropped) {
  HttpServer::Answer late;
  std::optional<HttpServer> http(std::in_place, server_,
                                 [&](const AdminRequest&, HttpServer::Answer answer) { late = std::move(answer); });
  ASSERT_TRUE(http->listen(address_));
  EXPECT_EQ(ask("10.0.0.1").error().code, ErrorCode::timed_out);
  EXPECT_EQ(time_.now(), Instant(1min)) << "the server's own limit is only for its clients";
  http.reset();
  late({});
  EXPECT_EQ(ask("10.0.0.1").error().code, ErrorCode::io);
}

TEST_F(VirtualNetwork, AnAdminCallAcceptsOnlyAWholeHttpReply) {
  for (const char* text : {"", "-ERR unknown command\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nabc",
                           "HTTP/1.1 200 OK\r\nContent-Length: 99999999\r\n\r\nabc"}) {
    const auto listener = recite(text);
    EXPECT_EQ(ask("10.0.0.1").error().code, ErrorCode::corrupt) << text;
  }
  for (const char* text :
       {"HTTP/1.0 200 OK\r\n\r\nabc", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n"}) {
    const auto listener = recite(text);
    EXPECT_EQ(ask("10.0.0.1").value().body, "abc") << text;
  }
}

TEST_F(VirtualNetwork, TheAdminPortClosesAConnectionWhoseRequestTakesTooLong) {
  HttpServer http(server_, [](const AdminRequest&, HttpServer::Answer) { FAIL(); });
  ASSERT_TRUE(http.listen(address_));
  const auto slow = caller_.connect({address_});
  const ByteView letter = std::as_bytes(std::span("G", 1));
  for (Duration waited{}; waited < HttpServer::longest_request; waited += 1s) {
    time_.advance(1s);
    EXPECT_EQ(arrived(*slow), "");
    EXPECT_EQ(slow->write(std::span(&letter, 1)), 1u);
  }
  time_.advance(1s);
  EXPECT_EQ(arrived(*slow), "<end>");
}

TEST_F(VirtualNetwork, TheAdminPortRefusesAChunkHeaderWithoutEnd) {
  HttpServer http(server_, [](const AdminRequest&, HttpServer::Answer) { FAIL(); });
  ASSERT_TRUE(http.listen(address_));
  const auto stream = caller_.connect({address_});
  const std::string text = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;" + std::string(30'000, 'x');
  for (ByteView rest = std::as_bytes(std::span(text)); !rest.empty(); time_.advance(1ms))
    rest = rest.subspan(stream->write(std::span(&rest, 1)).value());
  EXPECT_THAT(arrived(*stream), testing::StartsWith("HTTP/1.1 400 Bad Request\r\n"));
}

TEST_F(VirtualNetwork, AClientSaysWhyItReachesNoServer) {
  const auto silent = recite("");
  const auto why = [&](const std::string& server) {
    client::Connector connector(caller_, {.servers = {server}}, {.cluster = "shop"});
    std::string message;
    connector.call({.kind = client::RequestKind::command}, 5s,
                   [&](const Result<client::Answer>& answer) { message = answer.error().message; });
    EXPECT_TRUE(time_.run_until([&] { return !message.empty(); }, 0s));
    connector.close();
    return message;
  };
  EXPECT_THAT(why("nowhere:1"), HasSubstr("cannot look up 'nowhere'"));
  EXPECT_THAT(why("10.0.0.1:1"),
              testing::AllOf(HasSubstr("Connection refused"), testing::Not(HasSubstr("without an answer"))));
  EXPECT_THAT(why("10.0.0.1:9101"), HasSubstr("closed the connection without an answer"));
}

}  // namespace
}  // namespace keel
