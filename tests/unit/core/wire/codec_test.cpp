#include "keel/wire/codec.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <tuple>

#include <gtest/gtest.h>

#include "core/base/assert.hpp"
#include "keel/wire/frame.hpp"
#include "samples.hpp"

namespace keel::wire::test {
namespace {

Result<PeerMessage> round_trip(const PeerMessage& message) {
  return decoded(ByteView(encoded(message)).subspan(length_prefix_bytes));
}

TEST(Codec, EverySampleRoundTrips) {
  for (const auto& [name, message] : sample_messages()) {
    const auto back = round_trip(message);
    ASSERT_TRUE(back) << name << ": " << back.error().message;
    EXPECT_TRUE(same(*back, message)) << name;
  }
}

TEST(Codec, SamplesHaveEveryType) {
  constexpr std::size_t types = std::variant_size_v<MessageBody> + 2;
  std::vector<bool> seen(types);
  for (const auto& [name, message] : sample_messages()) {
    const auto* raft = std::get_if<Message>(&message.body);
    const std::size_t type = raft != nullptr ? raft->body.index() : types - 3 + message.body.index();
    if (type < types) seen[type] = true;
  }
  EXPECT_TRUE(std::ranges::all_of(seen, std::identity()));
}

// Any sequence of messages is decoded to equal messages.
TEST(Codec, RandomMessagesRoundTrip) {
  for (const std::uint64_t seed : {1u, 2u, 3u, 4u}) {
    std::mt19937_64 random(seed);
    Encoded out;
    for (int turn = 0; turn < 100; ++turn) {
      out.clear();
      std::vector<PeerMessage> messages;
      for (std::size_t left = 1 + random() % 8; left > 0; --left) {
        messages.push_back(random_message(random));
        ASSERT_TRUE(encode(messages.back(), out));
      }
      const Bytes all = out.flatten();
      ASSERT_EQ(all.size(), out.size());
      ByteView rest(all);
      for (const PeerMessage& message : messages) {
        const auto size = decode_length(rest);
        ASSERT_TRUE(size);
        const auto back = decoded(rest.subspan(length_prefix_bytes, *size));
        ASSERT_TRUE(back) << "seed " << seed << ", turn " << turn << ": " << back.error().message;
        ASSERT_TRUE(same(*back, message)) << "seed " << seed << ", turn " << turn;
        rest = rest.subspan(length_prefix_bytes + *size);
      }
      EXPECT_TRUE(rest.empty());
    }
  }
}

// Changes each field of each message separately and checks that the change arrives. A field missing from the codec
// fails here.
// mission: 1a, 1b, 1c
template <class Body>
using Changes = std::vector<Named<std::function<void(Body&)>>>;

template <class Body>
void expect_each_travels(const Body& base, const Changes<Body>& changes) {
  for (const auto& [name, change] : changes) {
    Body changed = base;
    change(changed);
    ASSERT_NE(changed, base) << name << " is what it was";
    const auto back = round_trip(message_of(changed));
    ASSERT_TRUE(back) << name;
    EXPECT_TRUE(same(*back, message_of(changed))) << name;
  }
}

TEST(CodecFields, Head) {
  const PeerMessage base = message_of(TimeoutNow{{Term(1), Index(2)}});
  const Changes<Message> changes{
      {"group", [](Message& message) { message.group = GroupId(0xf000000000000001); }},
      {"from", [](Message& message) { message.from = NodeId(0xf000000000000002); }},
      {"to", [](Message& message) { message.to = NodeId(0xf000000000000003); }},
      {"term", [](Message& message) { message.term = Term(0xf000000000000004); }},
  };
  for (const auto& [name, change] : changes) {
    Message raft = std::get<Message>(base.body);
    change(raft);
    const PeerMessage changed{raft.group, raft.from, raft.to, raft, base.sender};
    ASSERT_NE(changed, base) << name;
    EXPECT_EQ(round_trip(changed).value_or(PeerMessage{}), changed) << name;
  }
}

TEST(CodecFields, Sender) {
  const PeerMessage base = message_of(TimeoutNow{{Term(1), Index(2)}});
  const Changes<Sender> changes{
      {"cluster", [](Sender& sender) { sender.cluster = ClusterId(0xf000000000000001); }},
      {"incarnation", [](Sender& sender) { sender.incarnation = Incarnation(0xf000000000000002); }},
      {"run.count", [](Sender& sender) { sender.run.count = 0xf0000003; }},
      {"run.drawn", [](Sender& sender) { sender.run.drawn = 0xf0000004; }},
      {"peer", [](Sender& sender) { sender.peer = Incarnation(0xf000000000000005); }},
      {"peer_run", [](Sender& sender) { sender.peer_run.drawn = 0xf0000006; }},
      {"added", [](Sender& sender) { sender.added = Index(0xf000000000000007); }},
  };
  for (const auto& [name, change] : changes) {
    PeerMessage changed = base;
    change(changed.sender);
    ASSERT_NE(changed, base) << name;
    EXPECT_EQ(round_trip(changed).value_or(PeerMessage{}), changed) << name;
  }
}

TEST(CodecFields, VoteRequest) {
  expect_each_travels<VoteRequest>({}, {{"pre_vote", [](auto& body) { body.pre_vote = true; }},
                                        {"for_transfer", [](auto& body) { body.for_transfer = true; }},
                                        {"last.term", [](auto& body) { body.last.term = Term(1ull << 63); }},
                                        {"last.index", [](auto& body) { body.last.index = Index(1ull << 62); }}});
}

TEST(CodecFields, VoteReply) {
  Changes<VoteReply> changes{{"pre_vote", [](auto& body) { body.pre_vote = true; }},
                             {"granted", [](auto& body) { body.granted = true; }},
                             {"voted_for", [](auto& body) { body.voted_for = NodeId(1ull << 63); }},
                             {"removed_at", [](auto& body) { body.removed_at = {Term(3), Index(1ull << 63)}; }},
                             {"clock", [](auto& body) { body.clock = WallTime(std::chrono::milliseconds(-5)); }}};
  for (const auto refusal : {Refusal::leader_alive, Refusal::voted_for_another, Refusal::log_behind, Refusal::old_term,
                             Refusal::not_ready}) {
    changes.push_back({"refusal", [refusal](auto& body) { body.refusal = refusal; }});
  }
  expect_each_travels<VoteReply>({}, changes);
}

TEST(CodecFields, AppendRequest) {
  expect_each_travels<AppendRequest>(
      {{Term(1), Index(1)}, Index(1), {framed_entry(2, 1, "x")}},
      {{"previous.index", [](auto& body) { body = {{Term(1), Index(8)}, body.commit, {framed_entry(9, 1, "x")}}; }},
       {"previous.term", [](auto& body) { body.previous.term = Term(0); }},
       {"commit", [](auto& body) { body.commit = Index(1ull << 63); }},
       {"no entries", [](auto& body) { body.entries.clear(); }},
       {"two entries", [](auto& body) { body.entries.push_back(framed_entry(3, 1, "y")); }},
       {"entry term", [](auto& body) { body.entries = {framed_entry(2, 2, "x")}; }},
       {"entry payload", [](auto& body) { body.entries = {framed_entry(2, 1, "y")}; }},
       {"entry kind", [](auto& body) {
          body.entries.front().kind = EntryKind::configuration;
          frame(body.entries.front(), cluster, group);
        }}});
}

TEST(CodecFields, AppendReply) {
  expect_each_travels<AppendReply>({}, {{"accepted", [](auto& body) { body.accepted = true; }},
                                        {"lost", [](auto& body) { body.lost = true; }},
                                        {"index", [](auto& body) { body.index = Index(1ull << 63); }},
                                        {"hint.term", [](auto& body) { body.hint.term = Term(1ull << 62); }},
                                        {"hint.index", [](auto& body) { body.hint.index = Index(1ull << 61); }}});
}

TEST(CodecFields, Heartbeat) {
  expect_each_travels<Heartbeat>({}, {{"commit", [](auto& body) { body.commit = Index(1ull << 63); }},
                                      {"round", [](auto& body) { body.round = 1ull << 62; }},
                                      {"promise", [](auto& body) { body.promise = Duration(1); }},
                                      {"match.term", [](auto& body) { body.match.term = Term(1ull << 60); }},
                                      {"match.index", [](auto& body) { body.match.index = Index(1ull << 61); }},
                                      {"longest promise", [](auto& body) { body.promise = Duration::max(); }}});
}

TEST(CodecFields, HeartbeatReply) {
  expect_each_travels<HeartbeatReply>(
      {}, {{"round", [](auto& body) { body.round = 1ull << 63; }},
           {"promise", [](auto& body) { body.promise = Duration(1); }},
           {"clock", [](auto& body) { body.clock = WallTime(std::chrono::milliseconds(1ll << 62)); }},
           {"fitness", [](auto& body) { body.fitness = Fitness::broken; }}});
}

TEST(CodecFields, TimeoutNow) {
  expect_each_travels<TimeoutNow>({}, {{"last.term", [](auto& body) { body.last.term = Term(1ull << 63); }},
                                       {"last.index", [](auto& body) { body.last.index = Index(1ull << 62); }}});
}

TEST(CodecFields, ReadIndexRequest) {
  expect_each_travels<ReadIndexRequest>({}, {{"context", [](auto& body) { body.context = 1ull << 63; }}});
}

TEST(CodecFields, ReadIndexReply) {
  expect_each_travels<ReadIndexReply>({}, {{"context", [](auto& body) { body.context = 1ull << 63; }},
                                           {"confirmed", [](auto& body) { body.confirmed = true; }},
                                           {"index", [](auto& body) { body.index = Index(1ull << 62); }}});
}

TEST(CodecFields, ForwardRequest) {
  expect_each_travels<ForwardRequest>(
      {}, {{"tag", [](auto& body) { body.tag = 1ull << 63; }},
           {"session", [](auto& body) { body.session = 1ull << 62; }},
           {"sequence", [](auto& body) { body.sequence = 1ull << 61; }},
           {"expected_term", [](auto& body) { body.expected_term = Term(1ull << 60); }},
           {"kind", [](auto& body) { body.kind = static_cast<EntryKind>(200); }},
           {"command", [](auto& body) { body.command = payload_of("incr c"); }},
           {"large command", [](auto& body) { body.command = payload_of(std::string(100'000, 'c')); }}});
}

TEST(CodecFields, ForwardReply) {
  Changes<ForwardReply> changes{{"tag", [](auto& body) { body.tag = 1ull << 63; }},
                                {"position.term", [](auto& body) { body.position.term = Term(1ull << 62); }},
                                {"position.index", [](auto& body) { body.position.index = Index(1ull << 61); }},
                                {"leader", [](auto& body) { body.leader = NodeId(1ull << 60); }}};
  for (unsigned code = 0; code <= static_cast<unsigned>(ErrorCode::reply_lost); ++code) {
    if (static_cast<ErrorCode>(code) == ForwardReply{}.refusal) continue;
    changes.push_back({"refusal", [code](auto& body) { body.refusal = static_cast<ErrorCode>(code); }});
  }
  expect_each_travels<ForwardReply>({}, changes);
}

TEST(CodecFields, ChangeRequest) {
  expect_each_travels<ChangeRequest>({}, {{"tag", [](auto& body) { body.tag = 1ull << 63; }},
                                          {"term", [](auto& body) { body.term = Term(1ull << 62); }},
                                          {"expected", [](auto& body) { body.expected = Index(1ull << 61); }},
                                          {"timeout", [](auto& body) { body.timeout = std::chrono::minutes(1); }},
                                          {"successor", [](auto& body) { body.successor = NodeId(1ull << 60); }},
                                          {"changes", [](auto& body) { body.changes = payload_of("changes"); }}});
}

TEST(CodecFields, ChangeReply) {
  expect_each_travels<ChangeReply>({}, {{"tag", [](auto& body) { body.tag = 1ull << 63; }},
                                        {"members", [](auto& body) { body.members = Index(1ull << 62); }},
                                        {"refusal", [](auto& body) { body.refusal = ErrorCode::conflict; }},
                                        {"leader", [](auto& body) { body.leader = NodeId(1ull << 60); }},
                                        {"why", [](auto& body) { body.why = payload_of("no"); }}});
}

TEST(CodecFields, DataRequest) {
  expect_each_travels<DataRequest>({}, {{"tag", [](auto& body) { body.tag = 1ull << 63; }},
                                        {"offset", [](auto& body) { body.offset = 1ull << 62; }},
                                        {"max_bytes", [](auto& body) { body.max_bytes = 1u << 31; }},
                                        {"name", [](auto& body) { body.name = payload_of("picture.png"); }}});
}

TEST(CodecFields, DataPart) {
  expect_each_travels<DataPart>({}, {{"tag", [](auto& body) { body.tag = 1ull << 63; }},
                                     {"size", [](auto& body) { body.size = 1ull << 62; }},
                                     {"gone", [](auto& body) { body.gone = true; }},
                                     {"bytes", [](auto& body) { body.bytes = payload_of("some data"); }}});
}

// A node can frame a received command in place: the space before it is available again.
TEST(Codec, ForwardedCommandGetsABlockOfItsOwn) {
  auto back = round_trip(message_of(ForwardRequest{1, 2, 3, Term(4), payload_of("incr c")}));
  ASSERT_TRUE(back);
  Entry entry{Index(1), Term(1), EntryKind::command, std::get<ForwardRequest>(back->body).command};
  set_envelope(entry.payload, long_envelope());
  frame(entry, cluster, group);
  EXPECT_EQ(entry, framed_entry(1, 1, "incr c"));
  EXPECT_EQ(envelope_of(entry.payload), long_envelope());
}

// Only a command's bytes are sent, not an envelope or frame that the sender may have put around them.
TEST(Codec, ForwardedCommandTravelsRaw) {
  const auto plain = encoded(message_of(ForwardRequest{1, 2, 3, Term(4), payload_of("incr c")}));
  const auto framed = encoded(message_of(ForwardRequest{1, 2, 3, Term(4), framed_entry(9, 9, "incr c").payload}));
  EXPECT_EQ(plain, framed);
}

TEST(Codec, DecodesFromTheMiddleOfABlock) {
  const PeerMessage message = sample_messages()[4].value;
  Bytes bytes = encoded(message);
  bytes.insert(bytes.begin(), 100, std::byte{0xee});
  bytes.insert(bytes.end(), 100, std::byte{0xee});
  Block* const block = block_of(bytes);
  const auto back = decode(*block, 100 + length_prefix_bytes, bytes.size() - 200 - length_prefix_bytes, cluster);
  ASSERT_TRUE(back);
  block->release();
  EXPECT_TRUE(same(*back, message));
}

TEST(Codec, LargeEntriesShareTheirBlockAndSmallOnesDoNot) {
  const PeerMessage message = message_of(
      AppendRequest{{Term(1), Index(1)}, {}, {framed_entry(2, 1, "x"), framed_entry(3, 1, std::string(9000, 'x'))}});
  const Bytes bytes = encoded(message);
  Block* const block = block_of(bytes);
  const auto back = decode(*block, length_prefix_bytes, bytes.size() - length_prefix_bytes, cluster);
  ASSERT_TRUE(back);
  const auto& entries = std::get<AppendRequest>(std::get<Message>(back->body).body).entries;
  const auto inside = [&](const Payload& payload) {
    const ByteView all(block->data(), block->size());
    return std::ranges::any_of(all, [&](const std::byte& byte) { return &byte == payload.begin(); });
  };
  EXPECT_FALSE(inside(entries[0].payload));
  EXPECT_TRUE(inside(entries[1].payload));
  block->release();
}

TEST(Codec, WantsFramedEntriesAtTheirOwnPlace) {
  Encoded out;
  const auto send = [&](Entry entry) {
    return encode(message_of(AppendRequest{{Term(1), Index(1)}, {}, {std::move(entry)}}), out);
  };
  EXPECT_THROW(std::ignore = send(plain_entry(2, 1, "x")), InvariantBroken);
  Entry moved = framed_entry(2, 1, "x");
  moved.term = Term(2);
  EXPECT_THROW(std::ignore = send(moved), InvariantBroken);
  EXPECT_EQ(out.size(), 0u) << "no partial message";
}

TEST(Codec, WantsTheSameEndsInsideAndOut) {
  Encoded out;
  PeerMessage message = message_of(TimeoutNow{});
  message.to = NodeId(99);
  EXPECT_THROW(std::ignore = encode(message, out), InvariantBroken);
}

TEST(Codec, TooLargeIsRefusedAndLeavesNothing) {
  Encoded out;
  ASSERT_TRUE(encode(message_of(TimeoutNow{}), out));
  const std::size_t before = out.size();
  const std::string half(max_message_bytes / 2, 'x');
  const auto append =
      message_of(AppendRequest{{Term(1), Index(1)}, {}, {framed_entry(2, 1, half), framed_entry(3, 1, half)}});
  const auto refused = encode(append, out);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::too_large);
  EXPECT_EQ(out.size(), before);

  const auto forward = message_of(ForwardRequest{1, 2, 3, Term(4), Payload::with_size(max_payload_bytes + 1)});
  ASSERT_FALSE(encode(forward, out));
  EXPECT_EQ(out.size(), before);
}

TEST(Codec, TheLargestCommandTravels) {
  const PeerMessage message =
      message_of(ForwardRequest{1, 2, 3, Term(4), payload_of(std::string(max_payload_bytes, 'x'))});
  EXPECT_EQ(round_trip(message).value_or(PeerMessage{}), message);
}

TEST(Codec, TheLargestEntryTravels) {
  Entry largest{Index(2), Term(1), EntryKind::command, Payload::with_size(max_payload_bytes)};
  std::ranges::fill(largest.payload.mutable_bytes(), std::byte{'x'});
  set_envelope(largest.payload, long_envelope());
  frame(largest, cluster, group);
  const PeerMessage message = message_of(AppendRequest{{Term(1), Index(1)}, {}, {largest}});
  const auto back = round_trip(message);
  ASSERT_TRUE(back);
  EXPECT_TRUE(same(*back, message));
}

}  // namespace
}  // namespace keel::wire::test
