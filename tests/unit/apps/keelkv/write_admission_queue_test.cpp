// How clients share the limit for writes in flight.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server_fixture.hpp"

namespace keelkv {
namespace {

using namespace std::chrono_literals;

class WriteWindowTest : public testing::Test {
 protected:
  static constexpr std::size_t mib = 1u << 20;

  // Submits as many writes of 64 KiB as fit, and one that does not. The first is answered after `takes`, then the
  // others. Returns the window's size in MiB afterwards.
  std::size_t fill(Duration takes) {
    constexpr std::size_t size = 64u << 10;
    const std::uint64_t first = last_ + 1;
    while (window_.fits(size))
      window_.submitted(++last_, size, now_);
    window_.did_not_fit(size);
    now_ += takes;
    for (std::uint64_t write = first; write <= last_; ++write)
      window_.answered(write, size, now_, true);
    return window_.allowed_bytes() / mib;
  }
  void write_one(Duration takes, bool succeeds = true) {
    window_.submitted(++last_, 100, now_);
    window_.answered(last_, 100, now_ += takes, succeeds);
  }

  WriteWindow window_{5 * mib, 2000};
  Instant now_;
  std::uint64_t last_ = 0;
};

TEST_F(WriteWindowTest, FollowsHowLongWritesWaitForOthers) {
  write_one(10ms);
  EXPECT_EQ(fill(10ms), 2u);
  EXPECT_EQ(fill(50ms), 4u);
  EXPECT_EQ(fill(50ms), 5u);
  EXPECT_EQ(fill(400ms), 2u);
  EXPECT_EQ(fill(800ms), 1u);
  EXPECT_EQ(fill(800ms), 1u);
  EXPECT_EQ(window_.bytes(), 0u);
}

TEST_F(WriteWindowTest, BoundsWritesAsItBoundsBytes) {
  for (int i = 0; i < 3; ++i) {
    const std::size_t allowed = window_.allowed_writes();
    for (std::size_t write = 0; write < allowed; ++write) {
      EXPECT_TRUE(window_.fits(1));
      window_.submitted(++last_, 1, now_);
    }
    EXPECT_FALSE(window_.fits(1));
    window_.did_not_fit(1);
    for (std::size_t write = allowed; write > 0; --write)
      window_.answered(last_ - write + 1, 1, now_, true);
    EXPECT_EQ(window_.allowed_writes(), 2 * allowed);
  }
  EXPECT_EQ(window_.allowed_bytes(), mib) << "the byte limit was never reached";
}

// With a long round trip or a slow disk, fewer writes in flight would not help.
TEST_F(WriteWindowTest, DoesNotShrinkForWhatAWriteTakesAlone) {
  for (int i = 0; i < 10; ++i)
    write_one(300ms);
  for (int i = 0; i < 3; ++i)
    fill(350ms);
  EXPECT_EQ(window_.allowed_bytes(), 5 * mib);
}

// Without a leader each write is refused immediately, which is faster than any successful write.
TEST_F(WriteWindowTest, LearnsNothingFromWritesThatFail) {
  for (int i = 0; i < 10; ++i)
    write_one(300ms);
  for (int i = 0; i < 10; ++i)
    write_one(1ms, false);
  for (int i = 0; i < 3; ++i)
    fill(350ms);
  EXPECT_EQ(window_.allowed_bytes(), 5 * mib);
}

// Otherwise the next client could submit at once as much as another one needed long ago.
TEST_F(WriteWindowTest, ShrinksWhenItIsNotUsed) {
  for (int i = 0; i < 3; ++i)
    fill(1ms);
  EXPECT_EQ(window_.allowed_bytes(), 5 * mib);
  for (int i = 0; i < 3; ++i)
    write_one(1ms);
  EXPECT_EQ(window_.allowed_bytes(), mib);
}

TEST_F(WriteWindowTest, OneWriteAloneAlwaysFits) {
  EXPECT_TRUE(window_.fits(8 * mib));
  window_.submitted(1, 8 * mib, now_);
  EXPECT_FALSE(window_.fits(1));
}

class WriteLineTest : public KvServerTest {
 protected:
  static std::string set(char key, int count, std::string_view command = "SET") {
    const std::string value(600'000, 'v');
    std::string requests;
    for (int i = 0; i < count; ++i)
      requests += "*3\r\n$" + std::to_string(command.size()) + "\r\n" + std::string(command) + "\r\n$1\r\n" +
                  std::string(1, key) + "\r\n$600000\r\n" + value + "\r\n";
    return requests;
  }
  // The keys of the writes in flight, which identify the clients.
  [[nodiscard]] std::string keys() const {
    std::string found;
    for (const auto& write : replica_.writes) {
      DecodedEntry entry;
      EXPECT_TRUE(entry.decode(std::as_bytes(std::span(write.bytes))));
      found += entry.command(0)[1];
    }
    return found;
  }
  // Waits until `clients` clients are in line.
  void await_line(std::size_t clients) {
    ASSERT_TRUE(run_until([&] { return server_->write_line().waiting() == clients; }))
        << server_->write_line().waiting();
  }
};

TEST_F(WriteLineTest, WhatDoesNotFitWaitsAndIsNotRefused) {
  const auto client = connect();
  client->send_large(set('a', 20));
  await_line(1);
  serve_another();
  EXPECT_EQ(keys(), "a") << "a second one would be more than the window";
  EXPECT_FALSE(client->has_sent_all()) << "a client that has to wait is not read from";
  EXPECT_LT(server_->memory(), 5u << 20);
  std::string replies;
  for (int i = 0; i < 20; ++i) {
    await_writes(1);
    replica_.apply();
    replies += "+OK\r\n";
  }
  client->expect(replies);
}

TEST_F(WriteLineTest, ASmallWritePassesALoad) {
  const auto loading = connect();
  const auto other = connect();
  loading->send_large(set('a', 20));
  await_line(1);
  other->send("SET b 1\r\n");
  await_writes(2);
  EXPECT_EQ(keys(), "ab");
}

TEST_F(WriteLineTest, ClientsThatLoadTakeTurns) {
  const auto one = connect();
  const auto other = connect();
  one->send_large(set('a', 4));
  await_line(1);
  other->send_large(set('b', 4));
  await_line(2);
  std::string order;
  while (order.size() < 4) {
    await_writes(1);
    order += keys().at(0);
    replica_.apply();
  }
  EXPECT_THAT(order, testing::AnyOf("aabb", "abab", "aaba")) << "the second client waits only for earlier writes";
}

TEST_F(WriteLineTest, AClientThatLeavesItsPlaceHoldsUpNobody) {
  const auto one = connect();
  const auto other = connect();
  one->send_large(set('a', 4));
  await_line(1);
  other->send_large(set('b', 1));
  await_line(2);
  EXPECT_EQ(keys(), "a");
  server_->connections().begin()->second->close();
  replica_.apply();
  await_writes(1);
  EXPECT_EQ(keys(), "b");
  EXPECT_EQ(server_->write_line().waiting(), 0u);
}

// The client's replies fill all buffers while it is first in line.
TEST_F(WriteLineTest, AClientThatDoesNotReadHoldsUpNobody) {
  const auto deaf = connect();
  deaf->send_large(set('a', 100, "GETSET"));
  ASSERT_TRUE(run_until([&] {
    replica_.apply_all();
    return !server_->connections().empty() && server_->connections().begin()->second->output_bytes() > 1u << 20;
  }));
  EXPECT_FALSE(deaf->has_sent_all());

  const auto other = connect();
  other->send_large(set('b', 10));
  std::string replies;
  for (int i = 0; i < 10; ++i) {
    await_writes(1);
    EXPECT_EQ(keys(), "b");
    replica_.apply();
    replies += "+OK\r\n";
  }
  other->expect(replies);
}

TEST_F(WriteLineTest, AWriteWaitsNoLongerThanItMayTake) {
  settings_.command_timeout = 50ms;
  const auto loading = connect();
  const auto other = connect();
  loading->send_large(set('a', 1));
  await_writes(1);
  const std::string refusal =
      "-BUSY the write waited for command-timeout because too many writes are in flight; nothing was written, try "
      "again "
      "later\r\n";
  other->send_large(set('b', 2));
  other->expect(refusal + refusal);
  other->send_large("MULTI\r\n" + set('b', 1) + "EXEC\r\n");
  other->expect("+OK\r\n+QUEUED\r\n" + refusal);
  EXPECT_EQ(server_->write_line().waiting(), 0u);
  other->send("EXEC\r\n");
  other->expect("-ERR EXEC without MULTI\r\n");
  EXPECT_EQ(keys(), "a");
}

class CostlyWrites : public WriteLineTest {
 protected:
  // Each request takes at least 125,000 steps.
  void expect_to_wait(const std::string& request) {
    const auto costly = connect();
    costly->send("SETRANGE a 8000000 x\r\n");
    await_writes(1);
    replica_.apply();
    std::string requests;
    for (int i = 0; i < 200; ++i)
      requests += request;
    costly->send(requests);
    await_line(1);
    const std::size_t admitted = replica_.writes.size();
    ASSERT_LT(admitted, 70u);

    const auto other = connect();
    other->send("SET b 1\r\n");
    await_writes(admitted + 1);
    EXPECT_EQ(keys().back(), 'b');
    replica_.refuse({ErrorCode::overloaded, ""});
    await_writes(admitted + 1);
    EXPECT_NE(keys().back(), 'b') << "an answer makes room for the next";
  }
};

TEST_F(CostlyWrites, WaitWhileOthersPass) { expect_to_wait("COPY a c\r\n"); }
TEST_F(CostlyWrites, WaitInTransactionsToo) { expect_to_wait("MULTI\r\nBITCOUNT a\r\nEXEC\r\n"); }
TEST_F(CostlyWrites, WaitIfTheirKeysMayStillBeFilled) {
  expect_to_wait("MULTI\r\nLREM l 0 a\r\nLREM l 0 b\r\nLREM l 0 c\r\nLREM l 0 d\r\nEXEC\r\n");
}

}  // namespace
}  // namespace keelkv
