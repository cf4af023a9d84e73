#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "keel/port/executor.hpp"
#include "recipes/format.hpp"

namespace keel::recipes {

// Holds requests back while commands that were given up are being withdrawn. A request waits only for the barriers that
// are up when it arrives, so a stream of cancellations cannot starve it.
class Barriers {
 public:
  // `name` is that of the command's object. Returns the argument for `lower`.
  [[nodiscard]] std::uint64_t raise(const std::string& name) {
    names_.insert(name);
    return wait(nullptr);
  }
  void lower(std::uint64_t barrier, const std::string& name) {
    names_.erase(names_.find(name));
    leave(barrier);
    while (!line_.empty() && line_.begin()->second != nullptr)
      line_.extract(line_.begin()).mapped()();
  }

  // Every command waits, because one object may guard another, as a lock does. Queries of other objects go on, also
  // while the cluster takes no commands.
  [[nodiscard]] bool hold_back(const Request& request) const {
    return is_query(request.operation) ? names_.contains(request.name) : !names_.empty();
  }
  // Only while a barrier is up. Returns the argument for `leave`, which cancels the wait.
  [[nodiscard]] std::uint64_t wait(Task then) {
    line_.emplace(++last_place_, std::move(then));
    return last_place_;
  }
  void leave(std::uint64_t place) { line_.erase(place); }

 private:
  std::map<std::uint64_t, Task> line_;  // a barrier has no task
  std::multiset<std::string> names_;
  std::uint64_t last_place_ = 0;
};

}  // namespace keel::recipes
