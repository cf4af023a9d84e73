// Arithmetic on the bounds of ranges, whose empty end stands for "no end".
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "keel/replica/ranges.hpp"

namespace keel::multi {

[[nodiscard]] inline bool covers(const KeyRange& outer, const KeyRange& inner) {
  return outer.contains(inner.begin) && (outer.end.empty() || (!inner.end.empty() && inner.end <= outer.end));
}

// The keys that both have; empty if there are none.
[[nodiscard]] inline std::optional<KeyRange> overlap_of(const KeyRange& a, const KeyRange& b) {
  KeyRange both{std::max(a.begin, b.begin),
                a.end.empty() || b.end.empty() ? std::max(a.end, b.end) : std::min(a.end, b.end)};
  return both.contains(both.begin) ? std::optional(std::move(both)) : std::nullopt;
}

// A set of keys.
class KeySet {
 public:
  void add(const KeyRange& keys) {
    for (KeyRange& gap : gaps_in(keys))
      ends_.emplace(std::move(gap.begin), std::move(gap.end));
  }

  // The parts of `keys` that are not in this set, ascending.
  [[nodiscard]] std::vector<KeyRange> gaps_in(KeyRange keys) const {
    std::vector<KeyRange> gaps;
    auto each = ends_.upper_bound(keys.begin);
    if (each != ends_.begin()) --each;
    for (; each != ends_.end() && (keys.end.empty() || each->first < keys.end); ++each) {
      const auto taken = overlap_of(keys, {each->first, each->second});
      if (!taken) continue;
      if (taken->begin != keys.begin) gaps.push_back({keys.begin, taken->begin});
      if (taken->end == keys.end) return gaps;
      keys.begin = taken->end;
    }
    gaps.push_back(std::move(keys));
    return gaps;
  }
  [[nodiscard]] bool has_any_of(const KeyRange& keys) const { return gaps_in(keys) != std::vector{keys}; }

 private:
  std::map<std::string, std::string> ends_;  // by first key; no two overlap
};

}  // namespace keel::multi
