#include "hosts/ranges/range_index.hpp"

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "hosts/formats/range_format.hpp"

namespace keel::multi {

void RangeIndex::add(const Listing& listing) {
  const bool is_open_split = listing.is_unborn && listing.origin.parent != GroupId();
  if (!listing.range || is_open_split || listing.was_merged()) return;
  const auto [place, is_free] = ranges_.try_emplace(listing.range->begin, &listing);
  if (!is_free && !listing.is_unborn) place->second = &listing;
}

void RangeIndex::remove(const Listing& listing) {
  const auto found = listing.range ? ranges_.find(listing.range->begin) : ranges_.end();
  if (found != ranges_.end() && found->second == &listing) ranges_.erase(found);
}

RangeIndex::Ranges::const_iterator RangeIndex::first_reaching(std::string_view key) const {
  const auto after = ranges_.upper_bound(key);
  return after != ranges_.begin() && std::prev(after)->second->range->contains(key) ? std::prev(after) : after;
}

std::vector<const Listing*> RangeIndex::from(std::string_view key, std::size_t most) const {
  std::vector<const Listing*> found;
  auto each = first_reaching(key);
  if (each == ranges_.end() || each->first > key) return found;
  for (; each != ranges_.end() && found.size() < most; ++each)
    found.push_back(each->second);
  return found;
}

const Listing* RangeIndex::last_before(std::string_view end) const {
  const auto after = end.empty() ? ranges_.end() : ranges_.lower_bound(end);
  return after == ranges_.begin() ? nullptr : std::prev(after)->second;
}

std::optional<KeyRange> RangeIndex::unused_start_of(KeyRange keys) const {
  const auto next = first_reaching(keys.begin);
  if (next == ranges_.end()) return keys;
  if (next->first <= keys.begin) return std::nullopt;
  if (keys.contains(next->first)) keys.end = next->first;
  return keys;
}

std::optional<KeyRange> RangeIndex::first_gap() const {
  std::string_view end;  // of the ranges so far
  for (const auto& [begin, listing] : ranges_) {
    if (begin != end) return KeyRange{std::string(end), std::string(begin)};
    end = listing->range->end;
  }
  return end.empty() ? std::nullopt : std::optional(KeyRange{std::string(end), ""});
}

Result<void> RangeIndex::check_unused(const KeyRange& keys) const {
  const auto other = first_reaching(keys.begin);
  if (other == ranges_.end() || (!keys.end.empty() && other->first >= keys.end)) return {};
  return fail(ErrorCode::exists, fmt::format("group {} has the keys {} already, and ranges must not overlap",
                                             other->second->origin.group.value(), describe(*other->second->range)));
}

Result<std::optional<KeyRange>> keys_of_child(const Listing& parent, const Request& request) {
  const std::uint64_t id = parent.origin.group.value();
  if (!parent.range && !request.range) return std::nullopt;
  if (!parent.range)
    return fail(ErrorCode::invalid, fmt::format("group {} is not a range: leave the split's key empty", id));
  const std::string key = request.range.value_or(KeyRange()).begin;
  if (key > parent.range->begin && parent.range->contains(key)) return KeyRange{key, parent.range->end};
  return fail(ErrorCode::invalid,
              fmt::format("cannot split group {} at {}: expected a key after its first one, in its range {}", id,
                          excerpt(key), describe(*parent.range)));
}

}  // namespace keel::multi
