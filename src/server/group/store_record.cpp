#include "server/group/store_record.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "node/identity/peers.hpp"
#include "node/storage/repair.hpp"
#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr std::uint64_t store_record_seed = 0x31525453'4c45454bULL;  // "KEELSTR1"
constexpr std::size_t store_end_bytes = 32;
constexpr std::size_t max_recorded_path = 4096;

// Returns no bytes if the file is missing.
Result<std::vector<std::byte>> beginning_of(Disk& disk, std::string_view name, std::size_t size) {
  const auto file = disk.open(name);
  if (file) return disk.read_now(**file, 0, size);
  if (file.error().code == ErrorCode::not_found) return {};
  return std::unexpected(file.error());
}

// With this seed, the checksum of the end holds only in the same file, and only until the computer restarts.
std::uint64_t seed_of_origin(std::string_view origin) { return wire::checksum_of(as_bytes(origin), store_record_seed); }

void take_store_end(StoreRecord& record, ByteView bytes, std::string_view origin) {
  if (bytes.size() != store_end_bytes || !checks_out(bytes, seed_of_origin(origin))) return;
  record.is_exact = true;
  FieldReader in(bytes);
  const auto version = in.take<std::uint64_t>();
  if (version <= record.version) return;
  record.version = version;
  record.end = in.position();
}

Notes notes_in(ByteView bytes) { return decode_notes(bytes).value_or(Notes()); }

bool are_of_two_directories(const Notes& one, const Notes& other) {
  return one.incarnation != other.incarnation && one.incarnation != Incarnation() && other.incarnation != Incarnation();
}

bool is_earlier_vote(const HardState& one, const HardState& other) {
  return std::pair(one.term, one.vote != nobody) < std::pair(other.term, other.vote != nobody);
}

}  // namespace

std::vector<std::byte> encode(const StoreRecord& record) {
  const std::string path = record.place.path.string().substr(0, max_recorded_path);
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  out.put(record.version);
  out.put(record.hard_state.term);
  out.put(record.hard_state.vote);
  out.put(record.end);
  out.put(static_cast<std::uint8_t>(record.is_exact));
  out.put(static_cast<std::uint8_t>(record.place.kind));
  out.put(static_cast<std::uint16_t>(path.size()));
  out.bytes(as_bytes(path));
  out.put(static_cast<std::uint32_t>(record.notes.size()));
  out.bytes(record.notes);
  out.checksum(store_record_seed);
  return bytes;
}

std::optional<StoreRecord> decode_store_record(ByteView slot) {
  FieldReader in(slot);
  StoreRecord record;
  record.version = in.take<std::uint64_t>();
  record.hard_state.term = in.id<Term>();
  record.hard_state.vote = in.id<NodeId>();
  record.end = in.position();
  record.is_exact = in.flag();
  record.place.kind = DatabaseKind{in.take<std::uint8_t>()};
  const ByteView path = in.bytes(in.take<std::uint16_t>());
  const ByteView notes = in.bytes(in.take<std::uint32_t>());
  in.require(path.size() <= max_recorded_path && notes.size() <= max_notes_bytes);
  in.bytes(wire::checksum_size);
  if (!in.ok() || !checks_out(slot.first(slot.size() - in.left()), store_record_seed)) return std::nullopt;
  record.place.path = as_text(path);
  record.notes.assign(notes.begin(), notes.end());
  return record;
}

std::vector<std::byte> encode_store_end(const StoreRecord& record, std::string_view origin) {
  std::vector<std::byte> bytes;
  bytes.reserve(store_end_bytes);
  FieldWriter out(bytes);
  out.put(record.version);
  out.put(record.end);
  out.checksum(seed_of_origin(origin));
  return bytes;
}

Result<FoundRecord> read_store_record(Disk& disk, std::optional<std::string_view> origin) {
  KEEL_ASSIGN(const auto bytes, beginning_of(disk, moved_log_file, 2 * record_slot_bytes));
  FoundRecord found;
  if (bytes.size() != 2 * record_slot_bytes) return found;
  for (std::size_t slot = 0; slot < 2; ++slot) {
    auto record = decode_store_record(ByteView(bytes).subspan(slot * record_slot_bytes, record_slot_bytes));
    if (record && (!found.record || record->version > found.record->version)) found = {std::move(record), slot};
  }
  if (!found.record || !origin) return found;
  KEEL_ASSIGN(const auto end, beginning_of(disk, store_end_file, store_end_bytes));
  take_store_end(*found.record, end, *origin);
  return found;
}

bool waits_to_join(ByteView notes) { return notes_in(notes).acknowledged == unknown_end; }

bool shows_data(const StoreRecord& record) {
  const auto notes = record.notes.empty() ? Notes() : decode_notes(record.notes);
  return record.end.index > Index(1) || !notes || notes->founding != 0;
}

bool is_new_store(const Recovered& store, const StoreRecord& record) {
  if (store.notes.empty()) return store.last == Index();
  return waits_to_join(store.notes) && are_of_two_directories(notes_in(store.notes), notes_in(record.notes));
}

Result<void> judge_store(Recovered& store, const StoreRecord& record) {
  const auto decoded = decode_notes(store.notes);
  const bool is_first_write = store.notes.empty() && store.last == Index(1);
  if (!decoded && !is_first_write) return {};  // the node decides about a store without readable notes
  const Notes stored = decoded.value_or(Notes());
  const Notes recorded = notes_in(record.notes);
  if (are_of_two_directories(stored, recorded)) {
    const std::string path = escape_controls(record.place.path.string());
    return fail(ErrorCode::wrong_incarnation,
                fmt::format("the log store belongs to another data directory, perhaps of an earlier cluster with the "
                            "same name and members: use the store that this directory had{}. If that is gone, treat "
                            "this node's data as lost (docs/guide/troubleshooting.md)",
                            path.empty() ? "" : ", which was " + path));
  }
  const bool lacks_vote = is_earlier_vote(store.hard_state, record.hard_state);
  if (lacks_vote) store.hard_state = record.hard_state;
  // An earlier release has run since, or a start has ended just after writing the last verdict to the store's notes.
  if (stored.starts > recorded.starts) return {};

  // A crash between a truncation and its record can look like a loss too. The next leader ends that doubt.
  const bool is_behind =
      lacks_vote || stored.starts < recorded.starts || std::max(end_of(store), store.acknowledged) < record.end;
  if (is_behind) {
    store.notes = record.notes;
    store.acknowledged = std::max(store.acknowledged, record.end);
  }
  if (!record.is_exact)
    store.doubt = {std::max(store.doubt.end, is_behind ? LogEnd::lost : LogEnd::torn), store.hard_state.term};
  return {};
}

}  // namespace keel
