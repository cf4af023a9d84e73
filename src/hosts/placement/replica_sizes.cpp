#include "hosts/placement/replica_sizes.hpp"

#include <algorithm>
#include <tuple>

namespace keel::multi {

void ReplicaSizes::set(const Listing& listing, NodeId host, std::uint64_t bytes) {
  if (!listing.holders.contains(host)) return;
  Reports& reports = groups_[listing.origin.group];
  const auto find = [&](NodeId id) { return std::ranges::find(reports, id, &Reports::value_type::first); };
  const auto known = find(host);
  if (known == reports.end()) {
    reports.emplace_back(host, bytes);
    ++version_;
  } else if (std::exchange(known->second, bytes) != bytes) {
    ++version_;
  }
  const NodeId source = find(listing.moved_to) == reports.end() ? listing.moved_from : nobody;
  version_ += std::erase_if(
      reports, [&](const auto& each) { return each.first != source && !listing.holders.contains(each.first); });
}

void ReplicaSizes::set_first_held(const Listing& listing, NodeId host, Index first) {
  if (first == Index() && !first_held_.contains(listing.origin.group)) return;
  std::map<NodeId, Index>& held = first_held_[listing.origin.group];
  if (std::exchange(held[host], first) != first) ++version_;
  std::erase_if(held,
                [&](const auto& each) { return each.second == Index() || !listing.holders.contains(each.first); });
}

bool ReplicaSizes::is_last_with_held_log(const Listing& listing, NodeId host) const {
  const auto found = first_held_.find(listing.origin.group);
  if (found == first_held_.end() || !found->second.contains(host)) return false;
  return std::ranges::none_of(found->second, [&](const auto& other) {
    return other.first != host && other.second <= found->second.at(host) &&
           std::ranges::binary_search(listing.voters, other.first);
  });
}

void ReplicaSizes::forget_removed(const Listings& catalogue) {
  std::erase_if(first_held_, [&](const auto& each) { return !catalogue.groups.contains(each.first); });
  std::erase_if(groups_, [&](const auto& each) { return !catalogue.groups.contains(each.first); });
}

std::optional<std::uint64_t> ReplicaSizes::largest(GroupId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return std::nullopt;
  return std::ranges::max(found->second, {}, &Reports::value_type::second).second;
}

std::uint64_t ReplicaSizes::on(const Listing& listing, NodeId host) const {
  const auto found = groups_.find(listing.origin.group);
  if (found == groups_.end()) return 0;
  const auto rank = [&](const auto& each) {
    return std::tuple(each.first == host, host == listing.moved_to && each.first == listing.moved_from, each.second);
  };
  return std::ranges::max(found->second, {}, rank).second;
}

std::uint64_t ReplicaSizes::weight_on(const Listing& listing, NodeId host) const {
  const std::uint64_t bytes = listing.range ? on(listing, host) : 0;
  return bytes < negligible_bytes_ ? 0 : bytes;
}

}  // namespace keel::multi
