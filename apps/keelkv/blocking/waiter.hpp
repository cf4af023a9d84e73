#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keelkv/blocking/waiting_room.hpp"
#include "keelkv/commands/blocking_form.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keelkv {

// One blocking request, from its arrival to its reply. It decides what its connection does next, and the connection
// does one thing at a time. So a request never times out while its command is in the log and may take an element.
class Waiter {
 public:
  static constexpr std::size_t max_keys = 1u << 14;

  enum class Step : std::uint8_t {
    run,       // run the command's handler; for a write, then call `found_nothing` or `may_retry` unless it is answered
    confirm,   // make a linearizable read, then call `confirmed` or `may_retry`
    sleep,     // do nothing until `wake` is called
    time_out,  // reply with a null
    fail,      // reply with `error`
  };

  // `wake` must call `next` later, not at once.
  Waiter(WaitingRoom& room, const CommandSpec& command, Args args, WaitPlan plan, std::function<void()> wake);
  ~Waiter();
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;

  [[nodiscard]] Step next();
  void confirmed();
  void found_nothing();
  // A step that began at `began` has failed without effect. False if steps have been failing for `patience`.
  [[nodiscard]] bool may_retry(Instant began, Duration patience);

  // Wakes the waiter if it sleeps, so that its connection checks the request again.
  void interrupt();
  // Ends the wait at its next step: with this error, or as a timeout if that is empty. `told` learns whether that has
  // happened, or a command in flight has found something first.
  void end(std::string error, std::move_only_function<void(bool)> told = {});
  // Lets others take the element that was meant for this waiter.
  void give_up_turn();
  // For the room: wakes the waiter if the key in this place can serve it.
  bool offer(std::size_t place);

  [[nodiscard]] Args args() const { return args_; }
  [[nodiscard]] const WaitPlan& plan() const { return plan_; }
  [[nodiscard]] const std::string& error() const { return *end_; }
  // Whether the command takes what it finds, so that others cannot have it.
  [[nodiscard]] bool takes() const { return command_.is_write(); }
  [[nodiscard]] bool is_asleep() const { return is_asleep_; }
  [[nodiscard]] bool is_blocked() const { return is_blocked_; }
  [[nodiscard]] std::size_t memory() const { return memory_; }

 private:
  [[nodiscard]] Finding look(std::size_t place, std::size_t ahead) const;
  [[nodiscard]] std::size_t ahead_in(std::size_t place) const;
  [[nodiscard]] bool finds_something(bool is_late);
  void take_turn(std::size_t place);
  Step sleep_until(std::optional<Instant> when);
  void leave_sleepers();

  WaitingRoom& room_;
  const CommandSpec& command_;
  const WaitPlan plan_;
  const std::function<void()> wake_;
  const std::uint64_t ticket_ = room_.take_ticket();
  std::vector<std::string> words_;
  std::vector<std::string_view> args_;      // views of `words_`
  std::vector<WaitingRoom::Place> places_;  // one for each key
  std::optional<std::size_t> turn_;         // the place whose element is meant for this waiter
  std::optional<Instant> ends_;             // none without a timeout
  std::optional<Instant> confirmed_at_;     // when the store was last known to be current
  std::optional<Instant> failing_since_;    // the beginning of the first of the steps that have failed in a row
  bool may_take_ = false;                   // the node was found to keep up since the last sleep
  bool must_pause_ = false;                 // the last step has failed
  std::optional<std::string> end_;          // set once the wait must end; empty: as a timeout
  std::vector<std::move_only_function<void(bool)>> told_;
  bool has_ended_ = false;  // `next` has acted on `end_`
  bool is_asleep_ = false;
  bool is_blocked_ = false;  // it has slept
  std::size_t memory_ = sizeof(Waiter);
  ScopedTimer timer_{room_.executor()};
};

}  // namespace keelkv
