#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "keelkv/data/change_observer.hpp"
#include "keelkv/data/state_hash.hpp"
#include "keelkv/data/table_hash.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// A key with its hashes, which are computed once per command.
struct HashedKey {
  HashedKey(std::string_view key) : bytes(key), hash(hash_bytes(key)), table_hash(keelkv::table_hash(key)) {}
  HashedKey(const std::string& key) : HashedKey(std::string_view(key)) {}
  std::string_view bytes;
  std::uint64_t hash;        // the same on every node
  std::uint64_t table_hash;  // differs between processes
};

// A hash table of elements whose `first` is their key. Its buckets are called places. The table holds hashes and
// pointers, uses linear probing, and is at most two thirds full: a lookup rarely touches memory other than one place of
// the table and its element, and growing touches no element.
template <class Element>
class ElementTable {
 public:
  struct Place {
    Element* element = nullptr;
    std::uint64_t hash = 0;
  };

  [[nodiscard]] std::size_t size() const { return places_.size(); }  // in places

  [[nodiscard]] Element* find(const HashedKey& key) const {
    return places_.empty() ? nullptr : places_[place_of(key)].element;
  }
  // Where the search for a key with this hash begins. Null in an empty table.
  [[nodiscard]] const Place* home(std::uint64_t hash) const {
    return places_.empty() ? nullptr : &places_[home_of(hash)];
  }
  // The first element with this hash, if any. Does not access the element's memory.
  [[nodiscard]] const Element* guess(std::uint64_t hash) const {
    if (places_.empty()) return nullptr;
    std::size_t place = home_of(hash);
    while (places_[place].element != nullptr && places_[place].hash != hash)
      place = next(place);
    return places_[place].element;
  }

  // Another element must not have the same key.
  void insert(const HashedKey& key, Element* element) {
    if (3 * (used_ + 1) > 2 * places_.size()) resize(std::max<std::size_t>(4, 2 * places_.size()));
    places_[place_of(key)] = {element, key.table_hash};
    ++used_;
  }

  // The key must exist. Shrinks a large table that is nearly empty, because KvStore::memory does not count unused
  // places.
  void erase(const HashedKey& key) {
    empty_place(place_of(key));
    --used_;
    if (places_.size() > smallest_shrunk && 6 * used_ < places_.size()) resize(places_.size() / 2);
  }

 private:
  static constexpr std::size_t smallest_shrunk = 32;

  [[nodiscard]] std::size_t home_of(std::uint64_t hash) const { return hash & (places_.size() - 1); }
  [[nodiscard]] std::size_t next(std::size_t place) const { return (place + 1) & (places_.size() - 1); }

  // The place of the key, or the one where it would be inserted.
  [[nodiscard]] std::size_t place_of(const HashedKey& key) const {
    std::size_t place = home_of(key.table_hash);
    while (places_[place].element != nullptr &&
           (places_[place].hash != key.table_hash || places_[place].element->first != key.bytes))
      place = next(place);
    return place;
  }

  void resize(std::size_t size) {
    std::vector<Place> old(size);
    old.swap(places_);
    for (const Place& moved : old) {
      if (moved.element == nullptr) continue;
      std::size_t place = home_of(moved.hash);
      while (places_[place].element != nullptr)
        place = next(place);
      places_[place] = moved;
    }
  }

  // Backward-shift deletion: moves up the following entries that a lookup would not find beyond the gap.
  void empty_place(std::size_t gap) {
    const auto distance = [&](std::size_t from, std::size_t to) { return (to - from) & (places_.size() - 1); };
    for (std::size_t at = next(gap); places_[at].element != nullptr; at = next(at)) {
      if (distance(home_of(places_[at].hash), at) < distance(gap, at)) continue;
      places_[gap] = places_[at];
      gap = at;
    }
    places_[gap] = {};
  }

  std::vector<Place> places_;  // the size is a power of two
  std::size_t used_ = 0;
};

inline void prefetch_bytes(const void* begin, std::size_t size) {
  constexpr std::size_t cache_line = 64;
  asm volatile("");  // otherwise GCC removes calls of a function that only prefetches
  for (std::size_t at = 0; at < size; at += cache_line)
    __builtin_prefetch(static_cast<const std::byte*>(begin) + at);
  if (size > 1) __builtin_prefetch(static_cast<const std::byte*>(begin) + size - 1);  // `begin` need not be aligned
}

// A hash map whose elements are also in an array, the row, and know their position in it. New elements are added at the
// end, and when one is erased the last takes its position. So elements can be accessed by position, and a scan can be
// interrupted and resumed.
//
// The row depends only on the order of insertions and erasures, so it is the same on every node. Elements do not move
// in memory.
//
// A map with very many elements has several hash tables (a power of two): one for all would take seconds to grow, and
// all nodes would stand still at the same entry. The table is chosen by a hash's first bits, the place in it by the
// last.
template <class T, std::size_t tables = 1>
class ScanMap {
  struct Slot {
    [[no_unique_address]] T value{};
    std::uint32_t position = 0;
  };

 public:
  using Element = std::pair<const std::string, Slot>;  // `first` is the key, `second.value` the value
  using Row = std::vector<std::unique_ptr<Element>>;

  ScanMap() = default;
  ~ScanMap() { observer_.before_clear(row_); }
  ScanMap(const ScanMap&) = delete;
  ScanMap& operator=(const ScanMap&) = delete;

  [[nodiscard]] std::size_t size() const { return row_.size(); }
  [[nodiscard]] bool empty() const { return row_.empty(); }
  // The number of places in the hash tables.
  [[nodiscard]] std::size_t places() const {
    std::size_t sum = 0;
    for (const Table& table : tables_)
      sum += table.size();
    return sum;
  }
  [[nodiscard]] const Element& at(std::size_t position) const { return *row_[position]; }
  [[nodiscard]] Element& at(std::size_t position) { return *row_[position]; }

  [[nodiscard]] const Element* find(const HashedKey& key) const { return table_of(key.table_hash).find(key); }
  [[nodiscard]] Element* find(const HashedKey& key) { return table_of(key.table_hash).find(key); }

  // Prefetches what a lookup of keys with these table hashes will touch, so that all of them together wait for memory
  // about as long as one. `held` prefetches what an element holds.
  template <class Held>
  void prefetch(std::span<const std::uint64_t> hashes, Held held) const {
    for (const std::uint64_t hash : hashes)
      prefetch_bytes(table_of(hash).home(hash), 1);
    for (const std::uint64_t hash : hashes) {
      if (const Element* const element = table_of(hash).guess(hash)) prefetch_bytes(element, sizeof(Element));
    }
    for (const std::uint64_t hash : hashes) {
      const Element* const element = table_of(hash).guess(hash);
      if (element == nullptr) continue;
      prefetch_bytes(element->first.data(), std::min<std::size_t>(element->first.size(), 64));
      held(element->second.value);
    }
  }

  // Finds or inserts the key. Returns the element and whether it is new.
  std::pair<Element*, bool> make(const HashedKey& key) {
    if (Element* const found = find(key)) return {found, false};
    KEEL_ASSERT(row_.size() < std::numeric_limits<std::uint32_t>::max(), "a map has fewer than 2^32 elements");
    row_.push_back(
        std::make_unique<Element>(std::piecewise_construct, std::forward_as_tuple(key.bytes), std::forward_as_tuple()));
    Element* const made = row_.back().get();
    made->second.position = static_cast<std::uint32_t>(row_.size() - 1);
    table_of(key.table_hash).insert(key, made);
    return {made, true};
  }

  // Must be called before the value of an element that `make` or `find` returned is changed.
  void before_change(const Element& element) const { observer_.before_change(element.second.position); }

  void erase(Element& element) {
    before_change(element);
    observer_.before_change(row_.size() - 1);  // the last element moves
    const HashedKey key(element.first);
    table_of(key.table_hash).erase(key);
    const std::uint32_t hole = element.second.position;
    std::swap(row_[hole], row_.back());
    row_[hole]->second.position = hole;
    row_.pop_back();
    if (row_.capacity() > smallest_shrunk && 4 * row_.size() < row_.capacity()) row_.shrink_to_fit();
  }

  // After `make`, this restores the order from before the element at `position` was erased.
  void swap_with_last(std::size_t position) {
    observer_.before_change(position);
    observer_.before_change(row_.size() - 1);
    std::swap(row_[position]->second.position, row_.back()->second.position);
    std::swap(row_[position], row_.back());
  }

  // Returns the elements instead of freeing them, which can take long. If there is an observer, it gets the elements
  // instead.
  Row clear() {
    observer_.before_clear(row_);
    tables_ = {};
    return std::exchange(row_, Row());
  }

  // The observer is told the position of each element whose value will change or that will be moved or erased.
  void observe(ChangeObserver<Row>* observer) const { observer_.set(observer); }

  // Visits up to `steps` positions downwards from `cursor` (0: from the end). Returns the next cursor, or 0 at the end
  // of the scan. Elements may be inserted and erased between calls: new ones are added at the end, which the scan has
  // passed, and one that moves into a gap was either visited already or moves to a position that is still to be
  // visited. So every element that exists throughout the scan is visited, some perhaps twice.
  template <class Visit>
  std::uint64_t scan(std::uint64_t cursor, std::uint64_t steps, Visit visit) const {
    std::size_t left = cursor == 0 ? row_.size() : std::min<std::size_t>(cursor, row_.size());
    for (; steps > 0 && left > 0; --steps)
      visit(std::as_const(*row_[--left]));
    return left;
  }

 private:
  using Table = ElementTable<Element>;
  static constexpr std::size_t smallest_shrunk = 32;

  static std::size_t table_number(std::uint64_t hash) {
    static_assert(std::has_single_bit(tables));
    if constexpr (tables == 1) {
      return 0;
    } else {
      return hash >> (64 - std::bit_width(tables - 1));
    }
  }
  [[nodiscard]] const Table& table_of(std::uint64_t hash) const { return tables_[table_number(hash)]; }
  [[nodiscard]] Table& table_of(std::uint64_t hash) { return tables_[table_number(hash)]; }

  std::array<Table, tables> tables_;
  Row row_;
  Observed<Row> observer_;
};

}  // namespace keelkv
