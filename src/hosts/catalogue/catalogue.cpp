#include "hosts/catalogue/catalogue.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "core/wire/fields.hpp"
#include "node/identity/first_position.hpp"

namespace keel::multi {
namespace {

constexpr GroupId first_reserved_group{std::uint64_t{1} << 63};

bool has_host(const Hosts& hosts, NodeId host) { return std::ranges::binary_search(hosts, host); }
void add_host(Hosts& hosts, NodeId host) { hosts.insert(std::ranges::lower_bound(hosts, host), host); }

bool is_imported(const Listing& listing) { return listing.is_unborn && listing.origin.parent == GroupId(); }

std::unexpected<Error> busy(const Listing& listing) {
  if (listing.is_moving()) {
    return fail(ErrorCode::conflict,
                fmt::format("group {0} is being moved from host {1} to host {2}: try again when that is done, or "
                            "cancel it with a move from host {2}",
                            listing.origin.group.value(), listing.moved_from.value(), listing.moved_to.value()));
  }
  return fail(ErrorCode::conflict,
              fmt::format("group {} is being {}: try again when that is done", listing.origin.group.value(),
                          listing.changed_at != Index() ? "rebuilt"
                          : is_imported(listing)        ? "imported"
                                                        : "split or merged"));
}

Result<void> check_new(const Request& request, const Hosts& founders) {
  if (request.group == GroupId() || request.group >= first_reserved_group)
    return fail(ErrorCode::invalid, fmt::format("invalid group id {}: expected 1 to 2^63 - 1", request.group.value()));
  if (request.data.size() > Catalogue::max_data_bytes) {
    return fail(ErrorCode::invalid, fmt::format("the data of group {} has {} bytes: at most {} are allowed",
                                                request.group.value(), request.data.size(), Catalogue::max_data_bytes));
  }
  if (founders.empty() || founders.size() > max_members || founders.front() == nobody ||
      std::ranges::adjacent_find(founders, std::greater_equal()) != founders.end())
    return fail(ErrorCode::invalid,
                fmt::format("group {} needs 1 to 64 voters, each of them once", request.group.value()));
  return {};
}

}  // namespace

Result<void> check_floor(const Request& request, std::uint32_t level) {
  if (request.min_election_voters > request.voters.size()) {
    return fail(ErrorCode::invalid,
                fmt::format("min_election_voters is {}; it must be from 1 to {}, the number of voters of group {}",
                            request.min_election_voters, request.voters.size(), request.group.value()));
  }
  if (request.min_election_voters == 0 || level >= format_with_host_facts) return {};
  return fail(
      ErrorCode::wrong_version,
      "min_election_voters needs format level 4: upgrade every host, and run `keelctl settings format_level=4`");
}

// The reply is empty on success. Otherwise it is one byte for the error's code, followed by the message.
Reply Catalogue::execute(const Command& command) {
  state_.index = command.index;
  level_ = command.format_level;
  const auto request = decode_record<Request>(command.bytes);
  const Result<void> result =
      request ? carry_out(*request) : fail(ErrorCode::invalid, "a host takes commands only for a group");
  if (changed_) changed_();
  return result ? Reply() : static_cast<char>(wire::number_of(result.error().code)) + result.error().message;
}

// Every request that ends a change, or takes a replica off a host, must work on a full disk. So must the split of a
// range, which copies nothing: a full host has no space to send a range that has grown too large.
bool Catalogue::frees_space(ByteView command) const {
  const auto request = decode_record<Request>(command);
  if (request && request->kind == Request::Kind::split) return request->range.has_value();
  return request && request->kind != Request::Kind::create && request->kind != Request::Kind::import_backup;
}

Result<void> Catalogue::result_in(const Reply& reply) {
  if (reply.empty()) return {};
  return fail(wire::error_code_of(static_cast<std::uint8_t>(reply.front())).value_or(ErrorCode::failed),
              reply.substr(1));
}

Request Catalogue::refusal(const Origin& origin, const Error& why) {
  return {.kind = Request::Kind::refuse,
          .group = origin.group,
          .data = why.message.substr(0, max_data_bytes),
          .version = origin.created,
          .number = wire::number_of(why.code)};
}

bool Catalogue::load(std::string_view state) {
  auto loaded = decode_record<Listings>(bytes_in(state));
  if (!loaded) return false;
  state_ = std::move(*loaded);
  changing_.clear();
  ranges_.clear();
  merged_ = 0;
  for (const auto& [id, listing] : state_.groups) {
    touch(listing);
    ranges_.add(listing);
    if (listing.was_merged()) ++merged_;
  }
  touched_.insert(state_.removed.begin(), state_.removed.end());
  for (const auto& [id, refusal] : state_.refusals)
    touched_.insert(id);
  if (changed_) changed_();
  return true;
}

const Listing* Catalogue::find(GroupId group) const {
  const auto found = state_.groups.find(group);
  return found == state_.groups.end() ? nullptr : &found->second;
}

// Only a refusal frees an id for another group.
SplitOutcome Catalogue::outcome_of(GroupId child, Index created) const {
  if (state_.index < created) return SplitOutcome::not_reached;
  if (const Listing* const listing = find(child); listing != nullptr && listing->origin.created == created)
    return listing->is_unborn ? SplitOutcome::open : SplitOutcome::made;
  if (!state_.removed.contains(child)) return SplitOutcome::refused;
  const auto& origins = unsaved_origins_.contains(child) ? unsaved_origins_ : state_.removed_origins;
  const auto known = origins.find(child);
  if (known == origins.end()) return SplitOutcome::forgotten;
  return known->second == created ? SplitOutcome::made : SplitOutcome::refused;
}

bool Catalogue::has_refused(NodeId host, GroupId child) const {
  const auto found = state_.refused_on.find(child);
  return found != state_.refused_on.end() && has_host(found->second, host);
}

Result<void> Catalogue::check_removal(const Hosts& hosts) const {
  for (const NodeId host : hosts) {
    const auto needs_host = [host](const auto& each) {
      return each.second.holders.contains(host) || has_host(each.second.voters, host);
    };
    const auto first = std::ranges::find_if(state_.groups, needs_host);
    if (first == state_.groups.end()) continue;
    return fail(
        ErrorCode::conflict,
        fmt::format("host {} has replicas of {} groups, such as {}: move them away first, which also works while "
                    "it is down. To replace its disk, just let it join again",
                    host.value(), std::ranges::count_if(state_.groups, needs_host), first->first.value()));
  }
  return {};
}

Result<void> Catalogue::check_not_retired(const Request& request) const {
  for (const NodeId host : request.targets()) {
    const auto retired = state_.retired.find(host);
    if (retired != state_.retired.end() && request.version < retired->second.since) {
      return fail(ErrorCode::conflict,
                  fmt::format("host {} is being removed: choose another, or try again in three minutes if it stays",
                              host.value()));
    }
  }
  return {};
}

Error Catalogue::why_missing(GroupId group) const {
  if (const Listing* const listing = find(group); listing != nullptr && listing->was_merged())
    return {ErrorCode::not_found, fmt::format("group {} was empty, and was merged into another", group.value())};
  return {ErrorCode::not_found, state_.removed.contains(group) ? fmt::format("group {} was removed", group.value())
                                                               : fmt::format("there is no group {}", group.value())};
}

void Catalogue::touch(const Listing& listing) {
  touched_.insert(listing.origin.group);
  if (listing.is_changing()) {
    changing_.insert(listing.origin.group);
  } else {
    changing_.erase(listing.origin.group);
  }
}

Result<void> Catalogue::carry_out(const Request& request) {
  using enum Request::Kind;
  if (request.kind == enrol) return this->enrol(request.from, request.number), Result<void>();
  if (request.kind == declare) return this->declare(request), Result<void>();
  if (request.kind == retire) return this->retire(request.voters);
  if (request.kind == confirm_removal) return this->confirm_removal(request), Result<void>();
  if (request.kind == announce) return this->announce(request);
  if (request.kind == merge) return begin_merge(request);
  KEEL_TRY(check_floor(request, level_));
  if (request.range && level_ < format_with_histories) {
    return fail(ErrorCode::wrong_version,
                "ranges need format level 3: upgrade every host, and run `keelctl settings format_level=3`");
  }
  if (request.kind >= describe || request.is_planned) {
    if (level_ < format_with_histories) return fail(ErrorCode::wrong_version, "placement needs format level 3");
    if (!request.is_planned) return change_placement(request);
    KEEL_TRY(check_planned(request));
  }
  KEEL_TRY(check_not_retired(request));
  for (const NodeId host : request.targets())
    state_.retired.erase(host);
  if ((request.kind == create || request.kind == import_backup) && request.parent != GroupId())
    return begin_replacing(request);
  if (request.kind == create) return this->create(request, request.voters);
  if (request.kind == import_backup) return this->import_backup(request);
  if (request.kind == split) return this->split(request);
  if (request.kind == remove && state_.removed.contains(request.group)) return {};
  const auto found = state_.groups.find(request.group);
  if (found == state_.groups.end()) return std::unexpected(why_missing(request.group));
  Listing& listing = found->second;
  if (request.kind == move) return this->move(listing, request.from, request.to);
  if (request.kind == remove) return this->remove(listing);
  if ((request.kind == settle || request.kind == end_move) && request.version == listing.changed_at) {
    std::erase_if(listing.holders, [&](const auto& holder) { return !has_host(listing.voters, holder.first); });
    if (request.kind == settle) listing.changed_at = {};
    touch(listing);
  }
  if (!listing.is_unborn || request.version != listing.origin.created) return {};
  if (request.kind == refuse) return this->refuse(listing, request), Result<void>();
  if (request.kind == born)
    listing.origin.is_merge() ? count_empty_replica(listing, request) : this->born(listing, request);
  return {};
}

// A host that enrols a different log has lost its replicas. Their replacements join like new members, so none votes a
// second time.
void Catalogue::enrol(NodeId host, std::uint64_t log) {
  const auto [known, is_first] = state_.logs.try_emplace(host, log);
  const bool has_lost = std::exchange(known->second, log) != log;
  if (!is_first && !has_lost) return;
  for (auto& [id, listing] : state_.groups) {
    if (!listing.holders.contains(host)) continue;
    if (has_lost) {
      listing.holders[host] = listing.changed_at = state_.index;
      std::erase(listing.born_on, host);
    }
    touch(listing);
  }
}

// The catalogue's state machine does not see changes of its own members. So only this request orders a host's removal
// relative to the requests that give the host new replicas.
Result<void> Catalogue::retire(const Hosts& hosts) {
  KEEL_TRY(check_removal(hosts));
  for (const NodeId host : hosts) {
    // Even a retirement that has ended counts, because its removal may have overtaken this request.
    const bool is_repeated = state_.retired.contains(host);
    if (level_ >= format_with_histories) state_.retired[host] = {state_.index, is_repeated};
  }
  return {};
}

void Catalogue::confirm_removal(const Request& request) {
  const auto found = state_.retired.find(request.from);
  if (found == state_.retired.end() || found->second.since != request.version) return;
  found->second.is_removed = true;
  state_.placement.hosts.erase(request.from);
  state_.placement.leaving.erase(request.from);
  state_.programs.erase(request.from);
}

Result<void> Catalogue::announce(const Request& request) {
  if (level_ < format_with_host_facts) return fail(ErrorCode::wrong_version, "hosts' versions need format level 4");
  KEEL_ASSIGN(auto program, decode_record<Program>(bytes_in(request.data)));
  state_.programs.erase(request.from);
  if (!program.versions.empty()) state_.programs.emplace(request.from, std::move(program));
  return {};
}

Result<void> Catalogue::change_placement(const Request& request) {
  PlacementState& placement = state_.placement;
  if (request.kind == Request::Kind::pause) placement.is_paused = request.number != 0;
  if (request.kind == Request::Kind::empty) placement.leaving.insert(request.voters.begin(), request.voters.end());
  if (request.kind == Request::Kind::keep) placement.leaving.erase(request.from);
  if (request.kind != Request::Kind::describe) return {};
  if (request.data.empty()) return placement.hosts.erase(request.from), Result<void>();
  KEEL_ASSIGN(auto options, decode_record<PlacementOptions>(bytes_in(request.data)));
  placement.hosts[request.from] = std::move(options);
  return {};
}

// A planned move or split may arrive late, from a host that was cut off.
Result<void> Catalogue::check_planned(const Request& request) const {
  if (request.kind == Request::Kind::split && state_.placement.is_paused && find(request.group) == nullptr)
    return fail(ErrorCode::conflict, "automatic splits are paused until `keelctl groups resume`");
  if (request.kind != Request::Kind::move) return {};
  const Listing* const listing = find(request.group);
  if (listing != nullptr && listing->voters == request.voters && !state_.placement.is_paused) return {};
  return fail(ErrorCode::conflict, "the plan is out of date");
}

void Catalogue::declare(const Request& request) {
  if (level_ < format_with_histories || state_.sessions != SessionChoice::unknown) return;
  const SessionChoice choice =
      request.number == std::to_underlying(SessionChoice::with) ? SessionChoice::with : SessionChoice::without;
  state_.declared[request.from] = choice;
  const auto agrees = [&](const auto& host) { return host.second == choice && has_host(request.voters, host.first); };
  if (std::ranges::count_if(state_.declared, agrees) > std::ssize(request.voters) / 2) state_.sessions = choice;
}

// From this format level on, an import counts as a repetition although its position comes from a later time. Below it,
// the importing host must have heard of the first attempt.
constexpr std::uint32_t format_with_timed_imports = 5;

Result<void> Catalogue::create(const Request& request, Hosts founders) {
  KEEL_TRY(check_new(request, founders));
  const std::uint64_t id = request.group.value();
  if (const Listing* same = find(request.group)) {
    const Origin& origin = same->origin;
    Birth birth = request.birth;
    if (level_ >= format_with_timed_imports && birth != Birth() &&
        may_have_same_source(birth.position, same->birth.position))
      birth.position = same->birth.position;
    const bool has_same_start =
        origin.parent == request.parent &&
        (origin.parent != GroupId() || ((request.is_planned || origin.founders == founders) && same->birth == birth));
    const auto first_key = [](const std::optional<KeyRange>& keys) {
      return keys ? std::optional(keys->begin) : std::nullopt;
    };
    const bool has_same_keys = origin.parent == GroupId() ? origin.range == request.range
                                                          : first_key(origin.range) == first_key(request.range);
    const bool has_same_floor = origin.parent != GroupId() || origin.min_election_voters == request.min_election_voters;
    if (has_same_start && has_same_keys && has_same_floor && origin.data == request.data) return {};
    return fail(ErrorCode::exists, fmt::format("there is another group {} already: choose a new id", id));
  }
  if (state_.removed.contains(request.group))
    return fail(ErrorCode::exists,
                fmt::format("group {} was removed, and an id is never used again: choose a new one", id));
  if (count_in_use() >= request.number) {
    return fail(ErrorCode::overloaded,
                fmt::format("the cluster has {} groups, which is the limit (max_groups): remove some", count_in_use()));
  }
  if (state_.groups.size() + state_.removed.size() >= max_ids)
    return fail(ErrorCode::overloaded, fmt::format("the cluster has had {} groups, which is the limit", max_ids));
  if (request.range && request.parent == GroupId()) KEEL_TRY(ranges_.check_unused(*request.range));

  Listing& listing = state_.groups[request.group];
  listing.origin = {request.group, request.data, request.parent, founders, state_.index, request.range};
  listing.origin.min_election_voters = request.min_election_voters;
  listing.range = request.range;
  for (const NodeId host : founders)
    listing.holders[host] = state_.index;
  listing.voters = std::move(founders);
  listing.is_unborn = request.parent != GroupId();
  state_.refusals.erase(request.group);
  ranges_.add(listing);
  touch(listing);
  return {};
}

// The importing host is the only founder. The other voters join when it has the state.
Result<void> Catalogue::import_backup(const Request& request) {
  KEEL_TRY(check_new(request, request.voters));
  if (!has_host(request.voters, request.from) || request.birth == Birth()) {
    return fail(ErrorCode::invalid, fmt::format("host {} is not among the voters of group {}: import on one that is",
                                                request.from.value(), request.group.value()));
  }
  if (const Listing* same = find(request.group)) {  // a repetition, or an error
    const bool has_same_voters =
        same->moved_to == nobody ? same->voters == request.voters : same->voters.size() == request.voters.size();
    if (!has_same_voters && level_ >= format_with_histories) {
      return fail(ErrorCode::exists,
                  fmt::format("group {} exists with other voters: choose a new id", request.group.value()));
    }
    return create(request, same->is_unborn ? Hosts{request.from} : same->origin.founders);
  }
  KEEL_TRY(create(request, {request.from}));
  Listing& listing = state_.groups.at(request.group);
  listing.voters = request.voters;
  listing.birth = request.birth;
  listing.is_unborn = true;
  touch(listing);
  return {};
}

// The old group keeps its keys and its replicas until `finish_birth`. A later attempt takes the place of an earlier one,
// whose host may never return. Neither the keys nor a place within the limit on groups need to be free.
Result<void> Catalogue::begin_replacing(Request request) {
  if (request.kind != Request::Kind::import_backup || level_ < format_with_host_facts)
    return fail(ErrorCode::invalid, "only a split has a parent");
  const GroupId old_id = std::exchange(request.parent, {});
  if (find(request.group) != nullptr) return import_backup(request);  // a repetition, or an error
  const Listing* const old = find(old_id);
  if (old == nullptr || old->was_merged()) return std::unexpected(why_missing(old_id));
  const Listing* const earlier = find(old->child);
  if (old->is_unborn || (earlier != nullptr && !is_imported(*earlier))) return busy(*old);
  if (std::exchange(request.range, std::nullopt) != old->range)
    return fail(ErrorCode::conflict, fmt::format("the keys of group {} have changed: try again", old_id.value()));
  request.number = max_ids;
  KEEL_TRY(import_backup(request));
  if (earlier != nullptr) record_removal(old->child);
  Listing& listing = state_.groups.at(request.group);
  listing.range = listing.origin.range = old->range;
  state_.groups.at(old_id).child = request.group;
  touch(*old);
  return {};
}

const Listing* Catalogue::replaced_by(const Listing& imported) const {
  if (!is_imported(imported)) return nullptr;
  const auto found =
      std::ranges::find(changing_, imported.origin.group, [this](GroupId id) { return state_.groups.at(id).child; });
  return found == changing_.end() ? nullptr : find(*found);
}

Result<void> Catalogue::split(const Request& request) {
  const auto found = state_.groups.find(request.parent);
  if (found == state_.groups.end() || found->second.was_merged()) return std::unexpected(why_missing(request.parent));
  Listing& parent = found->second;
  if (find(request.group) != nullptr) return create(request, parent.voters);  // a repetition, or an error
  if (parent.is_changing()) return busy(parent);
  Request child = request;
  child.min_election_voters = parent.origin.min_election_voters;
  KEEL_ASSIGN(child.range, keys_of_child(parent, request));
  KEEL_TRY(create(child, parent.voters));
  parent.child = request.group;
  parent.emptiness = Emptiness::unknown;
  touch(parent);
  return {};
}

Result<void> Catalogue::move(Listing& listing, NodeId from, NodeId to) {
  const std::uint64_t id = listing.origin.group.value();
  if (from != nobody && listing.moved_from == from && listing.moved_to == to) return {};
  // A new move replaces the move in progress if it moves the group away from the current target. Without a move in
  // progress, a replica that was lost may be moved instead of being rebuilt.
  if (listing.child != GroupId() || listing.is_unborn || (listing.is_moving() && from != listing.moved_to))
    return busy(listing);
  if (!has_host(listing.voters, from))
    return fail(ErrorCode::invalid, fmt::format("host {} has no replica of group {}", from.value(), id));
  if (to == nobody || has_host(listing.voters, to))
    return fail(ErrorCode::invalid, fmt::format("host {} has a replica of group {} already", to.value(), id));
  std::erase(listing.voters, from);
  add_host(listing.voters, to);
  listing.holders.try_emplace(to, state_.index);
  listing.changed_at = state_.index;
  listing.moved_from = from;
  listing.moved_to = to;
  touch(listing);
  return {};
}

// Removing a parent aborts its open split. The child has never run, so a backup of the parent has the child's keys.
// An open merge is refused instead, because its other parent goes on.
Result<void> Catalogue::remove(const Listing& listing) {
  const GroupId id = listing.origin.group;
  const GroupId child = listing.child;
  if ((listing.is_unborn && !is_imported(listing)) || (child != GroupId() && level_ < format_with_histories))
    return busy(listing);
  if (const Listing* const open = find(child); open != nullptr && open->origin.is_merge()) {
    refuse(*open, refusal(open->origin, {ErrorCode::conflict, "one of the ranges was removed"}));
  } else if (open != nullptr) {
    record_removal(child);
  }
  record_removal(id);
  return {};
}

void Catalogue::record_removal(GroupId id) {
  auto& origins = level_ >= format_with_histories ? state_.removed_origins : unsaved_origins_;
  origins[id] = state_.groups.at(id).origin.created;
  state_.removed.insert(id);
  erase(id);
}

void Catalogue::erase(GroupId id) {
  if (const Listing* const kept = replaced_by(state_.groups.at(id))) end_split(kept->origin.group);
  ranges_.remove(state_.groups.at(id));
  if (state_.groups.at(id).was_merged()) --merged_;
  state_.groups.erase(id);
  state_.refused_on.erase(id);
  changing_.erase(id);
  touched_.insert(id);
}

void Catalogue::born(Listing& child, const Request& request) {
  const auto holder = child.holders.find(request.from);
  if (holder == child.holders.end() || holder->second != child.origin.created || has_host(child.born_on, request.from))
    return;
  add_host(child.born_on, request.from);
  child.birth = request.birth;
  if (child.born_on.size() > child.origin.founders.size() / 2) finish_birth(child);
}

void Catalogue::finish_birth(Listing& child) {
  if (const Listing* const old = replaced_by(child)) {
    record_removal(old->origin.group);
    ranges_.add(child);
  }
  child.is_unborn = false;
  child.born_on = {};
  state_.refused_on.erase(child.origin.group);
  for (const NodeId voter : child.voters) {
    if (child.holders.try_emplace(voter, state_.index).second) child.changed_at = state_.index;
  }
  if (child.range && child.origin.parent != GroupId()) {
    state_.groups.at(child.origin.parent).range.value().end = child.range->begin;
    ranges_.add(child);
  }
  touch(child);
  end_split(child.origin.parent);
}

void Catalogue::end_split(GroupId parent) {
  if (parent == GroupId()) return;
  Listing& listing = state_.groups.at(parent);
  listing.child = {};
  touch(listing);
}

// One founder's refusal aborts a split only when no majority can create the child any more.
void Catalogue::refuse(const Listing& child, const Request& request) {
  const GroupId id = child.origin.group;
  if (request.from != nobody && level_ >= format_with_histories) {
    const Hosts& founders = child.origin.founders;
    if (!has_host(founders, request.from) || has_host(child.born_on, request.from) || has_refused(request.from, id))
      return;
    Hosts& refusers = state_.refused_on[id];
    add_host(refusers, request.from);
    if (founders.size() - refusers.size() > founders.size() / 2) return;
  }
  child.origin.is_merge() ? end_merge(child.origin, Emptiness::unknown) : end_split(child.origin.parent);
  if (state_.refusals.size() == max_refusals)
    state_.refusals.erase(
        std::ranges::min_element(state_.refusals, {}, [](const auto& each) { return each.second.created; }));
  const ErrorCode code = wire::error_code_of(static_cast<std::uint8_t>(request.number)).value_or(ErrorCode::failed);
  state_.refusals[id] = {child.origin.created, {code, request.data.substr(0, max_data_bytes)}};
  erase(id);
}

}  // namespace keel::multi
