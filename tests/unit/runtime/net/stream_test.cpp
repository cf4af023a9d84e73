// The contract of Network, Listener and Stream, for every implementation.
#include <array>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "networks.hpp"
#include "reserved_port.hpp"

namespace keel::net {
namespace {

class Streams : public NetworkTest {
 protected:
  // Nobody listens there.
  [[nodiscard]] Address closed_port() const { return {"127.0.0.1", static_cast<std::uint16_t>(reserved_.number())}; }

 private:
  test::ReservedPort reserved_;
};

TEST_P(Streams, CarryBytesBothWaysAndKnowTheirAddresses) {
  const auto [near, far] = connect();
  const std::array pieces{std::as_bytes(std::span("ab", 2)), ByteView(), std::as_bytes(std::span("c", 1))};
  EXPECT_EQ(near->write(pieces), 3u);
  EXPECT_EQ(read(*far), "abc");
  EXPECT_EQ(write(*far, "back"), 4u);
  EXPECT_EQ(read(*near), "back");
  EXPECT_EQ(near->local(), far->remote());
  EXPECT_EQ(near->remote(), far->local());
  EXPECT_TRUE(far->remote().is_loopback());
}

TEST_P(Streams, HaveNoBytesAndNoRoomUntilConnected) {
  const auto listener = listen();
  const auto stream = network_->connect({listener->address()});
  std::array<std::byte, 1> space{};
  EXPECT_EQ(write(*stream, "x"), 0u);
  EXPECT_EQ(stream->read(space), 0u);
  bool is_readable = false;
  stream->when_readable([&] { is_readable = true; });
  ASSERT_TRUE(run_until([&] { return accepted_ != nullptr; }));
  EXPECT_EQ(write(*accepted_, "x"), 1u);
  EXPECT_TRUE(run_until([&] { return is_readable; }));
}

TEST_P(Streams, TryEachAddressInTurn) {
  const auto listener = listen();
  const auto stream = network_->connect({closed_port(), closed_port(), listener->address()});
  await_writable(*stream);
  EXPECT_EQ(write(*stream, "x"), 1u);
  EXPECT_EQ(stream->remote(), listener->address());
}

TEST_P(Streams, WakeBothTasksIfNoAddressAnswers) {
  for (const Addresses& addresses : {Addresses{closed_port()}, Addresses()}) {
    const auto stream = network_->connect(addresses);
    int woken = 0;
    stream->when_readable([&] { ++woken; });
    stream->when_writable([&] { ++woken; });
    EXPECT_EQ(woken, 0);
    ASSERT_TRUE(run_until([&] { return woken == 2; }));
    const Error refusal = addresses.empty() ? Error{ErrorCode::io, "no address to connect to"}
                                            : Error{ErrorCode::not_found, "Connection refused"};
    EXPECT_EQ(write(*stream, "x"), std::unexpected(refusal));
    EXPECT_EQ(read(*stream), std::unexpected(refusal));
  }
}

TEST_P(Streams, StillReadAfterEndingTheirWriting) {
  const auto [near, far] = connect();
  EXPECT_EQ(write(*near, "last"), 4u);
  near->end_writing();
  EXPECT_EQ(read(*far), "last");
  EXPECT_TRUE(is_end_of_stream(read(*far).error()));
  EXPECT_EQ(write(*far, "reply"), 5u);
  EXPECT_EQ(read(*near), "reply");
}

TEST_P(Streams, TellAResetFromAnOrderlyEnd) {
  for (const bool resets : {false, true}) {
    auto [near, far] = connect();
    if (resets) near->reset_when_closed();
    near.reset();
    EXPECT_EQ(read(*far).error().code, resets ? ErrorCode::io : end_of_stream().error().code);
  }
}

TEST_P(Streams, HoldUpAWriterUntilTheReaderCatchesUp) {
  const auto [near, far] = connect();
  const std::string block(1u << 16, 'x');
  std::size_t unread = 0;
  while (const std::size_t bytes = write(*near, block).value())
    unread += bytes;
  bool has_room = false;
  near->when_writable([&] { has_room = true; });
  while (unread > 0)
    unread -= read(*far).value().size();
  EXPECT_TRUE(run_until([&] { return has_room; }));
}

TEST_P(Streams, RunNoTaskAfterOneHasDestroyedThem) {
  auto connected = connect();
  EXPECT_EQ(write(*connected.second, "x"), 1u);
  auto refused = network_->connect({closed_port()});
  for (std::unique_ptr<Stream>* stream : {&connected.first, &refused}) {
    int woken = 0;
    const auto destroy = [&] { ++woken, stream->reset(); };
    (*stream)->when_readable(destroy);
    (*stream)->when_writable(destroy);
    ASSERT_TRUE(run_until([&] { return woken > 0; }));
    connect();  // takes several turns of the loop
    EXPECT_EQ(woken, 1);
  }
}

TEST_P(Streams, OutliveTheirNetwork) {
  const auto [near, far] = connect();
  network_.reset();
  await_writable(*near);
  EXPECT_EQ(write(*near, "x"), 1u);
  EXPECT_EQ(read(*far), "x");
}

TEST_P(Streams, AListenerHoldsItsPortUntilItsCallbackDestroysIt) {
  std::unique_ptr<Listener> listener;
  listener = network_->listen(closed_port(), {[&](std::unique_ptr<Stream>) { listener.reset(); }}).value();
  const auto second = network_->listen(closed_port(), {});
  ASSERT_FALSE(second);
  EXPECT_THAT(second.error().message, testing::HasSubstr("another program is using this port"));
  const auto first = network_->connect({closed_port()});
  ASSERT_TRUE(run_until([&] { return listener == nullptr; }));
  EXPECT_EQ(read(*network_->connect({closed_port()})).error().message, "Connection refused");
  EXPECT_EQ(listen(closed_port())->address(), closed_port());
}

TEST_P(Streams, LeaveTheLoopWithoutWorkWhenAllAreClosed) {
  auto pair = connect();
  pair.first->when_readable([] {});
  pair = {};
  loop_.restart();
  loop_.run_for(test::patience);
  EXPECT_TRUE(loop_.stopped());
}

INSTANTIATE_TEST_SUITE_P(Of, Streams, testing::Values(Kind::sockets, Kind::polled_sockets, Kind::memory), name_of);

}  // namespace
}  // namespace keel::net
