// TLS streams, and the bounds on handshakes.
#include <future>

#include "keel/raft/random.hpp"
#include "runtime/tls/acceptor.hpp"
#include "runtime/tls/tls_stream.hpp"
#include "test_executor.hpp"
#include "virtual_cluster.hpp"

namespace keel::test {
namespace {

ByteView bytes_of(std::string_view text) { return std::as_bytes(std::span(text)); }

class TlsStreams : public testing::Test {
 protected:
  static constexpr std::size_t most_waiting = 200;

  explicit TlsStreams(std::size_t window = 50'000) : fabric_(time_, {.window = window}) {
    time_.advance(48h);
    const Authority authority("shop", time_.wall_now());
    authority.trust_in(folder_.path());
    authority.node(folder_.path(), 1, {time_.wall_now(), 24h}, {"10.0.0.1"});
    context_ = tls::load({.directory = folder_.path(), .node = NodeId(1)}, time_.wall_now()).value();
    const auto acceptor = std::make_shared<tls::Acceptor>(tls::Acceptor::Parts{
        .executor = time_,
        .worker = worker_,
        .lane = "port",
        .max_connections = most_waiting,
        .takes_plain = [this] { return takes_plain_; },
        .context = [this] { return ++sessions_, context_; },
        .accepted = [this](std::unique_ptr<net::Stream> stream) { accepted_.push_back(std::move(stream)); },
        .refused = [this](const net::Address&, const Error& why) { refusals_.push_back(why.message); }});
    listener_ =
        server_
            .listen(address_, {[acceptor](std::unique_ptr<net::Stream> stream) { acceptor->add(std::move(stream)); }})
            .value();
  }

  std::unique_ptr<net::Stream> dial() {
    return tls::dial(time_, client_.connect({address_}), {context_, worker_, "10.0.0.1", "shop"});
  }
  std::unique_ptr<net::Stream> send_raw(ByteView bytes) {
    auto stream = client_.connect({address_});
    time_.advance(1ms);
    EXPECT_EQ(stream->write(std::span(&bytes, 1)), bytes.size());
    return stream;
  }
  std::vector<std::byte> client_hello() {
    std::vector<std::byte> hello;
    ByteView nothing;
    EXPECT_EQ(context_->begin({.now = time_.wall_now()})->handshake(nothing, hello), false);
    return hello;
  }

  TemporaryDirectory folder_;
  TestExecutor time_;
  net::MemoryFabric fabric_;
  net::MemoryNetwork server_{fabric_, time_, "10.0.0.1"};
  net::MemoryNetwork client_{fabric_, time_, "10.0.0.2"};
  const net::Address address_{"10.0.0.1", 7101};
  std::shared_ptr<net::Worker> worker_ = std::make_shared<net::Worker>(time_, net::Worker::Kind::at_once);
  std::shared_ptr<const tls::Context> context_;
  bool takes_plain_ = false;
  std::size_t sessions_ = 0;
  std::vector<std::string> refusals_;
  std::vector<std::unique_ptr<net::Stream>> accepted_;
  std::unique_ptr<net::Listener> listener_;
};

class TlsWindows : public TlsStreams, public testing::WithParamInterface<std::size_t> {
 protected:
  TlsWindows() : TlsStreams(GetParam()) {}
};

// Both sides act only when the stream calls them, so one call too few ends the test early.
TEST_P(TlsWindows, CarriesAnyPiecesAndLosesNothingWhenClosed) {
  Random random(GetParam());
  const auto any_size = [&] { return 1 + random.below(std::uint64_t{1} << random.below(std::uint64_t{18})); };
  std::string text(1'000'000, '\0');
  for (char& c : text)
    c = static_cast<char>(random.next());
  auto writer = dial();
  ByteView rest = bytes_of(text);
  const std::function<void()> write = [&] {
    std::vector<ByteView> pieces;
    for (ByteView left = rest; !left.empty() && (pieces.empty() || random.below(std::uint64_t{20}) > 0);
         left = left.subspan(pieces.back().size()))
      pieces.push_back(left.first(std::min<std::size_t>(left.size(), any_size())));
    rest = rest.subspan(writer->write(pieces).value());
    rest.empty() ? writer.reset() : writer->when_writable(write);
  };
  write();
  ASSERT_TRUE(time_.run_until([&] { return !accepted_.empty(); }, 0s));
  EXPECT_EQ(accepted_[0]->proof().certificate->subject, "CN=node 1");
  std::string arrived;
  std::optional<Error> end;
  const std::function<void()> read = [&] {
    std::string space(any_size(), '\0');
    const auto bytes = accepted_[0]->read(std::as_writable_bytes(std::span(space)));
    if (!bytes) return void(end = bytes.error());
    arrived.append(space, 0, *bytes);
    accepted_[0]->when_readable(read);
  };
  accepted_[0]->when_readable(read);
  ASSERT_TRUE(time_.run_until([&] { return end.has_value(); }, 0s)) << arrived.size();
  EXPECT_TRUE(net::is_end_of_stream(*end)) << end->message;
  EXPECT_TRUE(arrived == text);
}
INSTANTIATE_TEST_SUITE_P(Of, TlsWindows, testing::Values(700, 16'400, 50'000, 2'000'000));

TEST_F(TlsStreams, PlainTextIsPassedOnWhole) {
  // The second begins like TLS, and is a frame of 790 bytes from a client.
  for (const std::string& text : {std::string("GET /"), std::string("\x16\x03\0\0abc", 7), std::string("\x16x")}) {
    const auto stream = send_raw(bytes_of(text));
    time_.advance(1ms);
    std::string arrived(100, '\0');
    arrived.resize(accepted_.back()->read(std::as_writable_bytes(std::span(arrived))).value());
    EXPECT_EQ(arrived, text);
    EXPECT_FALSE(accepted_.back()->proof().is_encrypted);
  }
  EXPECT_EQ(sessions_, 0u);
}

TEST_F(TlsStreams, ASilentConnectionStaysWhilePlainTextIsAllowed) {
  const auto refused = client_.connect({address_});
  time_.advance(tls::longest_handshake + 1s);
  std::array<std::byte, 10> space;
  EXPECT_FALSE(refused->read(space));
  takes_plain_ = true;
  const auto idle = client_.connect({address_});
  time_.advance(1min);
  ASSERT_EQ(accepted_.size(), 1u);
  Result<std::size_t> read;
  accepted_[0]->when_readable([&] { read = accepted_[0]->read(space); });
  const ByteView ping = bytes_of("PING");
  EXPECT_EQ(idle->write(std::span(&ping, 1)), 4u);
  time_.advance(1ms);
  EXPECT_EQ(read, 4u);
}

TEST_F(TlsStreams, StalledHandshakesAreBoundedAndKeepNobodyOut) {
  const auto hello = client_hello();
  std::vector<std::unique_ptr<net::Stream>> crowd;
  for (std::size_t i = 0; i < most_waiting; ++i)
    crowd.push_back(send_raw(ByteView(hello).first(i % 3 == 0 ? 1 : i % 3 == 1 ? 50 : hello.size())));
  EXPECT_EQ(sessions_, tls::Acceptor::max_handshakes_of_host);
  const auto from_elsewhere = tls::dial(time_, server_.connect({address_}), {context_, worker_, "10.0.0.1", "shop"});
  time_.advance(2ms);
  EXPECT_EQ(accepted_.size(), 1u);
  std::array<std::byte, 8192> space;
  EXPECT_FALSE(crowd.front()->read(space)) << "the oldest has made room";
  const auto client = dial();
  time_.advance(tls::Acceptor::patience_in_crowd + 200ms);
  EXPECT_EQ(accepted_.size(), 2u);
  time_.advance(tls::longest_handshake);
  for (const auto& stream : crowd) {
    (void)stream->read(space);
    EXPECT_FALSE(stream->read(space)) << "all are closed";
  }
}

TEST_F(TlsStreams, ManyHonestClientsAtOnceAllGetIn) {
  std::vector<std::unique_ptr<net::Stream>> clients;
  while (clients.size() < 2 * tls::Acceptor::max_handshakes)
    clients.push_back(dial());
  time_.advance(50ms);
  EXPECT_EQ(accepted_.size(), clients.size());
  EXPECT_THAT(refusals_, testing::IsEmpty());
}

TEST_F(TlsStreams, AClientWaitsForItsOwnWorkerThreadHoweverLongThatIsBusy) {
  const auto worker = std::make_shared<net::Worker>(time_, net::Worker::Kind::thread);
  std::promise<void> may_go_on;
  const auto earlier = worker->run("dialled", [turn = may_go_on.get_future()] { turn.wait(); }, [] {});
  const auto client = tls::dial(time_, client_.connect({address_}), {context_, worker, "10.0.0.1", "shop"});
  EXPECT_FALSE(client->needs_more_time()) << "it is not connected yet";
  time_.advance(1min);
  EXPECT_TRUE(client->needs_more_time());
  may_go_on.set_value();
}

TEST_F(TlsStreams, AnEndlessHandshakeIsEnded) {
  // Records of one byte each, of a hello that claims to be long.
  const auto stream = send_raw(bytes_of(std::string_view("\x16\x03\x01\0\x04\x01\0\xff\xff", 9)));
  const ByteView more = bytes_of(std::string_view("\x16\x03\x01\0\x01x", 6));
  for (int i = 0; i <= tls::Handshake::max_steps; ++i) {
    time_.advance(1ms);
    EXPECT_EQ(stream->write(std::span(&more, 1)), more.size());
  }
  time_.advance(1ms);
  EXPECT_THAT(refusals_, testing::ElementsAre("its TLS handshake is too long"));
}

TEST_F(TlsStreams, AChangedByteEndsTheStream) {
  const auto client = context_->begin({.now = time_.wall_now()});
  const auto server = context_->begin({.is_server = true, .now = time_.wall_now()});
  std::vector<std::byte> bytes;
  for (tls::Session* side : {client.get(), server.get(), client.get(), server.get()}) {
    const auto arrived = std::exchange(bytes, {});
    ByteView in = arrived;
    ASSERT_TRUE(side->handshake(in, bytes));
  }
  ASSERT_TRUE(client->encrypt(bytes_of("a secret text"), bytes));
  EXPECT_THAT(std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size()), Not(HasSubstr("secret")));
  bytes[7] ^= std::byte{1};
  ByteView in = bytes;
  std::array<std::byte, 100> space;
  std::vector<std::byte> alert;
  EXPECT_EQ(server->decrypt(in, space, alert).error().code, ErrorCode::io);
}

TEST(Worker, LanesTakeTurnsAndCancelledJobsDoNotRun) {
  TestExecutor loop;
  net::Worker worker(loop, net::Worker::Kind::thread);
  std::promise<void> has_begun;
  std::promise<void> may_go_on;
  std::string worked;
  std::string told;
  std::vector<net::Worker::Ticket> tickets;
  tickets.push_back(worker.run("crowd", [&] { has_begun.set_value(), may_go_on.get_future().wait(); }, [] {}));
  has_begun.get_future().wait();
  for (const char name : std::string("abcP"))
    tickets.push_back(
        worker.run(name == 'P' ? "peers" : "crowd", [&, name] { worked += name; }, [&, name] { told += name; }));
  tickets[2].reset();
  may_go_on.set_value();
  ASSERT_TRUE(loop.run_until([&] { return told.size() == 3; }));
  EXPECT_EQ(worked, "Pac");
  EXPECT_EQ(told, "Pac");
}

}  // namespace
}  // namespace keel::test
