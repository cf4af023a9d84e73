#include "runtime/transport/tcp/message_reader.hpp"

#include <algorithm>
#include <cstring>
#include <functional>
#include <random>
#include <vector>

#include <gtest/gtest.h>

#include "keel/conformance/transport_messages.hpp"
#include "keel/wire/codec.hpp"

namespace keel {
namespace {

constexpr NodeId one{1}, two{2};

std::vector<PeerMessage> assorted() {
  std::vector<PeerMessage> messages = conformance::every_kind(one, two);
  for (std::uint64_t i = 0; i < 200; ++i) {
    messages.push_back(conformance::numbered(one, two, i));
    messages.push_back(conformance::with_entries(one, two, i % 7, 7 * i));
  }
  messages.push_back(conformance::with_entries(one, two, 1, 100'000));
  messages.push_back(conformance::with_entries(one, two, 3, 1u << 20));
  messages.push_back(conformance::numbered(one, two, 7));
  messages.push_back(conformance::with_entries(one, two, 2, 300'000));
  messages.push_back(conformance::numbered(one, two, 8));
  return messages;
}

// With one or more keepalives after every third message, except the last.
std::vector<std::byte> stream_of(const std::vector<PeerMessage>& messages) {
  std::vector<std::byte> stream;
  for (std::size_t i = 0; i < messages.size(); ++i) {
    wire::Encoded out;
    EXPECT_TRUE(wire::encode(messages[i], out));
    const auto bytes = out.flatten();
    stream.insert(stream.end(), bytes.begin(), bytes.end());
    if (i % 3 == 2 && i + 1 < messages.size()) stream.resize(stream.size() + (i % 4 + 1) * wire::length_prefix_bytes);
  }
  return stream;
}

// Feeds the stream in pieces whose sizes `next_size` gives, limited by the available space.
std::vector<PeerMessage> read_all(ByteView stream, const std::function<std::size_t()>& next_size) {
  MessageReader reader(conformance::transport_cluster);
  std::vector<PeerMessage> messages;
  while (!stream.empty()) {
    const auto space = reader.writable();
    EXPECT_FALSE(space.empty());
    const std::size_t size = std::min({space.size(), stream.size(), next_size()});
    std::ranges::copy(stream.first(size), space.begin());
    stream = stream.subspan(size);
    reader.commit(size);
    for (;;) {
      auto next = reader.next();
      EXPECT_TRUE(next) << next.error().message;
      if (!next || !*next) break;
      messages.push_back(std::move(**next));
    }
  }
  return messages;
}

// The messages are kept, so later data must not overwrite the blocks they share.
TEST(MessageReader, CutsAStreamHoweverItComes) {
  const auto messages = assorted();
  const auto stream = stream_of(messages);
  std::mt19937 random(1);
  EXPECT_EQ(read_all(stream, [] { return std::size_t{1} << 30; }), messages);
  EXPECT_EQ(read_all(stream, [] { return std::size_t{1000}; }), messages);
  EXPECT_EQ(read_all(stream, [&] { return std::size_t{1} + random() % 50'000; }), messages);
  EXPECT_EQ(read_all(stream, [&] { return std::size_t{1} + random() % 7; }), messages);
}

TEST(MessageReader, MessagesThatAreLetGoAreReadTheSame) {
  const auto messages = assorted();
  const auto stream = stream_of(messages);
  ByteView rest = stream;
  MessageReader reader(conformance::transport_cluster);
  std::size_t count = 0;
  while (!rest.empty()) {
    const auto space = reader.writable();
    const std::size_t size = std::min(space.size(), rest.size());
    std::ranges::copy(rest.first(size), space.begin());
    rest = rest.subspan(size);
    reader.commit(size);
    for (auto next = reader.next(); next && *next; next = reader.next()) {
      ASSERT_EQ(**next, messages.at(count++));
    }
  }
  EXPECT_EQ(count, messages.size());
}

// A length prefix alone makes the reader allocate at most one maximum-size message.
TEST(MessageReader, HoldsNoMoreThanOneMessageMayBe) {
  MessageReader reader(conformance::transport_cluster);
  const std::uint32_t size = wire::max_message_bytes;
  std::memcpy(reader.writable().data(), &size, sizeof size);
  reader.commit(sizeof size);
  ASSERT_TRUE(reader.next());
  EXPECT_LE(reader.writable().size(), wire::max_message_bytes);
}

TEST(MessageReader, RefusesALengthThatNoMessageHas) {
  MessageReader reader(conformance::transport_cluster);
  const std::uint32_t size = wire::max_message_bytes + 1;
  std::memcpy(reader.writable().data(), &size, sizeof size);
  reader.commit(sizeof size);
  const auto next = reader.next();
  ASSERT_FALSE(next);
  EXPECT_EQ(next.error().code, ErrorCode::corrupt);
}

// scenario: X-07. However a stream is damaged, the reader returns what was sent, or an error.
TEST(MessageReader, NeverMisreadsADamagedStream) {
  const auto messages = conformance::every_kind(one, two);
  const auto stream = stream_of(messages);
  std::mt19937 random(7);
  for (int round = 0; round < 2000; ++round) {
    auto damaged = stream;
    damaged[random() % damaged.size()] ^= static_cast<std::byte>(1u << random() % 8);
    MessageReader reader(conformance::transport_cluster);
    std::ranges::copy(damaged, reader.writable().begin());
    reader.commit(damaged.size());
    std::size_t count = 0;
    for (auto next = reader.next(); next && *next; next = reader.next())
      ASSERT_EQ(**next, messages.at(count++));
    EXPECT_LT(count, messages.size());
  }
}

TEST(MessageReader, NamesAMessageItCannotDecode) {
  auto stream = stream_of({conformance::numbered(one, two, 1), conformance::numbered(one, two, 2)});
  stream[stream.size() - 1] ^= std::byte{1};
  MessageReader reader(conformance::transport_cluster);
  std::ranges::copy(stream, reader.writable().begin());
  reader.commit(stream.size());
  EXPECT_EQ(*reader.next().value(), conformance::numbered(one, two, 1));
  const auto bad = reader.next();
  ASSERT_FALSE(bad);
  EXPECT_EQ(bad.error().code, ErrorCode::corrupt);
}

}  // namespace
}  // namespace keel
