#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "keel/port/executor.hpp"
#include "recipes/format.hpp"

namespace keel::recipes {

// Holds requests back while commands that were given up are being withdrawn. A request waits only for the barriers that
// are up when it arrives, so a stream of cancellations cannot starve it.
class Barriers {
 public:
  // What a command may change: an object, and in a map one key.
  using Target = std::tuple<Kind, std::string, std::string>;
  [[nodiscard]] static Target target_of(const Request& request) {
    return {kind_of(request.operation), request.name, request.key};
  }

  // Returns the argument for `lower`.
  [[nodiscard]] std::uint64_t raise(const Target& target) {
    targets_.insert(target);
    return wait(nullptr);
  }
  void lower(std::uint64_t barrier, const Target& target) {
    targets_.erase(targets_.find(target));
    leave(barrier);
    while (!line_.empty() && line_.begin()->second != nullptr)
      line_.extract(line_.begin()).mapped()();
  }

  // Every command waits, because one object may guard another, as a lock does. A query waits only if its answer could
  // show the change, so the others go on while the cluster takes no commands. Any page shows the size of its map.
  [[nodiscard]] bool hold_back(const Request& request) const {
    if (targets_.empty()) return false;
    if (!is_query(request.operation)) return true;
    if (request.operation == Operation::get_item) return targets_.contains(target_of(request));
    const Kind kind = kind_of(request.operation);
    const auto first = targets_.lower_bound(Target(kind, request.name, ""));
    return first != targets_.end() && std::get<0>(*first) == kind && std::get<1>(*first) == request.name;
  }
  // Only while a barrier is up. Returns the argument for `leave`, which cancels the wait.
  [[nodiscard]] std::uint64_t wait(Task then) {
    line_.emplace(++last_place_, std::move(then));
    return last_place_;
  }
  void leave(std::uint64_t place) { line_.erase(place); }

 private:
  std::map<std::uint64_t, Task> line_;  // a barrier has no task
  std::multiset<Target> targets_;
  std::uint64_t last_place_ = 0;
};

}  // namespace keel::recipes
