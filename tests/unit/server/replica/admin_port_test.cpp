// A replica's admin port, over TCP.
#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/replica.hpp"
#include "reserved_port.hpp"
#include "server/admin/admin_client.hpp"
#include "server/admin/http_server.hpp"
#include "server/ports/connection_watch.hpp"
#include "server/ports/event_record.hpp"
#include "small_files.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using boost::asio::ip::tcp;
using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::StartsWith;

struct Echo final : SimpleMachine {
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Reply execute(const Command& command) override { return std::string(command.text()); }
};

class AdminPort : public testing::Test {
 protected:
  [[nodiscard]] Result<Replica> open(AdminOptions admin) {
    return Replica::open({.cluster = "shop",
                          .id = 1,
                          .members = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                          .directory = folder_.path() / "1",
                          .election_timeout = 100ms,
                          .heartbeat_interval = 30ms,
                          .admin = std::move(admin),
                          .tune = test::use_small_files},
                         machine_);
  }
  void start() {
    auto opened = open({.listen = "127.0.0.1:0", .version = "7.1", .metrics = [](MetricsText& metrics) {
                          metrics.gauge("shop_stock", "Pieces.", 3, {{"item", "a \"cup\"\n"}});
                          metrics.gauge("shop_stock", "Pieces.", 5, {{"item", "plate"}});
                        }});
    ASSERT_TRUE(opened) << opened.error().message;
    replica_.emplace(std::move(*opened));
    ASSERT_TRUE(replica_->submit("x", {.timeout = 60s}).get());
  }
  [[nodiscard]] AdminAddress address() const {
    const std::string text = replica_->admin_address();
    return {.host = "127.0.0.1", .port = text.substr(text.rfind(':') + 1)};
  }
  [[nodiscard]] AdminReply ask(std::string_view target, std::optional<std::string_view> change = {}) const {
    const auto reply = ask_admin(address(), target, change, 60s);
    EXPECT_TRUE(reply) << reply.error().message;
    return reply.value_or(AdminReply());
  }
  [[nodiscard]] tcp::socket connect() {
    tcp::socket socket(loop_);
    socket.connect({boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(std::stoi(address().port))});
    return socket;
  }
  // Everything that the server sends until it closes the connection.
  static std::string rest(tcp::socket& socket) {
    std::string text;
    boost::system::error_code end;
    boost::asio::read(socket, boost::asio::dynamic_buffer(text), end);
    return text;
  }
  std::string exchange(std::string_view bytes) {
    tcp::socket socket = connect();
    boost::asio::write(socket, boost::asio::buffer(bytes));
    return rest(socket);
  }

  test::TemporaryDirectory folder_;
  test::ReservedPort port_;
  Echo machine_;
  boost::asio::io_context loop_;
  std::optional<Replica> replica_;
};

TEST_F(AdminPort, TellsHealthStatusMetricsAndEvents) {
  start();
  EXPECT_EQ(ask("/health").status, 200u);
  EXPECT_EQ(ask("/ready").body, "{\"ok\":true}\n");
  EXPECT_THAT(ask("/status").body, AllOf(StartsWith(R"({"cluster":"shop","id":1,"version":"7.1","state":"running",)"),
                                         HasSubstr(R"("ready":true,"role":"leader")"),
                                         HasSubstr(R"("members":[{"id":1,"role":"voter","address":"127.0.0.1:)")));
  EXPECT_THAT(ask("/events").body, ContainsRegex(R"("missed":0,.*"text":"LeaderChanged )"));
  EXPECT_THAT(ask("/events").body, HasSubstr(R"("name":"LeaderChanged","sentence":"node 1 leads in term )"));
  EXPECT_THAT(ask("/redundancy").body,
              StartsWith(R"({"failures_tolerated":0,"estimated":false,"degraded":false,"absent":[],"summary":)"));
  const std::string metrics = ask("/metrics").body;
  EXPECT_THAT(metrics,
              AllOf(HasSubstr("\nkeel_role{role=\"leader\"} 1\n"), ContainsRegex("\nkeel_elections_total [1-9]"),
                    HasSubstr("# TYPE keel_commit_seconds histogram\nkeel_commit_seconds_bucket{le=\"1e-05\"} ")));
  EXPECT_THAT(metrics, HasSubstr("# HELP shop_stock Pieces.\n# TYPE shop_stock gauge\n"
                                 "shop_stock{item=\"a \\\"cup\\\"\\n\"} 3\nshop_stock{item=\"plate\"} 5\n"));
  EXPECT_THAT(metrics, ContainsRegex("keel_commit_seconds_count [1-9]"));
}

TEST_F(AdminPort, AnswersWrongRequestsWithAReason) {
  start();
  EXPECT_EQ(ask("/nowhere").status, 404u);
  EXPECT_EQ(ask("/transfer").status, 405u);
  EXPECT_EQ(ask("/status", "{}").status, 405u);
  EXPECT_THAT(ask("/transfer", R"({"to":"x"})").body, HasSubstr("'to' must be a node's id"));
  EXPECT_EQ(ask("/transfer", "{}").status, 409u) << "no other member";
  EXPECT_THAT(exchange("GET /status HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n"),
              StartsWith("HTTP/1.1 403 "));
  EXPECT_THAT(exchange("OPTIONS /transfer HTTP/1.1\r\nHost: 127.0.0.1\r\nOrigin: http://evil.example\r\n"
                       "Connection: close\r\n\r\n"),
              AllOf(StartsWith("HTTP/1.1 403 "), testing::Not(HasSubstr("Access-Control"))));
  EXPECT_THAT(exchange("nonsense\r\n\r\n"), StartsWith("HTTP/1.1 400 "));
  EXPECT_THAT(exchange("GET / HTTP/1.1\r\nX: " + std::string(HttpServer::max_header_bytes, 'x') + "\r\n\r\n"),
              StartsWith("HTTP/1.1 431 "));
  EXPECT_THAT(exchange("POST /transfer HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n"), StartsWith("HTTP/1.1 413 "));
}

TEST_F(AdminPort, NamesTheMethodsOfEachPath) {
  start();
  const auto reply = [&](const std::string& request) { return exchange(request + " HTTP/1.0\r\n\r\n"); };
  const auto is = [](const std::string& status, const std::string& methods) {
    return AllOf(StartsWith("HTTP/1.1 " + status), HasSubstr("\r\nAllow: " + methods + "\r\n"));
  };
  const auto is_empty = AllOf(testing::EndsWith("Content-Length: 0\r\n\r\n"), testing::Not(HasSubstr("Content-Type:")));
  EXPECT_THAT(reply("OPTIONS *"), AllOf(is("200", "GET, HEAD, OPTIONS, POST"), is_empty));
  EXPECT_THAT(reply("OPTIONS /"), AllOf(is("200", "GET, HEAD, OPTIONS"), is_empty));
  EXPECT_THAT(reply("OPTIONS /members"), AllOf(is("200", "OPTIONS, POST"), is_empty));
  EXPECT_THAT(reply("OPTIONS /ready"), is("200", "GET, HEAD, OPTIONS"));
  for (const char* request : {"POST /ready", "PUT /status", "DELETE /metrics", "TRACE /"})
    EXPECT_THAT(reply(request), is("405", "GET, HEAD, OPTIONS")) << request;
  for (const char* request : {"GET /transfer", "HEAD /members", "PATCH /members"})
    EXPECT_THAT(reply(request), is("405", "OPTIONS, POST")) << request;
  for (const char* request : {"OPTIONS /nowhere", "POST /nowhere"})
    EXPECT_THAT(reply(request), StartsWith("HTTP/1.1 404 ")) << request;
}

TEST_F(AdminPort, AnswersHeadAndSeveralRequestsOnOneConnection) {
  start();
  const std::string replies =
      exchange("HEAD /health HTTP/1.1\r\n\r\nGET /health HTTP/1.1\r\nConnection: close\r\n\r\n");
  EXPECT_THAT(replies, StartsWith("HTTP/1.1 200 OK\r\n"));
  const std::size_t second = replies.find("\r\n\r\nHTTP/1.1 200 OK\r\n");
  EXPECT_NE(second, std::string::npos) << replies;
  EXPECT_TRUE(replies.ends_with("\r\n\r\n{\"ok\":true}\n")) << replies;
}

TEST_F(AdminPort, SilentClientsKeepNobodyOut) {
  start();
  std::vector<tcp::socket> silent;
  for (std::size_t i = 0; i < HttpServer::max_connections; ++i)
    silent.push_back(connect());
  boost::asio::write(silent.back(), boost::asio::buffer(std::string_view("GET /hea")));
  EXPECT_EQ(ask("/health").status, 200u);
  EXPECT_EQ(rest(silent.front()), "") << "the oldest one was closed";
}

TEST_F(AdminPort, ClosesWithTheReplica) {
  start();
  tcp::socket open = connect();
  const AdminAddress there = address();
  replica_->close();
  EXPECT_EQ(rest(open), "");
  EXPECT_FALSE(ask_admin(there, "/health", {}, 60s));
}

TEST_F(AdminPort, NeedsATokenOutsideThisMachine) {
  const auto refused = open({.listen = "0.0.0.0:0"});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::invalid);
  EXPECT_THAT(refused.error().message,
              AllOf(HasSubstr("cannot listen for admin requests on 0.0.0.0:0: other machines can reach this address"),
                    HasSubstr("AdminOptions::token_file")));
  EXPECT_THAT(open({.listen = "127.0.0.1:" + std::to_string(port_.number()), .token_file = "/nowhere"}).error().message,
              HasSubstr("cannot read the token from /nowhere"));
  EXPECT_THAT(open({.listen = "here"}).error().message, HasSubstr("invalid address 'here'"));
}

TEST(EventRecord, KeepsOneOfTheSameAttemptsToBeElected) {
  test::TestExecutor executor;
  EventRecord record(NodeId(7), executor);
  const auto become = [&](RoleName role) {
    record.on_event({.number = 1, .at = {}, .what = RaftEvent(RoleChanged{.role = role, .term = Term(3)})});
  };
  become(RoleName::candidate);
  become(RoleName::candidate);
  EXPECT_THAT(record.json(0, 0), HasSubstr(R"("last":1,)"));
  become(RoleName::follower);
  become(RoleName::candidate);
  EXPECT_THAT(record.json(0, 0), HasSubstr(R"("last":3,)"));
}

TEST(ConnectionWatch, ReportsEachLossAndReturnOnce) {
  test::TestExecutor executor;
  EventRecord record(NodeId(1), executor);
  const Configuration members{.members = {{.id = NodeId(1)}, {.id = NodeId(2), .address = "db2:7101"}}};
  ConnectionWatch watch;
  for (const bool connected : {false, true, false, false, true, true}) {
    TcpStats connections;
    for (const NodeId peer : {NodeId(2), NodeId(9)})  // node 9 is not a member
      connections.peers.push_back({.peer = peer, .address = {}, .connected = connected});
    watch.look(members, connections, record);
  }
  EXPECT_THAT(record.json(0, 0),
              AllOf(HasSubstr(R"("last":2,)"),
                    ContainsRegex("the connection to node 2 at db2:7101 is lost.*node 2 is connected again")));
}

TEST(EventRecord, CountsWhatAReaderHasMissed) {
  test::TestExecutor executor;
  EventRecord record(NodeId(7), executor);
  for (std::uint64_t term = 1; term <= EventRecord::most_events + 10; ++term)
    record.on_event({.number = term, .at = {}, .what = RaftEvent(TermChanged{Term(term)})});
  const std::string all = record.json(0, 0);
  EXPECT_THAT(all, HasSubstr(R"("last":522,"missed":10,"events":[{"number":11,)"));
  EXPECT_THAT(all, StartsWith(R"({"id":7,"run":)"));
  const std::uint64_t run = std::stoull(all.substr(all.find("run") + 5));
  EXPECT_THAT(record.json(run, 521), HasSubstr(R"("missed":0,"events":[{"number":522,)"));
  EXPECT_THAT(record.json(run, 522), HasSubstr(R"("missed":0,"events":[])"));
  EXPECT_THAT(record.json(run + 1, 522), HasSubstr(R"("missed":10,)")) << "numbers of an earlier start";
}

}  // namespace
}  // namespace keel
