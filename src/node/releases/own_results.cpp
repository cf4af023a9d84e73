#include "node/releases/own_results.hpp"

#include <algorithm>
#include <span>

namespace keel {

void OwnResults::add(Index index, std::uint32_t hash) {
  if (index != last_.next()) hashes_.clear();
  if (hashes_.size() == max_hashes) forget_up_to(Index(last_.value() - (max_hashes / 2)));
  last_ = index;
  if (hash != 0 || !hashes_.empty()) hashes_.push_back(hash);
}

void OwnResults::forget_up_to(Index index) {
  const std::size_t later = std::min<std::size_t>(hashes_.size(), last_ - std::min(index, last_));
  const auto kept = std::find_if(hashes_.end() - static_cast<std::ptrdiff_t>(later), hashes_.end(),
                                 [](std::uint32_t hash) { return hash != 0; });
  hashes_.erase(hashes_.begin(), kept);
}

ResultReport OwnResults::report(std::size_t max_bytes, Index after) const {
  const std::size_t most = (max_bytes - std::min(max_bytes, ResultReport::head_bytes)) / ResultReport::hash_bytes;
  const auto newest =
      std::span(hashes_).last(std::min<std::size_t>({hashes_.size(), most, last_ - std::min(after, last_)}));
  return {.index = last_, .hashes = {newest.begin(), newest.end()}};
}

std::optional<OwnResults::Difference> OwnResults::first_difference(const ResultReport& theirs, Index after) const {
  const std::uint64_t before_own = last_.value() - hashes_.size();
  const std::uint64_t before_theirs = theirs.index.value() - theirs.hashes.size();
  const std::uint64_t end = std::min(last_, theirs.index).value();
  std::optional<Difference> found;
  for (std::uint64_t before = std::max({before_own, before_theirs, after.value()}); before < end; ++before) {
    const std::uint32_t own = hashes_[before - before_own];
    const std::uint32_t other = theirs.hashes[before - before_theirs];
    if (own == other || own == 0 || other == 0) continue;
    if (!found) found = Difference{.index = Index(before + 1), .own = own, .last = {}};
    found->last = Index(before + 1);
  }
  return found;
}

}  // namespace keel
