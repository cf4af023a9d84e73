#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keelkv/data/glob.hpp"
#include "keelkv/data/topic.hpp"

namespace keelkv {

// A call of a script that its user's rules have refused.
struct ScriptDenial {
  enum class Of : std::uint8_t { command, key, channel };

  Of of = Of::command;
  std::string_view command;  // CommandSpec::name
  std::strong_ordering operator<=>(const ScriptDenial&) const = default;
};

// The messages of the entry that is being applied, and what else the server must learn from it. They are delivered
// after the whole entry, and are not state. The limits are the same on every replica, and must never change.
class Outbox {
 public:
  static constexpr std::size_t max_memory = 32u << 20;

  struct Letter {
    Topic channel;
    std::string text;
  };

  // False if the entry's messages would take more than `max_memory`.
  [[nodiscard]] bool add(Topic channel, std::string_view text, std::uint64_t receivers) {
    const std::size_t memory = channel.memory() + text.size();
    if (memory > max_memory - memory_) return false;
    is_used_ = true;
    memory_ += memory;
    deliveries_ += receivers;
    letters_.push_back({std::move(channel), std::string(text)});
    return true;
  }
  [[nodiscard]] std::size_t size() const { return letters_.size(); }
  // The receivers of all messages that were added, on all nodes.
  [[nodiscard]] std::uint64_t deliveries() const { return deliveries_; }
  // Keeps only the first `size` messages, to undo the commands that added the others.
  void cut_back(std::size_t size) {
    for (; letters_.size() > size; letters_.pop_back())
      memory_ -= letters_.back().channel.memory() + letters_.back().text.size();
  }
  [[nodiscard]] std::span<const Letter> letters() const { return letters_; }

  // Shared by all messages of the entry, to match the subscribers' patterns.
  [[nodiscard]] GlobSteps& pattern_steps() {
    is_used_ = true;
    return pattern_steps_;
  }
  [[nodiscard]] std::uint64_t pattern_steps_left() const { return pattern_steps_.left(); }

  // A message has exceeded a limit, which undoes an entry with scripts. `why` must be a literal.
  void note_refusal(std::string_view why) {
    is_used_ = true;
    refusal_ = why;
  }
  [[nodiscard]] std::string_view refusal() const { return refusal_; }

  // The entry has changed the SubscriberTable.
  void note_announcement() { is_used_ = has_announcement_ = true; }
  [[nodiscard]] bool has_announcement() const { return has_announcement_; }

  // All scripts of an entry have one user. Undoing a script keeps its denials.
  void note_denial(std::string_view user, ScriptDenial denial) {
    is_used_ = true;
    denied_user_ = user;
    ++denials_[denial];
  }
  [[nodiscard]] const std::map<ScriptDenial, std::uint64_t>& denials() const { return denials_; }
  [[nodiscard]] std::string_view denied_user() const { return denied_user_; }

  // False while this object is as it was constructed.
  [[nodiscard]] bool is_used() const { return is_used_; }

 private:
  bool is_used_ = false;
  bool has_announcement_ = false;
  std::size_t memory_ = 0;
  std::uint64_t deliveries_ = 0;
  std::vector<Letter> letters_;
  GlobSteps pattern_steps_;
  std::string_view refusal_;
  std::map<ScriptDenial, std::uint64_t> denials_;  // with the number of each
  std::string denied_user_;
};

}  // namespace keelkv
