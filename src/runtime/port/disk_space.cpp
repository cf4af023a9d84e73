#include "runtime/port/disk_space.hpp"

#include <utility>

#include <fmt/format.h>

namespace keel {

std::string_view to_string(SpaceUse use) {
  constexpr std::array<std::string_view, space_uses> names = {
      "leadership", "command", "replicated_command", "split", "session", "deletion", "replicated_deletion",
      "snapshot",   "vote"};
  return names.at(std::to_underlying(use));
}

Error refusal_for(Shortage shortage, std::uint64_t free_bytes, std::uint64_t min_free_bytes) {
  const auto refusal = [](std::string why) { return Error{ErrorCode::overloaded, std::move(why)}; };
  switch (shortage) {
    case Shortage::snapshot:
      return refusal(
          "the remaining disk space is kept for a snapshot, which does not fit yet; free disk space or delete data");
    case Shortage::this_host:
      return refusal("the disk of the leader's host is full; free disk space, delete data, or move or remove groups");
    case Shortage::machine_behind:
      return refusal("the remaining disk space is kept for state machines that lag; try again, or free disk space");
    case Shortage::majority:
      return refusal(
          "too many of the group's hosts have a full disk; try again, free disk space, delete data, or move the group");
    default:
      return refusal(
          fmt::format("the log store has {} free bytes, and {} are kept in reserve (min_free_bytes); free disk space "
                      "or raise the store's limit",
                      free_bytes, min_free_bytes));
  }
}

std::array<std::uint64_t, space_uses> floors_of(const HostDisk& disk) {
  // A step is a segment and a share of the live data, whose copies may fill their segments less well than the
  // originals. On average half a batch of the cleaner stays empty at the end of each segment, and two steps cover that.
  const std::uint64_t batch = std::min<std::uint64_t>(disk.segment / 8, 512u << 10);
  const std::uint64_t step = disk.segment + (disk.live / disk.segment * batch / 4) + (disk.large_chunks / 8);
  const std::uint64_t for_cleaner = (2 * step) + disk.largest_chunk;
  const std::uint64_t gap = std::min(disk.largest_chunk, disk.segment);
  // The log has allocated up to two of the free segments already, so the database cannot use those.
  const std::uint64_t for_flush = disk.unflushed == 0 ? 0 : disk.unflushed + disk.segment;

  // A young log has small files, and little to copy.
  const std::uint64_t vote = std::min(disk.segment * 3 / 4, (256u << 10) + (disk.live / 4));
  const std::uint64_t snapshot = for_cleaner - (disk.segment / 2) + gap + for_flush;
  const std::uint64_t replicated_deletion = std::max(snapshot, for_cleaner + disk.unflushed + disk.unapplied);
  const std::uint64_t deletion = replicated_deletion + (step / 4);
  const std::uint64_t session = deletion + (step / 16);
  const std::uint64_t replicated_command = deletion + (step / 2) + disk.for_moves;
  // Each child keeps a little space for good, so splits stop well before the space for moves ends.
  const std::uint64_t split = std::clamp(snapshot + (3 * disk.segment), session + (step / 8), replicated_command);
  const std::uint64_t command = replicated_command + (step / 4 * 5);
  const std::uint64_t leadership = command + std::max(disk.segment, 2 * disk.max_entry);
  return {leadership, command, replicated_command, split, session, deletion, replicated_deletion, snapshot, vote};
}

}  // namespace keel
