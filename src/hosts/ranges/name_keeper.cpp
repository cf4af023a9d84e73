#include "hosts/ranges/name_keeper.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "client/follow_protocol.hpp"
#include "node/state/hold_table.hpp"

namespace keel::multi {
namespace {

constexpr Duration time_between_looks_at_names = std::chrono::milliseconds(500);
// A consumer names the child before it leaves the parent, but a host may hear of the two in the other order.
constexpr Duration time_for_name_to_arrive = std::chrono::seconds(3);

}  // namespace

// Every log has entry 1 as its base, and a consumer skips that.
void NameKeeper::Findings::look(const HostedGroup& replica) {
  if (!replica.is_range()) return;
  if (replica.is_waiting()) is_complete = false;
  if (replica.raft() == nullptr) return;
  const Index base = replica.raft()->log().base().index;
  const auto note_held = [&](Index first) {
    Index& known = first_held.try_emplace(replica.id(), first).first->second;
    known = std::min(known, first);
  };
  for (const auto& [name, first] : replica.shared_node()->names()) {
    if (name == follow_mark_name) continue;
    names.push_back({replica.id(), name, first});
    if (std::max(first, Index(2)) > base) note_held(first);
  }
  if (replica.first_entry_of_child() <= base) return;
  children.emplace(replica.id(), replica.is_awaited());
  if (replica.is_awaited()) note_held(replica.first_entry_of_child());
}

void NameKeeper::Findings::add(Findings other) {
  std::ranges::move(other.names, std::back_inserter(names));
  first_held.merge(other.first_held);
  children.merge(other.children);
  is_complete = is_complete && other.is_complete;
}

bool NameKeeper::has_just_woken() const {
  const Instant earlier = needs_.executor.now() - longest_delay_of_hold;
  return next_tick_ < earlier || woke_at_ > earlier;
}

// The answers of the loops arrive before the survey ends.
void NameKeeper::tick() {
  const Instant now = needs_.executor.now();
  if (std::exchange(next_tick_, now + needs_.options.heartbeat_interval) < now - longest_delay_of_hold) woke_at_ = now;
  if (!needs_.options.ranges || now < next_look_ || needs_.loops.stalled() > 0 ||
      !needs_.reconciler.splits().has_caught_up())
    return;
  next_look_ = Instant::max();
  const auto all = std::make_shared<Findings>();
  needs_.loops.tell_all([all](const GroupLoop& loop) {
    Findings found;
    for (const auto& [id, replica] : loop.groups())
      found.look(*replica);
    loop.shared().bridge.to_host.send([all, found = std::move(found)]() mutable { all->add(std::move(found)); });
  });
  needs_.loops.survey(false, [this, all] {
    next_look_ = needs_.executor.now() + time_between_looks_at_names;
    if (all->is_complete && needs_.loops.stalled() == 0 && !needs_.loops.is_stopped()) decide(std::move(*all));
  });
}

void NameKeeper::decide(Findings found) {
  std::vector<NameReport::Name> own = only_lagging(std::move(found.names));
  lagging_.clear();
  for (const NameReport::Name& each : own)
    lagging_.emplace(each.group, each);
  needs_.reporter.set_names(std::move(own), std::move(found.first_held));

  const Instant now = needs_.executor.now();
  const Instant until = now + time_for_name_to_arrive;
  for (auto& [id, name] : find_awaited(take_reports()))
    used_[id] = {std::move(name), until};
  unused_.clear();
  for (const auto& [id, each] : lagging_) {
    const Listing* const listing = needs_.catalogue.find(id);
    if (listing != nullptr && listing->was_merged()) used_[id] = {each.name, until};
  }
  std::erase_if(used_, [now](const auto& each) { return each.second.until <= now; });
  for (const auto& [id, listing] : needs_.catalogue.state().groups) {
    if (listing.was_merged() && !used_.contains(id)) unused_.insert(id);
  }
  for (const auto& [id, is_held] : found.children) {
    const Listing* const listing = needs_.catalogue.find(id);
    if (listing == nullptr || listing->is_unborn || used_.contains(id) == is_held) continue;
    needs_.loops.tell(id, [id, is_awaited = !is_held](const GroupLoop& loop) {
      if (HostedGroup* const replica = find_in(loop.groups(), id)) replica->set_awaited(is_awaited);
    });
  }
}

std::vector<NameReport::Name> NameKeeper::only_lagging(std::vector<NameReport::Name> names) const {
  if (names.empty()) return names;
  std::map<GroupId, Index> last_births;  // by parent
  for (const auto& [id, child] : needs_.catalogue.state().groups) {
    for (const GroupId parent : {child.origin.parent, child.origin.second_parent}) {
      if (parent != GroupId() && !child.is_unborn)
        last_births[parent] = std::max(last_births[parent], child.birth.position.index);
    }
  }
  std::erase_if(names, [&](const NameReport::Name& each) {
    const Listing* const listing = needs_.catalogue.find(each.group);
    const auto birth = last_births.find(each.group);
    return listing == nullptr || (!listing->was_merged() && (birth == last_births.end() || each.first > birth->second));
  });
  return names;
}

// Returns the hosts whose lagging names are known.
std::set<NodeId> NameKeeper::take_reports() {
  std::set<NodeId> informed{needs_.links.self()};
  for (const auto& [host, peer] : needs_.links.peers()) {
    const HostReport* const report = peer.is_up ? needs_.reporter.report_of(host) : nullptr;
    if (report != nullptr && (!report->names || report->names->is_known)) informed.insert(host);
    if (report == nullptr || !report->names) continue;
    for (const NameReport::Name& each : report->names->lagging)
      lagging_.emplace(each.group, each);
  }
  return informed;
}

// Each range comes with a name that awaits it, or with an empty one if a parent's names are not known.
std::map<GroupId, std::string> NameKeeper::find_awaited(const std::set<NodeId>& informed) const {
  const auto is_informed = [&](NodeId host) { return informed.contains(host); };
  const auto& members = needs_.catalogue_raft.configurations().current()->members;
  if (lagging_.empty() && std::ranges::all_of(members, is_informed, &Member::id)) return {};
  std::vector<const Listing*> children;
  for (const auto& [id, listing] : needs_.catalogue.state().groups) {
    if (listing.range && listing.origin.parent != GroupId() && !listing.is_unborn) children.push_back(&listing);
  }
  std::ranges::sort(children, {}, [](const Listing* each) { return each->origin.created; });

  std::map<GroupId, std::string> awaited;
  for (const Listing* const child : children) {
    const auto await = [&](const std::string& name) {
      std::string& known = awaited[child->origin.group];
      if (known.empty()) known = name;
    };
    for (const GroupId id : {child->origin.parent, child->origin.second_parent}) {
      const Listing* const parent = needs_.catalogue.find(id);
      if (parent == nullptr) continue;
      if (const auto above = awaited.find(id); above != awaited.end()) await(above->second);
      for (auto [each, end] = lagging_.equal_range(id); each != end; ++each) {
        if (each->second.first <= child->birth.position.index) await(each->second.name);
      }
      if (std::ranges::none_of(parent->voters, is_informed)) await("");
    }
  }
  return awaited;
}

std::string NameKeeper::name_that_keeps(GroupId merged) const {
  const auto found = used_.find(merged);
  return found == used_.end() ? "" : found->second.name;
}

std::vector<GroupId> NameKeeper::groups_of(const KeyRange& keys, const std::optional<std::string>& name) const {
  const auto overlaps = [&](const std::optional<KeyRange>& own) { return own && !own->intersection(keys).is_empty(); };
  std::set<GroupId> found;
  const auto add_if_name_lags = [&](GroupId id, Index last_with_keys) {
    for (auto [each, end] = lagging_.equal_range(id); each != end; ++each) {
      if (each->second.name == name && each->second.first <= last_with_keys) found.insert(id);
    }
  };
  for (const auto& [id, listing] : needs_.catalogue.state().groups) {
    if (listing.is_unborn || !overlaps(listing.origin.range)) continue;
    if (!name) found.insert(id);
    if (listing.was_merged() && overlaps(listing.range)) add_if_name_lags(id, client::after_every_log);
    const Listing* const parent = listing.origin.is_merge() ? nullptr : needs_.catalogue.find(listing.origin.parent);
    if (parent != nullptr && !overlaps(parent->range))
      add_if_name_lags(parent->origin.group, listing.birth.position.index);
  }
  return {found.begin(), found.end()};
}

}  // namespace keel::multi
