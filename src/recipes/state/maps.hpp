#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <tuple>

#include "recipes/state/step.hpp"

namespace keel::recipes {

// All maps of a cluster, and their latest changes.
class Maps {
 public:
  Outcome put(const Request& request, Step& step);
  Outcome erase(const Request& request, Step& step);
  void expire(Step& step);
  void move_back(WallTime::duration by);

  [[nodiscard]] Answer get(const Request& request) const;
  [[nodiscard]] Answer list(const Request& request) const;
  [[nodiscard]] Answer changes(const Request& request) const;
  [[nodiscard]] WallTime next_deadline() const { return first_time(deadlines_); }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  void save(ByteWriter& out) const;
  // Only for an empty object.
  void load(ByteReader& in);

 private:
  struct Stored {
    std::string value;
    std::uint64_t version = 0;
    WallTime expires = never;

    auto parts() { return std::tie(value, version, expires); }
  };
  struct Change {
    std::string map;
    Item item;

    auto parts() { return std::tie(map, item); }
    [[nodiscard]] std::uint64_t cost() const {
      return cost_of(map, item.key, item.value ? *item.value : std::string_view());
    }
  };

  [[nodiscard]] const Stored* find(const std::string& map, const std::string& key) const;
  [[nodiscard]] Answer empty_page(const std::string& map) const;
  void insert(const std::string& map, const std::string& key, Stored stored);
  void remove(const std::string& map, const std::string& key);
  void record(Change change);

  std::map<std::string, std::map<std::string, Stored>> maps_;
  std::set<std::tuple<WallTime, std::string, std::string>> deadlines_;  // with the map and the key
  std::uint64_t bytes_ = 0;
  std::deque<Change> changes_;  // the oldest first
  std::uint64_t change_bytes_ = 0;
  std::uint64_t last_dropped_ = 0;  // the revision of the change before the first of `changes_`
};

}  // namespace keel::recipes
