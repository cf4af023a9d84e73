#include "sim/random/log_damage.hpp"

#include <algorithm>
#include <array>
#include <map>

#include "core/wire/bytes.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::sim {
namespace {

// The offset of the segment's last record, or 0 if it has no record.
std::uint64_t last_record_in(ByteView segment) {
  const auto header = decode_segment_header(segment);
  std::uint64_t last = 0;
  for (std::uint64_t at = segment_prefix; header && at + record_fixed <= segment.size();) {
    const auto extent = record_extent(segment.subspan(at, record_fixed), header->salt);
    if (!extent) break;
    last = at;
    at += extent->size();
  }
  return last;
}

bool is_recorded_as_end(const SimMedia& disk, std::uint64_t segment, std::uint64_t offset) {
  const std::vector<std::byte> votes = disk.contents(vote_file_name);
  return std::ranges::any_of(std::array<std::size_t, 2>{0, vote_slot_distance}, [&](std::size_t at) {
    const auto slot = decode_vote_slot(ByteView(votes).subspan(at, sector_bytes));
    return slot && slot->segment == segment && slot->offset >= offset && slot->offset <= offset + 8;  // or zeros
  });
}

}  // namespace

bool destroy_log_end(SimMedia& disk, EndDamage how, std::uint64_t bytes) {
  std::map<std::uint64_t, std::string, std::greater<>> newest_first;
  for (const std::string& name : disk.files()) {
    if (const auto sequence = segment_sequence(name)) newest_first.emplace(*sequence, name);
  }
  for (const auto& [sequence, name] : newest_first) {
    std::vector<std::byte> contents = disk.contents(name);
    const std::uint64_t last = last_record_in(contents);
    if (last == 0) continue;
    if (how == EndDamage::removed) {
      disk.erase(name);
      return true;
    }
    const std::uint64_t from = last - std::min(bytes, last - segment_prefix);
    const std::uint64_t sector = from / sector_bytes * sector_bytes;
    if (how == EndDamage::wiped && is_recorded_as_end(disk, sequence, sector)) return false;
    const std::size_t size = contents.size();
    contents.resize(how == EndDamage::wiped ? sector : from);
    if (how == EndDamage::wiped) contents.resize(size);
    disk.put(name, contents);
    return true;
  }
  return false;
}

bool damage_entry(SimMedia& disk, LogPosition entry, std::uint64_t place, LastRecord last) {
  constexpr std::size_t index_in_frame = 24;
  for (const std::string& name : disk.files()) {
    if (!segment_sequence(name)) continue;
    const std::vector<std::byte> bytes = disk.contents(name);
    for (std::size_t at = 0; at + wire::frame_header_max <= bytes.size(); ++at) {
      const ByteView rest = ByteView(bytes).subspan(at);
      if (wire::load<std::uint64_t>(rest.data() + index_in_frame) != entry.index.value()) continue;
      const auto header = wire::decode_header(rest);
      if (!header || header->term != entry.term || header->frame_size() > rest.size()) continue;
      if (last == LastRecord::spared && at > last_record_in(bytes)) return false;
      disk.flip(name, at + place % header->frame_size(), static_cast<unsigned>(place / 1000 % 8));
      return true;
    }
  }
  return false;
}

}  // namespace keel::sim
