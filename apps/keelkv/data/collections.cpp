#include "keelkv/data/collections.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <iterator>
#include <limits>
#include <utility>
#include <vector>

namespace keelkv {

namespace {

constexpr std::size_t moved_in_a_step = 2;

std::uint64_t hash_in_place(const ListValue::Element& element, std::uint64_t place) {
  return mix(element.hash + mix(place));
}

}  // namespace

std::uint64_t ListValue::hash_at(std::size_t position) const {
  return hash_in_place(elements_[position], first_ + position);
}

std::uint64_t ListValue::hash_of_end(Side side, std::size_t count) const {
  const std::size_t begin = side == Side::front ? 0 : size() - count;
  std::uint64_t sum = 0;
  std::uint64_t place = first_ + begin;
  for (auto element = elements_.begin() + static_cast<std::ptrdiff_t>(begin); count > 0; --count, ++element)
    sum += hash_in_place(*element, place++);
  return sum;
}

// Takes the `count` elements at one end out of the hash.
void ListValue::before_moving(Side side, std::size_t count) {
  if (journal() != nullptr) journal()->count_steps(count / moved_in_a_step);
  for (std::size_t i = 0; observer_ && i < count; ++i)
    observer_.before_change(first_ + i + (side == Side::front ? 0 : size() - count));
  const Side other = side == Side::front ? Side::back : Side::front;
  hash_ = 2 * count > size() ? hash_of_end(other, size() - count) : hash_ - hash_of_end(side, count);
}

void ListValue::after_moving(Side side, std::size_t count) { hash_ += hash_of_end(side, count); }

// Entries with scripts, which alone have journals, move the shorter side in every version of the state machine.
ListValue::Side ListValue::side_to_move(std::span<const std::size_t> positions, Moving moving) const {
  if (moving == Moving::back && journal() == nullptr) return Side::back;
  return positions.back() < size() - positions.front() ? Side::front : Side::back;
}

// A deque frees its blocks, but never shrinks its array of pointers to them.
void ListValue::shrink_after_removing(std::size_t count) {
  constexpr std::size_t smallest_shrunk = 128;
  peak_size_ = std::max(peak_size_, size() + count);
  if (peak_size_ < smallest_shrunk || 16 * size() > peak_size_) return;
  elements_ = std::deque<Element>(std::move_iterator(elements_.begin()), std::move_iterator(elements_.end()));
  peak_size_ = size();
}

void ListValue::push_front(Element element) {
  if (journal() != nullptr) journal()->add([this] { pop_front(); });
  bytes_ += element.text.size();
  elements_.push_front(std::move(element));
  --first_;
  hash_ += hash_at(0);
}

void ListValue::push_back(Element element) {
  if (journal() != nullptr) journal()->add([this] { pop_back(); });
  bytes_ += element.text.size();
  elements_.push_back(std::move(element));
  hash_ += hash_at(elements_.size() - 1);
}

ListValue::Element ListValue::pop_front() {
  if (journal() != nullptr) journal()->add([this, old = elements_.front()]() mutable { push_front(std::move(old)); });
  observer_.before_change(first_);
  hash_ -= hash_at(0);
  Element element = std::move(elements_.front());
  elements_.pop_front();
  ++first_;
  bytes_ -= element.text.size();
  shrink_after_removing(1);
  return element;
}

ListValue::Element ListValue::pop_back() {
  if (journal() != nullptr) journal()->add([this, old = elements_.back()]() mutable { push_back(std::move(old)); });
  observer_.before_change(first_ + size() - 1);
  hash_ -= hash_at(elements_.size() - 1);
  Element element = std::move(elements_.back());
  elements_.pop_back();
  bytes_ -= element.text.size();
  shrink_after_removing(1);
  return element;
}

void ListValue::set(std::size_t position, std::string_view element) {
  if (journal() != nullptr) journal()->add([this, position, old = elements_[position].text] { set(position, old); });
  observer_.before_change(first_ + position);
  hash_ -= hash_at(position);
  bytes_ += element.size() - elements_[position].text.size();
  elements_[position] = Element(element);
  hash_ += hash_at(position);
}

std::vector<std::size_t> ListValue::find(std::string_view element, std::size_t count, bool from_the_end) const {
  const std::uint64_t hash = hash_bytes(element);
  std::vector<std::size_t> positions;
  const auto search = [&](auto candidate) {
    std::size_t seen = 0;
    for (const std::size_t all = size(); seen < all; ++seen, ++candidate) {
      if (candidate->hash != hash || candidate->text != element) continue;
      positions.push_back(from_the_end ? all - 1 - seen : seen);
      if (positions.size() == count) break;
    }
    return seen;
  };
  const std::size_t compared = from_the_end ? search(elements_.rbegin()) : search(elements_.begin());
  if (journal() != nullptr) journal()->count_steps(compared / compared_in_a_step);
  if (from_the_end) std::ranges::reverse(positions);
  return positions;
}

bool ListValue::insert(std::string_view pivot, bool after, std::string_view element, Moving moving) {
  std::vector<std::size_t> position = find(pivot, 1, false);
  if (position.empty()) return false;
  if (after) ++position.front();
  const Side moved = side_to_move(position, moving);
  insert_at(Element(element), position, moved);
  if (journal() != nullptr) journal()->add([this, at = std::move(position), moved] { erase_at(at, moved); });
  return true;
}

// The copies are inserted as one block, which moves towards the front and leaves one behind at each position.
void ListValue::insert_at(const Element& element, std::span<const std::size_t> positions, Side moved) {
  const std::size_t added = positions.size();
  const std::size_t block = positions.back() + 1 - added;
  const std::size_t others = moved == Side::front ? block : size() - positions.front();
  before_moving(moved, others);
  elements_.insert(elements_.begin() + static_cast<std::ptrdiff_t>(block), added, element);
  for (std::size_t at = positions.back(); !positions.empty(); --at) {
    if (at == positions.back()) {
      positions = positions.first(positions.size() - 1);
    } else {
      std::swap(elements_[at - positions.size()], elements_[at]);
    }
  }
  bytes_ += added * element.text.size();
  if (moved == Side::front) first_ -= added;
  after_moving(moved, others + added);
}

// The elements between the positions close up, and leave one gap.
void ListValue::erase_at(std::span<const std::size_t> positions, Side moved) {
  const std::size_t affected = moved == Side::front ? positions.back() + 1 : size() - positions.front();
  before_moving(moved, affected);
  auto gap = elements_.begin() + static_cast<std::ptrdiff_t>(positions.front());
  auto next = gap;
  for (const std::size_t position : positions) {
    const auto removed = elements_.begin() + static_cast<std::ptrdiff_t>(position);
    bytes_ -= removed->text.size();
    gap = std::move(next, removed, gap);
    next = removed + 1;
  }
  elements_.erase(gap, next);
  if (moved == Side::front) first_ += positions.size();
  after_moving(moved, affected - positions.size());
  shrink_after_removing(positions.size());
}

void ListValue::keep(std::size_t first, std::size_t count) {
  while (size() > first + count)
    pop_back();
  for (; first > 0; --first)
    pop_front();
}

std::size_t ListValue::remove(std::string_view element, std::size_t count, bool from_the_end, Moving moving) {
  std::vector<std::size_t> positions = find(element, count, from_the_end);
  const std::size_t removed = positions.size();
  if (removed == 0) return 0;
  const Side moved = side_to_move(positions, moving);
  erase_at(positions, moved);
  if (journal() != nullptr)
    journal()->add([this, old = Element(element), from = std::move(positions), moved] { insert_at(old, from, moved); });
  return removed;
}

void SetValue::record_added(std::string_view member) {
  journal()->add([this, name = std::string(member)] { remove(name); });
}

void SetValue::record_removal(const Members::Element& member) {
  journal()->add([this, name = member.first, position = member.second.position] {
    add(name);
    members_.swap_with_last(position);
  });
}

void HashValue::record_setting(const Fields::Element& field, bool is_new) {
  journal()->add(
      [this, is_new, name = field.first, old = field.second.value] { is_new ? remove(name) : set(name, old); });
}

void HashValue::record_removal(const Fields::Element& field) {
  journal()->add([this, name = field.first, old = field.second.value, position = field.second.position] {
    set(name, old);
    fields_.swap_with_last(position);
  });
}

std::uint64_t SortedSetValue::hash_of(const HashedKey& member, double score) {
  return mix(member.hash + mix(std::bit_cast<std::uint64_t>(score)));
}

std::size_t SortedSetValue::count_below(double score, bool with) const {
  if (!with) return count_before({score, {}});
  if (score == std::numeric_limits<double>::infinity()) return size();
  return count_before({std::nextafter(score, std::numeric_limits<double>::infinity()), {}});
}

bool SortedSetValue::set(const HashedKey& member, double score) {
  const auto [element, is_new] = members_.make(member);
  double& old = element->second.value;
  if (journal() != nullptr)
    journal()->add([this, was_new = is_new, name = element->first, old] { was_new ? remove(name) : set(name, old); });
  if (is_new) {
    bytes_ += member.bytes.size() + sizeof(score);
  } else {
    members_.before_change(*element);
    order_.erase(Ranked(old, element->first));
    hash_ -= hash_of(member, old);
  }
  old = score;
  order_.insert(Ranked(score, element->first));
  hash_ += hash_of(member, score);
  return is_new;
}

bool SortedSetValue::remove(const HashedKey& member) {
  auto* const found = members_.find(member);
  if (found == nullptr) return false;
  if (journal() != nullptr) {
    journal()->add([this, name = found->first, old = found->second.value, position = found->second.position] {
      set(name, old);
      members_.swap_with_last(position);
    });
  }
  order_.erase(Ranked(found->second.value, found->first));
  hash_ -= hash_of(member, found->second.value);
  bytes_ -= member.bytes.size() + sizeof(double);
  members_.erase(*found);
  return true;
}

}  // namespace keelkv
