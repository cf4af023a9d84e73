#include "samples.hpp"

#include <algorithm>
#include <array>

#include "keel/wire/frame.hpp"

namespace keel::wire::test {

Bytes bytes_of(std::string_view text) { return bytes_of(std::as_bytes(std::span(text))); }
Bytes bytes_of(ByteView view) { return {view.begin(), view.end()}; }
Payload payload_of(std::string_view text) { return Payload::copy_of(std::as_bytes(std::span(text))); }

Block* block_of(ByteView bytes) {
  Block* const block = Block::make(bytes.size());
  std::ranges::copy(bytes, block->data());
  return block;
}

Envelope short_envelope() { return {.wall_time = WallTime(std::chrono::milliseconds(1'700'000'000'123))}; }

Envelope long_envelope() {
  return {.wall_time = WallTime(std::chrono::milliseconds(1'700'000'000'456)),
          .session = 0x5e55,
          .sequence = 77,
          .origin = NodeId(3),
          .origin_tag = 0x7a60};
}

Entry plain_entry(std::uint64_t index, std::uint64_t term, std::string_view text, const Envelope& envelope) {
  Entry entry{Index(index), Term(term), EntryKind::command, payload_of(text)};
  set_envelope(entry.payload, envelope);
  return entry;
}

Entry framed_entry(std::uint64_t index, std::uint64_t term, std::string_view text, const Envelope& envelope) {
  Entry entry = plain_entry(index, term, text, envelope);
  frame(entry, cluster, group);
  return entry;
}

namespace {
constexpr NodeId from{11};
constexpr NodeId to{12};
constexpr Sender sender{
    cluster,           Incarnation(0x1122334455667788), {3, 0xaabbccdd}, Incarnation(0x99), {7, 0xeeff0011}, {}, 0x0201,
    0x1112131415161718};
}  // namespace

PeerMessage message_of(MessageBody body) {
  return {group, from, to, Message{group, from, to, Term(13), std::move(body)}, sender};
}
PeerMessage message_of(ForwardRequest body) { return {group, from, to, std::move(body), sender}; }
PeerMessage message_of(ForwardReply body) { return {group, from, to, body, sender}; }
PeerMessage message_of(Introduction body) { return {group, from, to, body, sender}; }
PeerMessage message_of(SnapshotOffer body) { return {group, from, to, std::move(body), sender}; }
PeerMessage message_of(SnapshotRequest body) { return {group, from, to, body, sender}; }
PeerMessage message_of(SnapshotPart body) { return {group, from, to, std::move(body), sender}; }
PeerMessage message_of(ChangeRequest body) { return {group, from, to, std::move(body), sender}; }
PeerMessage message_of(ChangeReply body) { return {group, from, to, std::move(body), sender}; }
PeerMessage message_of(DataRequest body) { return {group, from, to, std::move(body), sender}; }
PeerMessage message_of(DataPart body) { return {group, from, to, std::move(body), sender}; }
PeerMessage message_of(MachineReport body) { return {group, from, to, body, sender}; }

std::vector<Named<PeerMessage>> sample_messages() {
  const WallTime sample_clock(std::chrono::milliseconds(1'700'000'000'789));
  const std::string large(2000, 'L');  // encoded by reference
  return {
      {"vote_request", message_of(VoteRequest{true, false, {Term(5), Index(41)}})},
      {"vote_request_transfer", message_of(VoteRequest{false, true, {Term(6), Index(42)}})},
      {"vote_reply_granted",
       message_of(VoteReply{true, true, Refusal::none, NodeId(11), sample_clock, {Term(3), Index(5)}})},
      {"vote_reply_refused", message_of(VoteReply{false, false, Refusal::voted_for_another, NodeId(9)})},
      {"append_request", message_of(AppendRequest{{Term(5), Index(41)},
                                                  Index(40),
                                                  {framed_entry(42, 5, "set a 1"), framed_entry(43, 6, ""),
                                                   framed_entry(44, 6, "set b 2", long_envelope())}})},
      {"append_request_large",
       message_of(AppendRequest{{Term(5), Index(41)}, Index(40), {framed_entry(42, 5, large)}})},
      {"append_request_empty", message_of(AppendRequest{{Term(5), Index(41)}, Index(40), {}})},
      {"append_reply_accepted", message_of(AppendReply{.accepted = true, .index = Index(45), .hint = {}})},
      {"append_reply_refused", message_of(AppendReply{.index = Index(41), .hint = {Term(4), Index(37)}})},
      {"heartbeat", message_of(Heartbeat{Index(45), 1001, std::chrono::milliseconds(1500), {Term(12), Index(47)}})},
      {"heartbeat_reply",
       message_of(HeartbeatReply{1001, std::chrono::milliseconds(1499), sample_clock, Fitness::full})},
      {"timeout_now", message_of(TimeoutNow{{Term(6), Index(45)}})},
      {"read_index_request", message_of(ReadIndexRequest{2002})},
      {"read_index_reply", message_of(ReadIndexReply{2002, true, Index(45)})},
      {"forward_request", message_of(ForwardRequest{3003, 0x5e55, 78, Term(13), payload_of("incr c")})},
      {"forward_request_large", message_of(ForwardRequest{3004, 0, 0, {}, payload_of(large)})},
      {"forward_reply_appended", message_of(ForwardReply{3003, {Term(13), Index(46)}, ErrorCode::no_leader, {}})},
      {"forward_reply_refused", message_of(ForwardReply{3004, {}, ErrorCode::not_leader, NodeId(2)})},
      {"introduction", message_of(Introduction{true, {8, 0x12345678}})},
      {"snapshot_offer",
       message_of(SnapshotOffer{{{Term(6), Index(45)}, 0xabc}, 123456, sample_clock, 7, payload_of("genesismembers")})},
      {"snapshot_request", message_of(SnapshotRequest{{{Term(6), Index(45)}, 0xabc}, 65536, 1024})},
      {"snapshot_part", message_of(SnapshotPart{{{Term(6), Index(45)}, 0xabc}, 65536, false, payload_of("state")})},
      {"snapshot_part_gone", message_of(SnapshotPart{{{Term(6), Index(45)}, 0xabc}, 0, true, payload_of("")})},
      {"change_request",
       message_of(ChangeRequest{4004, Term(13), Index(41), std::chrono::minutes(1), NodeId(3), payload_of("changes")})},
      {"change_reply_made", message_of(ChangeReply{4004, Index(48)})},
      {"change_reply_refused",
       message_of(ChangeReply{4004, {}, ErrorCode::not_leader, NodeId(2), payload_of("node 2 leads")})},
      {"data_request", message_of(DataRequest{5005, 65536, 1024, payload_of("picture.png")})},
      {"data_part", message_of(DataPart{5005, 123456, false, payload_of("bytes")})},
      {"data_part_gone", message_of(DataPart{5006, 0, true, payload_of("")})},
      {"machine_report",
       message_of(MachineReport{
           6006,
           7007,
           true,
           {3, true, {Index(45), 1, 0xabc}, {Index(40), 2, 0xdef}, Index(30), Index(44), Index(20), Index(46)}})},
      {"typed_machine_report",
       message_of(MachineReport{6008, 7009, false, {2, true, {}, {}, {}, {}, {}, Index(47), 0x1122'3344'5566'7788}})},
  };
}

std::vector<Named<Entry>> sample_entries() {
  std::vector<Named<Entry>> entries{
      {"frame_command", framed_entry(42, 5, "set a 1")},
      {"frame_session", framed_entry(43, 6, "set b 2", long_envelope())},
      {"frame_empty", framed_entry(44, 6, "", {})},
  };
  Entry application = plain_entry(45, 6, "mine");
  application.kind = static_cast<EntryKind>(200);
  frame(application, cluster, group);
  entries.push_back({"frame_application", application});
  return entries;
}

std::vector<Named<Hello>> sample_hellos() {
  return {
      {"hello", {cluster, "accounts", NodeId(1), NodeId(2), 1, 3, true, std::chrono::seconds(1), "client=[::1]:6379"}},
      {"hello_least", {cluster, "", NodeId(1), nobody, 1, 1, false, {}, ""}},
  };
}

std::vector<Named<Welcome>> sample_welcomes() {
  return {
      {"welcome_accepted", {ErrorCode::invalid, ""}},
      {"welcome_refused", {ErrorCode::wrong_cluster, "node 2 belongs to cluster accounts, not to orders"}},
  };
}

Bytes encoded(const PeerMessage& message) {
  Encoded out;
  if (!encode(message, out)) return {};
  return out.flatten();
}

Result<PeerMessage> decoded(ByteView bytes, ClusterId of) {
  Block* const block = block_of(bytes);
  auto message = decode(*block, 0, bytes.size(), of);
  block->release();  // the message keeps what it shares alive
  return message;
}

bool same(const PeerMessage& a, const PeerMessage& b) {
  if (a != b) return false;
  const auto entries_of = [](const PeerMessage& message) -> const Entries* {
    const auto* raft = std::get_if<Message>(&message.body);
    const auto* append = raft != nullptr ? std::get_if<AppendRequest>(&raft->body) : nullptr;
    return append != nullptr ? &append->entries : nullptr;
  };
  const auto* mine = entries_of(a);
  return mine == nullptr || std::ranges::equal(*mine, *entries_of(b), [](const Entry& x, const Entry& y) {
           return envelope_of(x.payload) == envelope_of(y.payload) &&
                  std::ranges::equal(x.payload.frame(), y.payload.frame());
         });
}

namespace {

// Random values of every type that messages contain; numbers are small, large and in between.
struct Random {
  std::mt19937_64& source;

  std::uint64_t number() { return source() >> (source() % 64); }
  std::uint64_t below(std::uint64_t bound) { return source() % bound; }
  bool flag() { return below(2) == 1; }
  LogPosition position() { return {Term(number()), Index(number())}; }
  Duration duration() { return Duration(static_cast<std::int64_t>(number() >> 1)); }
  WallTime clock() { return WallTime(std::chrono::milliseconds(static_cast<std::int64_t>(number()))); }
  std::string text() {
    constexpr std::array<std::uint64_t, 5> bounds{1, 30, 600, 3000, 70000};
    std::string text(below(bounds[below(bounds.size())]), '\0');
    std::ranges::generate(text, [&] { return static_cast<char>(source()); });
    return text;
  }
  Envelope envelope() {
    Envelope envelope{.wall_time = WallTime(std::chrono::milliseconds(static_cast<std::int64_t>(number())))};
    if (flag()) envelope.session = number();
    if (flag()) envelope.sequence = number();
    if (flag()) envelope.origin = NodeId(number());
    if (flag()) envelope.origin_tag = number();
    return envelope;
  }
  AppendRequest append(GroupId of) {
    AppendRequest request{{Term(below(100)), Index(number() >> 1)}, Index(number()), {}};
    LogPosition last = request.previous;
    for (std::uint64_t left = below(flag() ? 4 : 40); left > 0; --left) {
      last = {last.term + below(2), last.index.next()};
      Entry entry{last.index, last.term, static_cast<EntryKind>(1 + below(255)), payload_of(text())};
      set_envelope(entry.payload, envelope());
      frame(entry, cluster, of);
      request.entries.push_back(std::move(entry));
    }
    return request;
  }
  MessageBody body(std::uint64_t type, GroupId of) {
    switch (type) {
      case 0: return VoteRequest{flag(), flag(), position()};
      case 1: return VoteReply{flag(), flag(), static_cast<Refusal>(below(6)), NodeId(number()), clock(), position()};
      case 2: return append(of);
      case 3: return AppendReply{flag(), flag(), Index(number()), position()};
      case 4: return Heartbeat{Index(number()), number(), duration(), position()};
      case 5: return HeartbeatReply{number(), duration(), clock(), static_cast<Fitness>(below(5))};
      case 6: return TimeoutNow{position()};
      case 7: return ReadIndexRequest{number()};
      default: return ReadIndexReply{number(), flag(), Index(number())};
    }
  }
};

}  // namespace

PeerMessage random_message(std::mt19937_64& source) {
  Random random{source};
  PeerMessage message{GroupId(random.number()), NodeId(random.number()), NodeId(random.number()), {}};
  const auto run = [&] {
    return Run{static_cast<std::uint32_t>(random.number()), static_cast<std::uint32_t>(random.number())};
  };
  message.sender = {ClusterId(random.number()), Incarnation(random.number()), run(), Incarnation(random.number()),
                    run()};
  message.sender.founding = random.number();
  switch (const std::uint64_t type = random.below(19)) {
    case 9:
      message.body = ForwardRequest{random.number(), random.number(), random.number(), Term(random.number()),
                                    payload_of(random.text())};
      break;
    case 10:
      message.body = ForwardReply{random.number(), random.position(), static_cast<ErrorCode>(random.below(23)),
                                  NodeId(random.number())};
      break;
    case 11: message.body = Introduction{random.flag(), run()}; break;
    case 12:
      message.body = SnapshotOffer{{random.position(), random.number()},
                                   random.number(),
                                   random.clock(),
                                   static_cast<std::uint32_t>(random.number()),
                                   payload_of(random.text())};
      break;
    case 13:
      message.body = SnapshotRequest{
          {random.position(), random.number()}, random.number(), static_cast<std::uint32_t>(random.number())};
      break;
    case 14:
      message.body =
          SnapshotPart{{random.position(), random.number()}, random.number(), random.flag(), payload_of(random.text())};
      break;
    case 15:
      message.body = ChangeRequest{random.number(),   Term(random.number()),   Index(random.number()),
                                   random.duration(), NodeId(random.number()), payload_of(random.text())};
      break;
    case 16:
      message.body = ChangeReply{random.number(), Index(random.number()), static_cast<ErrorCode>(random.below(23)),
                                 NodeId(random.number()), payload_of(random.text())};
      break;
    case 17:
      message.body = DataRequest{random.number(), random.number(), static_cast<std::uint32_t>(random.number()),
                                 payload_of(random.text())};
      break;
    case 18: message.body = DataPart{random.number(), random.number(), random.flag(), payload_of(random.text())}; break;
    default:
      message.body =
          Message{message.group, message.from, message.to, Term(random.number()), random.body(type, message.group)};
  }
  return message;
}

}  // namespace keel::wire::test
