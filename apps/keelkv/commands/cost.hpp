#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>

#include "keelkv/commands/command.hpp"

namespace keelkv {

// The cost of a command, computed before it runs from its arguments and from what its keys hold then. It is the same on
// every node, so that all nodes refuse the same commands. The number of `args` must be valid for the command.

// The maximum number of bytes by which a write may enlarge the state. 0 for commands that only remove data.
[[nodiscard]] std::uint64_t growth_of(const CommandSpec& command, Args args, const KvStore& store);

// LMOVE and its other forms.
[[nodiscard]] bool moves_between_lists(const CommandSpec& command);

// Whether the state stays within `max_memory` (0: no limit) after growing by `growth` bytes. No growth always fits.
[[nodiscard]] bool fits_memory(std::uint64_t growth, const KvStore& store, std::uint64_t max_memory);

inline constexpr std::uint64_t bytes_in_a_step = 64;

// The work in steps of about 20 ns, without the reply, whose size is limited. This must never change once there are
// logs to replay: a transaction that was executed must not be refused during replay.
[[nodiscard]] std::uint64_t steps_of(const CommandSpec& command, Args args, const KvStore& store);

// From this version of the state machine on, a search in a list costs only as much as it has to compare: LREM and
// LINSERT move the shorter side, and `steps_of` no longer counts the whole list.
inline constexpr std::uint32_t first_version_with_short_searches = 4;

// What LREM, LINSERT or LPOS looks for in the list at its key.
struct ListSearch {
  std::string_view element;
  std::size_t matches = 0;  // after which the search ends; 0: no limit
  bool from_the_end = false;
  std::size_t max_compared = 0;  // 0: no limit
};
// None for other commands, and for invalid numbers. Defined in list_commands.cpp.
[[nodiscard]] std::optional<ListSearch> list_search_of(const CommandSpec& command, Args args);

// Predicts `steps_of` for the commands of a transaction before the first has run. A search in a list counts as short
// only if no earlier command can have taken away what it finds, because a transaction that exceeds its limit while it
// runs is left half done. These rules must never change either.
class TransactionSteps {
 public:
  explicit TransactionSteps(std::span<const CommandSpec* const> commands);

  // Call this for each command in turn. The arguments must outlive this object.
  [[nodiscard]] std::uint64_t of_next(const CommandSpec& command, Args args, const KvStore& store);

 private:
  void note_write(const CommandSpec& command, Args args);

  bool has_list_search_;
  std::set<std::pair<std::string_view, std::string_view>> removed_;  // the keys and elements of LREM
  std::uint64_t inserted_ = 0;                                       // at least the elements added to any list
  std::set<std::string_view> changed_otherwise_;                     // keys
};

// The additional steps of a write that an UndoLog records, and the bytes by which the write may enlarge the state and
// that log together. These must never change either.
[[nodiscard]] std::uint64_t steps_to_record(const CommandSpec& command, Args args, const KvStore& store);
[[nodiscard]] std::uint64_t bytes_to_record(const CommandSpec& command, Args args, const KvStore& store);

// What a node estimates before it submits a command. Replicas never use it, so it may differ between nodes and
// versions.
struct AdmissionCost {
  std::uint64_t growth = 0;  // growth_of a write
  // Bytes by which RENAME makes a name longer. growth_of must not count them, because existing logs contain renames
  // that were executed beyond the limit.
  std::uint64_t name_growth = 0;
  std::uint64_t steps = 0;  // 0 if the work is proportional to the size of the request

  void add(const AdmissionCost& other) {
    growth += other.growth;
    name_growth += other.name_growth;
    steps += other.steps;
  }
};
// For Cost::runs_script. Defined in scripts/.
[[nodiscard]] std::uint64_t expected_script_steps(const CommandSpec& command, Args args, const KvStore& store);
[[nodiscard]] AdmissionCost admission_cost_of(const CommandSpec& command, Args args, const KvStore& store);

}  // namespace keelkv
