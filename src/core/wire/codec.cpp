#include "keel/wire/codec.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "core/wire/checksum.hpp"
#include "core/wire/fields.hpp"
#include "core/wire/headroom.hpp"
#include "core/wire/in_place.hpp"
#include "core/wire/message_fields.hpp"
#include "keel/wire/frame.hpp"

// A message is a head, the head's checksum, and for some types a tail: entries as frames, or other bytes.
//
//    0  u8 version, u8 type, u16 Sender::newest_format, u64 group, u64 from, u64 to, u64 term (0 from type 32 on)
//   36  the rest of the Sender
//   92  the type's own fields, and for a tail the u32 number of its entries or bytes
//       u64 XXH3-64 of the head, seeded with the message's size
//       frames (each with its own checksums), or other bytes and their XXH3-64, seeded with the head's checksum
//
// message_fields.hpp has the order of the fields. Each has the size of its C++ type, except that an enum is one byte.
// The frames of an append request must belong to the receiver's cluster and the message's group (`wrong_cluster`),
// start right after `previous`, and have consecutive indexes and terms that never decrease (`corrupt`).

namespace keel::wire {
namespace {

constexpr std::size_t max_head = 256;    // larger than any head
constexpr std::size_t max_copied = 512;  // larger payloads are referenced: copying them costs more than another piece
constexpr std::size_t min_frame = frame_header_min + frame_checksum_size;
static_assert(max_head + max_payload_bytes + frame_header_max + frame_checksum_size <= max_message_bytes);

enum class Type : std::uint8_t {
  vote_request = 1,
  vote_reply = 2,
  append_request = 3,
  append_reply = 4,
  heartbeat = 5,
  heartbeat_reply = 6,
  timeout_now = 7,
  read_index_request = 8,
  read_index_reply = 9,
  forward_request = 32,
  forward_reply = 33,
  introduction = 34,
  snapshot_offer = 35,
  snapshot_request = 36,
  snapshot_part = 37,
  change_request = 38,
  change_reply = 39,
  data_request = 40,
  data_part = 41,
  machine_report = 42,
  typed_machine_report = 43,  // followed by Facts::schema, which is not 0
};

struct Head {
  std::uint8_t version = message_version;
  std::uint8_t type = 0;
  GroupId group;
  NodeId from;
  NodeId to;
  Term term;  // 0 in the node layer's own messages
};
constexpr std::size_t common_head_bytes = 92;  // the Head and the sender

// Passes the fields of a message's head to a Reader or Writer. Entries and bytes are left out, because they form the
// tail.
template <class Io>
struct FixedFields {
  template <class T>
  void operator()(const char* /*name*/, T& value) {
    if constexpr (requires { name_fields(*this, value); }) {
      name_fields(*this, value);
    } else if constexpr (!Of<T, Payload> && !Of<T, decltype(AppendRequest::entries)>) {
      io(value);
    }
  }
  Io& io;
};

template <class Io>
void fields(Io& io, auto& part) {
  FixedFields<Io> each{io};
  name_fields(each, part);
}
void head_fields(auto& io, Of<Head> auto& head, Of<Sender> auto& sender) {
  io(head.version, head.type, sender.newest_format, head.group, head.from, head.to, head.term);
  io(sender.cluster, sender.incarnation);
  fields(io, sender.run);
  io(sender.peer);
  fields(io, sender.peer_run);
  io(sender.added, sender.founding);
}

Type type_of(const VoteRequest&) { return Type::vote_request; }
Type type_of(const VoteReply&) { return Type::vote_reply; }
Type type_of(const AppendRequest&) { return Type::append_request; }
Type type_of(const AppendReply&) { return Type::append_reply; }
Type type_of(const Heartbeat&) { return Type::heartbeat; }
Type type_of(const HeartbeatReply&) { return Type::heartbeat_reply; }
Type type_of(const TimeoutNow&) { return Type::timeout_now; }
Type type_of(const ReadIndexRequest&) { return Type::read_index_request; }
Type type_of(const ReadIndexReply&) { return Type::read_index_reply; }
Type type_of(const ForwardRequest&) { return Type::forward_request; }
Type type_of(const ForwardReply&) { return Type::forward_reply; }
Type type_of(const Introduction&) { return Type::introduction; }
Type type_of(const SnapshotOffer&) { return Type::snapshot_offer; }
Type type_of(const SnapshotRequest&) { return Type::snapshot_request; }
Type type_of(const SnapshotPart&) { return Type::snapshot_part; }
Type type_of(const ChangeRequest&) { return Type::change_request; }
Type type_of(const ChangeReply&) { return Type::change_reply; }
Type type_of(const DataRequest&) { return Type::data_request; }
Type type_of(const DataPart&) { return Type::data_part; }
Type type_of(const MachineReport& body) {
  return body.facts.schema == 0 ? Type::machine_report : Type::typed_machine_report;
}

// The bytes that a message has as its tail.
auto& bytes_of(Of<ForwardRequest> auto& body) { return body.command; }
auto& bytes_of(Of<SnapshotOffer> auto& body) { return body.members; }
auto& bytes_of(Of<SnapshotPart> auto& body) { return body.bytes; }
auto& bytes_of(Of<ChangeRequest> auto& body) { return body.changes; }
auto& bytes_of(Of<ChangeReply> auto& body) { return body.why; }
auto& bytes_of(Of<DataRequest> auto& body) { return body.name; }
auto& bytes_of(Of<DataPart> auto& body) { return body.bytes; }

template <class Body>
concept HasBytes = requires(Body& body) { bytes_of(body); };
template <class Body>
constexpr bool has_tail = std::same_as<Body, AppendRequest> || HasBytes<Body>;

// The last field of the head of a message with a tail: the number of its entries, or of its bytes.
std::size_t tail_count(const AppendRequest& body) { return body.entries.size(); }
std::size_t tail_count(const HasBytes auto& body) { return bytes_of(body).size(); }

std::size_t tail_size(const AppendRequest& body) {
  std::size_t size = 0;
  for (const Entry& entry : body.entries) {
    const ByteView frame = frame_of(entry.payload);
    KEEL_ASSERT(is_frame_of(frame, entry), "entries are framed for their index and term before they are sent");
    size += frame.size();
  }
  return size;
}
// A command that does not fit into a frame could never become an entry.
bool too_large(const HasBytes auto& body) { return bytes_of(body).size() > max_payload_bytes; }
bool too_large(const auto&) { return false; }
std::size_t tail_size(const HasBytes auto& body) { return bytes_of(body).size() + checksum_size; }

// Returns the end of the head. With everything inlined, a field is one load and one store.
template <class Body>
[[gnu::flatten]] std::byte* write_head(std::byte* at, const Head& head, const Sender& sender, const Body& body) {
  Writer writer(at);
  head_fields(writer, head, sender);
  fields(writer, body);
  if constexpr (has_tail<Body>) writer(static_cast<std::uint32_t>(tail_count(body)));
  return writer.at();
}

// The size is a constant, so the compiler drops the check of each field.
[[gnu::flatten]] void read_common_head(const std::byte* at, Head& head, Sender& sender) {
  Reader reader({at, common_head_bytes});
  head_fields(reader, head, sender);
  KEEL_ASSERT(reader.ok() && reader.left() == 0, "the common part of a head has a fixed size");
}

}  // namespace

class Encoder {
 public:
  explicit Encoder(Encoded& out) : out_(out) {}

  template <class Body>
  Result<void> message(Head head, const Sender& sender, const Body& body) {
    head.type = static_cast<std::uint8_t>(type_of(body));
    std::byte* const prefix = out_.reserve(max_head);
    std::byte* const start = prefix + length_prefix_bytes;
    std::byte* const end = write_head(start, head, sender, body);

    const ByteView checked(start, end);
    std::size_t size = checked.size() + checksum_size;
    if constexpr (has_tail<Body>) size += tail_size(body);
    if (size > max_message_bytes || too_large(body)) {
      return fail(
          ErrorCode::too_large,
          fmt::format("message of {} bytes to node {} is too large: at most {} bytes, with a command of at most {}",
                      size, head.to.value(), max_message_bytes, max_payload_bytes));
    }
    store(prefix, static_cast<std::uint32_t>(size));
    const std::uint64_t checksum = checksum_of(checked, size);
    store(end, checksum);
    out_.commit(length_prefix_bytes + checked.size() + checksum_size);
    if constexpr (has_tail<Body>) tail(body, checksum);
    return {};
  }

  void copy(ByteView all) {
    constexpr std::size_t step = 4u << 10;  // leaves little of a slab unused
    for (std::size_t at = 0; at < all.size(); at += step) {
      const ByteView part = all.subspan(at, std::min(step, all.size() - at));
      copy_bytes(out_.reserve(part.size()), part);
      out_.commit(part.size());
    }
  }

 private:
  void tail(const AppendRequest& body, std::uint64_t) {
    for (const Entry& entry : body.entries) {
      bytes(entry.payload, frame_of(entry.payload));
    }
  }
  void tail(const HasBytes auto& body, std::uint64_t seed) {
    const Payload& all = bytes_of(body);
    bytes(all, all.bytes());
    store(out_.reserve(checksum_size), checksum_of(all.bytes(), seed));
    out_.commit(checksum_size);
  }

  void bytes(const Payload& owner, ByteView all) {
    if (all.size() > max_copied) return out_.refer(owner, all);
    copy_bytes(out_.reserve(all.size()), all);
    out_.commit(all.size());
  }

  Encoded& out_;
};

void append_encoded(ByteView messages, Encoded& out) { Encoder(out).copy(messages); }

Result<void> encode(const Message& message, const Sender& sender, Encoded& out) {
  const Head head{.group = message.group, .from = message.from, .to = message.to, .term = message.term};
  return std::visit([&](const auto& body) { return Encoder(out).message(head, sender, body); }, message.body);
}

Result<void> encode(const PeerMessage& message, Encoded& out) {
  const Head head{.group = message.group, .from = message.from, .to = message.to, .term = {}};
  return std::visit(
      [&](const auto& body) -> Result<void> {
        if constexpr (std::same_as<std::decay_t<decltype(body)>, Message>) {
          KEEL_ASSERT(body.group == message.group && body.from == message.from && body.to == message.to,
                      "a Raft message has the same group, sender and receiver as its PeerMessage");
          return encode(body, message.sender, out);
        } else {
          return Encoder(out).message(head, message.sender, body);
        }
      },
      message.body);
}

namespace {

// One message being decoded.
class Decoder {
 public:
  Decoder(Block& block, std::size_t offset, std::size_t size, ClusterId cluster)
      : block_(block), offset_(offset), bytes_(block.data() + offset, size), cluster_(cluster), reader_(bytes_) {}

  Result<void> message(PeerMessage& out);
  Result<void> head(PeerMessage& out) {
    skips_tail_ = true;
    return message(out);
  }

 private:
  template <class Body>
  Result<void> with(PeerMessage& out);
  // The copy of the reader stays in registers.
  template <class Body>
  [[gnu::flatten]] void read_fields(Body& body) {
    Reader reader = reader_;
    fields(reader, body);
    if constexpr (std::same_as<Body, MachineReport>) {
      if (static_cast<Type>(head_.type) == Type::typed_machine_report) reader(body.facts.schema);
    }
    if constexpr (has_tail<Body>) reader(tail_count_);
    reader_ = reader;
  }
  bool head_intact();
  Result<void> tail(AppendRequest& body);
  Result<void> tail(HasBytes auto& body);
  // The message is built where it stays, because moving its nested variants costs more than decoding it.
  template <class Body>
  Body& begin_body(PeerMessage& out) const {
    if constexpr (std::constructible_from<MessageBody, Body>) {
      if (!std::holds_alternative<Message>(out.body)) out.body.emplace<Message>();
      Message& raft = std::get<Message>(out.body);
      raft.group = head_.group;
      raft.from = head_.from;
      raft.to = head_.to;
      raft.term = head_.term;
      return raft.body.emplace<Body>();
    } else {
      return out.body.emplace<Body>();
    }
  }
  [[nodiscard, gnu::cold]] std::unexpected<Error> corrupt(std::string_view what) const {
    return fail(ErrorCode::corrupt, fmt::format("message of type {}, {} bytes: {}", head_.type, bytes_.size(), what));
  }

  Block& block_;
  std::size_t offset_;
  ByteView bytes_;
  ClusterId cluster_;
  Reader reader_;
  Head head_;
  std::uint32_t tail_count_ = 0;
  bool skips_tail_ = false;
  std::uint64_t checksum_ = 0;
};

Result<void> Decoder::message(PeerMessage& out) {
  if (bytes_.size() > max_message_bytes) return corrupt("exceeds the maximum size");
  if (bytes_.size() < common_head_bytes)
    return fail(ErrorCode::corrupt, fmt::format("message of {} bytes: truncated", bytes_.size()));
  read_common_head(bytes_.data(), head_, out.sender);
  reader_.skip(common_head_bytes);
  if (head_.version != message_version) {
    return fail(ErrorCode::wrong_version,
                fmt::format("message version {}, this build supports version {}", head_.version, message_version));
  }
  if (cluster_ == cluster_of_sender) cluster_ = out.sender.cluster;
  out.group = head_.group;
  out.from = head_.from;
  out.to = head_.to;
  switch (static_cast<Type>(head_.type)) {
    case Type::vote_request: return with<VoteRequest>(out);
    case Type::vote_reply: return with<VoteReply>(out);
    case Type::append_request: return with<AppendRequest>(out);
    case Type::append_reply: return with<AppendReply>(out);
    case Type::heartbeat: return with<Heartbeat>(out);
    case Type::heartbeat_reply: return with<HeartbeatReply>(out);
    case Type::timeout_now: return with<TimeoutNow>(out);
    case Type::read_index_request: return with<ReadIndexRequest>(out);
    case Type::read_index_reply: return with<ReadIndexReply>(out);
    case Type::forward_request: return with<ForwardRequest>(out);
    case Type::forward_reply: return with<ForwardReply>(out);
    case Type::introduction: return with<Introduction>(out);
    case Type::snapshot_offer: return with<SnapshotOffer>(out);
    case Type::snapshot_request: return with<SnapshotRequest>(out);
    case Type::snapshot_part: return with<SnapshotPart>(out);
    case Type::change_request: return with<ChangeRequest>(out);
    case Type::change_reply: return with<ChangeReply>(out);
    case Type::data_request: return with<DataRequest>(out);
    case Type::data_part: return with<DataPart>(out);
    case Type::machine_report:
    case Type::typed_machine_report: return with<MachineReport>(out);
  }
  return corrupt("unknown type");
}

template <class Body>
Result<void> Decoder::with(PeerMessage& out) {
  Body& body = begin_body<Body>(out);
  read_fields(body);
  if (!head_intact()) return corrupt("truncated, field out of range, or checksum mismatch");
  constexpr bool has_term = std::constructible_from<MessageBody, Body>;
  if (!has_term && head_.term != Term{}) return corrupt("term in a message without one");
  if constexpr (std::same_as<Body, MachineReport>) {
    if (static_cast<Type>(head_.type) != type_of(body)) return corrupt("the hash of its schema is 0");
  }
  if constexpr (has_tail<Body>) {
    if (skips_tail_) return {};
    KEEL_TRY(tail(body));
  }
  if (reader_.left() != 0) return corrupt("unexpected bytes after its end");
  return {};
}

bool Decoder::head_intact() {
  if (!reader_.ok()) return false;
  const ByteView checked(bytes_.data(), reader_.at());
  reader_(checksum_);
  return reader_.ok() && checksum_ == checksum_of(checked, bytes_.size());
}

Result<void> Decoder::tail(AppendRequest& body) {
  if (tail_count_ > reader_.left() / min_frame) return corrupt("too short for its number of entries");
  body.entries.reserve(tail_count_);
  LogPosition last = body.previous;
  for (std::uint32_t i = 0; i < tail_count_; ++i) {
    const std::size_t at = offset_ + bytes_.size() - reader_.left();
    KEEL_ASSIGN(const auto header, decode_header({reader_.at(), reader_.left()}));
    if (header.cluster != cluster_ || header.group != head_.group) {
      return fail(ErrorCode::wrong_cluster,
                  fmt::format("entry {} of cluster {:016x}, group {} in a message of cluster {:016x}, group {}",
                              header.index.value(), header.cluster.value(), header.group.value(), cluster_.value(),
                              head_.group.value()));
    }
    if (header.index != last.index.next() || header.term < last.term) return corrupt("entries out of order");
    KEEL_ASSIGN(auto entry, decode_frame(header, block_, at, offset_ + bytes_.size()));
    reader_.skip(header.frame_size());
    last = {header.term, header.index};
    body.entries.push_back(std::move(entry));
  }
  return {};
}

Result<void> Decoder::tail(HasBytes auto& body) {
  if (tail_count_ > max_payload_bytes || reader_.left() != tail_count_ + checksum_size) {
    return corrupt("size of its bytes does not match the size of the message");
  }
  const ByteView bytes(reader_.at(), tail_count_);
  reader_.skip(tail_count_);
  std::uint64_t checksum = 0;
  reader_(checksum);
  if (checksum != checksum_of(bytes, checksum_)) return corrupt("checksum mismatch in its bytes");
  bytes_of(body) = Payload::copy_of(bytes);
  return {};
}

}  // namespace

Result<std::size_t> decode_length(ByteView bytes) {
  KEEL_ASSERT(bytes.size() >= length_prefix_bytes, "a length prefix is decoded only when all of it has arrived");
  const auto size = load<std::uint32_t>(bytes.data());
  if (size > max_message_bytes) {
    return fail(ErrorCode::corrupt,
                fmt::format("message of {} bytes: at most {} are allowed", size, max_message_bytes));
  }
  return size;
}

Result<PeerMessage> decode(Block& block, std::size_t offset, std::size_t size, ClusterId cluster) {
  PeerMessage message;
  KEEL_TRY(decode_into(message, block, offset, size, cluster));
  return message;
}

Result<void> decode_into(PeerMessage& out, Block& block, std::size_t offset, std::size_t size, ClusterId cluster) {
  KEEL_ASSERT(offset <= block.size() && size <= block.size() - offset, "the bytes to decode lie inside the block");
  return Decoder(block, offset, size, cluster).message(out);
}

Result<void> decode_head_into(PeerMessage& out, Block& block, std::size_t offset, std::size_t size) {
  KEEL_ASSERT(offset <= block.size() && size <= block.size() - offset, "the bytes to decode lie inside the block");
  return Decoder(block, offset, size, cluster_of_sender).head(out);
}

}  // namespace keel::wire
