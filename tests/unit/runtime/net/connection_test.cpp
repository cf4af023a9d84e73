#include "runtime/net/connection.hpp"

#include <algorithm>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "networks.hpp"
#include "runtime/net/framer.hpp"

namespace keel::net {
namespace {

// A protocol that lets the test make its calls.
struct Plain final : Connection {
  Plain(Executor& executor, std::unique_ptr<Stream> stream) : Connection(executor, std::move(stream)) {}
  void on_lost(const Error& why) override { lost = why; }
  void on_partly_written(std::size_t bytes) override { partly_written += bytes; }
  using Connection::after;
  using Connection::read_all;
  using Connection::read_some;
  using Connection::write_all;

  std::optional<Error> lost;
  std::size_t partly_written = 0;
};

class Connections : public NetworkTest {
 protected:
  void SetUp() override {
    auto [near, far] = connect();
    near_ = std::make_shared<Plain>(network_->executor(), std::move(near));
    far_ = std::make_shared<Plain>(network_->executor(), std::move(far));
  }

  std::shared_ptr<Plain> near_;
  std::shared_ptr<Plain> far_;
};

// More pieces than one write takes, and more bytes than the stream holds.
TEST_P(Connections, WriteAllPiecesInOrder) {
  std::vector<std::byte> sent(8u << 20);
  for (std::size_t i = 0; i < sent.size(); i += 61)
    sent[i] = static_cast<std::byte>(i);
  std::vector<ByteView> pieces;
  ByteView rest = sent;
  for (std::size_t size = 0; size < 3 * max_gathered; rest = rest.subspan(pieces.back().size()))
    pieces.push_back(rest.first(100 * size++));
  pieces.push_back(rest);
  std::vector<std::byte> received(sent.size());
  int done = 0;
  near_->write_all(pieces, [&] { ++done; });
  far_->read_all(received, [&] { ++done; });
  ASSERT_TRUE(run_until([&] { return done == 2; }));
  EXPECT_TRUE(received == sent);
  EXPECT_GT(near_->partly_written, 0u);
  EXPECT_LT(near_->partly_written, sent.size());
}

TEST_P(Connections, ReadAllTakesNothingBeyondItsSpace) {
  near_->write_all(std::as_bytes(std::span("headrest", 8)), [] {});
  std::string head(4, ' ');
  std::string rest(9, ' ');
  std::size_t rest_bytes = 0;
  far_->read_all(std::as_writable_bytes(std::span(head)), [&] {
    far_->read_some(std::as_writable_bytes(std::span(rest)), [&](std::size_t bytes) { rest_bytes = bytes; });
  });
  ASSERT_TRUE(run_until([&] { return rest_bytes > 0; }));
  EXPECT_EQ(head + "|" + rest.substr(0, rest_bytes), "head|rest");
}

TEST_P(Connections, SendAtOnceButCallNothingAfterClose) {
  std::array<std::byte, 1> byte{};
  near_->write_all(ByteView(byte), [] { FAIL(); });
  near_->read_some(byte, [](std::size_t) { FAIL(); });
  near_->after(Duration(), [] { FAIL(); });
  near_->close();
  near_->after(Duration(), [] { FAIL(); });
  bool has_byte = false;
  std::array<std::byte, 1> space{};
  far_->read_all(space, [&] {
    has_byte = true;
    far_->read_all(space, [] { FAIL(); });
  });
  ASSERT_TRUE(run_until([&] { return far_->lost.has_value(); }));
  EXPECT_TRUE(has_byte && far_->is_closed());
  EXPECT_FALSE(near_->lost);
}

TEST_P(Connections, ReportAFailedWriteOnlyAfterTheCall) {
  const auto failed = std::make_shared<Plain>(network_->executor(), network_->connect({}));
  const std::array<std::byte, 1> byte{};
  failed->write_all(ByteView(byte), [] { FAIL(); });
  EXPECT_FALSE(failed->lost);
  EXPECT_TRUE(run_until([&] { return failed->lost.has_value(); }));
}

TEST_P(Connections, KeepOnlyTheLastTimer) {
  bool has_fired = false;
  near_->after(Duration(), [] { FAIL(); });
  near_->after(std::chrono::milliseconds(1), [&] { has_fired = true, near_.reset(); });
  EXPECT_TRUE(run_until([&] { return has_fired; }));
}

INSTANTIATE_TEST_SUITE_P(Of, Connections, testing::Values(Kind::sockets, Kind::memory), name_of);

TEST(Framer, KeepsTheRestOfTheStreamAndFreesALargeFrame) {
  Framer framer;
  const std::size_t usual = framer.writable().size();
  constexpr std::size_t large = 2u << 20;
  while (framer.arrived().size() <= large) {
    const auto space = framer.writable();
    std::ranges::fill(space, std::byte{7});
    framer.commit(space.size());
  }
  const std::size_t rest = framer.arrived().size() - large;
  EXPECT_EQ(framer.take(large).size(), large);
  EXPECT_FALSE(framer.writable().empty());
  EXPECT_EQ(std::ranges::count(framer.arrived(), std::byte{7}), static_cast<std::ptrdiff_t>(rest));
  framer.take(rest);
  EXPECT_EQ(framer.writable().size(), usual);
}

}  // namespace
}  // namespace keel::net
