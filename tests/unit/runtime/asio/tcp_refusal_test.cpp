// Which peers are refused, and that both sides log the reason.

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/wire/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "tcp_nodes.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

class TcpRefusal : public TcpTest {
 protected:
  // Node 1 dials the acceptor as if it were node 2; one of them refuses.
  void expect_refusal(TcpNode& dialler, TcpNode& acceptor, const std::string& reason) {
    dialler.knows(two, acceptor.transport.listening_at());
    EXPECT_TRUE(run_until([&] { return dialler.logged(reason) && acceptor.logged(reason); })) << reason;
    EXPECT_TRUE(run_until([&] { return dialler.peer(two).refused >= 2; }));  // it keeps retrying
    EXPECT_FALSE(dialler.peer(two).connected);
    EXPECT_GE(acceptor.transport.stats().refused, 1u);
    EXPECT_EQ(acceptor.transport.stats().undecodable, 0u);
    dialler.send(numbered(one, two, 1));
    EXPECT_TRUE(run_until([&] { return dialler.receiver.unreachable(two) > 0; }));
    EXPECT_TRUE(acceptor.receiver.messages().empty());
  }
};

// scenario: X-08. mission: 4y.1
TEST_F(TcpRefusal, AnotherCluster) {
  TcpOptions other = options(two);
  other.self.cluster = ClusterId(0xbad);
  other.self.cluster_name = "elsewhere";
  const auto dialler = node(one);
  const auto acceptor = node(other);
  expect_refusal(*dialler, *acceptor,
                 "node 1 belongs to cluster 'conformance' (000000000000c0f0), but node 2 to cluster 'elsewhere' "
                 "(0000000000000bad): an address points to the wrong cluster");
}

TEST_F(TcpRefusal, AClusterOfTheSameNameButOtherFirstMembers) {
  TcpOptions other = options(two);
  other.self.cluster = ClusterId(0xbad);
  const auto dialler = node(one);
  const auto acceptor = node(other);
  expect_refusal(*dialler, *acceptor, "they were started with different lists of initial members");
}

// scenario: X-08
TEST_F(TcpRefusal, AnotherNodeThanTheOneThatWasDialled) {
  const auto dialler = node(one);
  const auto acceptor = node(NodeId(3));
  expect_refusal(*dialler, *acceptor, "node 1 tried to reach node 2 but reached node 3: correct the address");
}

TEST_F(TcpRefusal, ANodeThatSaysItIsUs) {
  const auto dialler = node(one);
  const auto acceptor = node(two);
  RawPeer peer(context_, acceptor->transport.listening_at());
  peer.send(wire::encode(hello_of(two)));
  ASSERT_TRUE(run_until([&] { return peer.ended(); }));
  EXPECT_TRUE(acceptor->logged("both sides claim to be node 2"));
}

TEST_F(TcpRefusal, FormatsThatDoNotMeet) {
  TcpOptions newer = options(two);
  newer.self.min_format = 3;
  newer.self.max_format = 5;
  const auto dialler = node(one);
  const auto acceptor = node(newer);
  expect_refusal(*dialler, *acceptor,
                 "node 1 supports formats 1 to 1, but node 2 formats 3 to 5: upgrade the older node");
}

TEST_F(TcpRefusal, FormatsThatOverlapAreFine) {
  TcpOptions newer = options(two);
  newer.self.max_format = 5;
  const auto dialler = node(one);
  const auto acceptor = node(newer);
  dialler->knows(two, acceptor->transport.listening_at());
  EXPECT_TRUE(deliver(*dialler, *acceptor, numbered(one, two, 1)));
}

// A program gets a peer's member data only from the address that it has dialled, because a caller may be a copy.
TEST_F(TcpRefusal, TheProgramIsToldWhoHasIntroducedItself) {
  std::vector<std::string> met;
  TcpOptions says = options(one);
  says.self.member_data = "client=6379";
  TcpOptions listens = options(two);
  listens.on_hello = [&](const wire::Hello& hello) { met.push_back(hello.member_data); };
  const auto dialler = node(says);
  const auto acceptor = node(listens);
  dialler->knows(two, acceptor->transport.listening_at());
  ASSERT_TRUE(deliver(*dialler, *acceptor, numbered(one, two, 1)));
  EXPECT_TRUE(met.empty());
  acceptor->knows(one, dialler->transport.listening_at());
  ASSERT_TRUE(run_until([&] { return met.size() >= 2; })) << "on both connections";
  EXPECT_EQ(met, std::vector<std::string>(met.size(), "client=6379"));
}

// Repeated refusals are logged once in ten seconds.
TEST_F(TcpRefusal, TheLogIsNotFlooded) {
  TcpOptions other = options(two);
  other.self.cluster = ClusterId(0xbad);
  const auto dialler = node(one);
  const auto acceptor = node(other);
  dialler->knows(two, acceptor->transport.listening_at());
  ASSERT_TRUE(run_until([&] { return dialler->peer(two).refused >= 10; }));
  EXPECT_LE(dialler->lines.size(), 4u);
  EXPECT_LE(acceptor->lines.size(), 4u);
}

// Also with a different id each time: an unknown peer can claim any id.
TEST_F(TcpRefusal, NamesChosenByUnknownPeersDoNotFloodTheLog) {
  const auto acceptor = node(one);
  constexpr std::uint64_t many = 20;
  for (std::uint64_t id = 2; id < 2 + many; ++id) {
    wire::Hello hello = hello_of(NodeId(id));
    hello.cluster = ClusterId(0xbad);
    RawPeer peer(context_, acceptor->transport.listening_at());
    peer.send(wire::encode(hello));
    ASSERT_TRUE(run_until([&] { return peer.ended(); }));
  }
  EXPECT_EQ(acceptor->transport.stats().refused, many);
  EXPECT_EQ(acceptor->lines.size(), 1u) << testing::PrintToString(acceptor->lines);
}

std::vector<std::byte> with_version(std::vector<std::byte> greeting, std::byte version) {
  constexpr std::size_t at_version = 5;
  greeting[at_version] = version;
  const std::size_t checked = greeting.size() - sizeof(std::uint64_t);
  wire::store(greeting.data() + checked, wire::checksum_of(ByteView(greeting).first(checked)));
  return greeting;
}

// scenario
TEST_F(TcpRefusal, ADiallerOfAnUnknownVersionIsToldSo) {
  const auto acceptor = node(two);
  RawPeer peer(context_, acceptor->transport.listening_at());
  peer.send(with_version(wire::encode(hello_of(one)), std::byte{77}));
  ASSERT_TRUE(run_until([&] { return peer.ended(); }));
  ASSERT_EQ(peer.greetings().size(), 1u);
  const auto welcome = wire::decode_welcome(peer.greetings()[0]);
  ASSERT_TRUE(welcome);
  EXPECT_EQ(welcome->refusal, ErrorCode::wrong_version);
  EXPECT_TRUE(acceptor->logged("version 77"));
  EXPECT_EQ(acceptor->transport.stats().refused, 1u);
}

TEST_F(TcpRefusal, AnAcceptorOfAnUnknownVersionIsLogged) {
  RawPeerAcceptor port(context_);
  const auto dialler = node(one);
  dialler->knows(two, port.address());
  ASSERT_TRUE(run_until([&] { return !port.callers.empty() && port.callers[0].greetings().size() == 1; }));
  EXPECT_EQ(wire::decode_hello(port.callers[0].greetings()[0])->expects, two);
  port.callers[0].send(with_version(wire::encode(wire::Welcome{}), std::byte{77}));
  ASSERT_TRUE(run_until([&] { return port.callers[0].ended(); }));
  EXPECT_TRUE(dialler->logged("version 77"));
  EXPECT_EQ(dialler->peer(two).undecodable, 1u);
}

TEST_F(TcpRefusal, AnAcceptorThatIsSlowToAnswerIsGivenUp) {
  RawPeerAcceptor port(context_);
  TcpOptions impatient = options(one);
  impatient.silence_timeout = 40ms;
  const auto dialler = node(impatient);
  dialler->knows(two, port.address());
  dialler->send(numbered(one, two, 1));
  ASSERT_TRUE(run_until([&] { return port.callers.size() >= 2 && port.callers[0].ended(); }));
  EXPECT_TRUE(dialler->logged("handshake not completed within 0.02 s"));
  EXPECT_GT(dialler->receiver.unreachable(two), 0);
}

TEST_F(TcpRefusal, ADiallerThatIsSlowToSayWhoItIsIsGivenUp) {
  TcpOptions impatient = options(two);
  impatient.silence_timeout = 40ms;
  const auto acceptor = node(impatient);
  RawPeer silent(context_, acceptor->transport.listening_at());
  RawPeer halfway(context_, acceptor->transport.listening_at());
  RawPeer unanswering(context_, acceptor->transport.listening_at());
  const auto hello = wire::encode(hello_of(one));
  halfway.send(ByteView(hello).first(20));
  unanswering.send(hello);
  EXPECT_TRUE(run_until([&] { return silent.ended() && halfway.ended() && unanswering.ended(); }));
  EXPECT_TRUE(acceptor->logged("handshake not completed within 0.02 s"));
  EXPECT_EQ(acceptor->transport.stats().connections, 0u);
}

TEST_F(TcpRefusal, ClosesTheOldestOfTooManyUnidentifiedConnections) {
  TcpOptions small = options(two);
  small.max_connections = 3;
  const auto acceptor = node(small);
  RawPeer peer = admitted(*acceptor, one);
  ASSERT_TRUE(run_until([&] { return acceptor->transport.stats().connections == 1; }));
  RawPeer first(context_, acceptor->transport.listening_at());
  RawPeer second(context_, acceptor->transport.listening_at());
  ASSERT_TRUE(run_until([&] { return acceptor->transport.stats().connections == 3; }));
  RawPeer third(context_, acceptor->transport.listening_at());
  ASSERT_TRUE(run_until([&] { return first.ended(); }));
  EXPECT_FALSE(peer.ended());
  EXPECT_FALSE(second.ended());
  EXPECT_FALSE(third.ended());
  EXPECT_EQ(acceptor->transport.stats().connections, 3u);
  EXPECT_TRUE(acceptor->logged("the limit of 3 connections is reached"));
}

TEST_F(TcpRefusal, ThereMayBeTooManyPeersToo) {
  TcpOptions small = options(two);
  small.max_connections = 1;
  const auto acceptor = node(small);
  RawPeer peer = admitted(*acceptor, one);
  acceptor->knows(one, "127.0.0.1:1");
  ASSERT_TRUE(run_until([&] { return acceptor->peer(one).heard; }));
  RawPeer next(context_, acceptor->transport.listening_at());
  ASSERT_TRUE(run_until([&] { return next.ended(); }));
  EXPECT_FALSE(peer.ended());
  EXPECT_EQ(acceptor->transport.stats().refused, 1u);
}

}  // namespace
}  // namespace keel::test
