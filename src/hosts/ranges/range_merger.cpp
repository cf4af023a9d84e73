#include "hosts/ranges/range_merger.hpp"

#include <algorithm>
#include <limits>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/timeout.hpp"
#include "keel/port/call_options.hpp"

namespace keel::multi {
namespace {

constexpr int passes_per_patience = 8;

}  // namespace

Duration RangeMerger::patience() const {
  const std::optional<RangeOptions>& ranges = needs_.options.ranges;
  return ranges ? bounded_timeout(ranges->merge_after) : Duration();
}

void RangeMerger::tick() {
  if (patience() == Duration() || !needs_.reconciler.splits().has_caught_up()) return;
  if (looked_at_ == GroupId()) {
    const Instant now = needs_.executor.now();
    if (now < next_pass_) return;
    next_pass_ = now + (patience() / passes_per_patience);
    std::erase_if(watches_, [this](const auto& each) { return needs_.reconciler.find(each.first) == nullptr; });
  }
  for (std::size_t looks = 0; looks < looks_per_tick; ++looks) {
    const HostedGroup* const replica = needs_.reconciler.next_after(looked_at_);
    looked_at_ = replica == nullptr ? GroupId() : replica->id();
    if (replica == nullptr) return;
    look(*replica);
  }
}

// A machine that stops does not answer, so a question is repeated after some time.
void RangeMerger::look(const HostedGroup& replica) {
  const GroupId id = replica.id();
  const Listing* const listing = needs_.catalogue.find(id);
  if (listing == nullptr || !listing->range || !Management::has_automatic_id(*listing)) return;
  Watch& watch = watches_[id];
  const Instant now = needs_.executor.now();
  if (listing->was_merged()) return remove_if_unused(*listing, watch);
  if (!replica.seems_to_lead() || listing->is_changing() || now < watch.next_look) return;
  watch.next_look = now + patience();
  needs_.loops.ask<Usage>(
      id,
      [usage = watch.usage, wait = patience()](HostedGroup& leader, Completion<Usage> done) {
        probe(leader, usage, wait, std::move(done));
      },
      [this, id](const Result<Usage>& usage) {
        if (usage) report_if_empty(id, *usage);
      });
}

// Only writes count as use, because a program may keep sending its deletions to every range. The search for a key may
// have to skip many erased ones, so it is rare. A range that was restored without keys stays, because a restore that
// is repeated after an interruption must still find it.
void RangeMerger::probe(HostedGroup& leader, Usage usage, Duration patience, Completion<Usage> done) {
  RangeMachine& range = *leader.machine().range();
  const RangeProgress progress = range.progress();
  if (leader.label().origin.parent == GroupId() && progress.bytes == 0) return done(Usage());
  const Instant now = leader.executor().now();
  const bool was_written = std::exchange(usage.written, progress.bytes) != progress.bytes;
  if (was_written) usage = {.written = progress.bytes, .written_at = now};
  if (!leader.leads()) return done(fail(ErrorCode::no_leader, "the range has another leader"));
  if (leader.is_followed()) return done(Usage{.written = usage.written, .written_at = usage.written_at});
  usage.on_all = Index(std::numeric_limits<std::uint64_t>::max());
  const RaftStatus status = leader.raft()->status();
  for (const PeerStatus& peer : status.peers)
    usage.on_all = std::min(usage.on_all, peer.match);
  if (now < std::max(usage.written_at, usage.probed_at) + patience || usage.probed == progress.applied)
    return done(usage);
  usage.probed = progress.applied;
  usage.probed_at = now;
  usage.is_empty = false;
  if (leader.node()->status().timers > 0) return done(usage);
  range.find_any_key([usage, done = std::move(done)](const Result<bool>& has_key) mutable {
    usage.is_empty = has_key == false;
    done(usage);
  });
}

// After a report the range gets a pause, so a merge that is refused again and again leaves it most of its time.
void RangeMerger::report_if_empty(GroupId id, const Usage& usage) {
  const Listing* const listing = needs_.catalogue.find(id);
  const auto watch = watches_.find(id);
  if (listing == nullptr || watch == watches_.end()) return;
  watch->second.usage = usage;
  const bool is_news =
      listing->emptiness == Emptiness::unknown || needs_.catalogue.empty_neighbour_of(*listing) != nullptr;
  if (!usage.is_empty || !is_news || needs_.catalogue.state().placement.is_paused ||
      !is_safe_to_merge(*listing, usage.on_all)) {
    watch->second.next_look = Instant::min();
    return;
  }
  needs_.management.record({.kind = Request::Kind::merge, .group = needs_.management.next_automatic_id(), .parent = id},
                           CallOptions().timeout, [](const Result<void>&) {});
}

// A replica that has missed a split still has the child's keys, and may be their last copy, so its range must stay. A
// neighbour without a majority would make this range pause until the merge times out.
bool RangeMerger::is_safe_to_merge(const Listing& range, Index on_all) const {
  const auto is_missed_child = [&](const auto& each) {
    const Listing& child = each.second;
    return child.origin.parent == range.origin.group && child.birth.position.index > on_all;
  };
  const auto is_up = [this](NodeId host) { return needs_.links.is_up(host); };
  const Listing* const neighbour = needs_.catalogue.empty_neighbour_of(range);
  if (neighbour != nullptr && 2 * std::ranges::count_if(neighbour->voters, is_up) <= std::ssize(neighbour->voters))
    return false;
  return std::ranges::none_of(needs_.catalogue.state().groups, is_missed_child);
}

// Any replica may end the group, which may have lost its majority. A consumer that is still in a merged parent will come
// here next, so the parents go first.
void RangeMerger::remove_if_unused(const Listing& merged, Watch& watch) {
  const GroupId id = merged.origin.group;
  const Instant now = needs_.executor.now();
  if (!watch.was_merged) watch = {.next_look = now + patience(), .was_merged = true};
  const auto waits_too = [this](GroupId parent) {
    const Listing* const listing = needs_.catalogue.find(parent);
    return listing != nullptr && listing->was_merged();
  };
  if (now < watch.next_look || waits_too(merged.origin.parent) || waits_too(merged.origin.second_parent)) return;
  const std::size_t kept = needs_.catalogue.state().groups.size() - needs_.catalogue.count_in_use();
  if (kept > most_kept_for_consumers || needs_.names.is_unused(id)) {
    watch.next_look = now + patience();
    return needs_.management.record({.kind = Request::Kind::remove, .group = id}, CallOptions().timeout,
                                    [](const Result<void>&) {});
  }
  const std::string name = needs_.names.name_that_keeps(id);
  if (name.empty() || std::exchange(watch.has_warned, true)) return;
  needs_.log(LogLevel::warn, fmt::format("group {0} was merged, and stays until the consumer '{1}' has read it. If "
                                         "that consumer is gone for good, run `keelctl groups remove {0}`",
                                         id.value(), excerpt(name)));
}

void RangeMerger::remove_stranded(const Hosts& hosts, Duration timeout, Completion<void> done) {
  const auto is_up = [this](NodeId host) { return needs_.links.is_up(host); };
  const auto is_lost = [&](NodeId host) { return !is_up(host) && std::ranges::count(hosts, host) > 0; };
  const auto& groups = needs_.catalogue.state().groups;
  const auto stranded = std::ranges::find_if(groups, [&](const auto& each) {
    const Listing& listing = each.second;
    const auto votes = [&](const auto& holder) {
      return is_up(holder.first) && !(listing.is_moving() && holder.first == listing.moved_to);
    };
    return listing.was_merged() && std::ranges::any_of(listing.holders | std::views::keys, is_lost) &&
           2 * std::ranges::count_if(listing.holders, votes) <= std::ssize(listing.voters);
  });
  if (stranded == groups.end()) return done({});
  needs_.log(LogLevel::warn,
             fmt::format("removing the merged group {}, which has lost its majority: a consumer that has "
                         "not read it needs `loads_state`",
                         stranded->first.value()));
  needs_.management.record({.kind = Request::Kind::remove, .group = stranded->first}, timeout,
                           [this, hosts, timeout, done = std::move(done)](Result<void> removed) mutable {
                             removed ? remove_stranded(hosts, timeout, std::move(done)) : done(std::move(removed));
                           });
}

}  // namespace keel::multi
