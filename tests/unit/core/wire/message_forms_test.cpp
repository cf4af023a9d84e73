#include "core/wire/message_forms.hpp"

#include <functional>
#include <set>
#include <tuple>

#include <gmock/gmock.h>

#include "samples.hpp"

namespace keel::wire::test {
namespace {

// The tests find types and fields through the compiler, so that they cover new ones without a change.

struct AnyField {
  template <class T>
  operator T() const;  // NOLINT(google-explicit-constructor)
};

template <class T, class... Fields>
consteval std::size_t count_fields() {
  if constexpr (requires { T{Fields()..., AnyField()}; }) {
    return count_fields<T, Fields..., AnyField>();
  } else {
    return sizeof...(Fields);
  }
}

template <class T>
auto tie_fields(T& value) {
  constexpr std::size_t count = count_fields<T>();
  // clang-format off
  if constexpr (count == 1) { auto& [a] = value; return std::tie(a); }
  else if constexpr (count == 2) { auto& [a, b] = value; return std::tie(a, b); }
  else if constexpr (count == 3) { auto& [a, b, c] = value; return std::tie(a, b, c); }
  else if constexpr (count == 4) { auto& [a, b, c, d] = value; return std::tie(a, b, c, d); }
  else if constexpr (count == 5) { auto& [a, b, c, d, e] = value; return std::tie(a, b, c, d, e); }
  else if constexpr (count == 6) { auto& [a, b, c, d, e, f] = value; return std::tie(a, b, c, d, e, f); }
  else if constexpr (count == 7) { auto& [a, b, c, d, e, f, g] = value; return std::tie(a, b, c, d, e, f, g); }
  else if constexpr (count == 8) { auto& [a, b, c, d, e, f, g, h] = value; return std::tie(a, b, c, d, e, f, g, h); }
  else { auto& [a, b, c, d, e, f, g, h, i] = value; return std::tie(a, b, c, d, e, f, g, h, i); }
  // clang-format on
}

// Changes every field in `value`, at any depth, and calls `changed` after each.
template <class T>
void change_each_field(T& value, const std::function<void()>& changed) {
  if constexpr (std::is_aggregate_v<T>) {
    std::apply([&](auto&... fields) { (change_each_field(fields, changed), ...); }, tie_fields(value));
  } else if constexpr (std::is_same_v<T, Entries>) {
    value.push_back({});
    changed();
    change_each_field(value.back(), changed);
  } else {
    if constexpr (std::is_same_v<T, bool>) {
      value = !value;
    } else if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(value == T(1) ? 2 : 1);
    } else if constexpr (std::is_same_v<T, Payload>) {
      value = payload_of("changed");
    } else if constexpr (std::is_same_v<T, WallTime>) {
      value = WallTime::max();
    } else if constexpr (std::is_same_v<T, Duration>) {
      value = Duration::max();
    } else {
      value = T(~std::uint64_t{0});
    }
    changed();
  }
}

// Accepts the JSON that every reader takes unchanged: no key twice, and only whole numbers of at most 32 bits.
class PortableJson {
 public:
  static bool accepts(std::string_view text) {
    PortableJson reader(text);
    return reader.value() && reader.rest_.empty();
  }

 private:
  explicit PortableJson(std::string_view text) : rest_(text) {}

  bool skip(std::string_view word) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }
  std::string skip_all(std::string_view characters) {
    const std::string found(rest_.substr(0, rest_.find_first_not_of(characters)));
    rest_.remove_prefix(found.size());
    return found;
  }
  std::string word() { return skip_all("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"); }
  bool list(std::string_view end, const std::function<bool()>& item) {
    if (skip(end)) return true;
    while (item()) {
      if (!skip(",")) return skip(end);
    }
    return false;
  }
  bool value() {
    std::set<std::string> keys;
    if (skip("{")) return list("}", [&] { return skip("\"") && keys.insert(word()).second && skip("\":") && value(); });
    if (skip("[")) return list("]", [&] { return value(); });
    if (skip("\"")) return word(), skip("\"");
    if (skip("true") || skip("false") || skip("0")) return true;
    const std::string digits = skip_all("0123456789");
    return !digits.empty() && std::stoull(digits) <= UINT32_MAX;
  }

  std::string_view rest_;
};

// Changes one field of a message after the other, for each type, and expects a new form each time.
void expect_each_field_shows(const std::function<std::string(const PeerMessage&)>& form) {
  PeerMessage message;
  std::set<std::string> seen;
  const auto expect_new = [&] {
    EXPECT_TRUE(seen.insert(form(message)).second) << "a field is missing: " << form(message);
  };
  const auto change_body = [&](auto& body) {
    expect_new();
    change_each_field(body, expect_new);
  };
  const auto change_bodies = [&]<class... Bodies>(std::variant<Bodies...>& body, const auto& change) {
    (change(body.template emplace<Bodies>()), ...);
  };
  change_bodies(message.body, [&]<class Body>(Body& body) {
    if constexpr (std::is_same_v<Body, Message>) {
      change_bodies(body.body, change_body);
      auto [group, from, to, term, inner] = tie_fields(body);  // the first three repeat those of the PeerMessage
      change_each_field(term, expect_new);
    } else {
      change_body(body);
    }
  });
  auto [group, from, to, body, sender] = tie_fields(message);
  std::apply([&](auto&... fields) { (change_each_field(fields, expect_new), ...); }, std::tie(group, from, to, sender));
  EXPECT_GE(seen.size(), 139u);  // messages only gain types and fields
}

TEST(MessageForms, EveryFieldOfEveryMessageIsInTheJsonForm) {
  expect_each_field_shows([](const PeerMessage& message) {
    std::string json = json_form(message);
    EXPECT_TRUE(PortableJson::accepts(json)) << json;
    return json;
  });
}

TEST(MessageForms, EveryFieldOfEveryMessageIsInTheLongForm) {
  expect_each_field_shows([](const PeerMessage& message) { return long_form(message); });
}

TEST(MessageForms, EveryFieldOfAnEnvelopeIsInTheJsonForm) {
  Envelope envelope;
  std::set<std::string> seen;
  const auto expect_new = [&] {
    const std::string json = json_form(message_of(AppendRequest{{}, {}, {framed_entry(1, 1, "", envelope)}}));
    EXPECT_TRUE(seen.insert(json).second) << "a field is missing: " << json;
  };
  expect_new();
  change_each_field(envelope, expect_new);
}

TEST(MessageForms, ARaftMessageIsTheSameWithoutItsSender) {
  const PeerMessage message = message_of(TimeoutNow{{Term(6), Index(41)}});
  const std::string common = R"({"type":"TimeoutNow","group":"72623859790382856","from":"11","to":"12","term":"13",)"
                             R"("body":{"last":{"term":"6","index":"41"}})";
  EXPECT_EQ(json_form(std::get<Message>(message.body)), common + "}");
  EXPECT_EQ(json_form(message),
            common + R"(,"sender":{"cluster":"13961937044701104072","incarnation":"1234605616436508552",)"
                     R"("run":{"count":3,"drawn":2864434397},"peer":"153","peer_run":{"count":7,"drawn":4009689105},)"
                     R"("added":"0","newest_format":513,"founding":"1230066625199609624"}})");
}

TEST(MessageForms, TimesAreNumbersAndReasonsAreWords) {
  using std::chrono::milliseconds;
  EXPECT_THAT(json_form(message_of(HeartbeatReply{1, milliseconds(2), WallTime(milliseconds(-3)), Fitness::full})),
              testing::HasSubstr(R"("body":{"round":"1","promise":"2000000","clock":"-3","fitness":"full"})"));
  EXPECT_THAT(long_form(message_of(ChangeReply{4, {}, ErrorCode::not_leader, NodeId(2), payload_of("secret")})),
              testing::StartsWith("ChangeReply group=72623859790382856 from=11 to=12 tag=4 members=0 "
                                  "refusal=not_leader leader=2 why=6B sender.cluster=13961937044701104072 "));
}

TEST(MessageForms, APayloadShowsItsSizeAndItsFirstBytes) {
  EXPECT_THAT(json_form(message_of(DataPart{.bytes = payload_of(std::string("\"\\\n\0\xff", 5))})),
              testing::HasSubstr(R"("bytes":{"size":5,"hex":"225c0a00ff"})"));
  EXPECT_THAT(json_form(message_of(DataPart{.bytes = payload_of(std::string(1 << 20, '\x11'))})),
              testing::HasSubstr(R"("bytes":{"size":1048576,"hex":")" + std::string(128, '1') + "\"}"));
}

TEST(MessageForms, TheLongestJsonFormIsBounded) {
  Envelope largest;
  change_each_field(largest, [] {});
  const Entry entry = plain_entry(UINT64_MAX, UINT64_MAX, std::string(1 << 20, 'x'), largest);
  const std::string json = json_form(message_of(AppendRequest{{}, {}, std::vector<Entry>(100'000, entry)}));
  EXPECT_THAT(json, testing::HasSubstr(R"("entries":{"count":100000,"first":[{"index":"18446744073709551615",)"));
  EXPECT_LT(json.size(), 32u << 10);
}

TEST(MessageForms, RandomMessagesAreValidJson) {
  std::mt19937_64 source(1);  // NOLINT(bugprone-random-generator-seed)
  for (int i = 0; i < 200; ++i) {
    const std::string json = json_form(random_message(source));
    ASSERT_TRUE(PortableJson::accepts(json)) << json;
  }
  for (const char* invalid : {R"({"a":1,"a":2})", R"({"a":4294967296})", R"({"a":1,})", R"({"a":"""})", "[01]", "{"})
    EXPECT_FALSE(PortableJson::accepts(invalid)) << invalid;
}

}  // namespace
}  // namespace keel::wire::test
