// The bytes between clients and replicas.
#include "client/protocol.hpp"

#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel::client {
namespace {

using testing::HasSubstr;

const Hello hello{.cluster = "shop", .token = "secret"};
const Welcome welcome{.node = NodeId(2), .leader = NodeId(3), .max_request_bytes = 1000};
const Request request{.id = 1,
                      .kind = RequestKind::read,
                      .timeout = Duration(2),
                      .session = 3,
                      .sequence = 4,
                      .level = ReadLevel::bounded,
                      .max_age = Duration(5),
                      .body = "price"};
const Answer answer{.id = 1, .leader = NodeId(3), .position = {Term(4), Index(5)}, .body = "17"};
const Answer refusal{.id = 1, .error = ErrorCode::no_leader, .body = "nobody leads"};

std::string hex(ByteView bytes) {
  std::string text;
  for (const std::byte byte : bytes) {
    text += "0123456789abcdef"[std::to_integer<unsigned>(byte) >> 4];
    text += "0123456789abcdef"[std::to_integer<unsigned>(byte) & 15];
  }
  return text;
}

ByteView without_size(const std::vector<std::byte>& bytes) { return ByteView(bytes).subspan(4); }

// A difference is a change of format and needs a new version.
TEST(ClientProtocol, EachMessageHasTheseBytes) {
  EXPECT_EQ(hex(encode(hello)), "1b0000000101000000040073686f700600736563726574675b8984c34cbeb9");
  EXPECT_EQ(hex(encode(welcome)), "24000000020b000002000000000000000300000000000000e80300000000000016c8d6795504f853");
  EXPECT_EQ(hex(encode(request)),
            "380000000301000000000000000302000000000000000300000000000000040000000000000002050000000000000070726963657d"
            "da6cd8086e5b7a");
  EXPECT_EQ(hex(encode(answer)),
            "2c000000040100000000000000030000000000000004000000000000000500000000000000003137811e4deea378a727");
  EXPECT_EQ(hex(encode(refusal)),
            "3700000004010000000000000000000000000000000000000000000000000000000000000001026e6f626f6479206c65616473cf67"
            "4cadf8d84c61");
}

// Also with a byte less or more, or any bit flipped: then it is refused.
template <class Message>
void expect_exact(const Message& message) {
  std::vector<std::byte> bytes = encode(message);
  EXPECT_EQ(decode<Message>(without_size(bytes)).value(), message);
  for (std::size_t bit = 32; bit < bytes.size() * 8; ++bit) {
    bytes[bit / 8] ^= std::byte(1 << bit % 8);
    EXPECT_FALSE(decode<Message>(without_size(bytes))) << "bit " << bit;
    bytes[bit / 8] ^= std::byte(1 << bit % 8);
  }
  for (std::size_t size = 0; size + 4 < bytes.size(); ++size)
    EXPECT_FALSE(decode<Message>(without_size(bytes).first(size))) << size << " bytes";
  bytes.push_back(std::byte());
  EXPECT_FALSE(decode<Message>(without_size(bytes)));
}

TEST(ClientProtocol, DecodesWhatWasEncodedAndNothingElse) {
  expect_exact(hello);
  expect_exact(welcome);
  expect_exact(request);
  expect_exact(answer);
  expect_exact(refusal);
  EXPECT_FALSE(decode<Answer>(without_size(encode(request))));
}

TEST(ClientProtocol, NamesAnotherVersion) {
  const auto newer = decode<Hello>(without_size(encode(Hello{.version = 4, .cluster = "shop", .token = {}})));
  EXPECT_EQ(newer.error().code, ErrorCode::wrong_version);
  EXPECT_THAT(newer.error().message, HasSubstr("version 4 of the protocol for clients, this server version 3"));
}

TEST(FrameReader, SplitsAStreamThatArrivesInAnyPieces) {
  std::vector<std::byte> stream;
  constexpr std::size_t frames = 50;
  for (std::size_t i = 0; i < frames; ++i) {
    const auto bytes = encode(Request{.id = i, .body = std::string(i * 1000, 'x')});
    stream.insert(stream.end(), bytes.begin(), bytes.end());
  }
  for (const std::size_t piece : {1u, 7u, 5000u, 1u << 20}) {
    FrameReader reader;
    reader.set_longest(frames * 1000 + max_overhead_bytes);
    std::size_t found = 0;
    for (ByteView rest = stream; !rest.empty();) {
      const auto space = reader.writable();
      const std::size_t size = std::min({piece, space.size(), rest.size()});
      std::ranges::copy(rest.first(size), space.begin());
      reader.commit(size);
      rest = rest.subspan(size);
      while (const auto frame = reader.next().value()) {
        EXPECT_EQ(decode<Request>(*frame).value().id, found);
        ++found;
      }
    }
    EXPECT_EQ(found, frames);
  }
}

TEST(FrameReader, RefusesOtherProtocols) {
  for (const std::string_view text : {"GET / HTTP/1.1\r\n", "-ERR unknown command", "KEEL and more"}) {
    FrameReader reader;
    std::ranges::copy(std::as_bytes(std::span(text)), reader.writable().begin());
    reader.commit(text.size());
    EXPECT_THAT(reader.next().error().message, HasSubstr("does not speak Keel's protocol for clients")) << text;
  }
}

}  // namespace
}  // namespace keel::client
