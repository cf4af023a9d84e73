#include "runtime/net/system/blocking_stream.hpp"

#include <array>
#include <filesystem>
#include <vector>

#include <gtest/gtest.h>

#include "asio_loop.hpp"

namespace keel::net {
namespace {

BlockingStream::Deadline after_waiting(Duration time) { return std::chrono::steady_clock::now() + time; }

TEST(BlockingStream, ConnectsToAName) {
  if (!std::filesystem::exists("/etc/hosts")) GTEST_SKIP() << "this system has no /etc/hosts, which defines localhost";
  auto listener = Socket::listen({"127.0.0.1", 0});
  ASSERT_TRUE(listener);
  const auto stream = BlockingStream::connect({"localhost", listener->local().port}, after_waiting(test::patience));
  ASSERT_TRUE(stream) << stream.error().message;
}

TEST(BlockingStream, WaitsUntilItsDeadlineAndReportsTheEnd) {
  auto listener = Socket::listen({"127.0.0.1", 0});
  ASSERT_TRUE(listener);
  auto stream = BlockingStream::connect(listener->local(), after_waiting(test::patience));
  ASSERT_TRUE(stream) << stream.error().message;
  std::array<std::byte, 8> space{};
  const auto soon = std::chrono::milliseconds(1);
  EXPECT_EQ(stream->read_some(space, after_waiting(soon)).error().code, ErrorCode::timed_out);
  EXPECT_EQ(stream->write_all(std::vector<std::byte>(64u << 20), after_waiting(soon)).error().code,
            ErrorCode::timed_out);

  std::optional<Socket> accepted = listener->accept().value();
  ASSERT_TRUE(accepted);
  const ByteView three = ByteView(space).first(3);
  EXPECT_EQ(accepted->write(std::span(&three, 1)), 3u);
  accepted->end_writing();
  EXPECT_EQ(stream->read_some(space, after_waiting(test::patience)), 3u);
  EXPECT_TRUE(is_end_of_stream(stream->read_some(space, after_waiting(test::patience)).error()));
}

}  // namespace
}  // namespace keel::net
