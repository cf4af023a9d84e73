// The part of KeyFeed that divides the keys among the parts, and keeps each range to one of them.
#include <algorithm>
#include <utility>

#include "client/groups/key_feed.hpp"

namespace keel::client {

KeyFeed::Part& KeyFeed::add_part(RangePosition at) {
  const auto part = std::make_shared<Part>();
  part->at = std::move(at);
  parts_.emplace(part->at.keys.begin, part);
  changed(*part);
  idle_.push_back(part);
  return *part;
}

// Another part must take its keys before the next batch.
void KeyFeed::remove_part(Part& part) {
  const std::string begin = part.at.keys.begin;
  move_to(part, 0);
  give_up_turn(part);
  changed_.erase(begin);
  parts_.erase(begin);
}

void KeyFeed::set_keys(Part& part, KeyRange keys) {
  changed_.erase(part.at.keys.begin);
  auto own = parts_.extract(part.at.keys.begin);
  own.key() = keys.begin;
  parts_.insert(std::move(own));
  part.at.keys = std::move(keys);
  changed(part);
}

// A child begins on the hosts of its parent, so the part keeps its host.
void KeyFeed::move_to(Part& part, std::uint64_t group) {
  if (name_ != nullptr && part.at.group != 0) unacknowledged_.insert(part.at.group);
  part.at.group = group;
  part.route.history.reset();
  part.past.forget();
  part.merge.reset();
  part.consumer.reset();
  part.needs_own_reader = false;
  changed(part);
}

// Gives the keys from `key` on to a new part, if the part has any of them and any others.
KeyFeed::Part* KeyFeed::divide(Part& part, const std::string& key, std::uint64_t group, Index next) {
  if (key <= part.at.keys.begin || !part.at.keys.contains(key)) return nullptr;
  Part& upper = add_part({{key, std::exchange(part.at.keys.end, key)}, group, next, part.at.history});
  upper.route.host = part.route.host;
  changed(part);
  return &upper;
}

void KeyFeed::changed(Part& part) {
  changed_.insert(part.at.keys.begin);
  if (name_ == nullptr || part.at.group == 0) return;
  unacknowledged_.insert(part.at.group);
  name_->need(part.at.group, std::max(part.at.next, Index(1)));
}

// The caller has the present position of each part. Parts in the same group share the name, so the slowest decides.
void KeyFeed::acknowledge() {
  std::map<std::uint64_t, Index> firsts;
  for (const std::uint64_t group : std::exchange(unacknowledged_, {}))
    firsts[group] = {};
  for (const auto& [begin, part] : parts_) {
    const auto first = firsts.find(part->at.group);
    const Index needed = std::max(part->at.next, Index(1));
    if (first != firsts.end() && (first->second == Index() || needed < first->second)) first->second = needed;
  }
  for (const auto& [group, first] : firsts)
    name_->acknowledge(group, first);
}

std::vector<KeyFeed::Part*> KeyFeed::others_with(const KeyRange& keys, const Part& part) const {
  std::vector<Part*> others;
  const KeyRange wanted = keys.intersection(keys_);
  if (wanted.is_empty()) return others;
  for (auto each = std::prev(parts_.upper_bound(wanted.begin));
       each != parts_.end() && (wanted.end.empty() || each->first < wanted.end); ++each) {
    if (each->second.get() != &part) others.push_back(each->second.get());
  }
  return others;
}

std::vector<KeyFeed::Part*> KeyFeed::neighbours_in_group(const Part& part) const {
  std::vector<Part*> found;
  const auto add = [&](Part& other) {
    if (other.at.group == part.at.group && !other.needs_state()) found.push_back(&other);
  };
  const auto own = parts_.find(part.at.keys.begin);
  if (own != parts_.begin()) add(*std::prev(own)->second);
  if (std::next(own) != parts_.end()) add(*std::next(own)->second);
  return found;
}

// A position that has not been read yet, or that a program has stored without its history, fits every history.
bool KeyFeed::is_other_history(HistoryId one, HistoryId other) {
  return one.number != 0 && other.number != 0 && one.number != other.number;
}

void KeyFeed::join_neighbours(Part& part) {
  for (Part* const other : neighbours_in_group(part)) {
    if (other->at.next != part.at.next || is_other_history(other->at.history, part.at.history)) continue;
    if (part.at.history.number == 0) part.at.history = other->at.history;
    const KeyRange& own = part.at.keys;
    const KeyRange& its = other->at.keys;
    KeyRange both = its.begin < own.begin ? KeyRange{its.begin, own.end} : KeyRange{own.begin, its.end};
    remove_part(*other);
    set_keys(part, std::move(both));
    return join_neighbours(part);
  }
}

// A part that has not looked up its group may turn out to be in an ancestor. Two parts are in the same log only with
// positions that 0.5 has stored, or that the user has put together.
bool KeyFeed::must_wait(const Part& part) const {
  const auto is_behind = [&](const Part* other) { return other->at.next < part.at.next && !other->has_no_range; };
  const auto may_come_here = [&](const Part* other) {
    const GroupId group(other->at.group);
    return is_behind(other) && (group == GroupId() || std::ranges::binary_search(part.merge->ancestors, group));
  };
  return std::ranges::any_of(neighbours_in_group(part), is_behind) ||
         (part.is_at_merge() && std::ranges::any_of(others_with(part.merge->keys, part), may_come_here));
}

// The other keys of a merged range have skipped its log, whose commands for them may have changed this part's keys too.
bool KeyFeed::must_load(const Part& part) const {
  return options_.loads_state && part.is_at_merge() && part.at.keys != part.merge->keys.intersection(keys_);
}

// Another part may have a share of the range after a merge. What else that part has must be loaded too.
void KeyFeed::take_whole_range(Part& part, const KeyRange& range) {
  const KeyRange wanted = range.intersection(keys_);
  divide(part, wanted.end, 0, Index());
  std::vector<KeyRange> rests;
  for (Part* const other : others_with(wanted, part)) {
    const KeyRange keys = other->at.keys;
    remove_part(*other);
    if (keys.begin < wanted.begin) rests.push_back({keys.begin, wanted.begin});
    if (!wanted.end.empty() && keys.contains(wanted.end)) rests.push_back({wanted.end, keys.end});
  }
  set_keys(part, wanted);
  for (KeyRange& keys : rests)
    add_part({.keys = std::move(keys), .next = Index()});
}

void KeyFeed::load_again(Part& part) {
  give_up_turn(part);
  move_to(part, 0);
  part.at = {.keys = part.at.keys, .next = Index()};
  idle_.push_back(part.weak_from_this());
}

void KeyFeed::give_up_turn(Part& part) {
  part.consumer.reset();
  part.state = {};
  if (!std::exchange(part.has_turn, false)) return;
  if (part.needs_state()) {
    is_loading_ = false;
  } else {
    --own_readers_;
  }
}

}  // namespace keel::client
