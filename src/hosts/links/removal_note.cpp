#include "hosts/links/removal_note.hpp"

#include <cstdint>
#include <tuple>

#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"

namespace keel::multi {
namespace {

// No record begins with this byte, so a host that has just gone back to 0.4 does not take a note for a heartbeat.
constexpr std::uint8_t removal_note_mark = 0x81;

struct RemovalNoteFormat {
  using Length = std::uint32_t;

  static auto parts(wire::Of<RemovalNote::Group> auto& each) { return std::tie(each.id, each.created); }
  static auto parts(wire::Of<RemovalNote> auto& each) { return std::tie(each.is_answer, each.last, each.groups); }

  static bool is_valid(const RemovalNote& each) { return each.groups.size() <= RemovalNote::max_groups; }
};

}  // namespace

std::vector<std::byte> encode_removal_note(const RemovalNote& note) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.put(removal_note_mark);
  wire::put_field<RemovalNoteFormat>(out, note);
  return bytes;
}

Result<RemovalNote> decode_removal_note(ByteView bytes) {
  ByteReader in(bytes);
  in.require(in.take<std::uint8_t>() == removal_note_mark);
  RemovalNote note;
  wire::take_field<RemovalNoteFormat>(in, note);
  if (!in.ok()) return fail(ErrorCode::corrupt, "malformed note on removed groups");
  return note;
}

}  // namespace keel::multi
