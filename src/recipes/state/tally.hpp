#pragma once

#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <vector>

namespace keel::recipes {

// Bytes by the name of their object, and in all.
class ByteTally {
 public:
  void add(const std::string& name, std::uint64_t bytes) {
    by_name_[name] += bytes;
    total_ += bytes;
  }
  void remove(const std::string& name, std::uint64_t bytes) {
    by_name_.at(name) -= bytes;
    if (by_name_.at(name) == 0) by_name_.erase(name);
    total_ -= bytes;
  }

  [[nodiscard]] std::uint64_t of(const std::string& name) const {
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? 0 : found->second;
  }
  [[nodiscard]] std::uint64_t total() const { return total_; }

 private:
  std::map<std::string, std::uint64_t> by_name_;
  std::uint64_t total_ = 0;
};

// The names of at most `limit` objects, the largest first, and equal ones in the order of their names.
[[nodiscard]] std::vector<std::string> largest_of(const auto& objects, std::size_t limit) {
  std::multimap<std::size_t, const std::string*, std::greater<>> largest;
  for (const auto& [name, object] : objects) {
    if (largest.size() < limit || (limit > 0 && object.size() > largest.rbegin()->first))
      largest.emplace(object.size(), &name);
    if (largest.size() > limit) largest.erase(std::prev(largest.end()));
  }
  std::vector<std::string> names;
  names.reserve(largest.size());
  for (const auto& [size, name] : largest)
    names.push_back(*name);
  return names;
}

}  // namespace keel::recipes
