#include "client/protocol.hpp"

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/wire/checksum.hpp"
#include "core/wire/fields.hpp"

namespace keel::client {
namespace {

using wire::checksum_size;
using wire::Of;

using Size = std::uint32_t;  // a frame's length prefix, which does not count itself
enum class Type : std::uint8_t { hello = 1, welcome, request, answer };

Type type_of(const Hello&) { return Type::hello; }
Type type_of(const Welcome&) { return Type::welcome; }
Type type_of(const Request&) { return Type::request; }
Type type_of(const Answer&) { return Type::answer; }

void fields(auto& io, Of<Hello> auto& hello) { io(hello.version, hello.cluster, hello.token); }

void fields(auto& io, Of<Welcome> auto& welcome) {
  io(welcome.refusal, welcome.reason, welcome.node, welcome.leader, welcome.max_request_bytes);
}

void fields(auto& io, Of<Request> auto& request) {
  constexpr std::uint8_t names_group = 0x80;
  auto kind = static_cast<std::uint8_t>(static_cast<std::uint8_t>(request.kind) |
                                        (request.group == GroupId() ? 0 : names_group));
  auto level = static_cast<std::uint8_t>(request.level);
  io(request.id, kind, request.timeout, request.session, request.sequence, level, request.max_age);
  if ((kind & names_group) != 0) io(request.group);
  if constexpr (!std::is_const_v<std::remove_reference_t<decltype(request)>>) {
    request.kind = static_cast<RequestKind>(request.group == GroupId() ? kind : kind - names_group);
    request.level = static_cast<ReadLevel>(level);
  }
}

void fields(auto& io, Of<Answer> auto& answer) {
  bool failed = answer.error.has_value();
  io(answer.id, answer.leader, answer.position, failed);
  if (!failed) return;
  ErrorCode code = answer.error.value_or(ErrorCode::invalid);
  io(code);
  if constexpr (!std::is_const_v<std::remove_reference_t<decltype(answer)>>) answer.error = code;
}

bool is_valid(const Hello& hello) { return hello.cluster.size() + hello.token.size() <= max_text_bytes; }
bool is_valid(const Welcome& welcome) { return welcome.reason.size() <= max_text_bytes; }
bool is_valid(const Request& request) {
  return request.kind <= RequestKind::snapshot && request.level <= ReadLevel::local;
}
bool is_valid(const Answer&) { return true; }

std::unexpected<Error> corrupt(const char* what) { return fail(ErrorCode::corrupt, what); }

// The version of a Hello is checked first, because the fields after it differ between versions.
Result<void> check_version(ByteView fields) {
  if (fields.size() < sizeof(std::uint32_t)) return corrupt("a message is too short");
  const auto version = wire::load<std::uint32_t>(fields.data());
  if (version >= protocol_version && version <= version_with_groups) return {};
  return fail(ErrorCode::wrong_version,
              fmt::format("the client speaks version {} of the protocol for clients, this server version {}: upgrade "
                          "the older one",
                          version, version_with_groups));
}

}  // namespace

template <class Message>
void append_frame(const Message& message, std::vector<std::byte>& bytes) {
  KEEL_ASSERT(is_valid(message), "the caller keeps texts short");
  std::size_t room = max_overhead_bytes + max_text_bytes;
  if constexpr (requires { message.body; }) room = max_overhead_bytes + message.body.size();
  const std::size_t before = bytes.size();
  bytes.resize(before + room);
  std::byte* const frame = bytes.data() + before;
  wire::Writer writer(frame);
  writer(Size{}, static_cast<std::uint8_t>(type_of(message)));
  fields(writer, message);
  if constexpr (requires { message.body; }) writer.bytes(as_bytes(message.body));
  const auto size = static_cast<std::size_t>(writer.at() - frame);
  wire::store(frame, static_cast<Size>(size + checksum_size - sizeof(Size)));
  wire::store(frame + size, wire::checksum_of(ByteView(frame, size).subspan(sizeof(Size))));
  bytes.resize(before + size + checksum_size);
}

template <class Message>
Result<Message> decode(ByteView frame) {
  if (frame.size() < checksum_size) return corrupt("a message is too short");
  const ByteView checked = frame.first(frame.size() - checksum_size);
  if (wire::load<std::uint64_t>(checked.data() + checked.size()) != wire::checksum_of(checked)) {
    return corrupt("a message has a wrong checksum");
  }
  Message message;
  wire::Reader reader(checked);
  std::uint8_t type = 0;
  reader(type);
  if (type != static_cast<std::uint8_t>(type_of(message))) return corrupt("a message has an unexpected type");
  if constexpr (std::same_as<Message, Hello>) {
    KEEL_TRY(check_version({reader.at(), reader.left()}));
  }
  fields(reader, message);
  if (!reader.ok() || !is_valid(message)) return corrupt("a message has a field that is out of range");
  if constexpr (requires { message.body; }) {
    message.body.assign(reinterpret_cast<const char*>(reader.at()), reader.left());
  } else if (reader.left() != 0) {
    return corrupt("a message has unexpected bytes at its end");
  }
  return message;
}

template void append_frame(const Hello&, std::vector<std::byte>&);
template void append_frame(const Welcome&, std::vector<std::byte>&);
template void append_frame(const Request&, std::vector<std::byte>&);
template void append_frame(const Answer&, std::vector<std::byte>&);
template Result<Hello> decode(ByteView);
template Result<Welcome> decode(ByteView);
template Result<Request> decode(ByteView);
template Result<Answer> decode(ByteView);

Result<std::optional<ByteView>> FrameReader::next() {
  if (arrived().size() < sizeof(Size)) return std::nullopt;
  const std::size_t size = wire::load<Size>(arrived().data());
  if (size == 0 || size > longest_) return corrupt("the other side does not speak Keel's protocol for clients");
  if (arrived().size() - sizeof(Size) < size) return std::nullopt;
  return take(sizeof(Size) + size).subspan(sizeof(Size));
}

}  // namespace keel::client
