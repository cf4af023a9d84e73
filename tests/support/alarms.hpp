#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <sstream>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "keel/port/simple_machine.hpp"

namespace keel::test {

// A model of the timers that its commands have set, against which it judges what Keel does. A command is a list of steps:
// "set ID MILLISECONDS THEN" and "cancel ID". A timer's data is THEN with blanks for its commas, and is executed likewise.
class AlarmModel {
 public:
  // Returns the errors of `schedule`, and "none" for each `cancel` that finds no timer.
  std::string execute(const Command& command) {
    history_ = std::hash<std::string>()(fmt::format("{} {} {}", history_, command.index.value(), command.text()));
    now_ = command.time().time_since_epoch().count();
    if (command.is_timer()) note_fired(command);
    std::string reply;
    std::istringstream steps{std::string(command.text())};
    for (std::string step, id; steps >> step >> id;) {
      if (step == "set") reply += set(command, id, steps);
      if (step == "cancel") reply += cancel(command, id);
    }
    return reply;
  }

  [[nodiscard]] std::size_t pending() const { return pending_.size(); }
  [[nodiscard]] std::uint64_t fired() const { return fired_; }
  // The first thing that Keel has done wrong, or a timer that is more than `late` milliseconds overdue; empty if there is none.
  [[nodiscard]] std::string wrong(std::int64_t late = 3000) const {
    for (const auto& [id, alarm] : pending_) {
      if (alarm.first + late < now_) return fmt::format("timer {} is {} ms overdue", id, now_ - alarm.first);
    }
    return wrong_ == "-" ? "" : wrong_;
  }

  [[nodiscard]] std::string text() const {
    std::string text = fmt::format("{} {} {} {}", history_, fired_, now_, wrong_);
    for (const auto& [id, alarm] : pending_)
      text += fmt::format(" {} {} {}", id, alarm.first, alarm.second);
    return text;
  }
  bool load(std::string_view text) {
    pending_.clear();
    std::istringstream in{std::string(text)};
    if (!(in >> history_ >> fired_ >> now_ >> wrong_)) return false;
    for (std::string id; in >> id;)
      in >> pending_[id].first >> pending_[id].second;
    return true;
  }

 private:
  static std::string with_blanks(std::string text) {
    std::ranges::replace(text, ',', ' ');
    return text;
  }
  void require(bool holds, std::string_view what, const Command& command) {
    if (!holds && wrong_ == "-") wrong_ = fmt::format("{}-at-entry-{}", what, command.index.value());
  }
  void note_fired(const Command& command) {
    ++fired_;
    const auto alarm = pending_.extract(std::string(command.timer_id));
    require(!alarm.empty(), "a-timer-that-is-not-set-fires", command);
    if (alarm.empty()) return;
    require(alarm.mapped().first <= now_, "a-timer-fires-early", command);
    require(with_blanks(alarm.mapped().second) == command.text(), "a-timer-has-other-data", command);
  }
  std::string set(const Command& command, const std::string& id, std::istream& steps) {
    std::int64_t delay = 0;
    std::string then;
    steps >> delay >> then;
    const auto set = command.schedule(id, command.time() + std::chrono::milliseconds(delay), with_blanks(then));
    if (!set) return std::string(to_string(set.error().code));
    pending_[id] = {now_ + delay, then};
    return {};
  }
  std::string cancel(const Command& command, const std::string& id) {
    const bool was_set = command.cancel(id);
    require(was_set == (pending_.erase(id) != 0), "cancel-answers-wrongly", command);
    return was_set ? "" : "none";
  }

  std::map<std::string, std::pair<std::int64_t, std::string>> pending_;  // time and data
  std::uint64_t history_ = 0;                                            // of all commands and their indexes
  std::uint64_t fired_ = 0;
  std::int64_t now_ = 0;
  std::string wrong_ = "-";
};

// The model as a state machine in memory.
class Alarms : public SimpleMachine {
 public:
  Reply execute(const Command& command) override { return model_.execute(command); }
  [[nodiscard]] std::optional<std::string> save() const override { return model_.text(); }
  bool load(std::string_view state) override { return model_.load(state); }
  [[nodiscard]] const AlarmModel& model() const { return model_; }

 private:
  AlarmModel model_;
};

// A command for the model; `below(n)` draws a number. Timers are few and short, so they often meet.
inline std::string some_alarm(const std::function<std::uint64_t(std::uint64_t)>& below, std::uint64_t longest) {
  const std::uint64_t id = below(12);
  const std::uint64_t other = below(12);
  const std::uint64_t delay = below(below(2) == 0 ? longest : 20);
  switch (below(6)) {
    case 0: return fmt::format("cancel t{}", id);
    case 1: return fmt::format("set t{} {} cancel,t{}", id, delay, other);
    case 2: return fmt::format("set t{} {} set,t{},{},end", id, delay, other, delay);
    case 3: return fmt::format("set t{0} 0 first set t{0} {1} second", id, delay);
    default: return fmt::format("set t{} {} end", id, delay);
  }
}

}  // namespace keel::test
