#include "stores/storage/wal/wal_votes.hpp"

#include <array>

#include "core/base/try.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/wal/wal_errors.hpp"

namespace keel {

Result<RecoveredVotes> recover_votes(Disk& disk, const LogIdentity& identity) {
  RecoveredVotes votes;
  auto file = disk.open(vote_file_name);
  if (!file && file.error().code == ErrorCode::not_found) return votes;
  if (!file) return std::unexpected(std::move(file.error()));
  KEEL_TRY(disk.sync_now(**file));
  std::size_t intact = 0;
  std::array<std::vector<std::byte>, 2> slots;
  for (std::size_t slot = 0; slot < 2; ++slot) {
    KEEL_ASSIGN(auto bytes, disk.read_now(**file, slot * vote_slot_distance, sector_bytes));
    slots.at(slot) = std::move(bytes);
    const auto found = decode_vote_slot(slots.at(slot));
    if (!found && found.error().code != ErrorCode::corrupt) return wrong(vote_file_name, found.error());
    if (!found) continue;
    if (auto good = check_owner(vote_file_name, found->identity, identity); !good) {
      return std::unexpected(std::move(good.error()));
    }
    ++intact;
    if (found->counter <= votes.newest.counter) continue;
    votes.newest = *found;
    votes.slot = slot;
  }
  if (auto known = check_claimed_format(slots[0], slots[1], vote_slot_magic); intact == 0 && !known)
    return wrong(vote_file_name, known.error());
  KEEL_ASSIGN(auto size, disk.size(**file));
  votes.complete = intact == 2;
  if (size == vote_file_size) votes.file = std::move(*file);
  return votes;
}

}  // namespace keel
