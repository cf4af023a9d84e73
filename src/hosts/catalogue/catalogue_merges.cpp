// The catalogue's part in a merge of two empty ranges. RangeMerger describes the whole.
#include <algorithm>
#include <array>

#include "core/base/try.hpp"
#include "hosts/catalogue/catalogue.hpp"

namespace keel::multi {
namespace {

bool are_alike(const Listing& one, const Listing& other) {
  return one.origin.data == other.origin.data && one.voters.size() == other.voters.size() &&
         one.origin.min_election_voters == other.origin.min_election_voters;
}

// Indexes, which callers use as fencing tokens, the log time and the version of the commands must not go back for any key.
Birth later_of(const Birth& one, const Birth& other) {
  return {{std::max(one.position.term, other.position.term), std::max(one.position.index, other.position.index)},
          std::max(one.time, other.time),
          std::max(one.machine_version, other.machine_version)};
}

}  // namespace

const Listing* Catalogue::empty_neighbour_of(const Listing& range) const {
  if (!range.range || range.was_merged() || range.is_changing()) return nullptr;
  const KeyRange& keys = *range.range;
  const auto fits = [&](const Listing& other) {
    return other.emptiness == Emptiness::reported && !other.is_changing() && are_alike(range, other);
  };
  const Listing* const before = keys.begin.empty() ? nullptr : ranges_.last_before(keys.begin);
  if (before != nullptr && before->range.value_or(KeyRange()).end == keys.begin && fits(*before)) return before;
  const std::vector<const Listing*> after = ranges_.from(keys.end, keys.end.empty() ? 0 : 1);
  return !after.empty() && fits(*after.front()) ? after.front() : nullptr;
}

// A merge makes room for other groups, so it needs none within their limit.
Result<void> Catalogue::begin_merge(const Request& request) {
  if (level_ < format_with_host_facts) return fail(ErrorCode::wrong_version, "merges need format level 4");
  const auto found = state_.groups.find(request.parent);
  if (found == state_.groups.end() || found->second.was_merged()) return std::unexpected(why_missing(request.parent));
  Listing& reported = found->second;
  if (!reported.range || reported.is_changing() || state_.placement.is_paused)
    return fail(ErrorCode::conflict, "the range cannot be merged now");
  reported.emptiness = Emptiness::reported;
  const Listing* const neighbour = empty_neighbour_of(reported);
  if (neighbour == nullptr || find(request.group) != nullptr) return {};

  const auto keys_of = [](const Listing* range) { return range->range.value_or(KeyRange()); };
  std::array parents{&reported, &state_.groups.at(neighbour->origin.group)};
  if (keys_of(parents[1]).begin < keys_of(parents[0]).begin) std::swap(parents[0], parents[1]);
  const auto [first, second] = parents;
  KEEL_TRY(create({.group = request.group,
                   .parent = first->origin.group,
                   .data = first->origin.data,
                   .number = max_ids,
                   .range = KeyRange{keys_of(first).begin, keys_of(second).end},
                   .min_election_voters = first->origin.min_election_voters},
                  first->voters));
  state_.groups.at(request.group).origin.second_parent = second->origin.group;
  for (Listing* const parent : parents) {
    parent->child = request.group;
    touch(*parent);
  }
  return {};
}

// One replica's word is not enough: it may have lost keys that the others have.
void Catalogue::count_empty_replica(Listing& child, const Request& request) {
  const Origin& origin = child.origin;
  if (!origin.has_parent(request.parent)) return;
  Listing& parent = state_.groups.at(request.parent);
  if (!std::ranges::binary_search(parent.voters, request.from) ||
      std::ranges::binary_search(parent.born_on, request.from))
    return;
  parent.born_on.insert(std::ranges::lower_bound(parent.born_on, request.from), request.from);
  child.birth = later_of(child.birth, request.birth);
  const auto is_empty = [this](GroupId id) {
    return state_.groups.at(id).born_on.size() > state_.groups.at(id).voters.size() / 2;
  };
  if (!is_empty(origin.parent) || !is_empty(origin.second_parent)) return;
  // The child could not replace a lost founder before it has a leader, and may need that founder to elect one.
  if (child.changed_at != Index())
    return refuse(child, refusal(origin, {ErrorCode::conflict, "a host has lost its disk during the merge"}));
  finish_merge(child);
}

void Catalogue::finish_merge(Listing& child) {
  for (const GroupId parent : {child.origin.parent, child.origin.second_parent})
    ranges_.remove(state_.groups.at(parent));
  end_merge(child.origin, Emptiness::merged);
  merged_ += 2;
  child.is_unborn = false;
  ranges_.add(child);
  touch(child);
}

void Catalogue::end_merge(const Origin& child, Emptiness of_parents) {
  for (const GroupId id : {child.parent, child.second_parent}) {
    state_.groups.at(id).emptiness = of_parents;
    state_.groups.at(id).born_on = {};
    end_split(id);
  }
}

}  // namespace keel::multi
