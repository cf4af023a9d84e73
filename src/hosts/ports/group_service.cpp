#include "hosts/ports/group_service.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "client/groups/known_hosts.hpp"
#include "client/groups/range_protocol.hpp"
#include "client/groups/span_protocol.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t ranges_per_answer = 128;

client::Answer refusal_for(std::uint64_t id, Error why) {
  return {.id = id, .error = why.code, .body = std::move(why.message)};
}

client::Answer not_running_answer(std::uint64_t id) {
  return refusal_for(id, {ErrorCode::stopping, "this host is starting or closing"});
}

Error hold_is_late() {
  return {ErrorCode::no_leader, "this host has paused, so the request may be out of date; try again"};
}

// The parent that had this key; null if there is none, or it was removed.
const Listing* parent_with(std::string_view key, const Origin& child, const Catalogue& catalogue) {
  for (const GroupId id : {child.second_parent, child.parent}) {
    const Listing* const parent = catalogue.find(id);
    if (parent != nullptr && (!child.is_merge() || parent->range.value_or(KeyRange()).contains(key))) return parent;
  }
  return nullptr;
}

client::MergeFacts merge_at(const client::PlaceInLog& place, const Catalogue& catalogue) {
  const Listing* const range = catalogue.find(place.group);
  if (range == nullptr || !range->origin.is_merge() || place.next != range->birth.position.index.next()) return {};
  std::set<GroupId> ancestors;
  for (std::vector<const Listing*> open{range}; !open.empty();) {
    const Origin& child = open.back()->origin;
    open.pop_back();
    for (const GroupId id : {child.parent, child.second_parent}) {
      const Listing* const parent = catalogue.find(id);
      if (parent != nullptr && ancestors.insert(id).second) open.push_back(parent);
    }
  }
  return {place.next, range->origin.range.value_or(KeyRange()), {ancestors.begin(), ancestors.end()}};
}

// How a range began never changes, so a copy of the catalogue that has its birth need not be current. After a restart the
// copy may be empty until the catalogue has a majority. A replica here can then still rule a merge out.
client::MergeFacts known_merge_at(const client::PlaceInLog& place, const Catalogue& catalogue,
                                  const ReplicaReconciler& replicas) {
  const Listing* const listing = catalogue.find(place.group);
  if (listing == nullptr ? catalogue.state().removed.contains(place.group) : !listing->is_unborn)
    return merge_at(place, catalogue);
  const auto replica = replicas.find(place.group);
  if (replica == nullptr) return {.is_known = false};
  const Index first = replica->first_entry_of_child();  // only the first replicas of a range know it
  return {.is_known = !replica->label().origin.is_merge() || (first != Index() && place.next != first)};
}

}  // namespace

void GroupService::serve(HostParts* host) {
  host_ = host;
  if (const auto earlier = std::exchange(polls_, nullptr)) earlier->stop();
  if (host != nullptr)
    polls_ = std::make_shared<RangePolls>(host->executor, std::bind_front(&GroupService::handle, this));
}

void GroupService::handle(client::Request request, Reply reply) {
  const std::uint64_t id = request.id;
  if (client::asks_for_hosts(request)) return reply({.id = id, .body = list_hosts()});
  if (request.kind == client::RequestKind::ping) return reply({.id = id});
  if (request.group == GroupId())
    return reply(refusal_for(
        id, {ErrorCode::invalid,
             "this server is a keel::Host: name a group with Client::group, or a key with Client::for_key"}));
  if (host_ == nullptr) return reply(not_running_answer(id));
  if (client::is_poll(request)) return polls_->serve(request, std::move(reply));
  if (client::asks_for_range(request) && request.sequence == client::sequence_of_name_questions)
    return find_name(request, std::move(reply));
  if (client::asks_for_range(request) && request.sequence == client::sequence_of_merge_questions)
    return find_merges(request, std::move(reply));
  if (client::asks_for_range(request) && client::is_extended(request)) return find_ancestors(request, std::move(reply));
  if (client::asks_for_range(request)) return find_ranges(request, std::move(reply));
  const bool is_hold = request.kind == client::RequestKind::hold && host_->options.ranges;
  if (is_hold && host_->names.has_just_woken()) return reply(refusal_for(id, hold_is_late()));
  const Instant latest = is_hold ? host_->executor.now() + NameKeeper::longest_delay_of_hold : Instant::max();
  const GroupId group = request.group;
  const Duration timeout = request.timeout;
  host_->loops.ask<client::Answer>(
      group,
      [request = std::move(request), latest](HostedGroup& replica, Completion<client::Answer> done) mutable {
        if (latest != Instant::max() && replica.executor().now() > latest) return done(std::unexpected(hold_is_late()));
        replica.handle(std::move(request), std::move(done));
      },
      [this, id, group, timeout, reply = std::move(reply)](Result<client::Answer> answer) mutable {
        if (answer) return reply(std::move(*answer));
        if (answer.error().code == ErrorCode::not_found) return redirect_client(id, group, timeout, std::move(reply));
        reply(refusal_for(id, std::move(answer).error()));
      });
}

// Empty on a host that is joining or was removed, because the client forgets the hosts that are not listed.
std::string GroupService::list_hosts() const {
  if (host_ == nullptr || !host_->view.catalogue_raft.is_member()) return {};
  client::FoundHosts hosts;
  for (const Member& member : host_->view.catalogue_raft.configurations().current()->members) {
    const HostReport* const report = host_->reporter.report_of(member.id);
    hosts.push_back({member.id, report == nullptr ? std::vector<std::string>() : report->client_addresses});
  }
  return client::encode_found_hosts(hosts);
}

// A host that cannot read the catalogue says so at once, so that the client has time to ask the others.
void GroupService::find_ranges(const client::Request& request, Reply reply) {
  auto question = client::decode_range_question(request.body);
  if (!question) return reply(refusal_for(request.id, {ErrorCode::invalid, question.error().message}));
  const bool is_in_touch = host_->reconciler.splits().has_caught_up() && host_->view.catalogue_raft.leader() != nobody;
  const LogPosition mark = question->needs_fresh || is_in_touch ? LogPosition() : client::unconfirmed_ranges;
  const Duration timeout = host_->reaches_catalogue_majority() ? request.timeout : Duration();
  host_->find_ranges(
      std::move(question->key), ranges_per_answer, question->needs_fresh, timeout,
      [id = request.id, mark, reply = std::move(reply)](const Result<HostParts::Ranges>& ranges) mutable {
        if (!ranges) return reply(refusal_for(id, ranges.error()));
        client::FoundRanges found;
        for (const Listing* const each : *ranges)
          found.push_back({each->origin.group, each->range->begin, each->range->end});
        reply({.id = id, .position = mark, .body = client::encode_body(found)});
      });
}

// Only a current catalogue knows the ancestors. If one was removed, the log of the oldest one that is left shows a consumer that commands are missing.
void GroupService::find_ancestors(const client::Request& request, Reply reply) {
  auto question = client::decode_range_question(request.body);
  if (!question) return reply(refusal_for(request.id, {ErrorCode::invalid, question.error().message}));
  auto answer = [this, id = request.id, key = question->key,
                 reply = std::move(reply)](const Result<HostParts::Ranges>& found) mutable {
    if (!found) return reply(refusal_for(id, found.error()));
    if (host_ == nullptr) return reply(not_running_answer(id));
    client::FoundRanges ancestors;
    for (HostParts::Ranges next = *found; !next.empty() && ancestors.size() < ranges_per_answer;) {
      const Origin* oldest = &next.front()->origin;
      while (const Listing* const parent = parent_with(key, *oldest, host_->catalogue))
        oldest = &parent->origin;
      key = ancestors.emplace_back(client::FoundRange{oldest->group, oldest->range->begin, oldest->range->end}).end;
      next = host_->catalogue.ranges().from(key, 1);
      if (key.empty()) break;
    }
    reply({.id = id, .position = client::extended_answer, .body = client::encode_body(ancestors)});
  };
  host_->find_ranges(std::move(question->key), 1, true, request.timeout, std::move(answer));
}

// A release must not miss a group, so it needs a current catalogue.
void GroupService::find_name(const client::Request& request, Reply reply) {
  auto question = client::decode_name_question(request.body);
  if (!question) return reply(refusal_for(request.id, {ErrorCode::invalid, question.error().message}));
  if (!question->wants_all)
    return reply(
        {.id = request.id, .body = client::encode_body(host_->names.groups_of(question->keys, question->name))});
  host_->catalogue_calls.read(
      {.timeout = std::min(request.timeout / 2, host_->options.election_timeout)},
      [this, id = request.id, keys = question->keys, reply = std::move(reply)](const Result<ReadPoint>& fresh) mutable {
        if (host_ == nullptr) return reply(not_running_answer(id));
        if (!fresh) return reply(refusal_for(id, {ErrorCode::no_leader, "the catalogue has no leader"}));
        reply({.id = id, .body = client::encode_body(host_->names.groups_of(keys, std::nullopt))});
      });
}

// The client asks again for the places that this host does not know, and only then is the catalogue read.
void GroupService::find_merges(const client::Request& request, Reply reply) {
  auto places = client::decode_merge_question(request.body);
  if (!places || places->size() > client::max_places_in_question)
    return reply(refusal_for(request.id, {ErrorCode::invalid, "malformed question about merges"}));
  client::MergeAnswer known;
  for (const client::PlaceInLog& each : *places)
    known.push_back(known_merge_at(each, host_->catalogue, host_->reconciler));
  if (std::ranges::any_of(known, &client::MergeFacts::is_known))
    return reply({.id = request.id, .body = client::encode_body(known)});
  auto answer = [this, id = request.id, places = std::move(*places),
                 reply = std::move(reply)](const Result<ReadPoint>& fresh) mutable {
    if (host_ == nullptr) return reply(not_running_answer(id));
    if (!fresh) return reply(refusal_for(id, {ErrorCode::no_leader, "the catalogue has no leader"}));
    client::MergeAnswer merges;
    for (const client::PlaceInLog& each : places)
      merges.push_back(merge_at(each, host_->catalogue));
    reply({.id = id, .body = client::encode_body(merges)});
  };
  const Duration patience = host_->reaches_catalogue_majority() ? host_->options.election_timeout : Duration();
  host_->catalogue_calls.read({.timeout = std::min(request.timeout / 2, patience)}, std::move(answer));
}

// This copy of the catalogue may lag, so a group that it has never listed is reported as missing only after a
// linearizable read. The copy of a host that has just started may be so old that two hosts would name each other.
void GroupService::redirect_client(std::uint64_t id, GroupId group, Duration timeout, Reply reply) {
  if (host_ == nullptr) return reply(not_running_answer(id));
  const bool is_listed = host_->reconciler.splits().has_caught_up() && host_->catalogue.find(group) != nullptr;
  if (is_listed || host_->catalogue.state().removed.contains(group)) return reply(hint_for(id, group));
  const Duration patience = host_->reaches_catalogue_majority() ? host_->options.election_timeout : Duration();
  host_->catalogue_calls.read(
      {.timeout = std::min(timeout / 2, patience)},
      [this, id, group, reply = std::move(reply)](const Result<ReadPoint>& fresh) mutable {
        if (host_ == nullptr) return reply(not_running_answer(id));
        reply(fresh ? hint_for(id, group)
                    : refusal_for(id, {ErrorCode::no_leader,
                                       fmt::format("group {} is not known here, and the catalogue has no leader",
                                                   group.value())}));
      });
}

// Different requests are redirected to different voters, because the client may not reach all of them.
client::Answer GroupService::hint_for(std::uint64_t id, GroupId group) const {
  const Listing* const listing = host_->catalogue.find(group);
  if (listing == nullptr) return refusal_for(id, host_->catalogue.why_missing(group));
  Hosts others = listing->voters;
  std::erase_if(others, [this](NodeId host) { return host == NodeId(host_->options.id) || !host_->links.is_up(host); });
  client::Answer hint = refusal_for(
      id,
      {ErrorCode::no_leader, fmt::format("group {} is not on this host, and none of its hosts is up", group.value())});
  if (others.empty()) return hint;
  hint.leader = others[id % others.size()];
  hint.error = ErrorCode::not_leader;
  hint.body = fmt::format(
      "group {} is on other hosts, such as {}; it has no leader, or `ClientOptions::servers` must name those hosts",
      group.value(), hint.leader.value());
  return hint;
}

bool GroupService::has_imported_group() const {
  return host_ != nullptr && std::ranges::any_of(host_->catalogue.state().groups, [](const auto& each) {
           const Listing& listing = each.second;
           return listing.origin.parent == GroupId() && listing.birth != Birth() && !listing.is_unborn;
         });
}

}  // namespace keel::multi
