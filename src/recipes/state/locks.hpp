#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <tuple>

#include "recipes/state/step.hpp"
#include "runtime/machine/recipe_report.hpp"

namespace keel::recipes {

// All locks of a cluster. A lock is a line of claims, each of which runs out unless its sender repeats it.
//
// The first claim has the lock only once its sender has asked again. So the sender knows when its lease began, and a waiter
// that has died holds the others up for `time_to_confirm`, however long its lease would be.
//
//   0 s  acquire(a)  granted, token 10        a
//   1 s  acquire(b)  waiting                  a b
//   2 s  release(a)                           b, which runs out at 5 s
//   2 s  acquire(b)  granted, token 13        b, which runs out after its lease
//
// From format level 4 on, a first claim that stays silent for `time_to_roll_call` causes a roll call: all claims must
// be repeated within the rest of `time_to_confirm`. So dead waiters run out together, and live ones keep their places.
class Locks {
 public:
  static constexpr Milliseconds time_in_line = std::chrono::seconds(60);
  static constexpr Milliseconds time_to_confirm = std::chrono::seconds(3);
  static constexpr Milliseconds time_to_roll_call = std::chrono::seconds(1);
  static constexpr std::size_t process_bytes = 80;

  Outcome acquire(const Request& request, Step& step);
  Outcome renew(const Request& request, Step& step);
  Outcome release(const Request& request, Step& step);
  void expire(Step& step);
  void move_back(WallTime::duration by);

  [[nodiscard]] Answer holder(const Request& request, const LeaseClock& clock) const;
  void report(RecipeReport& out, std::size_t limit, const LeaseClock& clock) const;
  [[nodiscard]] WallTime next_deadline() const { return first_time(deadlines_); }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  void save(ByteWriter& out) const;
  // Only for an empty object.
  void load(ByteReader& in);
  void save_level_four(ByteWriter& out) const;
  void load_level_four(ByteReader& in);

 private:
  struct Claim {
    std::uint64_t id = 0;
    std::string value;
    std::uint64_t token = 0;  // 0 until the lock is granted
    WallTime expires{};       // in lease time
    // From format level 4 on.
    std::string process = {};
    bool is_called = false;  // has not answered a roll call yet

    auto parts() { return std::tie(id, value, token, expires); }
  };
  using Line = std::deque<Claim>;

  [[nodiscard]] Claim* find(const std::string& lock, std::uint64_t id);
  Claim& append(const std::string& lock, Claim claim);
  void remove(const std::string& lock, std::uint64_t id, const Step& step);
  void call_roll(const std::string& lock, const Step& step);
  void set_deadline(const std::string& lock, Claim& claim, WallTime expires);

  std::map<std::string, Line> lines_;
  std::set<std::tuple<WallTime, std::string, std::uint64_t>> deadlines_;  // with the lock and the claim
  std::uint64_t bytes_ = 0;
};

}  // namespace keel::recipes
