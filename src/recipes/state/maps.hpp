#pragma once

#include <deque>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "recipes/state/draft.hpp"
#include "recipes/state/older_changes.hpp"
#include "recipes/state/step.hpp"
#include "recipes/state/tally.hpp"

namespace keel::recipes {

// All maps of a cluster, and their latest changes.
class Maps {
 public:
  Outcome put(const Request& request, Step& step);
  Outcome erase(const Request& request, Step& step);
  // Keeps the item at least until `deadline`, if it still has this version.
  void prolong(const std::string& map, const std::string& key, std::uint64_t version, WallTime deadline);
  void expire(Step& step);
  void move_back(WallTime::duration by);
  void begin_level_four() { older_.emplace(last_dropped_); }

  [[nodiscard]] Answer get(const Request& request) const;
  [[nodiscard]] Answer list(const Request& request, const LeaseClock& clock) const;
  [[nodiscard]] Answer changes(const Request& request, const LeaseClock& clock) const;
  [[nodiscard]] WallTime next_deadline() const { return first_time(deadlines_); }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_.total(); }
  [[nodiscard]] std::uint64_t count() const { return maps_.size(); }

  // Returns the size of what it has appended.
  std::uint64_t save(Draft& draft) const;
  // Only for an empty object.
  void load(ByteReader& in);
  void save_level_four(ByteWriter& out) const { older_->save(out); }
  void load_level_four(ByteReader& in);

 private:
  struct Stored {
    std::string value;
    std::uint64_t version = 0;
    WallTime expires = never;  // in lease time

    auto parts() { return std::tie(value, version, expires); }
    [[nodiscard]] std::uint64_t saved_bytes() const { return saved_size(value) + 2 * saved_number_size; }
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
  [[nodiscard]] Answer empty_page(const std::string& map, const LeaseClock& clock) const;
  void insert(const std::string& map, const std::string& key, Stored stored);
  void remove(const std::string& map, const std::string& key);
  void record(Change change);

  SnapshotMap<std::string, SnapshotMap<std::string, Stored>> maps_;
  std::uint64_t saved_bytes_ = saved_number_size;                       // of `maps_`
  std::set<std::tuple<WallTime, std::string, std::string>> deadlines_;  // with the map and the key
  ByteTally bytes_;
  std::deque<Change> changes_;  // the oldest first
  std::uint64_t change_bytes_ = 0;
  std::uint64_t last_dropped_ = 0;     // the revision of the change before the first of `changes_`
  ByteTally change_weights_;           // of `changes_`, as OlderChanges counts them
  std::optional<OlderChanges> older_;  // from format level 4 on
};

}  // namespace keel::recipes
