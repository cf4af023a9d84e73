#include "hosts/replicas/loops.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "hosts/space/memory_budget.hpp"

namespace keel::multi {

Loops::Loops(const GroupLoop::Common& common, Executor& host, std::span<Executor* const> executors, std::uint64_t seed)
    : links_(common.links),
      owner_(common.owner),
      patience_(common.options.election_timeout / common.options.heartbeat_interval),
      max_waiting_bytes_(MemoryBudget(common.options.memory_bytes).incoming / executors.size()) {
  Random seeds(seed);
  for (Executor* const executor : executors)
    lanes_.emplace_back(common, host, *executor, seeds.next());
}

// The id is hashed, because ids often have a pattern, such as all being even.
std::size_t Loops::place_of(GroupId group) const {
  return lanes_.size() == 1 ? 0 : Random(group.value()).next() % lanes_.size();
}

Error Loops::stall_error() {
  return {ErrorCode::no_leader, "a thread of this host does not respond: a state machine or a callback blocks it"};
}

Error Loops::missing_error(GroupId group) {
  return {ErrorCode::not_found, fmt::format("group {} is not on this host", group.value())};
}

// The loop must have the replica before any user's call for it arrives there.
std::shared_ptr<HostedGroup> Loops::add(Label label, std::shared_ptr<GroupStores> stores) {
  Lane& lane = lane_of(label.origin.group);
  auto group = HostedGroup::make(lane.loop.shared(), std::move(label), std::move(stores));
  tell(lane, [group](GroupLoop& loop) { loop.add(group); });
  lane.bridge.to_loop.flush();
  return group;
}

void Loops::deliver(PeerMessage&& message) {
  KEEL_ASSERT(!are_bridged(), "a loop on another thread decodes its own messages");
  lanes_.front().loop.on_group_message(std::move(message));
}

void Loops::deliver(const UndecodedMessage& message) {
  Lane& lane = lane_of(message.head.group);
  if (lane.waiting_bytes > max_waiting_bytes_) return;
  // A message may have a bundle to itself.
  if (lane.open_ticks > 0) lane.waiting_bytes += message.bytes.size + sizeof(IncomingMessages) + sizeof(message);
  lane.bridge.to_loop.bundle<IncomingMessages>(lane.loop, lane.bridge.to_host, links_)
      .add(lane.copier.keep(message.bytes), message.connection);
}

void Loops::deliver_notes(NodeId host, const HostHeartbeat& heartbeat) {
  if (heartbeat.sleep.empty() && heartbeat.wake.empty()) return;
  std::vector<HostHeartbeat> parts(lanes_.size());
  for (const HostHeartbeat::Sleeper& sleeper : heartbeat.sleep)
    parts[place_of(sleeper.group)].sleep.push_back(sleeper);
  for (const GroupId group : heartbeat.wake)
    parts[place_of(group)].wake.push_back(group);
  for (std::size_t place = 0; place < lanes_.size(); ++place) {
    if (is_stalled(lanes_[place])) continue;
    tell(lanes_[place], [host, part = std::move(parts[place])](GroupLoop& loop) { loop.on_notes(host, part); });
  }
}

// The host's heartbeats vouch for the sleeping leaders on a stalled loop too. So the other hosts must wake their
// followers.
void Loops::tick(bool is_draining, bool is_disk_stalled) {
  GroupLoop::Tick tick{.peers = {},
                       .is_draining = is_draining,
                       .is_disk_stalled = is_disk_stalled,
                       .allows_early_elections = allows_early_elections_};
  for (const auto& [id, peer] : links_.peers())
    tick.peers[id] = {.is_up = peer.is_up,
                      .is_draining = peer.last.is_draining,
                      .leads = peer.last.leads,
                      .rank = peer.rank,
                      .arriving = peer.handed_at.size(),
                      .is_on_probation = links_.is_on_probation(peer) || peer.last.capacity() != Capacity::all,
                      .capacity = peer.last.capacity(),
                      .free_bytes = peer.free_bytes,
                      .is_heard_slowly = links_.slow_links().hears_slowly(id)};
  const Lane& balancing = lanes_[ticks_++ % lanes_.size()];
  for (Lane& lane : lanes_) {
    if (lane.open_ticks == patience_) {
      links_.lapse();
      owner_.on_line(LogSubject::replication, LogLevel::warn, stall_error().message);
    }
    if (lane.open_ticks++ > 0) continue;
    tick.leads_on_other_loops = 0;
    for (const Lane& other : lanes_)
      tick.leads_on_other_loops += &other == &lane ? 0 : other.loop.leads();
    tick.balances = &lane == &balancing;
    tell(lane, [&lane, tick](GroupLoop& loop) mutable {
      loop.tick(std::move(tick));
      lane.bridge.to_host.send([&lane, totals = loop.totals(), unfit = loop.unfit()]() mutable {
        lane.unfit = std::move(unfit);
        lane.totals = totals;
        lane.open_ticks = 0;
        lane.waiting_bytes = 0;
      });
    });
  }
  end_surveys();
}

void Loops::survey(bool publishes, Task then) {
  const std::uint64_t number = ++last_survey_;
  surveys_.emplace_back(number, std::move(then));
  for (Lane& lane : lanes_) {
    if (is_stopped_ || is_stalled(lane)) {
      lane.surveyed = number;
      continue;
    }
    tell(lane, [this, &lane, number, publishes](GroupLoop& loop) {
      if (publishes) loop.publish();
      lane.bridge.to_host.send([this, &lane, number, totals = loop.totals()] {
        lane.totals = totals;
        lane.surveyed = std::max(lane.surveyed, number);
        end_surveys();
      });
    });
  }
  end_surveys();
}

void Loops::end_surveys() {
  const auto is_done = [this](const Lane& lane) { return lane.surveyed >= surveys_.front().first || is_stalled(lane); };
  while (!surveys_.empty() && (is_stopped_ || std::ranges::all_of(lanes_, is_done))) {
    Task then = std::move(surveys_.front().second);
    surveys_.pop_front();
    then();
  }
}

GroupLoop::Totals Loops::totals() const {
  GroupLoop::Totals all{.is_drained = true};
  for (const Lane& lane : lanes_) {
    all.awake += lane.totals.awake;
    all.release.add(lane.totals.release);
    all.has_given_up = all.has_given_up || lane.totals.has_given_up;
    all.has_last_copy = all.has_last_copy || lane.totals.has_last_copy;
    all.is_busy = all.is_busy || lane.totals.is_busy || lane.open_ticks > 1 + (patience_ / 2);
    all.is_drained = all.is_drained && lane.totals.is_drained;
  }
  return all;
}

void Loops::collect_recipes() {
  for (Lane& lane : lanes_) {
    if (is_stopped_ || is_stalled(lane)) continue;
    tell(lane, [&lane](const GroupLoop& loop) {
      lane.bridge.to_host.send([&lane, found = loop.recipes()]() mutable { lane.recipes = std::move(found); });
    });
  }
}

GroupRecipeMetrics Loops::recipes() const {
  GroupRecipeMetrics all;
  for (const Lane& lane : lanes_) {
    if (!is_stalled(lane)) all.merge(lane.recipes);
  }
  return all;
}

std::uint64_t Loops::leads() const {
  std::uint64_t all = 0;
  for (const Lane& lane : lanes_)
    all += lane.loop.leads();
  return all;
}

bool Loops::is_unfit(GroupId group) const {
  return std::ranges::binary_search(lanes_[place_of(group)].unfit.own, group);
}

std::vector<UnfitPeer> Loops::unfit_peers() const {
  std::vector<UnfitPeer> all;
  for (const Lane& lane : lanes_) {
    if (!is_stalled(lane)) all.insert(all.end(), lane.unfit.peers.begin(), lane.unfit.peers.end());
  }
  return all;
}

std::size_t Loops::stalled() const {
  return static_cast<std::size_t>(std::ranges::count_if(lanes_, [this](const Lane& lane) { return is_stalled(lane); }));
}

bool Loops::save_for_closing(Instant deadline, const std::function<void()>& then) {
  const auto open = std::make_shared<std::size_t>();
  const auto saved = [open, then] {
    if (--*open == 0) then();
  };
  for (Lane& lane : lanes_) {
    if (!lane.loop.closing().is_needed() || is_stalled(lane)) continue;
    ++*open;
    tell(lane, [&lane, deadline, saved](GroupLoop& loop) {
      loop.closing().begin(deadline, [&lane, saved] { lane.bridge.to_host.send(saved); });
    });
  }
  return *open > 0;
}

void Loops::stop() {
  if (std::exchange(is_stopped_, true)) return;
  tell_all([](GroupLoop& loop) { loop.stop(); });
  end_surveys();
}

void Loops::release(const std::function<void(Remains)>& report) {
  const auto all = std::make_shared<std::vector<Remains>>(lanes_.size(), Remains::working_machines);
  for (std::size_t place = 0; place < lanes_.size(); ++place) {
    Lane& lane = lanes_[place];
    const auto note = [all, place, report](Remains left) {
      (*all)[place] = left;
      report(std::ranges::max(*all));
    };
    tell(lane, [&lane, note](GroupLoop& loop) {
      loop.release();
      loop.retired().close([&lane, note](Remains left) { lane.bridge.to_host.send([note, left] { note(left); }); });
    });
    lane.bridge.to_loop.flush();
  }
}

}  // namespace keel::multi
