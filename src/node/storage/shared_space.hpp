#pragma once

#include <cstdint>
#include <optional>

#include "keel/base/error.hpp"

namespace keel {

// What an entry is for, as far as that lets it use the reserve of a full disk. Each purpose may go deeper than the one
// before it, so no number of splits or sessions can use up the space for deletions.
enum class Purpose : std::uint8_t {
  other,
  split,    // of a state on disk: it copies nothing, and its halves need less space to be sent away
  session,  // a client with `exactly_once` needs one before it can delete, also in each child of a split
  deletion,
};

// A log store also implements this if other nodes spend the same space, as the groups of a host do. A node accepts
// entries some time before it writes them, so each node would otherwise promise all of that space to its own entries.
class SharedSpace {
 public:
  virtual ~SharedSpace() = default;

  // The parts of NodeOptions::min_free_bytes that must stay free. A host follows in some groups and leads in others, so
  // followers' commands must leave the space in which leaders accept deletions. Followers accept deletions until half
  // of the reserve is left.
  [[nodiscard]] static std::uint64_t kept_by_followers(std::uint64_t reserve) { return reserve / 16 * 11; }
  [[nodiscard]] static std::uint64_t kept_by_deletions(std::uint64_t reserve) { return reserve / 16 * 9; }
  // A host in its working space shows 40/64 of the reserve, so that is enough for all three purposes.
  [[nodiscard]] static std::uint64_t kept_by(Purpose purpose, std::uint64_t reserve) {
    if (purpose == Purpose::other) return reserve;
    if (purpose == Purpose::deletion) return kept_by_deletions(reserve);
    return reserve / 64 * (purpose == Purpose::split ? 39 : 37);
  }
  // With so many free bytes a follower accepts any entry, but has too few to lead.
  [[nodiscard]] static std::uint64_t enough_to_follow(std::uint64_t reserve, std::uint64_t max_entry_bytes) {
    return reserve + max_entry_bytes - 1;
  }

  // As LogStats::free_bytes, but cheap enough for each command.
  [[nodiscard]] virtual std::uint64_t free_bytes() const = 0;
  // The free bytes that one command, or one append request, uses up.
  [[nodiscard]] virtual std::uint64_t cost_of(std::uint64_t bytes) const = 0;
  // Why a leader must not append a command for which it has the free bytes.
  [[nodiscard]] virtual std::optional<Error> check_command(std::uint64_t bytes, Purpose purpose) const = 0;
  // Why a leader must not append a command until it has replicated more of the earlier ones.
  [[nodiscard]] virtual std::optional<Error> check_backlog() const = 0;
  // Keeps the space for entries that the node has accepted.
  virtual void reserve(std::uint64_t bytes) = 0;
  virtual void end_turn() = 0;
};

}  // namespace keel
