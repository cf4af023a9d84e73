// The state machine of the lock service.
#pragma once

#include <keel/port/simple_machine.hpp>
#include <map>
#include <sstream>

class Locks : public keel::SimpleMachine {
 public:
  // "acquire NAME OWNER SECONDS" or "release NAME OWNER"
  std::string execute(const keel::Command& command) override {
    if (command.is_timer()) {
      locks_.erase(std::string(command.timer_id));
      return "expired";
    }
    std::istringstream words{std::string(command.text())};
    std::string verb, name, owner;
    int seconds = 0;
    words >> verb >> name >> owner;
    if (verb == "release" && words) return release(command, name, owner);
    if (verb == "acquire" && words >> seconds && seconds > 0) return acquire(command, name, owner, seconds);
    return "invalid command";
  }

  std::string show(const std::string& name) const {
    const auto lock = locks_.find(name);
    if (lock == locks_.end()) return "free";
    return "held by " + lock->second.owner + " with token " + std::to_string(lock->second.token);
  }

  std::optional<std::string> save() const override {
    std::ostringstream out;
    for (const auto& [name, lock] : locks_)
      out << name << ' ' << lock.owner << ' ' << lock.token << '\n';
    return out.str();
  }

  bool load(std::string_view state) override {
    locks_.clear();
    std::istringstream in{std::string(state)};
    for (std::string name; in >> name;) {
      if (!(in >> locks_[name].owner >> locks_[name].token)) return false;
    }
    return true;
  }

 private:
  struct Lock {
    std::string owner;
    std::uint64_t token = 0;
  };

  std::string acquire(const keel::Command& command, const std::string& name, const std::string& owner, int seconds) {
    if (locks_.contains(name)) return show(name);
    const auto timer = command.schedule(name, command.time() + std::chrono::seconds(seconds), "");
    if (!timer) return "invalid command";
    locks_[name] = {owner, command.index.value()};
    return "granted with token " + std::to_string(command.index.value());
  }

  std::string release(const keel::Command& command, const std::string& name, const std::string& owner) {
    if (!locks_.contains(name) || locks_[name].owner != owner) return show(name);
    command.cancel(name);
    locks_.erase(name);
    return "released";
  }

  std::map<std::string, Lock> locks_;
};
