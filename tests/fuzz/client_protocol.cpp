// What clients and replicas receive from each other. The first byte selects the message; with its highest bit, the checksums
// of the frames are corrected first. With bit 6, the rest is a body of a message about consumers or ranges, or a
// table of consumers. Whatever is decoded must encode to the same bytes.
#include <cstdint>
#include <cstdlib>
#include <vector>

#include "client/follow_protocol.hpp"
#include "client/groups/known_hosts.hpp"
#include "client/groups/poll_protocol.hpp"
#include "client/groups/range_protocol.hpp"
#include "client/groups/range_state.hpp"
#include "client/groups/span_protocol.hpp"
#include "client/protocol.hpp"
#include "core/wire/checksum.hpp"
#include "core/wire/fields.hpp"
#include "node/state/hold_table.hpp"
#include "replay/accepted.hpp"

namespace {

using namespace keel;

void check(bool holds) {
  if (!holds) std::abort();
}

template <class Message>
void read_all(client::FrameReader& reader) {
  while (true) {
    const auto frame = reader.next();
    if (!frame || !*frame) return;
    const auto message = client::decode<Message>(**frame);
    if (!message) return;
    const auto again = client::encode(*message);
    check(std::ranges::equal(ByteView(again).subspan(4), **frame));
  }
}

// It must not matter where the pieces of a range's snapshot end.
void read_state(std::string_view state) {
  const auto whole = client::RangeStateReader().take(state, true);
  client::RangeStateReader reader;
  const auto first = reader.take(state.substr(0, state.size() / 2), false);
  const auto second = first ? reader.take(state.substr(state.size() / 2), true) : first;
  check(whole ? second && whole->size() == first->size() + second->size() : !second);
}

void read_bodies(std::string_view body) {
  if (const auto request = client::decode_follow_request(body)) check(client::encode_body(*request) == body);
  if (const auto part = client::decode_log_part(body)) check(client::encode_body(*part) == body);
  if (const auto piece = client::decode_snapshot_bytes(body)) check(client::encode_body(*piece) == body);
  if (const auto hosts = client::decode_found_hosts(body)) check(client::encode_found_hosts(*hosts) == body);
  const auto question = client::decode_range_question(body);
  const auto ranges = client::decode_found_ranges(body);
  if (question) check(client::encode_body(*question) == body);
  if (ranges) check(client::encode_body(*ranges) == body);
  fuzz::was_accepted = question || ranges;
  if (const auto span = client::decode_span_question(body)) check(client::encode_body(*span) == body);
  if (const auto answer = client::decode_span_answer(body)) check(client::encode_body(*answer) == body);
  if (const auto poll = client::decode_poll(body)) check(client::encode_body(*poll) == body);
  if (const auto news = client::decode_poll_answer(body)) check(client::encode_body(*news) == body);
  if (const auto name = client::decode_name_question(body)) check(client::encode_body(*name) == body);
  if (const auto groups = client::decode_named_groups(body)) check(client::encode_body(*groups) == body);
  if (const auto places = client::decode_merge_question(body)) check(client::encode_body(*places) == body);
  if (const auto merges = client::decode_merge_answer(body)) check(client::encode_body(*merges) == body);
  read_state(body);
  const ByteView bytes = std::as_bytes(std::span(body));
  if (const auto table = decode_hold_table(bytes)) check(std::ranges::equal(encode_hold_table(*table), bytes));
}

void correct_checksums(std::span<std::byte> stream) {
  while (stream.size() > 4) {
    const std::size_t size = wire::load<std::uint32_t>(stream.data());
    if (size < wire::checksum_size || size > stream.size() - 4) return;
    const auto frame = stream.subspan(4, size);
    const auto checked = frame.first(size - wire::checksum_size);
    wire::store(checked.data() + checked.size(), wire::checksum_of(checked));
    stream = stream.subspan(4 + size);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const auto bytes = std::as_bytes(std::span(data, size));
  if ((data[0] & 64) != 0) read_bodies({reinterpret_cast<const char*>(data) + 1, size - 1});
  std::vector<std::byte> stream(bytes.begin() + 1, bytes.end());
  if ((data[0] & 128) != 0) correct_checksums(stream);

  client::FrameReader reader;
  reader.set_longest(client::max_body_bytes);
  const std::size_t room = reader.writable().size();
  if (stream.size() > room) stream.resize(room);
  std::ranges::copy(stream, reader.writable().begin());
  reader.commit(stream.size());
  switch (data[0] & 3) {
    case 0: read_all<client::Hello>(reader); break;
    case 1: read_all<client::Welcome>(reader); break;
    case 2: read_all<client::Request>(reader); break;
    default: read_all<client::Answer>(reader);
  }
  return 0;
}
