// The state machine of the lock service.
#pragma once

#include <map>

#include "api.hpp"

struct Lock {
  std::string owner;
  std::uint64_t token = 0;
};

struct Locks {
  std::map<std::string, Lock> locks;

  std::string execute(const Acquire& acquire, const keel::Command& command) {
    if (acquire.seconds <= 0) return "invalid command";
    if (locks.contains(acquire.name)) return answer(Show{acquire.name});
    const auto deadline = command.time() + std::chrono::seconds(acquire.seconds);
    const auto timer = LockApi::schedule(command, acquire.name, deadline, Release{acquire.name, acquire.owner});
    if (!timer) return "invalid command";
    locks[acquire.name] = {acquire.owner, command.index.value()};
    return "granted with token " + std::to_string(command.index.value());
  }

  std::string execute(const Release& release, const keel::Command& command) {
    const auto lock = locks.find(release.name);
    if (lock == locks.end() || lock->second.owner != release.owner) return answer(Show{release.name});
    command.cancel(release.name);
    locks.erase(lock);
    return "released";
  }

  [[nodiscard]] std::string answer(const Show& show) const {
    const auto lock = locks.find(show.name);
    if (lock == locks.end()) return "free";
    return "held by " + lock->second.owner + " with token " + std::to_string(lock->second.token);
  }
};

using LockMachine = keel::TypedMachine<LockApi, Locks>;
