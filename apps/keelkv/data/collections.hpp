#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keelkv/data/change_observer.hpp"
#include "keelkv/data/journal.hpp"
#include "keelkv/data/ordered_set.hpp"
#include "keelkv/data/release.hpp"
#include "keelkv/data/scan_map.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

// A list. Access to both ends takes constant time; changes in the middle take time in proportion to the elements that
// get new places.
class ListValue : public Journaled {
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

  static constexpr std::size_t compared_in_a_step = 16;  // elements, by their hashes; see cost.hpp
  static constexpr std::size_t element_overhead = 48;    // see memory_of

  // Which elements get new places when others are inserted or removed in the middle.
  enum class Moving : bool { back, shorter_side };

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
  // Inserts next to the first element that equals `pivot`. False if there is none.
  bool insert(std::string_view pivot, bool after, std::string_view element, Moving moving);
  // Keeps `count` elements, starting at `first`.
  void keep(std::size_t first, std::size_t count);
  // Removes the first or last `count` elements that are equal, or all of them for 0; returns how many were removed.
  std::size_t remove(std::string_view element, std::size_t count, bool from_the_end, Moving moving);

  // The observer is told the place of each element that will be changed, moved or removed.
  void observe(ChangeObserver<std::deque<Element>>* observer) const { observer_.set(observer); }

 private:
  // The positions of the first or last `count` equal elements, in ascending order.
  [[nodiscard]] std::vector<std::size_t> find(std::string_view element, std::size_t count, bool from_the_end) const;
  [[nodiscard]] std::uint64_t hash_at(std::size_t position) const;
  // The positions ascend, and are those that the elements have while they are in the list. The elements on one side of
  // them get new places.
  enum class Side : bool { front, back };
  void insert_at(const Element& element, std::span<const std::size_t> positions, Side moved);
  void erase_at(std::span<const std::size_t> positions, Side moved);
  [[nodiscard]] Side side_to_move(std::span<const std::size_t> positions, Moving moving) const;
  void before_moving(Side side, std::size_t count);
  void after_moving(Side side, std::size_t count);
  [[nodiscard]] std::uint64_t hash_of_end(Side side, std::size_t count) const;
  void shrink_after_removing(std::size_t count);

  std::deque<Element> elements_;
  std::uint64_t first_ = 0;  // elements are hashed with their place
  std::uint64_t hash_ = 0;
  std::size_t bytes_ = 0;
  std::size_t peak_size_ = 0;  // the largest size of `elements_`; updated when elements are removed
  Observed<std::deque<Element>> observer_;
};

struct Nothing {};

class SetValue : public Journaled {
 public:
  using Members = ScanMap<Nothing>;

  static constexpr std::size_t element_overhead = 120;  // see memory_of

  [[nodiscard]] const Members& members() const { return members_; }
  [[nodiscard]] bool contains(const HashedKey& member) const { return members_.find(member) != nullptr; }
  [[nodiscard]] std::size_t size() const { return members_.size(); }
  [[nodiscard]] bool empty() const { return members_.empty(); }
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

  // True if the member is new.
  bool add(const HashedKey& member) {
    if (!members_.make(member).second) return false;
    if (journal() != nullptr) record_added(member.bytes);
    hash_ += mix(member.hash);
    bytes_ += member.bytes.size();
    return true;
  }
  // True if the member existed.
  bool remove(const HashedKey& member) {
    auto* const found = members_.find(member);
    if (found == nullptr) return false;
    if (journal() != nullptr) record_removal(*found);
    hash_ -= mix(member.hash);
    bytes_ -= member.bytes.size();
    members_.erase(*found);
    return true;
  }

 private:
  void record_added(std::string_view member);
  void record_removal(const Members::Element& member);

  Members members_;
  std::uint64_t hash_ = 0;
  std::size_t bytes_ = 0;
};

// A hash: fields and their values.
class HashValue : public Journaled {
 public:
  using Fields = ScanMap<std::string>;

  static constexpr std::size_t element_overhead = 160;  // see memory_of

  [[nodiscard]] const Fields& fields() const { return fields_; }
  [[nodiscard]] const std::string* get(const HashedKey& field) const {
    const auto* const found = fields_.find(field);
    return found == nullptr ? nullptr : &found->second.value;
  }
  [[nodiscard]] std::size_t size() const { return fields_.size(); }
  [[nodiscard]] bool empty() const { return fields_.empty(); }
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

  // True if the field is new.
  bool set(const HashedKey& field, std::string_view value) {
    const auto [element, is_new] = fields_.make(field);
    if (journal() != nullptr) record_setting(*element, is_new);
    std::string& old = element->second.value;
    if (!is_new) {
      fields_.before_change(*element);
      hash_ -= hash_of(field, old);
    }
    bytes_ += value.size() - old.size() + (is_new ? field.bytes.size() : 0);
    assign_tightly(old, value);
    hash_ += hash_of(field, value);
    return is_new;
  }
  // True if the field existed.
  bool remove(const HashedKey& field) {
    auto* const found = fields_.find(field);
    if (found == nullptr) return false;
    if (journal() != nullptr) record_removal(*found);
    hash_ -= hash_of(field, found->second.value);
    bytes_ -= field.bytes.size() + found->second.value.size();
    fields_.erase(*found);
    return true;
  }

 private:
  static std::uint64_t hash_of(const HashedKey& field, std::string_view value) {
    return hash_bytes(value, mix(field.hash));
  }
  void record_setting(const Fields::Element& field, bool is_new);
  void record_removal(const Fields::Element& field);

  Fields fields_;
  std::uint64_t hash_ = 0;
  std::size_t bytes_ = 0;
};

// A sorted set: members and their scores, by member and by (score, member).
class SortedSetValue : public Journaled {
 public:
  using Members = ScanMap<double>;
  using Ranked = std::pair<double, std::string_view>;  // score and member; scores are never NaN

  static constexpr std::size_t element_overhead = 200;  // see memory_of

  [[nodiscard]] const Members& members() const { return members_; }
  [[nodiscard]] std::optional<double> score(const HashedKey& member) const {
    const auto* const found = members_.find(member);
    return found == nullptr ? std::nullopt : std::optional(found->second.value);
  }
  [[nodiscard]] std::size_t size() const { return members_.size(); }
  [[nodiscard]] bool empty() const { return members_.empty(); }
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

  // The lowest score has rank 0. Members with equal scores are in lexicographic order.
  [[nodiscard]] Ranked at(std::size_t rank) const { return *order_.find_by_order(rank); }
  // The number of members before `ranked`, which need not be in the set.
  [[nodiscard]] std::size_t count_before(const Ranked& ranked) const { return order_.order_of_key(ranked); }
  // The number of members with a score below `score`; `with`: below or equal.
  [[nodiscard]] std::size_t count_below(double score, bool with) const;

  // Visits `count` members from a rank on; towards lower ranks if `down`.
  template <class Visit>
  void walk(std::size_t rank, std::size_t count, bool down, Visit visit) const {
    auto at = order_.find_by_order(rank);
    for (; count > 0; --count) {
      visit(*at);
      if (count > 1) down ? --at : ++at;
    }
  }

  // True if the member is new.
  bool set(const HashedKey& member, double score);
  // True if the member existed.
  bool remove(const HashedKey& member);

 private:
  static std::uint64_t hash_of(const HashedKey& member, double score);

  Members members_;
  OrderedSet<Ranked> order_;  // the strings belong to `members_`
  std::uint64_t hash_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace keelkv
