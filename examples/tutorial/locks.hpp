// The state machine of the lock service.
#pragma once

#include <keel/typed/machine.hpp>
#include <map>

#include "api.hpp"

class Locks {
 public:
  std::string execute(const Acquire& acquire, const keel::Command& command) {
    if (acquire.seconds <= 0) return "invalid command";
    if (locks_.contains(acquire.name)) return answer(Show{acquire.name});
    const auto deadline = command.time() + std::chrono::seconds(acquire.seconds);
    const auto timer = LockApi::schedule(command, acquire.name, deadline, Release{acquire.name, acquire.owner});
    if (!timer) return "invalid command";
    locks_[acquire.name] = {acquire.owner, command.index.value()};
    return "granted with token " + std::to_string(command.index.value());
  }

  std::string execute(const Release& release, const keel::Command& command) {
    const auto lock = locks_.find(release.name);
    if (lock == locks_.end() || lock->second.owner != release.owner) return answer(Show{release.name});
    command.cancel(release.name);
    locks_.erase(lock);
    return "released";
  }

  [[nodiscard]] std::string answer(const Show& show) const {
    const auto lock = locks_.find(show.name);
    if (lock == locks_.end()) return "free";
    return "held by " + lock->second.owner + " with token " + std::to_string(lock->second.token);
  }

  void serialize(auto& archive) { archive(locks_); }

 private:
  struct Lock {
    std::string owner;
    std::uint64_t token = 0;
    void serialize(auto& archive) { archive(owner, token); }
  };
  std::map<std::string, Lock> locks_;
};

using LockMachine = keel::TypedMachine<LockApi, Locks>;
