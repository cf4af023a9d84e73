#include "hosts/log/space_ledger.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace keel::shared {

bool SpaceLedger::Reservation::try_set(std::uint64_t bytes, std::uint64_t max_others) {
  std::uint64_t all = *total_;
  do {
    if (all - bytes_ > max_others) return false;
  } while (!total_->compare_exchange_weak(all, all - bytes_ + bytes));
  bytes_ = bytes;
  return true;
}

void SpaceLedger::set_floors(const HostDisk& disk) {
  const auto floors = floors_of(disk);
  for (std::size_t use = 0; use < space_uses; ++use)
    floors_[use].store(floors[use], std::memory_order_relaxed);
}

Pressure SpaceLedger::pressure() const {
  if (fits(SpaceUse::leadership) && fits(SpaceUse::command, above(planned_ / 2, segment_))) return Pressure::low;
  if (fits(SpaceUse::command, segment_)) return Pressure::high;
  return fits(SpaceUse::command) ? Pressure::critical : Pressure::full;
}

// Each arriving byte is stored twice, and as much again must stay free for the groups' further writes. But a full host
// can free an outdated state only by replacing it, so that may use the space for moves.
//
// A load that pauses keeps its snapshot and its files, and may then never get the space to end. It cannot use the free
// segments that the log has allocated, and the floor of snapshots covers only half of those. A small snapshot need not
// leave the other half, because refusing it would free nothing.
bool SpaceLedger::admit(const Arrival& arrival, Reservation& files) const {
  const auto fits_into = [&](std::uint64_t room, std::uint64_t copies) {
    room += std::min(arrival.stored, ~room);
    return arrival.bytes <= room / copies && files.try_set(arrival.bytes, (room - (copies * arrival.bytes)) / 2);
  };
  if (fits_into(room_for(SpaceUse::command), 4)) return true;
  const std::uint64_t kept = (segments_to_load * segment_) + std::min(arrival.bytes, segment_ * 3 / 2);
  return arrival.replaces_state && fits_into(above(room_for(SpaceUse::snapshot), kept), 2);
}

std::uint64_t SpaceLedger::mark_of(SpaceUse use) const {
  constexpr std::array<std::uint64_t, space_uses> marks = {128, 64, 44, 39, 37, 36, 32, 24, 16};
  return segment_ / 128 * marks[std::to_underlying(use)];
}

// Space above the floor of commands counts half. Between two floors, the result lies between their marks in proportion.
std::uint64_t SpaceLedger::to_reported(std::uint64_t free) const {
  std::uint64_t upper = floor(SpaceUse::command);
  if (free >= upper) return mark_of(SpaceUse::command) + ((free - upper) / 2);
  for (SpaceUse refused = SpaceUse::command; refused != SpaceUse::vote;) {
    const auto next = static_cast<SpaceUse>(std::to_underlying(refused) + 1);
    const std::uint64_t lower = floor(next);
    if (free >= lower) {
      const std::uint64_t permille = (free - lower) * 1000 / (upper - lower);
      return mark_of(next) + ((mark_of(refused) - mark_of(next)) * permille / 1000);
    }
    refused = next;
    upper = lower;
  }
  return mark_of(SpaceUse::vote) * free / upper;
}

void SpaceLedger::check_invariants() const {
  for (std::size_t use = 1; use < space_uses; ++use)
    KEEL_ASSERT(floors_[use] <= floors_[use - 1], "each use leaves the space for all later ones");
  KEEL_ASSERT(floor(SpaceUse::deletion) < floor(SpaceUse::replicated_command), "commands leave space for deletions");
  KEEL_ASSERT((*entries_ | *snapshots_ | *machine_files_) >> 63 == 0, "no more is released than was reserved");
}

}  // namespace keel::shared
