#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/executor.hpp"
#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/data/store_observer.hpp"

namespace keelkv {

class Waiter;

// This node's waiters, by the keys that they wait for. Nothing here is in the log. When a key changes, the oldest
// sleepers are woken, as many as the key can serve. That happens in a task of its own, so only between whole entries.
//
//   Three clients sleep on `jobs`, and an entry pushes two elements. The first two get a turn, and each submits a pop.
//   A client of another node was faster, so the second finds nothing. It sleeps again, still ahead of the third.
class WaitingRoom final : private KeyObserver {
 public:
  struct LineName {
    std::uint64_t key_hash = 0;
    std::string key = {};
    std::string line = {};
    DatabaseNumber database = 0;
    std::strong_ordering operator<=>(const LineName&) const = default;
  };
  struct Sleeper {
    Waiter* waiter;
    std::size_t place;  // which of the waiter's keys this is
  };
  struct Line {
    std::map<std::uint64_t, Sleeper> sleepers;  // by ticket
    std::size_t members = 0;                    // asleep or not
    std::size_t turns = 0;                      // members that are about to take from the key
    bool is_changed = false;                    // the line is in `changed_`
  };
  using Lines = std::map<LineName, Line>;
  using Place = Lines::iterator;  // valid from `join` until `leave`

  // Both arguments must outlive this object.
  WaitingRoom(Executor& executor, KvMachine& machine) : executor_(executor), machine_(machine) {}
  ~WaitingRoom() { machine_.observe_keys(nullptr); }
  WaitingRoom(const WaitingRoom&) = delete;
  WaitingRoom& operator=(const WaitingRoom&) = delete;

  // For waiters. Tickets ascend.
  [[nodiscard]] std::uint64_t take_ticket() { return ++last_ticket_; }
  [[nodiscard]] Place join(DatabaseNumber database, std::string_view key, std::string_view line);
  void leave(Place place);
  // The line's sleepers may find something now.
  void mark_changed(Place place);
  void count_blocked(bool is_blocked) { is_blocked ? ++blocked_ : --blocked_; }
  // Whether this node has kept up with the log lately. Otherwise it may be about to need a snapshot, which would hide
  // what its pops have taken.
  [[nodiscard]] bool keeps_up() const { return executor_.now() < keeps_up_until_; }
  void note_confirmation() { keeps_up_until_ = executor_.now() + std::chrono::seconds(1); }
  [[nodiscard]] Executor& executor() const { return executor_; }
  [[nodiscard]] const KvStore& store() const { return machine_.store(); }

  void all_keys_changed() override;
  // From now on no waiter runs its command.
  void close() { is_closed_ = true; }
  [[nodiscard]] bool is_closed() const { return is_closed_; }
  // The waiters that have found nothing at first.
  [[nodiscard]] std::size_t blocked() const { return blocked_; }

 private:
  void key_changed(std::uint64_t key_hash) override;
  void wake_changed();

  Executor& executor_;
  KvMachine& machine_;
  Lines lines_;
  std::vector<Place> changed_;  // each counts as a member; while there are any, `wake_changed` is posted
  std::uint64_t last_ticket_ = 0;
  std::size_t blocked_ = 0;
  Instant keeps_up_until_ = Instant::min();
  bool is_closed_ = false;
};

}  // namespace keelkv
