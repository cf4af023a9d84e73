// A follower gives Raft the beginning of an append request, up to the first entry without data, and holds back the
// rest. So what it acknowledges is true, and its leader goes on:
//
//   leader    entries 8 to 12, after 7           entries 13 to 15, after 12      "do you have 15?"
//   follower  stores 8 and 9, acknowledges 9;    holds them back, no answer      no answer
//             10 has no data: holds back 10-12
//             the data of 10 arrives: stores 10 to 15, acknowledges 15
//
// A refusal would make the leader send the same entries with every heartbeat. It is given only when the data has failed
// to come many times: by now a snapshot may have replaced the entry, and nobody needs the data any more.
#include "node/storage/data_gate.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "keel/raft/log.hpp"
#include "node/storage/repair.hpp"

namespace keel {

void HeldAppends::hold(Message message) {
  const auto& request = std::get<AppendRequest>(message.body);
  std::size_t bytes = 0;
  for (const Entry& entry : request.entries)
    bytes += Log::cost(entry);
  Held& place = held_[request.previous.index];
  if (place.bytes >= bytes) return;
  held_bytes_ += bytes - place.bytes;
  place = {std::move(message), bytes};
  while (held_.size() > max_held || (held_.size() > 1 && held_bytes_ > max_held_bytes))
    (void)take(std::prev(held_.end()));
}

Message HeldAppends::take(std::map<Index, Held>::iterator at) {
  held_bytes_ -= at->second.bytes;
  return std::move(held_.extract(at).mapped().message);
}

void HeldAppends::drop_before(Term term) {
  for (auto next = held_.begin(); next != held_.end();) {
    if (const auto at = next++; at->second.message.term < term) (void)take(at);
  }
}

bool HeldAppends::holds(LogPosition position) const {
  const auto next = held_.lower_bound(position.index);
  if (next == held_.begin()) return false;
  const Entries& entries = std::prev(next)->second.entries();
  return std::ranges::any_of(entries,
                             [&](const Entry& entry) { return LogPosition{entry.term, entry.index} == position; });
}

namespace {

constexpr std::size_t max_missing = 16;  // entries whose data is fetched at the same time
constexpr int fetch_patience = 8;  // after so many failures the leader is asked to send the held back entries again
constexpr std::size_t max_looked_at = 256;
constexpr std::size_t max_proposals = 1024;

bool can_have_data(EntryKind kind) { return kind == EntryKind::command || kind >= EntryKind::application; }

LogPosition position_of(const Entry& entry) { return {entry.term, entry.index}; }

std::unexpected<Error> no_data(const std::string& why) {
  return fail(ErrorCode::no_data,
              fmt::format("the data that the command refers to is not on the leader, and could not be "
                          "fetched ({}): store it first, then submit the command again",
                          why));
}

}  // namespace

Result<void> check_own_gate(const Configuration& configuration, bool has_gate) {
  if (has_gate || !configuration.has_gate) return {};
  return fail(ErrorCode::invalid,
              "the cluster keeps files outside the log, and this node has no gate to store them: set the option `gate` "
              "as on the other members, also on a witness or a learner (docs/guide/files.md); its data is unchanged");
}

Result<void> DataGate::start(GateHost& host, Index snapshot) {
  if (user_gate == nullptr) return {};
  next_to_check_ = std::max(applier.applied(), snapshot).next();
  return user_gate->started(host);
}

void DataGate::end_all(const Error& why) {
  for (auto& [number, proposal] : std::exchange(proposals_, {}))
    proposal.resume(std::unexpected(why));
}

bool DataGate::has_data(const Entry& entry) const {
  return user_gate == nullptr || !can_have_data(entry.kind) || user_gate->has(entry);
}

// Whether the entry may be given to Raft. An entry that is in the log, or that a snapshot covers, had its data when it
// was stored.
bool DataGate::may_enter(const Entry& entry) const {
  return entry.index <= raft.log().base().index || raft.log().has(position_of(entry)) || has_data(entry);
}

// Checks that the gate has the data after a successful fetch. Without this check, a gate that reports data too early
// would be asked again at once.
Result<void> DataGate::confirm(const Entry& entry, Result<void> fetched) const {
  if (!fetched || has_data(entry)) return fetched;
  return fail(ErrorCode::not_found, "the gate has reported the data but does not have it");
}

void DataGate::want_data(const Entry& entry, NodeId from) {
  missing_.try_emplace(position_of(entry), Missing{.entry = entry, .from = from});
  node.wake();
}

// If a crash has lost an entry's data, that entry and all later ones wait until the data is fetched.
bool DataGate::may_apply(const Entry& entry) {
  if (has_data(entry)) return true;
  want_data(entry, raft.leader());
  return false;
}

// Cuts an append request before its first entry without data, and holds back the rest. Returns whether Raft gets the
// message now.
bool DataGate::pass(Message& message) {
  if (std::holds_alternative<VoteRequest>(message.body)) gated_peers_.announce_soon();
  auto* const request = std::get_if<AppendRequest>(&message.body);
  if (user_gate == nullptr || request == nullptr || message.term < raft.term()) return true;
  held_.drop_before(message.term);
  const LogPosition previous = request->previous;
  if (!held_.empty() && held_.first_previous() < previous.index) {
    if (!request->entries.empty()) held_.hold(std::move(message));
    return false;
  }
  if (previous.index >= raft.log().base().index && !raft.log().has(previous)) {
    request->entries.clear();  // Raft refuses it because of `previous`
    return true;
  }
  std::span<Entry> entries(request->entries);
  const auto first = std::ranges::find_if_not(entries, [this](const Entry& entry) { return may_enter(entry); });
  if (first == entries.end()) return true;
  const auto ready = static_cast<std::size_t>(first - entries.begin());
  Message rest = message;
  rest.body = AppendRequest{.previous = ready == 0 ? previous : position_of(entries[ready - 1]),
                            .commit = request->commit,
                            .entries = Entries(std::span<const Entry>(entries.subspan(ready)))};
  request->entries = Entries(std::span<const Entry>(entries.first(ready)));
  held_.hold(std::move(rest));
  want_held_data();
  return true;
}

// Looks only a little ahead, so that each arrival costs little.
void DataGate::want_held_data() {
  std::size_t looked_at = 0;
  for (const auto& [before, held] : held_.all()) {
    for (const Entry& entry : held.entries()) {
      if (missing_.size() >= max_missing || ++looked_at > max_looked_at) return;
      if (!may_enter(entry)) want_data(entry, held.message.from);
    }
  }
}

void DataGate::release_held() {
  held_.drop_before(raft.term());
  while (node.runs() && !held_.empty() && may_enter(held_.first_entry()))
    release_(held_.take_first());
  want_held_data();
}

void DataGate::run() {
  if (user_gate == nullptr) return;
  const Instant now = node.now();
  announce_gate();
  check_log_for_data();
  // The data may have arrived in another way, or a snapshot may now cover the entry.
  if (!held_.empty() && may_enter(held_.first_entry())) release_held();
  std::erase_if(missing_, [this, now](const auto& each) {
    const LogPosition position = each.first;
    const bool is_needed = (raft.log().has(position) && position.index > applier.position()) || held_.holds(position);
    return !is_needed && !each.second.asked && now >= each.second.next_try;
  });
  std::vector<LogPosition> due;
  for (const auto& [position, each] : missing_) {
    if (!each.asked && now >= each.next_try) due.push_back(position);
  }
  for (const LogPosition position : due) {
    fetch_data(position);
    if (!node.runs()) return;
  }
  end_late_calls(now);
  if (checking_ || next_to_check_ <= node.last_index_at_start() || log_start_ == raft.log().first()) return;
  log_start_ = raft.log().first();
  user_gate->log_starts_at(log_start_);
}

std::optional<Instant> DataGate::next_deadline() const {
  if (user_gate == nullptr) return std::nullopt;
  std::optional<Instant> next = gated_peers_.next_announcement();
  for (const auto& [position, each] : missing_) {
    if (!each.asked) next = earliest(next, each.next_try);
  }
  for (const auto& [number, proposal] : proposals_)
    next = earliest(next, proposal.deadline);
  return next;
}

// The gate is announced often enough for a member that has just started to know of the gate before it can be elected.
void DataGate::announce_gate() {
  if (!gated_peers_.take_announcement(node.now(), raft.options().election_timeout / 2)) return;
  for (const Member& member : raft.configurations().current()->members) {
    if (member.id != options.raft.id) messenger.send(member.id, GatedPeers::announcement());
  }
}

// The record stops each member without a gate, so it waits until the running members with one are a majority. A rolling
// restart that adds the gate stops nobody, unless the gate is used before the restart is complete.
bool DataGate::should_be_recorded(bool is_founding) const {
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  if (user_gate == nullptr || leader == nullptr || raft.configurations().current()->has_gate) return false;
  const auto runs_with_gate = [&](NodeId id) {
    if (id == options.raft.id) return true;
    const auto peer = std::ranges::find(leader->peers, id, &Progress::id);
    // A new leader counts every peer as heard.
    return gated_peers_.has_gate(id) && peer != leader->peers.end() && peer->match > Index() &&
           raft.now() < peer->last_heard + raft.options().election_timeout;
  };
  if (!raft.cluster().is_quorum(runs_with_gate)) return false;
  return is_founding || user_gate->is_in_use() || std::ranges::all_of(raft.cluster().members(), runs_with_gate);
}

// On a node without a gate: a voter that has one. Otherwise `nobody`.
NodeId DataGate::gated_voter() const {
  return user_gate == nullptr ? gated_peers_.gated_voter(raft.cluster()) : nobody;
}

// Why this leader must not append an entry of this kind: see GatedPeers.
std::optional<Error> DataGate::check_command(EntryKind kind) const {
  const NodeId gated = gated_voter();
  if (gated == nobody || !can_have_data(kind)) return std::nullopt;
  return Error{ErrorCode::no_leader,
               fmt::format("node {} leads, but has no gate to check the data of commands; try again when a node with a "
                           "gate leads, such as node {}, or give this node a gate",
                           options.raft.id.value(), gated.value())};
}

void DataGate::end_late_calls(Instant now) {
  std::vector<std::uint64_t> late;
  for (const auto& [number, proposal] : proposals_) {
    if (proposal.deadline <= now) late.push_back(number);
  }
  for (const std::uint64_t number : late)
    end_proposal(number, fail(ErrorCode::timed_out, "it did not arrive in time"));
}

void DataGate::fetch_data(LogPosition position) {
  const auto at = missing_.find(position);
  if (at == missing_.end()) return;
  at->second.asked = true;
  const Entry entry = at->second.entry;
  user_gate->fetch(entry, at->second.from, node.completion([this, position](Result<void> fetched) {
    node.guard([&] { data_fetched(position, fetched); });
  }));
}

void DataGate::data_fetched(LogPosition position, Result<void> fetched) {
  const auto at = missing_.find(position);
  if (at == missing_.end()) return;
  fetched = confirm(at->second.entry, std::move(fetched));
  if (fetched) {
    missing_.erase(at);
    return node.feed([this] {
      applier.data_arrived();
      release_held();
    });
  }
  Missing& missing = at->second;
  missing.asked = false;
  missing.next_try = node.now() + raft.options().election_timeout;
  if (++missing.failures == 1) node.record(DataMissing{position.index, fetched.error()});
  if (missing.failures % fetch_patience == 0 && held_.holds(position)) held_.clear();
  node.wake();
}

// The log that this node started with may end with entries whose data was lost in a crash. Each call checks one piece
// of that log.
void DataGate::check_log_for_data() {
  const IndexRange rest{std::max(next_to_check_, raft.log().first()),
                        std::min(node.last_index_at_start(), raft.log().last().index)};
  if (checking_ || missing_.size() >= max_missing) return;
  if (rest.empty()) {
    next_to_check_ = node.last_index_at_start().next();
    return;
  }
  checking_ = true;
  log.read(rest, background_piece, node.completion([this](Result<std::vector<Entry>> found) {
    checking_ = false;
    // Other jobs report damaged entries.
    if (!found || found->empty()) next_to_check_ = node.last_index_at_start().next();
    node.feed([&] {
      for (const Entry& entry : found ? *found : std::vector<Entry>()) {
        if (missing_.size() >= max_missing) return;
        next_to_check_ = entry.index.next();
        if (raft.log().has(position_of(entry)) && !has_data(entry)) want_data(entry, nobody);
      }
    });
  }));
}

// Whether the log has an entry, as far as known, whose data is missing.
bool DataGate::lacks_data(Index after) const {
  return std::ranges::any_of(missing_,
                             [&](const auto& each) { return each.first.index > after && raft.log().has(each.first); });
}

// A leader whose log has an uncommitted entry without data, which no other member has either, could never commit
// anything: its followers would wait for that data. Another leader removes the entry.
bool DataGate::blocks_followers() const { return lacks_data(raft.commit()) && !is_alone(raft); }

// A command that is about to be appended, as an entry.
Entry DataGate::next_entry(EntryKind kind, ByteView command) const {
  return {raft.log().last().index.next(), raft.term(), kind, Payload::copy_of(command)};
}

// Whether a leader lacks the data of this command.
bool DataGate::must_fetch_for(EntryKind kind, ByteView command) const {
  return user_gate != nullptr && can_have_data(kind) && !user_gate->has(next_entry(kind, command));
}

// `resume` runs once: when the data is there, or with the error `no_data` or `stopping`.
void DataGate::await_data(const Entry& entry, NodeId from, Instant deadline, Completion<void> resume) {
  node.wake();
  if (proposals_.size() >= max_proposals) {
    return resume(fail(ErrorCode::overloaded,
                       fmt::format("{} commands are already waiting for their data; try again later", max_proposals)));
  }
  const std::uint64_t number = ++last_number_;
  proposals_.emplace(number, Proposal{deadline, std::move(resume)});
  user_gate->fetch(entry, from, node.completion([this, number, entry](Result<void> fetched) {
    node.feed([&] { end_proposal(number, confirm(entry, std::move(fetched))); });
  }));
}

void DataGate::end_proposal(std::uint64_t number, Result<void> fetched) {
  auto found = proposals_.extract(number);
  if (found.empty()) return;
  if (!fetched) fetched = no_data(fetched.error().message);
  found.mapped().resume(std::move(fetched));
}

}  // namespace keel
