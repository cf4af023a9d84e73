// Reads for a span of keys, across ranges.
#include "client/groups/span_reads.hpp"
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

class SpanReads : public RangesTest {
 protected:
  void SetUp() override {
    found(3, [this](HostOptions& options) {
      with_ranges()(options);
      options.ranges->answer = [](const RangeReader& range, std::string_view query) {
        std::string keys;
        const auto pairs = query == "old" ? range.scan(range.range().begin, "", 2)
                                          : range.scan_page({.max_keys = 2, .reverse = query == "down"}).pairs;
        for (const auto& pair : pairs)
          keys += pair.first;
        return keys;
      };
      options.authorize = [this](const AccessRequest& request) {
        if (request.kind == AccessRequest::Kind::query) judged_ = request.text;
        return true;
      };
    });
    ASSERT_TRUE(create(new_range(1)));
    for (char key = 'a'; key <= 'j'; ++key)
      ASSERT_EQ(run(1, 1, fmt::format("add {}", key)), "1");
    client_ = &add_client(false);
  }

  Result<RangeAnswer> ask(const KeyRange& keys, bool is_reverse, const std::string& query) {
    return wait<RangeAnswer>([&](auto done) {
      client::read_span(client_->keys, {keys, is_reverse}, {.kind = client::RequestKind::read, .body = query}, 20s,
                        std::move(done));
    });
  }
  std::string list_all(const KeyRange& keys, const std::string& query, const std::function<void()>& between = [] {}) {
    std::string all;
    for (std::optional<KeyRange> left = keys; left && all.size() < 100; between()) {
      const Result<RangeAnswer> answer = ask(*left, query == "down", query);
      if (!answer) return all + std::string(to_string(answer.error().code));
      all += answer->text;
      left = answer->rest;
    }
    return all;
  }

  Remote* client_ = nullptr;
  std::string judged_;
};
INSTANTIATE_TEST_SUITE_P(Threads, SpanReads, testing::Values(std::size_t{1}));

TEST_P(SpanReads, PageThroughEachKeyOnceInBothDirections) {
  ASSERT_TRUE(split(1, {.child = 2, .key = "d"}));
  ASSERT_TRUE(split(2, {.child = 3, .key = std::string("d\0", 2)}));
  ASSERT_TRUE(split(3, {.child = 4, .key = "f" + std::string(max_key_bytes - 1, '\xff')}));
  const std::vector<std::string> bounds{"", "b", "d", {'d', '\0'}, "e", "f" + std::string(5000, '\xff'), "g", "z"};
  for (const std::string& begin : bounds) {
    for (const std::string& end : bounds) {
      const KeyRange keys{begin, end};
      std::string expected;
      for (char key = 'a'; key <= 'j'; ++key)
        expected += keys.contains(std::string(1, key)) ? std::string(1, key) : "";
      const std::string reversed(expected.rbegin(), expected.rend());
      EXPECT_EQ(list_all(keys, "up"), keys.is_empty() ? "invalid" : expected);
      EXPECT_EQ(list_all(keys, "old"), keys.is_empty() ? "invalid" : expected);
      EXPECT_EQ(list_all(keys, "down"), keys.is_empty() ? "invalid" : reversed);
    }
  }
}

TEST_P(SpanReads, FollowSplitsBetweenTwoPages) {
  std::deque<std::pair<std::uint64_t, std::string>> splits{{1, "b"}, {2, "e"}, {3, "f"}};
  const auto split_next = [&, child = std::uint64_t{1}]() mutable {
    if (splits.empty()) return;
    EXPECT_TRUE(split(splits.front().first, {.child = ++child, .key = splits.front().second}));
    splits.pop_front();
  };
  EXPECT_EQ(list_all({}, "up", split_next), "abcdefghij");
  ASSERT_TRUE(split(4, {.child = 5, .key = "i"}));
  EXPECT_EQ(list_all({}, "down"), "jihgfedcba");
  EXPECT_EQ(ask({"a", "x"}, false, "down").value().keys, (KeyRange{"a", "b"})) << "a scan in the other direction";
  EXPECT_EQ(ask({"f", "x"}, false, "down").error().code, ErrorCode::invalid);
  EXPECT_EQ(ask({"a", "i"}, true, "up").error().code, ErrorCode::invalid);
  ASSERT_TRUE(remove(3));
  EXPECT_EQ(list_all({}, "up"), "abcdnot_found");
}

TEST_P(SpanReads, ShowAuthorizeTheQueryAndRefuseAMalformedSpan) {
  ASSERT_TRUE(ask({"a", "c"}, false, "up"));
  EXPECT_EQ(judged_, "up");
  ASSERT_TRUE(create({9, {1, 2, 3}}));
  for (const std::uint64_t group : {1, 9}) {
    for (const std::uint64_t span_bytes : {1, 9, 1000}) {
      const client::Request request{.kind = client::RequestKind::read,
                                    .sequence = span_bytes,
                                    .body = "up" + std::string(9, '\0'),
                                    .group = GroupId(group)};
      const auto answer = wait<client::Answer>([&](auto done) { client_->router.call(request, 10s, std::move(done)); });
      EXPECT_EQ(answer ? ErrorCode::exists : answer.error().code,
                group == 1 && span_bytes == 9 ? ErrorCode::exists : ErrorCode::invalid);
    }
  }
}

TEST(SpanAnswers, OfAConfusedHostAreErrors) {
  const client::SpanQuestion question{{"b", "m"}};
  EXPECT_EQ(client::range_answer_of(question, client::Answer{.body = "plain"}).error().code, ErrorCode::corrupt);
  for (const KeyRange& keys : {KeyRange{"a", "c"}, {"c", "d"}, {"b", "b"}, {"b", ""}}) {
    const client::Answer answer{.position = client::extended_answer,
                                .body = client::encode_body(client::SpanAnswer{keys, ""})};
    EXPECT_EQ(client::range_answer_of(question, answer).error().code, ErrorCode::corrupt);
  }
}

}  // namespace
}  // namespace keel::test
