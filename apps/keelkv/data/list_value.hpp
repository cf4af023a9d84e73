#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "keelkv/data/change_observer.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

// A list. Access to both ends takes constant time; changes in the middle take time in proportion to the list.
class ListValue {
 public:
  struct Element {
    explicit Element(std::string_view bytes) : text(bytes), hash(hash_bytes(bytes)) {}
    Element(const Element&) = default;
    Element(Element&&) = default;
    // Swaps, because a string keeps its buffer when a short one is assigned to it.
    Element& operator=(Element other) noexcept {
      text.swap(other.text);
      hash = other.hash;
      return *this;
    }

    std::string text;
    std::uint64_t hash;  // the cached hash of `text`, so that moving the element does not read the text
  };

  ListValue() = default;
  // An empty list whose first element will be at this place.
  explicit ListValue(std::uint64_t first) : first_(first) {}
  ListValue(const ListValue&) = default;
  ListValue& operator=(const ListValue&) = delete;
  ~ListValue() { observer_.before_clear(elements_); }

  [[nodiscard]] const std::deque<Element>& elements() const { return elements_; }
  // The place of the first element. An element keeps its place while others are added and removed at both ends.
  [[nodiscard]] std::uint64_t first() const { return first_; }
  [[nodiscard]] std::size_t size() const { return elements_.size(); }
  [[nodiscard]] bool empty() const { return elements_.empty(); }
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

  void push_front(Element element);
  void push_back(Element element);
  Element pop_front();
  Element pop_back();
  void set(std::size_t position, std::string_view element);
  // Inserts before the element at `position`; `size()` appends.
  void insert(std::size_t position, std::string_view element);
  // Keeps `count` elements, starting at `first`.
  void keep(std::size_t first, std::size_t count);
  // Removes the first or last `count` elements that are equal; returns how many were removed.
  std::size_t remove(std::string_view element, std::size_t count, bool from_the_end);

  // The observer is told the place of each element that will be changed, moved or removed.
  void observe(ChangeObserver<std::deque<Element>>* observer) const { observer_.set(observer); }

 private:
  [[nodiscard]] std::uint64_t hash_at(std::size_t position) const;
  void before_moving();
  void rehash();
  void shrink_after_removing(std::size_t count);

  std::deque<Element> elements_;
  std::uint64_t first_ = 0;  // elements are hashed with their place
  std::uint64_t hash_ = 0;
  std::size_t bytes_ = 0;
  std::size_t peak_size_ = 0;  // the largest size of `elements_`; updated when elements are removed
  Observed<std::deque<Element>> observer_;
};

}  // namespace keelkv
