#include "client/follow_protocol.hpp"

#include <span>

#include "core/base/byte_text.hpp"
#include "core/wire/fields.hpp"

namespace keel::client {
namespace {

constexpr std::size_t follow_request_size = 8 + 4 + 8 + 24;  // before the name
constexpr std::size_t command_head_size = 8 + 8 + 8 + 1 + 2 + 4;
constexpr std::size_t snapshot_head_size = 24 + 1;

wire::Writer writer_of(std::string& body) { return wire::Writer(std::as_writable_bytes(std::span(body)).data()); }
wire::Reader reader_of(std::string_view body) { return wire::Reader(as_bytes(body)); }

std::unexpected<Error> malformed_body() {
  return fail(ErrorCode::corrupt, "malformed message about following the log");
}

}  // namespace

std::string encode_body(const FollowRequest& request) {
  std::string body(follow_request_size, '\0');
  writer_of(body)(request.from, request.max_bytes, request.wait, request.snapshot.index, request.snapshot.checksum,
                  request.snapshot.offset);
  return body + request.name;
}

Result<FollowRequest> decode_follow_request(std::string_view body) {
  FollowRequest request;
  wire::Reader reader = reader_of(body);
  reader(request.from, request.max_bytes, request.wait, request.snapshot.index, request.snapshot.checksum,
         request.snapshot.offset);
  if (!reader.ok()) return malformed_body();
  request.name = body.substr(follow_request_size);
  return request;
}

std::string encode_body(const LogPart& part) {
  std::size_t size = sizeof part.next;
  for (const FollowedCommand& command : part.commands)
    size += command_head_size + (command.is_split() ? sizeof command.child : 0) + command.timer_id.size() +
            command.bytes.size();
  std::string body(size, '\0');
  wire::Writer writer = writer_of(body);
  writer(part.next);
  for (const FollowedCommand& command : part.commands) {
    writer(command.index, command.term, command.time, command.kind, static_cast<std::uint16_t>(command.timer_id.size()),
           static_cast<std::uint32_t>(command.bytes.size()));
    if (command.is_split()) writer(command.child);
    writer.bytes(as_bytes(command.timer_id));
    writer.bytes(command.bytes);
  }
  return body;
}

Result<LogPart> decode_log_part(std::string_view body) {
  const Payload memory = Payload::copy_of(as_bytes(body));
  wire::Reader reader(memory.bytes());
  LogPart part;
  reader(part.next);
  for (Index last; reader.ok() && reader.left() > 0;) {
    FollowedCommand command;
    std::uint16_t id_size = 0;
    std::uint32_t size = 0;
    reader(command.index, command.term, command.time, command.kind, id_size, size);
    if (command.is_split()) reader(command.child);
    const bool is_in_order = command.index > last && command.index < part.next;
    if (!reader.ok() || !is_in_order || reader.left() < std::size_t{id_size} + size) return malformed_body();
    command.timer_id = as_text(reader.bytes(id_size));
    command.bytes = reader.bytes(size);
    command.memory = memory;
    last = command.index;
    part.commands.push_back(std::move(command));
  }
  if (!reader.ok()) return malformed_body();
  return part;
}

Result<LogPart> decode_log_part_from(Index from, std::string_view body) {
  auto part = decode_log_part(body);
  if (part && (part->next < from || (!part->commands.empty() && part->commands.front().index < from)))
    return fail(ErrorCode::corrupt, "the server has sent earlier commands than it was asked for");
  return part;
}

std::string encode_body(const SnapshotBytes& piece) {
  std::string body(snapshot_head_size, '\0');
  writer_of(body)(piece.place.index, piece.place.checksum, piece.place.offset, piece.is_last);
  return body + piece.bytes;
}

Result<SnapshotBytes> decode_snapshot_bytes(std::string_view body) {
  SnapshotBytes piece;
  wire::Reader reader = reader_of(body);
  reader(piece.place.index, piece.place.checksum, piece.place.offset, piece.is_last);
  if (!reader.ok()) return malformed_body();
  piece.bytes = body.substr(snapshot_head_size);
  return piece;
}

}  // namespace keel::client
