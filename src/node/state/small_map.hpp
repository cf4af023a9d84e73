// Ordered containers for a few elements, such as one for each peer or snapshot. A node has dozens of them, most of them
// empty, and a host has thousands of nodes. An empty std::map takes 48 bytes, and these take 8.
//
// They are sorted lists, so each operation takes linear time, `size` too. Otherwise their functions are those of
// std::map and std::set: only erasing an element invalidates iterators and references to it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <forward_list>
#include <iterator>
#include <type_traits>
#include <utility>

namespace keel {

// What SmallSet and SmallMap have in common. `Element` is the key, or a pair that begins with it.
template <class Key, class Element>
class SortedList {
 public:
  [[nodiscard]] auto begin() { return elements_.begin(); }
  [[nodiscard]] auto begin() const { return elements_.begin(); }
  [[nodiscard]] auto end() { return elements_.end(); }
  [[nodiscard]] auto end() const { return elements_.end(); }
  [[nodiscard]] bool empty() const { return elements_.empty(); }
  [[nodiscard]] std::size_t size() const { return static_cast<std::size_t>(std::distance(begin(), end())); }
  [[nodiscard]] auto find(Key key) { return std::find_if(begin(), end(), has(key)); }
  [[nodiscard]] auto find(Key key) const { return std::find_if(begin(), end(), has(key)); }
  [[nodiscard]] bool contains(Key key) const { return std::any_of(begin(), end(), has(key)); }

  auto insert(Element element) {
    auto before = elements_.before_begin();
    for (auto each = begin(); each != end() && key_of(*each) <= key_of(element); before = each++) {
      if (key_of(*each) == key_of(element)) return std::pair(each, false);
    }
    return std::pair(elements_.insert_after(before, std::move(element)), true);
  }
  std::size_t erase(Key key) { return elements_.remove_if(has(key)); }
  void erase_if(auto condition) { elements_.remove_if(condition); }
  void clear() { elements_.clear(); }

 private:
  static Key key_of(const Element& element) {
    if constexpr (std::is_same_v<Key, Element>) {
      return element;
    } else {
      return element.first;
    }
  }
  static auto has(Key key) {
    return [key](const Element& element) { return key_of(element) == key; };
  }

  std::forward_list<Element> elements_;
};

template <class Key>
using SmallSet = SortedList<Key, Key>;

template <class Key, class Value>
class SmallMap : public SortedList<Key, std::pair<const Key, Value>> {
 public:
  auto try_emplace(Key key) {
    const auto found = this->find(key);
    return found != this->end() ? std::pair(found, false) : this->insert({key, Value()});
  }
  auto insert_or_assign(Key key, Value value) {
    const auto placed = try_emplace(key);
    placed.first->second = std::move(value);
    return placed;
  }
  Value& operator[](Key key) { return try_emplace(key).first->second; }
};

}  // namespace keel
