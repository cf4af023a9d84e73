#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "hosts/formats/records.hpp"

namespace keel::multi {

// The ranges of a catalogue, by their keys. No two overlap, so the child of a split is added only when its parent has
// given up the keys. Likewise, a group that is to replace a range is added only when that range is removed.
class RangeIndex {
 public:
  // Both ignore a group that is no range. A listing must stay where it is until it is removed.
  void add(const Listing& listing);
  void remove(const Listing& listing);
  void clear() { ranges_.clear(); }

  // The range with this key, and those after it; none if no range has the key.
  [[nodiscard]] std::vector<const Listing*> from(std::string_view key, std::size_t most) const;
  // The last range that begins before `end`, or the very last if that is empty; null if there is none.
  [[nodiscard]] const Listing* last_before(std::string_view end) const;
  // The first of these keys, up to the next range. Empty if a range has the very first.
  [[nodiscard]] std::optional<KeyRange> unused_start_of(KeyRange keys) const;
  // The first keys that no range has. Empty also if there is no range at all.
  [[nodiscard]] std::optional<KeyRange> first_gap() const;
  // Error: `exists`.
  [[nodiscard]] Result<void> check_unused(const KeyRange& keys) const;

 private:
  using Ranges = std::map<std::string, const Listing*, std::less<>>;

  // The first range that ends after this key.
  [[nodiscard]] Ranges::const_iterator first_reaching(std::string_view key) const;

  Ranges ranges_;  // by first key
};

// The keys of the child if `parent` is split as `request` says; empty for a group that is no range. Error: `invalid`.
[[nodiscard]] Result<std::optional<KeyRange>> keys_of_child(const Listing& parent, const Request& request);

}  // namespace keel::multi
