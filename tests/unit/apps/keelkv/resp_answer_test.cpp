#include <gmock/gmock.h>

#include "keelkv/resp/resp_client.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using Kind = RespAnswer::Kind;

TEST(RespAnswer, IsTakenWhenItIsComplete) {
  const std::string all = "*5\r\n+OK\r\n-ERR no\r\n:-7\r\n$3\r\na\r\n\r\n$-1\r\n";
  const RespAnswer expected{
      Kind::list,
      {},
      {{Kind::text, "OK", {}}, {Kind::error, "ERR no", {}}, {Kind::number, "-7", {}}, {Kind::text, "a\r\n", {}}, {}}};
  for (std::size_t size = 0; size < all.size(); ++size) {
    std::string_view bytes = std::string_view(all).substr(0, size);
    const auto taken = take_answer(bytes);
    ASSERT_TRUE(taken && !*taken) << size;
    EXPECT_EQ(bytes.size(), size);
  }
  const std::string more = all + "+next\r\n";
  std::string_view bytes = more;
  EXPECT_EQ(take_answer(bytes).value(), expected);
  EXPECT_EQ(bytes, "+next\r\n");
}

TEST(RespAnswer, RefusesWhatIsNoReply) {
  const auto complaint = [](const std::string& text) {
    std::string_view bytes = text;
    const auto taken = take_answer(bytes);
    return taken ? "nothing" : taken.error().message;
  };
  EXPECT_THAT(complaint("HTTP/1.1 400 Bad Request\r\n"), HasSubstr("malformed reply: unexpected first byte 0x48"));
  EXPECT_THAT(complaint("\r\n"), HasSubstr("an empty line"));
  EXPECT_THAT(complaint("$x\r\n"), HasSubstr("invalid size 'x'"));
  EXPECT_THAT(complaint("$99999999999\r\n"), HasSubstr("invalid size"));
  EXPECT_THAT(complaint("*-2\r\n"), HasSubstr("invalid size"));
  EXPECT_THAT(complaint("$1\r\nabc\r\n"), HasSubstr("longer than its size"));
  EXPECT_THAT(complaint("+" + std::string(70'000, 'x')), HasSubstr("a line without an end"));
  std::string nested;
  for (int i = 0; i < 100; ++i)
    nested += "*1\r\n";
  EXPECT_THAT(complaint(nested), HasSubstr("too many nested lists"));
}

}  // namespace
}  // namespace keelkv
