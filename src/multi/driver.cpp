#include "multi/driver.hpp"

#include <algorithm>

#include "keel/port/call_options.hpp"
#include "wire/error_code.hpp"

namespace keel::multi {
namespace {

// A member whose replica was lost goes first, because its successor has the same id.
std::vector<MemberChange> changes_towards(const Listing& listing, const Configuration& now) {
  std::vector<MemberChange> lost;
  std::vector<MemberChange> others;
  for (const NodeId host : listing.voters) {
    const Member wanted = member_on(host, listing.holders.at(host));
    const Member* const member = now.find(host);
    if (member != nullptr && member->data != wanted.data) {
      lost.push_back({.id = host, .role = MemberRole::none});
    } else if (member == nullptr || member->role != MemberRole::voter) {
      others.push_back({.id = host, .role = MemberRole::voter, .address = wanted.address, .data = wanted.data});
    }
  }
  for (const Member& member : now.members) {
    if (!std::ranges::binary_search(listing.voters, member.id))
      others.push_back({.id = member.id, .role = MemberRole::none});
  }
  return lost.empty() ? others : lost;
}

}  // namespace

void Driver::run() {
  std::erase_if(busy_until_, [now = needs_.executor.now()](const auto& each) { return each.second <= now; });
  const Steward& steward = needs_.steward;
  if (!steward.is_enrolled()) {
    const Goal goal{GroupId(), Request::Kind::enrol, Index()};
    if (steward.log_id() != 0 && begin(goal))
      report(goal, {.kind = goal.kind, .from = NodeId(needs_.options.id), .number = steward.log_id()});
    return;
  }
  for (const GroupId id : needs_.catalogue.changing()) {
    const Listing& listing = *needs_.catalogue.find(id);
    if (listing.is_unborn) report_birth(listing);
    HostedGroup* const group = find_in(steward.groups(), id);
    if (group == nullptr || !group->leads()) continue;
    if (listing.child != GroupId()) append_split(*needs_.catalogue.find(listing.child), *group);
    const Goal goal{id, Request::Kind::settle, listing.changed_at};
    if (listing.changed_at != Index() && begin(goal)) check_members(goal, group->raft()->term());
  }
}

bool Driver::begin(const Goal& goal) {
  if (steps_ >= max_steps || !busy_until_.try_emplace(goal, Instant::max()).second) return false;
  ++steps_;
  return true;
}

void Driver::end(const Goal& goal, bool has_worked) {
  --steps_;
  busy_until_[goal] = needs_.executor.now() + (has_worked ? Duration() : 2 * needs_.options.heartbeat_interval);
}

void Driver::report(const Goal& goal, const Request& request) {
  needs_.catalogue_calls.submit(encode_record(request), CallOptions().timeout,
                                [this, goal](const Result<Applied>& applied) { end(goal, applied.has_value()); });
}

Node* Driver::leader_in(GroupId group, Term term) const {
  const HostedGroup* const found = find_in(needs_.steward.groups(), group);
  return found != nullptr && found->leads() && found->raft()->term() == term ? found->node() : nullptr;
}

// This copy of the catalogue may lag, and this leader may be deposed. Either could undo a later move, or report members that the group
// no longer has, and so have a voter deleted. So both are confirmed first, in this order: any later leader then reads the same goal.
void Driver::check_members(const Goal& goal, Term term) {
  needs_.catalogue_calls.read({}, [this, goal, term](const Result<ReadPoint>& fresh) {
    Node* const node = leader_in(goal.group, term);
    if (!fresh || node == nullptr) return end(goal, false);
    node->read({.timeout = CallOptions().timeout}, [this, goal, term](const Result<Index>& confirmed) {
      Node* const leader = leader_in(goal.group, term);
      const Listing* const listing = needs_.catalogue.find(goal.group);
      if (!confirmed || leader == nullptr || listing == nullptr || listing->changed_at != goal.version)
        return end(goal, false);
      change_members(goal, *listing, *leader);
    });
  });
}

void Driver::change_members(const Goal& goal, const Listing& listing, Node& node) {
  const Configurations& known = node.raft().configurations();
  if (known.current()->joint || node.raft().commit() < known.current_index()) return end(goal, false);
  std::vector<MemberChange> changes = changes_towards(listing, *known.current());
  if (changes.empty()) return report(goal, {.kind = goal.kind, .group = goal.group, .version = goal.version});
  const auto waits = [&](const MemberChange& each) {
    return each.role == MemberRole::voter && !can_be_added(each.id, listing);
  };
  if (std::ranges::any_of(changes, waits)) return end(goal, false);
  // A large state takes long to send, and a learner that is removed would begin again.
  node.change_members(std::move(changes), {.expected = known.changed_at(), .timeout = std::chrono::hours(1)},
                      [this, goal](const Result<Index>& changed) { end(goal, changed.has_value()); });
}

// A host that lags may still have an earlier replica of the group, which would answer as the new member, and be deleted afterwards.
bool Driver::can_be_added(NodeId host, const Listing& listing) const {
  const auto peer = needs_.links.peers().find(host);
  return peer != needs_.links.peers().end() && peer->second.last.followed >= listing.holders.at(host);
}

void Driver::append_split(const Listing& child, HostedGroup& parent) {
  const Goal goal{parent.id(), Request::Kind::split, child.origin.created};
  if (parent.machine().last_split() >= goal.version || !begin(goal)) return;
  parent.node()->submit(bytes_in(encode_record(child.origin)),
                        {.kind = EntryKind::split, .timeout = CallOptions().timeout},
                        [this, goal](const Result<Applied>& applied) { end(goal, applied.has_value()); });
}

void Driver::report_birth(const Listing& child) {
  const Origin& origin = child.origin;
  const NodeId self(needs_.options.id);
  const HostedGroup* const parent = find_in(needs_.steward.groups(), origin.parent);
  if (parent != nullptr && parent->node() != nullptr && parent->machine().last_split() == origin.created) {
    const Goal goal{origin.group, Request::Kind::refuse, origin.created};
    const std::optional<Error>& refusal = parent->machine().refusal();
    if (refusal && begin(goal)) {
      report(goal, {.kind = goal.kind,
                    .group = goal.group,
                    .data = refusal->message.substr(0, Catalogue::max_data_bytes),
                    .version = goal.version,
                    .number = wire::number_of(refusal->code)});
    }
  }
  const HostedGroup* const here = find_in(needs_.steward.groups(), origin.group);
  const Goal goal{origin.group, Request::Kind::born, origin.created};
  if (here == nullptr || here->label().since != origin.created || !needs_.steward.is_durable(origin.group) ||
      std::ranges::binary_search(child.born_on, self) || !begin(goal))
    return;
  report(goal,
         {.kind = goal.kind, .group = goal.group, .from = self, .version = goal.version, .birth = here->label().birth});
}

}  // namespace keel::multi
