#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "keel/port/durable_machine.hpp"
#include "runtime/machine/batch_results.hpp"
#include "runtime/machine/passed_over.hpp"
#include "runtime/machine/stored_history.hpp"
#include "runtime/machine/timer_format.hpp"

namespace keel {

struct PendingTimer {
  WallTime when;
  Index set_by;  // the command that has set this timer
  std::string id;
  std::string data;
};
using TimerRef = std::shared_ptr<const PendingTimer>;

// The timers of a state machine, by id and by time. Depends on the log alone, however that is divided into batches.
// Safe from any thread: commands may run on the machine's own, while the node looks for the next timer.
class TimerTable {
  struct ByTime {
    bool operator()(const TimerRef& a, const TimerRef& b) const {
      return std::tie(a->when, a->set_by, a->id) < std::tie(b->when, b->set_by, b->id);
    }
  };
  using Ordered = std::set<TimerRef, ByTime>;

 public:
  // These limits are constants, because all replicas must apply the same rules.
  static constexpr std::size_t max_id_bytes = 1u << 10;
  static constexpr std::size_t max_data_bytes = 1u << 20;
  static constexpr std::uint64_t max_total_bytes = 1ull << 30;
  static constexpr std::uint64_t bytes_per_timer = 200;  // of memory, besides id and data

  // `is_durable`: notes what changes, for `take_changes` and `undo_from`.
  explicit TimerTable(bool is_durable) : is_durable_(is_durable) {}

  // For commands; see Command::schedule.
  Result<void> schedule(Index command, std::string_view id, WallTime when, std::string_view data);
  bool cancel(Index command, std::string_view id);
  [[nodiscard]] bool has(std::string_view id) const;
  // Undoes the timer changes of this batch from `command` on, after a database has rolled those commands back.
  void undo_from(Index command);
  // Call `begin_batch` before each batch. A durable machine then promises with `will_be_stored` to call `take_changes`;
  // otherwise its commands get no timers.
  void begin_batch();
  void will_be_stored();
  // The machine has kept its state over a restart, without the timers. Commands that use timers throw, until `clear`.
  void mark_lost();

  // Removes the timer that this entry names and returns it. Null if that is gone, not due at the entry's time, or
  // overtaken.
  TimerRef take(const Command& entry);

  // For timer entries in the middle of a batch, whose fate depends on the commands before them.
  //
  // Turns the entry into the command that it may become. Call it in the order of the log. False if the entry is
  // malformed.
  [[nodiscard]] bool offer(Command& entry);
  // For Command::claim: takes the timer of an offered entry. May be repeated. True for a timer that was taken before
  // the batch.
  [[nodiscard]] bool claim(Command& command);
  // Returns what `claim` has returned or would return, for callers that only observe the command.
  [[nodiscard]] bool recall(Command& command);
  // After the batch. False if the machine has not claimed all offered entries.
  [[nodiscard]] bool end_offers();

  // Whether a timer has ever reached `claim`. A machine that overrides `apply` may bypass the base class that calls
  // `claim`.
  [[nodiscard]] bool was_claimed_from() const;
  [[nodiscard]] PassedOver& passed_over() { return passed_over_; }
  // The history number is kept here because it reaches a DurableMachine by the same path as the timers.
  [[nodiscard]] StoredHistory& history() { return history_; }
  // Likewise the results, because commands reach this table through all wrappers and threads.
  [[nodiscard]] BatchResults& results() { return results_; }
  [[nodiscard]] const BatchResults& results() const { return results_; }

  // While this is set, a leader fires no timers. Only on the node's executor.
  void set_paused(bool is_paused) { is_paused_ = is_paused; }
  [[nodiscard]] bool is_paused() const { return is_paused_; }

  [[nodiscard]] std::size_t size() const;
  [[nodiscard]] std::optional<WallTime> next_time() const;
  // The first timers that are due at `now`: at least one, unless there is none, and at most about `max_bytes`.
  [[nodiscard]] std::vector<TimerRef> due(WallTime now, std::uint64_t max_bytes) const;
  // How many of `timers` have neither fired nor been cancelled.
  [[nodiscard]] std::size_t count_pending(const std::vector<TimerRef>& timers) const;
  // The digest of all timers; 0 if there are none.
  [[nodiscard]] std::uint64_t digest() const;

  // A view of the timers as they were at `begin_reading`, however the table changes. Creating a reader copies nothing:
  // the table hands over the timers that it removes before they were read.
  class Reader {
   public:
    [[nodiscard]] std::size_t count() const { return count_; }
    [[nodiscard]] std::uint64_t text_bytes() const { return text_bytes_; }  // of ids and data

   private:
    friend class TimerTable;
    std::size_t count_ = 0;
    std::uint64_t text_bytes_ = 0;
    Index newest_;  // timers of later commands are left out
    TimerRef last_read_;
    Ordered removed_;
  };
  [[nodiscard]] std::shared_ptr<Reader> begin_reading();
  // Returns the reader's next timer in the order of their times; null at the end.
  [[nodiscard]] TimerRef read_next(Reader& reader) const;

  // For a restore: call `clear`, then `load` for each timer. `load` returns false if the timer is invalid.
  void clear();
  bool load(PendingTimer timer);

  // Adds the timers as values for a DurableMachine, one value for each timer.
  void add_values(DurableMachine::Values& values) const;
  // For the split of a range. Both concern the timers with ids from `begin` on, and before `end` unless that is empty.
  void add_values_between(std::string_view begin, std::string_view end, DurableMachine::Values& values) const;
  void remove_between(std::string_view begin, std::string_view end);
  // An id outside those bounds that `command`, the latest so far, has set or tried to cancel.
  [[nodiscard]] std::optional<std::string> id_used_outside(Index command, std::string_view begin,
                                                           std::string_view end) const;
  // Adds the values that have changed since the last call. A removed value is empty.
  void take_changes(DurableMachine::Values& values);
  [[nodiscard]] static bool is_own_value(std::string_view name);
  // Loads the values that belong to this table, and removes them from `values`.
  Result<void> take_values(DurableMachine::Values& values);
  // Whether the table matches the state that the machine had at the start. Set by `mark_loaded` and by `take_values`.
  [[nodiscard]] bool is_loaded() const { return is_loaded_; }
  void mark_loaded() { is_loaded_ = true; }

 private:
  struct Change {
    Index command;
    std::string id;
    TimerRef before;
    bool is_firing = false;  // a firing precedes its command, so it stays if only that command is rolled back
  };
  struct Offer {
    Index index;
    TimerEntry named;                    // refers to the batch
    std::optional<TimerRef> fired = {};  // set by `claim`; null if the timer does not fire
  };

  [[nodiscard]] TimerRef timer_to_fire(const TimerEntry& named, const Command& entry) const;
  [[nodiscard]] bool is_overtaken(const TimerRef& timer, const Command& entry) const;
  [[nodiscard]] Offer* find_offer(Index index);
  static bool complete(Command& command, const Offer& offer);
  void check_not_lost() const;
  [[nodiscard]] TimerRef find(std::string_view id) const;
  void change(Index command, std::string_view id, TimerRef timer);
  void replace(std::string_view id, TimerRef timer);
  void insert(TimerRef timer);
  static void keep_for(Reader& reader, const TimerRef& timer);
  void erase(const TimerRef& timer);
  bool load_value(std::string_view name, std::string_view value);

  const bool is_durable_;
  mutable std::mutex mutex_;
  Ordered by_time_;
  std::map<std::string_view, TimerRef> by_id_;  // not a hash table, whose rehashing would stall the loop
  std::uint64_t text_bytes_ = 0;
  std::uint64_t digest_ = 0;
  Index newest_;  // no timer was set by a later command
  PassedOver passed_over_;
  BatchResults results_;
  StoredHistory history_;
  std::vector<std::weak_ptr<Reader>> readers_;
  std::vector<Offer> offers_;
  bool was_claimed_from_ = false;
  bool is_lost_ = false;
  bool is_paused_ = false;
  bool is_loaded_ = false;

  // For a durable machine.
  bool will_be_stored_ = false;
  std::vector<Change> journal_;  // of this batch
  std::set<std::string> changed_;
};

// For a database that has rolled back this command, and any after it.
inline void undo_timers_from(const Command& command) {
  if (command.timers != nullptr) command.timers->undo_from(command.index);
}

}  // namespace keel
