#include "runtime/net/system/socket_poller.hpp"

#include <sys/socket.h>
#include <unistd.h>

#include <functional>
#include <stdexcept>
#include <vector>

#include <gtest/gtest.h>

#include "keel/asio/executor.hpp"

namespace keel::net {
namespace {

class SocketPollerTest : public testing::Test {
 protected:
  // Two connected sockets. What is sent to one has arrived when the call returns.
  struct Pair final : SocketPoller::Owner {
    Pair() { EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0); }
    ~Pair() { ::close(ends[0]), ::close(ends[1]); }
    void on_readable() override { ++readable, then(); }
    void on_writable() override { ++writable; }
    [[nodiscard]] int ours() const { return ends[0]; }
    void arrive() const { ASSERT_EQ(::write(ends[1], "x", 1), 1); }
    void hang_up() const { ::shutdown(ends[1], SHUT_RDWR); }

    int ends[2];
    int readable = 0;
    int writable = 0;
    std::function<void()> then = [] {};
  };

  void SetUp() override { ASSERT_TRUE(poller_.open(executor_)); }
  void await(Pair& pair) { ASSERT_TRUE(poller_.await_readable(pair.ours(), pair)); }
  // False if the loop is still busy after many tasks.
  bool comes_to_rest() {
    for (int i = 0; i < 100; ++i) {
      if (context_.poll_one() == 0) return true;
    }
    return false;
  }

  boost::asio::io_context context_{1};
  AsioExecutor executor_{context_};
  SocketPoller poller_;
};

TEST_F(SocketPollerTest, ReportsOnceForEachWait) {
  Pair pair;
  await(pair);
  ASSERT_TRUE(comes_to_rest());
  EXPECT_EQ(pair.readable, 0);
  pair.arrive();
  ASSERT_TRUE(comes_to_rest()) << "although the byte is still unread";
  EXPECT_EQ(pair.readable, 1);
  await(pair);
  ASSERT_TRUE(comes_to_rest());
  EXPECT_EQ(pair.readable, 2);
  EXPECT_EQ(pair.writable, 0);
}

TEST_F(SocketPollerTest, WaitsForReadingAndWritingSeparately) {
  Pair pair;
  await(pair);
  ASSERT_TRUE(poller_.await_writable(pair.ours(), pair));
  ASSERT_TRUE(comes_to_rest());
  EXPECT_EQ(pair.writable, 1);
  EXPECT_EQ(pair.readable, 0);
  pair.arrive();
  ASSERT_TRUE(comes_to_rest());
  EXPECT_EQ(pair.writable, 1);
  EXPECT_EQ(pair.readable, 1);
}

TEST_F(SocketPollerTest, AHangUpEndsEachWaitAndDoesNotKeepTheLoopBusy) {
  Pair pair;
  while (::write(pair.ours(), "x", 1) == 1) {
  }
  await(pair);
  ASSERT_TRUE(poller_.await_writable(pair.ours(), pair));
  pair.hang_up();
  ASSERT_TRUE(comes_to_rest());
  EXPECT_EQ(pair.readable, 1);
  EXPECT_EQ(pair.writable, 1);
}

TEST_F(SocketPollerTest, AnOwnerMayRemoveSocketsThatAreReadyToo) {
  std::vector<Pair> pairs(2);
  for (Pair& pair : pairs) {
    pair.then = [&] { poller_.remove(pairs[0].ours()), poller_.remove(pairs[1].ours()), poller_.close(); };
    pair.arrive();
    await(pair);
  }
  ASSERT_TRUE(comes_to_rest());
  EXPECT_EQ(pairs[0].readable + pairs[1].readable, 1);
}

TEST_F(SocketPollerTest, SocketsThatAreAlwaysReadyTakeTurnsAndLetOtherTasksRun) {
  std::vector<Pair> pairs(300);
  bool posted = false;
  for (Pair& pair : pairs) {
    pair.then = [&] { await(pair); };
    pair.arrive();
    await(pair);
  }
  ASSERT_FALSE(comes_to_rest());
  executor_.post([&] { posted = true; });
  ASSERT_FALSE(comes_to_rest());
  EXPECT_TRUE(posted);
  for (const Pair& pair : pairs)
    EXPECT_NEAR(pair.readable, pairs[0].readable, 1);
}

TEST_F(SocketPollerTest, GoesOnAfterAnOwnerHasThrown) {
  Pair pair;
  pair.then = [] { throw std::runtime_error("from a callback"); };
  pair.arrive();
  await(pair);
  EXPECT_THROW(comes_to_rest(), std::runtime_error);
  ASSERT_TRUE(poller_.await_writable(pair.ours(), pair));
  ASSERT_TRUE(comes_to_rest());
  EXPECT_EQ(pair.writable, 1);
}

TEST_F(SocketPollerTest, SaysSoIfTheKernelRefusesASocket) {
  Pair pair;
  const int closed = ::dup(pair.ours());
  ::close(closed);
  EXPECT_FALSE(poller_.await_readable(closed, pair));
}

}  // namespace
}  // namespace keel::net
