// A part of SnapshotMap. Programs do not use it directly.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace keel::detail {

// Whether two keys are equivalent in this order only if they are equal, and have a hash.
template <class Key, class Less>
concept HashedInOrder = (std::integral<Key> || std::same_as<Key, std::string>) &&
                        (std::same_as<Less, std::less<Key>> || std::same_as<Less, std::less<>>);

// Finds most entries of a large std::map with two reads of memory, where a walk down its tree waits for a dozen.
//
// The index may lack any entry, so the caller searches the tree after a miss. It therefore needs no chains, its size has a
// limit, and keys that collide cost no more than they would without it. It stays empty unless the keys are HashedInOrder.
template <class Map>
class EntryIndex {
  using Key = Map::key_type;
  using Place = Map::iterator;

 public:
  static constexpr std::size_t smallest_map = 4096;  // a smaller tree stays in the processor's cache

  [[nodiscard]] std::optional<Place> find(const Key& key) const {
    if (buckets_.empty()) return std::nullopt;
    const std::uint32_t hash = hash_of(key);
    const Bucket& bucket = buckets_[hash & (buckets_.size() - 1)];
    for (std::size_t i = 0; i < bucket.size; ++i) {
      if (bucket.hashes[i] == hash && are_equal(bucket.places[i]->first, key)) return bucket.places[i];
    }
    return std::nullopt;
  }
  // Call this after `place` was inserted into `map`.
  void add(Map& map, Place place) noexcept {
    if (buckets_.empty()) return add_all(map);
    if (map.size() > usual_load * buckets_.size() && buckets_.size() < most_buckets) resize(2 * buckets_.size());
    put(hash_of(place->first), place);
  }
  // The index must be empty.
  void add_all(Map& map) noexcept {
    if (!is_usable || map.size() < smallest_map) return;
    resize(std::min(std::bit_ceil(map.size() / usual_load), most_buckets));
    for (auto place = map.begin(); place != map.end() && !buckets_.empty(); ++place)
      put(hash_of(place->first), place);
  }
  // Call this before `place` leaves the map.
  void remove(Map::const_iterator place) noexcept {
    if (buckets_.empty()) return;
    Bucket& bucket = buckets_[hash_of(place->first) & (buckets_.size() - 1)];
    for (std::size_t i = 0; i < bucket.size; ++i) {
      if (bucket.places[i] != place) continue;
      --bucket.size;
      bucket.hashes[i] = bucket.hashes[bucket.size];
      bucket.places[i] = bucket.places[bucket.size];
      return;
    }
  }
  void clear() noexcept { buckets_ = std::vector<Bucket>(); }

 private:
  static constexpr bool is_usable = HashedInOrder<Key, typename Map::key_compare>;
  static constexpr std::size_t bucket_room = 5;
  static constexpr std::size_t usual_load = 3;           // entries per bucket, at which one in twenty finds no room
  static constexpr std::size_t most_buckets = 1u << 19;  // 32 MiB

  struct alignas(64) Bucket {
    std::uint32_t size = 0;
    std::array<std::uint32_t, bucket_room> hashes{};
    std::array<Place, bucket_room> places{};
  };

  // The standard hash of an integer may be the integer itself, so a multiplication spreads its bits.
  static std::uint32_t hash_of([[maybe_unused]] const Key& key) noexcept {
    if constexpr (is_usable) {
      return static_cast<std::uint32_t>((std::uint64_t{std::hash<Key>()(key)} * 0x9e3779b97f4a7c15u) >> 32);
    } else {
      return 0;
    }
  }
  static bool are_equal(const Key& one, const Key& other) {
    if constexpr (is_usable) {
      return one == other;
    } else {
      return false;
    }
  }

  void put(std::uint32_t hash, Place place) noexcept {
    Bucket& bucket = buckets_[hash & (buckets_.size() - 1)];
    if (bucket.size == bucket_room) return;
    bucket.hashes[bucket.size] = hash;
    bucket.places[bucket.size++] = place;
  }
  // Reads no entry of the map. Without memory, the index keeps its size.
  void resize(std::size_t buckets) noexcept {
    try {
      for (const Bucket& old : std::exchange(buckets_, std::vector<Bucket>(buckets))) {
        for (std::size_t i = 0; i < old.size; ++i)
          put(old.hashes[i], old.places[i]);
      }
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the tree still finds each entry
    }
  }

  std::vector<Bucket> buckets_;  // none, or a power of two
};

}  // namespace keel::detail
