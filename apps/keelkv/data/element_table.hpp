#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "keelkv/data/state_hash.hpp"
#include "keelkv/data/table_hash.hpp"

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

}  // namespace keelkv
