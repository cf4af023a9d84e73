// Clients and replicas over TCP.
#include <atomic>
#include <charconv>
#include <deque>
#include <fstream>
#include <thread>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <boost/asio/write.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/protocol.hpp"
#include "keel/client.hpp"
#include "keel/replica.hpp"
#include "reserved_port.hpp"
#include "server/admin/admin_client.hpp"
#include "small_files.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using boost::asio::ip::tcp;
using testing::AllOf;
using testing::HasSubstr;

constexpr CallOptions long_call{.timeout = 60s};
constexpr ReadOptions long_read{.timeout = 60s};

// Adds the numbers that it gets.
class Total final : public SimpleMachine {
 public:
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Reply execute(const Command& command) override {
    long long number = 0;
    std::from_chars(command.text().data(), command.text().data() + command.text().size(), number);
    return std::to_string(total_ += number);
  }
  // "total", or that many bytes.
  [[nodiscard]] std::string answer(std::string_view query) const {
    if (query == "total") return std::to_string(total_);
    return std::string(std::stoul(std::string(query)), 'x');
  }

 private:
  long long total_ = 0;
};

struct Server {
  struct State {  // new at each start
    Total total;
  };
  std::unique_ptr<State> state = std::make_unique<State>();
  test::ReservedPort peers = {};
  test::ReservedPort clients = {};
  std::optional<Replica> replica = {};
};

class ClientPortTest : public testing::Test {
 protected:
  explicit ClientPortTest(std::size_t count = 1) : servers_(count) {}

  [[nodiscard]] ReplicaOptions options(std::size_t i) {
    std::map<std::uint64_t, std::string> members;
    for (const Server& server : servers_)
      members[members.size() + 1] = "127.0.0.1:" + std::to_string(server.peers.number());
    return {.cluster = "shop",
            .id = i + 1,
            .members = members,
            .directory = folder_.path() / std::to_string(i + 1),
            .election_timeout = servers_.size() == 1 ? 100ms : 1000ms,
            .heartbeat_interval = 30ms,
            .clients = {.listen = address(i),
                        .answer = [this, i](std::string_view query) { return servers_[i].state->total.answer(query); }},
            .tune = test::use_small_files};
  }
  [[nodiscard]] std::string address(std::size_t i) const {
    return "127.0.0.1:" + std::to_string(servers_[i].clients.number());
  }
  void start(std::size_t i, const std::function<void(ReplicaOptions&)>& change = {}) {
    ReplicaOptions changed = options(i);
    if (change) change(changed);
    servers_[i].state = std::make_unique<Server::State>();
    auto opened = Replica::open(changed, servers_[i].state->total);
    ASSERT_TRUE(opened) << opened.error().message;
    servers_[i].replica.emplace(std::move(*opened));
  }
  [[nodiscard]] ClientOptions client_options() const {
    ClientOptions options{.servers = {}, .cluster = "shop"};
    for (std::size_t i = 0; i < servers_.size(); ++i)
      options.servers.push_back(address(i));
    return options;
  }
  [[nodiscard]] static Client open(ClientOptions options) { return Client::open(std::move(options)).value(); }
  [[nodiscard]] static std::string reply_in(const Result<Applied>& result) {
    return result ? result->reply : result.error().message;
  }
  // Why a client with these options is refused.
  [[nodiscard]] static std::string refusal_of(ClientOptions options) {
    const auto result = open(std::move(options)).submit("1", long_call).get();
    EXPECT_EQ(result.error().code, ErrorCode::invalid);
    return result.error().message;
  }
  [[nodiscard]] tcp::socket connect() {
    tcp::socket socket(loop_);
    socket.connect({boost::asio::ip::address_v4::loopback(), servers_[0].clients.number()});
    return socket;
  }
  // Reads until the replica closes the connection.
  static std::size_t rest(tcp::socket& socket) {
    std::string text;
    boost::system::error_code end;
    return boost::asio::read(socket, boost::asio::dynamic_buffer(text), end);
  }

  test::TemporaryDirectory folder_;
  std::deque<Server> servers_;
  boost::asio::io_context loop_;
};

TEST_F(ClientPortTest, TakesCommandsAndReads) {
  start(0);
  Client client = open(client_options());
  EXPECT_EQ(reply_in(client.submit("2", long_call).get()), "2");
  EXPECT_EQ(client.read("total", long_read).get().value(), "2");
  EXPECT_EQ(client.read("3000000", long_read).get().value().size(), 3'000'000u);
  const auto thrown = client.read("nonsense", long_read).get();
  EXPECT_THAT(thrown.error().message, HasSubstr("the server could not answer: stoul"));

  std::vector<std::future<Result<Applied>>> many;
  for (int i = 0; i < 5000; ++i)
    many.push_back(client.submit("1", long_call));
  for (auto& each : many)
    ASSERT_TRUE(each.get());
  EXPECT_EQ(client.read("total", long_read).get().value(), "5002");
}

TEST_F(ClientPortTest, CallbacksAndCoroutinesAnswerToo) {
  start(0);
  Client client = Client::open(client_options(), loop_).value();
  std::vector<std::string> answers;
  const auto talk = [&]() -> boost::asio::awaitable<void> {
    const Result<Applied> applied = co_await client.submit("2", long_call, boost::asio::use_awaitable);
    answers.push_back(reply_in(applied));
    const Result<std::string> total = co_await client.read("total", long_read, boost::asio::use_awaitable);
    answers.push_back(total.value());
    client.submit("3", long_call, [&](const Result<Applied>& result) {
      answers.push_back(reply_in(result));
      const Client closed = std::move(client);
    });
  };
  boost::asio::co_spawn(loop_, talk(), boost::asio::use_future);
  loop_.run();  // until the client is closed
  EXPECT_THAT(answers, testing::ElementsAre("2", "2", "5"));
}

TEST_F(ClientPortTest, WaitsForServersThatStartLater) {
  Client client = open(client_options());
  auto early = client.submit("2", long_call);
  start(0);
  EXPECT_EQ(reply_in(early.get()), "2");
}

TEST_F(ClientPortTest, EndsItsCallsWhenItIsDestroyed) {
  std::optional<Client> client = open(client_options());
  auto pending = client->submit("2", long_call);
  client.reset();
  EXPECT_EQ(pending.get().error().code, ErrorCode::stopping);
}

TEST_F(ClientPortTest, SaysWhyAClientIsRefused) {
  start(0);
  ClientOptions other = client_options();
  other.cluster = "bank";
  EXPECT_THAT(refusal_of(other), AllOf(HasSubstr(address(0)), HasSubstr("this is cluster \"shop\"")));

  ClientOptions wrong_port = client_options();
  wrong_port.servers = {options(0).members[1]};
  const auto lost = open(wrong_port).submit("1", {.timeout = 1s}).get();
  EXPECT_EQ(outcome_of(lost.error().code), Outcome::not_appended);
  EXPECT_THAT(lost.error().message, HasSubstr("is this its port for clients (`ReplicaOptions::clients`)?"));

  for (const ClientOptions& bad : {ClientOptions{}, ClientOptions{.servers = {"here"}, .cluster = "shop"},
                                   ClientOptions{.servers = {"a:1"}, .cluster = "shop", .token_file = "/nowhere"}})
    EXPECT_EQ(Client::open(bad).error().code, ErrorCode::invalid);
}

TEST_F(ClientPortTest, RequiresItsToken) {
  const std::string file = folder_.path() / "token";
  const std::string other_file = folder_.path() / "other";
  std::ofstream(file) << "a-token-of-24-characters\n";
  std::ofstream(other_file) << "another-token-of-characters\n";
  start(0, [&](ReplicaOptions& changed) { changed.clients.token_file = file; });
  ClientOptions client = client_options();
  EXPECT_THAT(refusal_of(client), HasSubstr("a token is required: set `ClientOptions::token_file`"));
  client.token_file = other_file;
  EXPECT_THAT(refusal_of(client), HasSubstr("wrong token"));
  client.token_file = file;
  EXPECT_EQ(reply_in(open(client).submit("1", long_call).get()), "1");
}

TEST_F(ClientPortTest, NeedsATokenOutsideThisMachine) {
  ReplicaOptions open_to_all = options(0);
  open_to_all.clients.listen = "0.0.0.0:0";
  const auto refused = Replica::open(open_to_all, servers_[0].state->total);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message,
              AllOf(HasSubstr("cannot listen for clients on 0.0.0.0:0: other machines can reach"),
                    HasSubstr("ClientPortOptions::token_file")));
}

TEST_F(ClientPortTest, RefusesTooManyClients) {
  start(0, [](ReplicaOptions& changed) { changed.clients.max_connections = 1; });
  std::optional<Client> first = open(client_options());
  EXPECT_EQ(reply_in(first->submit("1", long_call).get()), "1");
  Client second = open(client_options());
  const auto refused = second.submit("1", {.timeout = 300ms}).get();
  EXPECT_EQ(refused.error().code, ErrorCode::overloaded);
  EXPECT_THAT(refused.error().message,
              HasSubstr("1 clients are connected (limit: `ClientPortOptions::max_connections`)"));
  auto waiting = second.submit("1", long_call);
  first.reset();
  EXPECT_EQ(reply_in(waiting.get()), "2");
}

TEST_F(ClientPortTest, RefusesLongRequestsAndOnlyThose) {
  start(0, [](ReplicaOptions& changed) { changed.clients.max_request_bytes = 1000; });
  Client client = open(client_options());
  auto good = client.submit(std::string(1000, '0'), long_call);
  EXPECT_EQ(client.submit(std::string(1001, '0'), long_call).get().error().code, ErrorCode::too_large);
  EXPECT_EQ(reply_in(good.get()), "0");
}

TEST_F(ClientPortTest, ClosesWhatDoesNotSpeakItsProtocol) {
  start(0);
  for (const std::string_view junk : {"GET / HTTP/1.1\r\n\r\n", "*1\r\n$4\r\nPING\r\n"}) {
    tcp::socket socket = connect();
    boost::asio::write(socket, boost::asio::buffer(junk));
    EXPECT_EQ(rest(socket), 0u);
  }
  tcp::socket impatient = connect();  // a request before the greeting
  boost::asio::write(impatient, boost::asio::buffer(client::encode(client::Request())));
  EXPECT_EQ(rest(impatient), 0u);
}

TEST_F(ClientPortTest, TellsANewerClientItsVersion) {
  start(0);
  tcp::socket newer = connect();
  boost::asio::write(newer, boost::asio::buffer(client::encode(client::Hello{.version = 4, .cluster = "shop"})));
  client::FrameReader reader;
  std::optional<ByteView> frame;
  while (!frame) {
    const auto space = reader.writable();
    reader.commit(newer.read_some(boost::asio::buffer(space.data(), space.size())));
    frame = reader.next().value();
  }
  EXPECT_EQ(client::decode<client::Welcome>(*frame).value().refusal, ErrorCode::wrong_version);
}

TEST_F(ClientPortTest, TheAdminPortCountsClients) {
  start(0, [](ReplicaOptions& changed) { changed.admin.listen = "127.0.0.1:0"; });
  Client client = open(client_options());
  ASSERT_TRUE(client.submit("1", long_call).get());
  const std::string admin = servers_[0].replica->admin_address();
  const auto metrics =
      ask_admin({.host = "127.0.0.1", .port = admin.substr(admin.rfind(':') + 1)}, "/metrics", std::nullopt, 60s);
  EXPECT_THAT(metrics.value().body, HasSubstr("\nkeel_clients 1\n"));
}

TEST_F(ClientPortTest, SilentConnectionsKeepNobodyOut) {
  start(0);
  std::vector<tcp::socket> silent;
  for (std::size_t i = 0; i < 100; ++i)
    silent.push_back(connect());
  EXPECT_EQ(reply_in(open(client_options()).submit("1", long_call).get()), "1");
  EXPECT_EQ(rest(silent.front()), 0u) << "the oldest one was closed";
}

// The replica stops reading from it, so that it cannot even write any more; others are served.
TEST_F(ClientPortTest, AClientThatDoesNotReadHarmsOnlyItself) {
  start(0);
  tcp::socket deaf = connect();
  boost::asio::write(deaf, boost::asio::buffer(client::encode(client::Hello{.cluster = "shop"})));
  const auto request = client::encode(client::Request{
      .id = 1, .kind = client::RequestKind::read, .timeout = 60s, .level = ReadLevel::local, .body = "1000000"});
  deaf.non_blocking(true);
  boost::system::error_code full;
  Client client = open(client_options());
  while (!full) {
    for (int i = 0; i < 1000 && !full; ++i)
      deaf.write_some(boost::asio::buffer(request), full);
    EXPECT_TRUE(client.read("total", long_read).get());
  }
  EXPECT_EQ(full, boost::asio::error::would_block);
}

TEST_F(ClientPortTest, ABurstOfLargeRepliesIsHeldBackAndNotDiscarded) {
  std::atomic<int> queries = 0;
  start(0, [&](ReplicaOptions& changed) {
    changed.clients.answer = [&](std::string_view) { return ++queries, std::string(500'000, 'x'); };
  });
  Client client = open(client_options());
  std::deque<std::future<Result<std::string>>> reads;
  for (int count = 0; count < 200; ++count)
    reads.push_back(client.read("", long_read));
  for (auto& each : reads)
    EXPECT_EQ(each.get().value().size(), 500'000u);
  EXPECT_EQ(queries, 200) << "no query was repeated";
  servers_[0].replica.reset();
}

class ThreeServers : public ClientPortTest {
 protected:
  ThreeServers() : ClientPortTest(3) {}
  std::size_t leader() {
    while (true) {
      for (std::size_t i = 0; i < servers_.size(); ++i) {
        const auto status = servers_[i].replica ? servers_[i].replica->status().get() : fail(ErrorCode::stopping, "");
        if (status && status->raft.role == RoleName::leader) return i;
      }
      std::this_thread::yield();
    }
  }
};

// Each leader in turn is stopped and started again, while a client submits.
TEST_F(ThreeServers, TheClientGoesOnWhenLeadersStop) {
  for (std::size_t i = 0; i < 3; ++i)
    start(i);
  ClientOptions options = client_options();
  options.exactly_once = true;
  Client client = open(options);
  std::atomic<bool> done = false;
  long long sent = 0;
  std::thread load([&] {
    while (!done) {
      std::vector<std::future<Result<Applied>>> some;
      for (int i = 0; i < 10; ++i)
        some.push_back(client.submit("1", long_call));
      for (auto& each : some) {
        const auto result = each.get();
        EXPECT_TRUE(result) << result.error().message;
        ++sent;
      }
    }
  });
  for (int round = 0; round < 3; ++round) {
    const std::size_t stopped = leader();
    servers_[stopped].replica.reset();
    EXPECT_TRUE(client.submit("0", long_call).get());
    start(stopped);
  }
  done = true;
  load.join();
  EXPECT_EQ(client.read("total", long_read).get().value(), std::to_string(sent));
}

}  // namespace
}  // namespace keel
