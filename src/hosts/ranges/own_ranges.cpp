#include "hosts/ranges/own_ranges.hpp"

#include <algorithm>
#include <map>

namespace keel::multi {
namespace {

Listing listing_of_own(const HostedGroup& replica) {
  Listing listing{.origin = replica.label().origin};
  const std::string end = replica.published().range_end;
  if (!end.empty() && listing.range) listing.range->end = end;
  return listing;
}

}  // namespace

std::vector<Listing> ranges_without_catalogue(const ReplicaReconciler& replicas, const Catalogue& catalogue,
                                              std::string_view key, std::size_t most) {
  const HostedGroup* newest = nullptr;  // that began with the key. A child is newer than its parent
  std::map<std::string_view, const HostedGroup*> later;
  for (const HostedGroup* each = replicas.next_after({}); each != nullptr; each = replicas.next_after(each->id())) {
    const Origin& origin = each->label().origin;
    if (!origin.range) continue;
    if (origin.range->begin > key && each->published().was_merged) continue;
    if (each->label().needs_other_voters && replicas.voters_of(*each).size() == 1) continue;  // an unfinished import
    if (origin.range->begin > key) later.emplace(origin.range->begin, each);
    if (later.size() >= most && !later.empty()) later.erase(std::prev(later.end()));
    if (origin.range->contains(key) && (newest == nullptr || origin.created > newest->label().origin.created))
      newest = each;
  }
  const std::vector<const Listing*> listed = catalogue.ranges().from(key, 1);
  if (!listed.empty() && (newest == nullptr || listed.front()->origin.created > newest->label().origin.created))
    return {*listed.front()};
  if (newest == nullptr || newest->published().was_merged) return {};
  std::vector<Listing> found{listing_of_own(*newest)};
  if (!found.front().range.value_or(KeyRange()).contains(key)) return {};
  for (const auto& [begin, replica] : later)
    found.push_back(listing_of_own(*replica));
  return found;
}

}  // namespace keel::multi
