#include "stores/storage/wal/wal_votes_and_notes.hpp"

#include <array>

#include "core/base/try.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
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
    KEEL_ASSIGN(auto bytes, read_past_bad_sectors(disk, **file, slot * vote_slot_distance, sector_bytes));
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

namespace {

Result<RecoveredNotes> make_notes(Disk& disk, const LogIdentity& identity) {
  NotesCopy none{identity, 1, {}};
  const std::vector<std::byte> copy = encode(none);
  std::vector<std::byte> contents = copy;
  contents.resize(notes_copy_distance);
  contents.insert(contents.end(), copy.begin(), copy.end());
  contents.resize(notes_file_size);
  KEEL_TRY(disk.replace_now(notes_file_name, contents));
  KEEL_ASSIGN(auto file, disk.open(notes_file_name));
  return RecoveredNotes{std::move(file), std::move(none)};
}

}  // namespace

Result<RecoveredNotes> recover_notes(Disk& disk, const LogIdentity& identity, bool is_new) {
  auto file = disk.open(notes_file_name);
  if (!file && file.error().code != ErrorCode::not_found) return std::unexpected(std::move(file.error()));
  if (!file && is_new) return make_notes(disk, identity);
  if (!file) return corrupt(notes_file_name, 0, "this file is missing");
  KEEL_TRY(disk.sync_now(**file));
  NotesCopy newest;
  std::size_t place = 0;
  std::array<std::vector<std::byte>, 2> copies;
  for (std::size_t copy = 0; copy < 2; ++copy) {
    KEEL_ASSIGN(auto bytes, read_past_bad_sectors(disk, **file, copy * notes_copy_distance, notes_copy_distance));
    copies.at(copy) = std::move(bytes);
    auto found = decode_notes_copy(copies.at(copy));
    if (!found && found.error().code != ErrorCode::corrupt) return wrong(notes_file_name, found.error());
    if (!found) continue;
    if (auto good = check_owner(notes_file_name, found->identity, identity); !good) {
      return std::unexpected(std::move(good.error()));
    }
    if (found->counter <= newest.counter) continue;
    newest = std::move(*found);
    place = copy;
  }
  if (newest.counter == 0) {
    if (auto known = check_claimed_format(copies[0], copies[1], notes_copy_magic); !known)
      return wrong(notes_file_name, known.error());
    return corrupt(notes_file_name, 0, "both copies of this node's notes are damaged");
  }
  // The newest copy is rewritten first: after a failed write it may be readable but not durable, and then only the
  // other copy is safe.
  const std::vector<std::byte> bytes = encode(newest);
  for (const std::size_t each : {place, 1 - place}) {
    auto written = disk.write_now(**file, each * notes_copy_distance, bytes);
    if (!written) return std::unexpected(std::move(written.error()));
  }
  return RecoveredNotes{std::move(*file), std::move(newest)};
}

}  // namespace keel
