// Connections that are open but carry nothing, because the other end disappeared without closing them or was cloned.

#include <string>

#include <gtest/gtest.h>

#include "tcp_nodes.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

constexpr std::array<std::byte, wire::length_prefix_bytes> keepalive{};

class TcpSilence : public TcpTest {
 protected:
  // Each test takes at least this long, and a busy machine must complete a handshake within half of it.
  static constexpr Duration silence = 400ms;
  static TcpOptions impatient(NodeId node) {
    TcpOptions options = TcpTest::options(node);
    options.silence_timeout = silence;
    return options;
  }
  // Sends it every few milliseconds until the condition holds.
  bool repeat_until(RawPeer& peer, ByteView bytes, const std::function<bool()>& condition) {
    TimerId timer{};
    std::function<void()> again = [&] {
      peer.send(bytes);
      timer = executor_.at(executor_.now() + 5ms, again);
    };
    again();
    const bool held = run_until(condition);
    executor_.cancel(timer);
    return held;
  }
};

TEST_F(TcpSilence, ADialledConnectionThatFallsSilentIsDialledAgain) {
  RawPeerAcceptor port(context_, two);
  const auto dialler = node(impatient(one));
  dialler->knows(two, port.address());
  ASSERT_TRUE(run_until([&] { return dialler->peer(two).connected; }));
  EXPECT_TRUE(run_until([&] { return port.callers[0].ended() && port.callers[1].ended() && port.callers.size() > 3; }));
  EXPECT_TRUE(run_until([&] { return dialler->logged("nothing received for 0.4 s; reconnecting"); }));
}

TEST_F(TcpSilence, AnAcceptedConnectionThatFallsSilentIsClosed) {
  const auto acceptor = node(impatient(two));
  RawPeer silent = admitted(*acceptor, one);
  EXPECT_TRUE(run_until([&] { return silent.ended(); }));
  EXPECT_TRUE(acceptor->logged("nothing received for 0.4 s"));
  EXPECT_EQ(acceptor->transport.stats().connections, 0u);
}

// The dialler only receives keepalives, and has nothing else to send.
TEST_F(TcpSilence, KeepalivesHoldAnIdleConnection) {
  RawPeerAcceptor port(context_, two);
  const auto dialler = node(impatient(one));
  dialler->knows(two, port.address());
  ASSERT_TRUE(run_until([&] { return dialler->peer(two).connected && port.callers[0].greetings().size() == 2; }));
  RawPeer peer = port.callers[0];
  const std::size_t greeted = peer.received().size();
  // Four of them in each silence timeout.
  EXPECT_TRUE(repeat_until(peer, keepalive, [&] { return peer.received().size() >= greeted + 12 * keepalive.size(); }));
  EXPECT_FALSE(peer.ended());
}

// A large message on a slow link is not silence, however long it takes.
TEST_F(TcpSilence, ALargeMessageThatMakesProgressIsWaitedFor) {
  const auto acceptor = node(impatient(two));
  RawPeer slow = admitted(*acceptor, one, true);
  const PeerMessage message = with_entries(one, two, 1, 100);
  wire::Encoded encoded;
  ASSERT_TRUE(wire::encode(message, encoded));
  const auto bytes = encoded.flatten();
  const Duration pause = 3 * silence / static_cast<Duration::rep>(bytes.size());
  std::size_t sent = 0;
  std::function<void()> next = [&] {
    slow.send(ByteView(bytes).subspan(sent++, 1));
    if (sent < bytes.size()) executor_.at(executor_.now() + pause, next);
  };
  next();
  EXPECT_TRUE(run_until([&] { return acceptor->receiver.has(message); }));
}

// If two nodes have different timeouts, the longer one applies to both sides.
TEST_F(TcpSilence, TheLongerTimeoutOfTheTwoCounts) {
  const auto acceptor = node(impatient(two));
  RawPeer patient_peer(context_, acceptor->transport.listening_at());
  wire::Hello hello = hello_of(NodeId(3));
  hello.silence_timeout = 1h;
  patient_peer.send(wire::encode(hello));
  patient_peer.send(wire::encode(wire::Welcome{}));
  ASSERT_TRUE(run_until([&] { return patient_peer.greetings().size() == 2; }));
  RawPeer impatient_peer = admitted(*acceptor, one);  // connected later, so the other would have ended before it
  EXPECT_TRUE(run_until([&] { return impatient_peer.ended(); }));
  EXPECT_FALSE(patient_peer.ended());
}

TEST_F(TcpSilence, ACopyOfAConnectedPeerIsRefused) {
  const auto acceptor = node(two);
  RawPeer original = admitted(*acceptor, one);
  RawPeer bulk = admitted(*acceptor, one, true);  // the original's other connection does not count as a copy
  ASSERT_TRUE(run_until([&] { return acceptor->transport.stats().connections == 2; }));
  RawPeer copy(context_, acceptor->transport.listening_at());
  copy.send(wire::encode(hello_of(one)));
  ASSERT_TRUE(run_until([&] { return copy.ended(); }));
  const auto welcome = wire::decode_welcome(copy.greetings().at(0));
  ASSERT_TRUE(welcome);
  EXPECT_EQ(welcome->refusal, ErrorCode::exists);
  EXPECT_NE(welcome->reason.find("stop the copy"), std::string::npos);
  EXPECT_TRUE(acceptor->logged("node 1 is already connected from 127.0.0.1:"));
  EXPECT_FALSE(original.ended());
  EXPECT_FALSE(bulk.ended());
}

// The peer disappeared without closing, and is back before this node has noticed.
TEST_F(TcpSilence, ADeadConnectionOfAPeerIsReplaced) {
  const auto acceptor = node(options(two));
  RawPeer dead = admitted(*acceptor, one);
  const auto back = node(one);
  back->knows(two, acceptor->transport.listening_at());
  ASSERT_TRUE(run_until([&] { return back->peer(two).refused > 0; }));
  dead.close();
  EXPECT_TRUE(deliver(*back, *acceptor, numbered(one, two, 1)));
}

TEST_F(TcpSilence, ANewTimeoutAppliesToOpenConnections) {
  TcpOptions patient = options(one);
  patient.silence_timeout = 1h;
  RawPeerAcceptor port(context_, two);
  const auto both = node(patient);
  both->knows(two, port.address());
  RawPeer accepted = admitted(*both, two);
  ASSERT_TRUE(run_until([&] { return both->peer(two).connected; }));
  both->transport.set_silence_timeout(20ms);
  EXPECT_TRUE(run_until([&] { return accepted.ended() && port.callers[0].ended() && port.callers[1].ended(); }));
}

}  // namespace
}  // namespace keel::test
