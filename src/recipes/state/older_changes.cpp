#include "recipes/state/older_changes.hpp"

#include <algorithm>

namespace keel::recipes {

std::uint64_t OlderChanges::weight_of(const std::string& map, const Item& change) {
  return std::max(cost_of(map, change.key, change.value ? *change.value : std::string_view()),
                  RecipeBounds::change_bytes / RecipeBounds::changes);
}

void OlderChanges::add(const std::string& map, Item change, std::uint64_t room) {
  gaps_.emplace(change.version - last_revision(), last_revision());
  if (gaps_.size() > max_gaps) gaps_.erase(gaps_.begin());

  History& history = histories_[map];
  unlist(history);
  history.weight += weight_of(map, change);
  history.changes.push_back(std::move(change));
  list(map, history);
  trim(map, room);

  if (histories_.size() > max_maps) {
    lost_ = by_age_.begin()->first;
    unlist(histories_.extract(by_age_.begin()->second).mapped());
  }
  while (weight_ > RecipeBounds::change_bytes) {
    const auto [weight, last] = *by_weight_.rbegin();
    trim(by_age_.at(last), weight - 1);
  }
}

const std::deque<Item>* OlderChanges::complete_after(const std::string& map, std::uint64_t revision) const {
  static const std::deque<Item> none;
  const auto skips = [&](const auto& gap) { return revision > gap.second && revision - gap.second < gap.first; };
  if (revision < lost_ || std::ranges::any_of(gaps_, skips)) return nullptr;
  const auto found = histories_.find(map);
  if (found == histories_.end()) return &none;
  return revision < found->second.lost ? nullptr : &found->second.changes;
}

void OlderChanges::list(const std::string& map, const History& history) {
  by_age_.emplace(history.last(), map);
  by_weight_.emplace(history.weight, history.last());
  weight_ += history.weight;
}

void OlderChanges::unlist(const History& history) {
  by_age_.erase(history.last());
  by_weight_.erase({history.weight, history.last()});
  weight_ -= history.weight;
}

void OlderChanges::trim(const std::string& map, std::uint64_t room) {
  auto& [name, history] = *histories_.find(map);  // `map` may be a part of `by_age_`
  unlist(history);
  for (; history.weight > room; history.changes.pop_front()) {
    history.weight -= weight_of(name, history.changes.front());
    history.lost = history.changes.front().version;
  }
  list(name, history);
}

void OlderChanges::save(ByteWriter& out) const {
  write(out, lost_, gaps_, std::uint64_t{histories_.size()});
  for (const auto& [map, history] : histories_)
    write(out, map, history.lost, history.changes);
}

void OlderChanges::load(ByteReader& in) {
  read(in, lost_, gaps_);
  read_each(in, [&] {
    std::string map;
    History history;
    read(in, map, history.lost, history.changes);
    for (const Item& change : history.changes)
      history.weight += weight_of(map, change);
    in.require(std::ranges::is_sorted(history.changes, {}, &Item::version));
    in.require(history.last() > lost_ && !by_age_.contains(history.last()) && !histories_.contains(map));
    if (in.ok()) list(map, histories_[map] = std::move(history));
  });
}

}  // namespace keel::recipes
