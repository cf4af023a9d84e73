#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <string_view>
#include <vector>

#include "core/raft/bytes.hpp"
#include "keel/port/durable_machine.hpp"

namespace keel {

// The latest entries that are committed, but that the state machine did not get: a session's command that came again, a
// timer that was cancelled while its entry was on the way. The log does not show that, and consumers that follow it
// must leave them out too. Replicated state. Safe from any thread.
class PassedOver {
 public:
  static constexpr std::size_t capacity = 1u << 16;

  // Add indexes in ascending order. An index that is not higher than the last one is ignored.
  void add(Index index);
  // Forgets all entries up to this one.
  void forget(Index up_to);
  [[nodiscard]] bool contains(Index index) const;
  // Nothing is known about this entry and those before it; 0 if nothing was forgotten.
  [[nodiscard]] Index forgotten() const;
  [[nodiscard]] bool empty() const;
  // Whether `contains` is true for any entry.
  [[nodiscard]] bool contains_any() const;
  void clear();
  // Copies the contents of `other`. Do not call this on an object whose values a DurableMachine stores.
  void assign(const PassedOver& other);

  void save(ByteWriter& out) const;
  // Invalid bytes make `in` fail.
  void load(ByteReader& in);

  // For a DurableMachine: adds all values, or those that have changed since the last call. Their names begin with
  // `prefix`.
  void add_values(std::string_view prefix, DurableMachine::Values& values) const;
  void take_changes(std::string_view prefix, DurableMachine::Values& values);
  // Loads one stored value, named without the prefix. Values may come in any order. Returns false if the value is
  // invalid.
  bool load_value(std::string_view name, std::string_view value);

 private:
  void forget_locked(Index up_to);
  [[nodiscard]] std::span<const Index> known() const { return std::span(indexes_).subspan(first_known_); }

  mutable std::mutex mutex_;
  std::vector<Index> indexes_;  // a deque would allocate even while it is empty, as it is in most groups of a host
  std::size_t first_known_ = 0;
  Index forgotten_;
  // What a DurableMachine has: the indexes up to `stored_`, with `stored_forgotten_`, and still those in `to_remove_`.
  Index stored_;
  Index stored_forgotten_;
  std::vector<Index> to_remove_;
};

}  // namespace keel
