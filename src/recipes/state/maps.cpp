#include "recipes/state/maps.hpp"

#include <algorithm>
#include <utility>

namespace keel::recipes {
namespace {

// Fills one page of an answer.
class PageFiller {
 public:
  explicit PageFiller(Answer& page) : page_(page) {}

  // False if the page is full.
  bool add(Item item) {
    constexpr std::size_t page_bytes = 1u << 20;
    page_.has_more = page_.items.size() == RecipeBounds::page_items || bytes_ >= page_bytes;
    if (page_.has_more) return false;
    bytes_ += item.key.size() + (item.value ? item.value->size() : 0);
    page_.items.push_back(std::move(item));
    return true;
  }

 private:
  Answer& page_;
  std::size_t bytes_ = 0;
};

bool conditions_hold(const Request& request, const auto* stored) {
  if (request.if_value && (stored == nullptr || stored->value != *request.if_value)) return false;
  return !request.if_version || *request.if_version == (stored == nullptr ? 0 : stored->version);
}

}  // namespace

Outcome Maps::put(const Request& request, Step& step) {
  const Stored* const old = find(request.name, request.key);
  if (!conditions_hold(request, old)) return {Status::declined};
  const std::uint64_t cost = cost_of(request.name, request.key, request.value);
  const std::uint64_t freed = old == nullptr ? 0 : cost_of(request.name, request.key, old->value);
  if (cost > freed && !step.has_room_for(cost - freed, bytes_.of(request.name), bytes())) return {Status::full};
  const std::uint64_t version = step.next_number();
  remove(request.name, request.key);
  const WallTime expires = request.time == Milliseconds::zero() ? never : step.deadline_in(request.time);
  insert(request.name, request.key, {request.value, version, expires});
  record({request.name, {request.key, request.value, version}});
  return {Status::done, version};
}

Outcome Maps::erase(const Request& request, Step& step) {
  const Stored* const old = find(request.name, request.key);
  if (old == nullptr || !conditions_hold(request, old)) return {Status::declined};
  remove(request.name, request.key);
  record({request.name, {request.key, std::nullopt, step.next_number()}});
  return {};
}

void Maps::prolong(const std::string& map, const std::string& key, std::uint64_t version, WallTime deadline) {
  const Stored* const old = find(map, key);
  if (old == nullptr || old->version != version || old->expires >= deadline) return;
  Stored item{old->value, version, deadline};
  remove(map, key);
  insert(map, key, std::move(item));
}

void Maps::expire(Step& step) {
  for (int count = 0; count < deadlines_per_step && !deadlines_.empty() && step.has_passed(next_deadline()); ++count) {
    const auto [time, map, key] = *deadlines_.begin();
    remove(map, key);
    record({map, {key, std::nullopt, step.next_number()}});
  }
}

void Maps::move_back(WallTime::duration by) {
  for (const auto& [time, map, key] : std::exchange(deadlines_, {}))
    deadlines_.emplace(maps_.at(map).at(key).expires = moved_back(time, by), map, key);
}

Answer Maps::get(const Request& request) const {
  const Stored* const stored = find(request.name, request.key);
  if (stored == nullptr) return {};
  return {.items = {{request.key, stored->value, stored->version}}};
}

Answer Maps::list(const Request& request, const LeaseClock& clock) const {
  Answer page = empty_page(request.name, clock);
  const auto map = maps_.find(request.name);
  if (map == maps_.end()) return page;
  PageFiller filler(page);
  auto each = map->second.lower_bound(std::max(request.key, request.value));
  while (each != map->second.end() && each->first.starts_with(request.key) &&
         filler.add({each->first, each->second.value, each->second.version}))
    ++each;
  return page;
}

// A revision that no kept change has may also be from a history that a restore has replaced.
Answer Maps::changes(const Request& request, const LeaseClock& clock) const {
  Answer page = empty_page(request.name, clock);
  PageFiller filler(page);
  auto each = changes_.begin();
  if (request.token < last_dropped_) {
    const std::deque<Item>* const older = older_ ? older_->complete_after(request.name, request.token) : nullptr;
    if (older == nullptr) return {{Status::compacted}};
    auto change = std::ranges::upper_bound(*older, request.token, {}, &Item::version);
    for (; change != older->end() && !page.has_more; ++change) {
      if (change->key.starts_with(request.key)) filler.add(*change);
    }
  } else if (request.token > last_dropped_) {
    each = std::ranges::lower_bound(changes_, request.token, {}, [](const Change& one) { return one.item.version; });
    if (each == changes_.end() || each->item.version != request.token) return {{Status::compacted}};
    ++each;
  }
  for (; each != changes_.end() && !page.has_more; ++each) {
    if (each->map == request.name && each->item.key.starts_with(request.key)) filler.add(each->item);
  }
  if (page.has_more) page.outcome.number = page.items.back().version;
  return page;
}

Answer Maps::empty_page(const std::string& map, const LeaseClock& clock) const {
  const auto found = maps_.find(map);
  return {.outcome = {Status::done, changes_.empty() ? last_dropped_ : changes_.back().item.version,
                      found == maps_.end() ? 0 : found->second.size()},
          .due = clock.due(next_deadline())};
}

const Maps::Stored* Maps::find(const std::string& map, const std::string& key) const {
  const auto items = maps_.find(map);
  if (items == maps_.end()) return nullptr;
  const auto found = items->second.find(key);
  return found == items->second.end() ? nullptr : &found->second;
}

void Maps::insert(const std::string& map, const std::string& key, Stored stored) {
  bytes_.add(map, cost_of(map, key, stored.value));
  if (stored.expires != never) deadlines_.emplace(stored.expires, map, key);
  auto& items = maps_[map];
  if (items.empty()) saved_bytes_ += saved_size(map) + saved_number_size;
  saved_bytes_ += saved_size(key) + stored.saved_bytes();
  items.emplace(key, std::move(stored));
}

void Maps::remove(const std::string& map, const std::string& key) {
  const Stored* const stored = find(map, key);
  if (stored == nullptr) return;
  bytes_.remove(map, cost_of(map, key, stored->value));
  if (stored->expires != never) deadlines_.erase({stored->expires, map, key});
  saved_bytes_ -= saved_size(key) + stored->saved_bytes();
  auto& items = maps_.at(map);
  items.erase(key);
  if (!items.empty()) return;
  saved_bytes_ -= saved_size(map) + saved_number_size;
  maps_.erase(map);
}

// A map keeps no more changes than it would if it were the only one.
void Maps::record(Change change) {
  change_bytes_ += change.cost();
  change_weights_.add(change.map, OlderChanges::weight_of(change.map, change.item));
  changes_.push_back(std::move(change));
  while (changes_.size() > RecipeBounds::changes || change_bytes_ > RecipeBounds::change_bytes) {
    change_bytes_ -= changes_.front().cost();
    auto& [map, item] = changes_.front();
    last_dropped_ = item.version;
    change_weights_.remove(map, OlderChanges::weight_of(map, item));
    const std::uint64_t latest = std::min(change_weights_.of(map), RecipeBounds::change_bytes);
    if (older_) older_->add(map, std::move(item), RecipeBounds::change_bytes - latest);
    changes_.pop_front();
  }
}

std::uint64_t Maps::save(Draft& draft) const {
  write_later(draft, maps_, [](Draft& later, const auto& items) { write_later(later, items); });
  const auto save_changes = [this](ByteWriter& out) {
    write(out, last_dropped_, std::uint64_t{changes_.size()});
    for (const Change& change : changes_)
      write(out, change);
  };
  return saved_bytes_ + write_now(draft, save_changes);
}

void Maps::load(ByteReader& in) {
  read_each(in, [&] {
    std::string map;
    read(in, map);
    read_each(in, [&] {
      std::string key;
      Stored stored;
      read(in, key, stored);
      in.require(find(map, key) == nullptr);
      if (in.ok()) insert(map, key, std::move(stored));
    });
  });
  read(in, last_dropped_);
  read_each(in, [&] {
    Change change;
    read(in, change);
    in.require(change.item.version > (changes_.empty() ? last_dropped_ : changes_.back().item.version));
    if (in.ok()) record(std::move(change));
  });
}

void Maps::load_level_four(ByteReader& in) {
  older_.emplace(0).load(in);
  in.require(older_->last_revision() == last_dropped_);
}

}  // namespace keel::recipes
