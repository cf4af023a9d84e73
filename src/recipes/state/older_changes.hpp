#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "recipes/format.hpp"

namespace keel::recipes {

// The changes that have left the list of all maps' latest ones, by map. Where that list drops the oldest change, this
// one drops from the map that has most. So a busy map pushes out only its own changes.
class OlderChanges {
 public:
  static constexpr std::size_t max_maps = 4096;  // the one that has not changed for longest is forgotten
  static constexpr std::size_t max_gaps = 64;

  // Against RecipeBounds::change_bytes. It has a minimum, so that this also bounds the number of changes.
  [[nodiscard]] static std::uint64_t weight_of(const std::string& map, const Item& change);

  // The changes up to the revision `lost` are gone already.
  explicit OlderChanges(std::uint64_t lost) : lost_(lost) {}

  // Takes the next change of any map. The changes of that map may then weigh `room`.
  void add(const std::string& map, Item change, std::uint64_t room);
  // The map's changes, the oldest first. Null if one after `revision` may be missing, or there was no such revision.
  [[nodiscard]] const std::deque<Item>* complete_after(const std::string& map, std::uint64_t revision) const;
  [[nodiscard]] std::uint64_t last_revision() const { return by_age_.empty() ? lost_ : by_age_.rbegin()->first; }

  void save(ByteWriter& out) const;
  // Only for an empty object.
  void load(ByteReader& in);

 private:
  struct History {
    std::uint64_t lost = 0;  // the revision of the last change that was dropped
    std::deque<Item> changes;
    std::uint64_t weight = 0;

    [[nodiscard]] std::uint64_t last() const { return changes.empty() ? lost : changes.back().version; }
  };

  void list(const std::string& map, const History& history);
  void unlist(const History& history);
  void trim(const std::string& map, std::uint64_t room);

  std::uint64_t lost_;  // any map may lack changes up to this revision
  std::map<std::string, History> histories_;
  std::map<std::uint64_t, std::string> by_age_;                  // by History::last
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_weight_;  // with History::last
  std::uint64_t weight_ = 0;
  // The widest steps from one revision to the next, each as its width and its beginning. Revisions jump in a restore,
  // and a watcher whose revision lies within such a step has seen changes that are lost.
  std::set<std::pair<std::uint64_t, std::uint64_t>> gaps_;
};

}  // namespace keel::recipes
