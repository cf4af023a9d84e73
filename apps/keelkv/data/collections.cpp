#include "keelkv/data/collections.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <iterator>
#include <limits>
#include <utility>
#include <vector>

namespace keelkv {

std::uint64_t ListValue::hash_at(std::size_t position) const {
  return mix(elements_[position].hash + mix(first_ + position));
}

void ListValue::before_moving() {
  if (!observer_) return;
  for (std::size_t i = 0; i < elements_.size(); ++i)
    observer_.before_change(first_ + i);
}

void ListValue::rehash() {
  hash_ = 0;
  bytes_ = 0;
  for (std::size_t i = 0; i < elements_.size(); ++i) {
    hash_ += hash_at(i);
    bytes_ += elements_[i].text.size();
  }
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

void ListValue::insert(std::size_t position, std::string_view element) {
  if (journal() != nullptr) journal()->add([this, position] { erase(position); });
  before_moving();
  elements_.emplace(elements_.begin() + static_cast<std::ptrdiff_t>(position), element);
  rehash();
}

void ListValue::erase(std::size_t position) {
  before_moving();
  elements_.erase(elements_.begin() + static_cast<std::ptrdiff_t>(position));
  rehash();
}

// The copies are appended, and move towards the front as one block, which leaves one behind at each position.
void ListValue::put_back(const Element& element, std::span<const std::size_t> positions) {
  before_moving();
  elements_.insert(elements_.end(), positions.size(), element);
  for (std::size_t at = size() - 1; !positions.empty(); --at) {
    if (at == positions.back()) {
      positions = positions.first(positions.size() - 1);
    } else {
      std::swap(elements_[at - positions.size()], elements_[at]);
    }
  }
  rehash();
}

void ListValue::keep(std::size_t first, std::size_t count) {
  while (size() > first + count)
    pop_back();
  for (; first > 0; --first)
    pop_front();
}

std::size_t ListValue::remove(std::string_view element, std::size_t count, bool from_the_end) {
  before_moving();
  std::size_t left = count;
  const std::uint64_t hash = hash_bytes(element);
  std::size_t seen = 0;
  std::vector<std::size_t> positions;  // for the journal
  const auto goes = [&](const Element& candidate) {
    ++seen;
    if (left == 0 || candidate.hash != hash || candidate.text != element) return false;
    if (journal() != nullptr) positions.push_back(from_the_end ? size() - seen : seen - 1);
    --left;
    return true;
  };
  if (from_the_end) {
    const auto kept = std::remove_if(elements_.rbegin(), elements_.rend(), goes);
    elements_.erase(elements_.begin(), kept.base());
  } else {
    elements_.erase(std::remove_if(elements_.begin(), elements_.end(), goes), elements_.end());
  }
  if (!positions.empty()) {
    if (from_the_end) std::ranges::reverse(positions);
    journal()->add([this, old = Element(element), from = std::move(positions)] { put_back(old, from); });
  }
  const std::size_t removed = count - left;
  if (removed > 0) rehash();
  shrink_after_removing(removed);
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
