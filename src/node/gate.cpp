// Entries that refer to data outside the log: see AppendGate.
//
// A follower gives Raft the beginning of an append request, up to the first entry without data, and holds back the rest. So
// what it acknowledges is true, and its leader goes on:
//
//   leader    entries 8 to 12, after 7           entries 13 to 15, after 12      "do you have 15?"
//   follower  stores 8 and 9, acknowledges 9;    holds them back, no answer      no answer
//             10 has no data: holds back 10-12
//             the data of 10 arrives: stores 10 to 15, acknowledges 15
//
// A refusal would make the leader send the same entries with every heartbeat. It is given only when the data has failed to come
// many times: by now a snapshot may have replaced the entry, and nobody needs the data any more.
#include "node/gate.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "node/impl.hpp"
#include "node/repair.hpp"

namespace keel {
namespace {

bool can_have_data(EntryKind kind) { return kind == EntryKind::command || kind >= EntryKind::application; }

LogPosition position_of(const Entry& entry) { return {entry.term, entry.index}; }

std::unexpected<Error> no_data(const std::string& why) {
  return fail(ErrorCode::no_data,
              fmt::format("the data that the command refers to is not on the leader, and could not be "
                          "fetched ({}): store it first, then submit the command again",
                          why));
}

}  // namespace

Result<void> Node::Impl::open_gate() {
  if (pilot.gate == nullptr) return {};
  gate.last_number = options.raft.seed.drawn << forward_count_bits;
  gate.next_to_check = std::max(applier.applied(), snapshots.newest()).next();
  return pilot.gate->started(*this);
}

// Ends everything that waits here.
void Node::Impl::close_gate(const Error& why) {
  for (auto& [number, proposal] : std::exchange(gate.proposals, {}))
    proposal.go_on(std::unexpected(why));
  for (auto& [tag, read] : std::exchange(gate.reads, {}))
    read.done(std::unexpected(why));
}

bool Node::Impl::has_data(const Entry& entry) const {
  return pilot.gate == nullptr || !can_have_data(entry.kind) || pilot.gate->has(entry);
}

// Whether the entry may be given to Raft. What the log has, or a snapshot covers, was there with its data.
bool Node::Impl::may_enter(const Entry& entry) const {
  return entry.index <= raft.log().base().index || raft.log().has(position_of(entry)) || has_data(entry);
}

// What a fetch has achieved. Without this check, a gate that reports data too early would be asked again at once.
Result<void> Node::Impl::confirm(const Entry& entry, Result<void> fetched) const {
  if (!fetched || has_data(entry)) return fetched;
  return fail(ErrorCode::not_found, "the gate has reported the data but does not have it");
}

void Node::Impl::want_data(const Entry& entry, NodeId from) {
  gate.missing.try_emplace(position_of(entry), Gate::Missing{.entry = entry, .from = from});
  wake();
}

// For the applier: an entry whose data a crash has taken waits for it, with all that follow.
bool Node::Impl::is_ready(const Entry& entry) {
  if (!may_apply(entry)) return false;
  if (skips(entry.index)) return true;
  if (has_data(entry)) return true;
  want_data(entry, raft.leader());
  return false;
}

// Cuts an append request before its first entry without data, and holds back the rest. Returns whether Raft gets the
// message now.
bool Node::Impl::pass_gate(Message& message) {
  if (std::holds_alternative<VoteRequest>(message.body)) gate_census.announce_soon();
  auto* const request = std::get_if<AppendRequest>(&message.body);
  if (pilot.gate == nullptr || request == nullptr || message.term < raft.term()) return true;
  gate.drop_before(message.term);
  const LogPosition previous = request->previous;
  if (!gate.held.empty() && gate.held.begin()->first < previous.index) {
    if (!request->entries.empty()) gate.hold(std::move(message));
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
  gate.hold(std::move(rest));
  want_held_data();
  return true;
}

// Looks only a little ahead, so that each arrival costs little.
void Node::Impl::want_held_data() {
  std::size_t looked_at = 0;
  for (const auto& [before, held] : gate.held) {
    for (const Entry& entry : held.entries()) {
      if (gate.missing.size() >= Gate::max_missing || ++looked_at > Gate::max_looked_at) return;
      if (!may_enter(entry)) want_data(entry, held.message.from);
    }
  }
}

void Node::Impl::release_held() {
  gate.drop_before(raft.term());
  while (runs() && !gate.held.empty() && may_enter(gate.held.begin()->second.entries().front()))
    receive_raft_message(gate.take(gate.held.begin()), nullptr);
  want_held_data();
}

// Runs once per turn.
void Node::Impl::tend_gate() {
  if (pilot.gate == nullptr) return;
  const Instant now = executor.now();
  announce_gate();
  check_log_for_data();
  // The data may have come in another way, or a snapshot with the entry.
  if (!gate.held.empty() && may_enter(gate.held.begin()->second.entries().front())) release_held();
  std::erase_if(gate.missing, [this, now](const auto& each) {
    const LogPosition position = each.first;
    const bool is_needed = (raft.log().has(position) && position.index > applier.position()) || gate.holds(position);
    return !is_needed && !each.second.asked && now >= each.second.next_try;
  });
  std::vector<LogPosition> due;
  for (const auto& [position, each] : gate.missing) {
    if (!each.asked && now >= each.next_try) due.push_back(position);
  }
  for (const LogPosition position : due)
    fetch_data(position);
  end_late_calls(now);
  if (gate.checking || gate.next_to_check <= last_index_at_start || gate.log_start == raft.log().first()) return;
  gate.log_start = raft.log().first();
  pilot.gate->log_starts_at(gate.log_start);
}

// Often enough for a member that has just started to know of the gate before it can be elected.
void Node::Impl::announce_gate() {
  if (!gate_census.take_announcement(executor.now(), raft.options().election_timeout / 2)) return;
  for (const Member& member : raft.configurations().current()->members) {
    if (member.id != options.raft.id) outbox.send(to_peer(member.id, GateCensus::announcement()), nullptr);
  }
}

// On a node without a gate: a voter that has one. Otherwise `nobody`.
NodeId Node::Impl::gated_voter() const {
  return pilot.gate == nullptr ? gate_census.gated_voter(raft.cluster()) : nobody;
}

// Why this leader must not append an entry of this kind: see GateCensus.
std::optional<Error> Node::Impl::check_gate_for(EntryKind kind) const {
  const NodeId gated = gated_voter();
  if (gated == nobody || !can_have_data(kind)) return std::nullopt;
  return Error{ErrorCode::no_leader,
               fmt::format("node {} leads, but has no gate to check the data of commands; try again when a node with a "
                           "gate leads, such as node {}, or give this node a gate",
                           options.raft.id.value(), gated.value())};
}

void Node::Impl::end_late_calls(Instant now) {
  std::vector<std::uint64_t> late;
  gate.due.reset();
  const auto look_at = [&](Instant deadline) {
    if (deadline > now) gate.due = gate.due ? std::min(*gate.due, deadline) : deadline;
    return deadline <= now;
  };
  for (const auto& [position, each] : gate.missing) {
    if (!each.asked) look_at(each.next_try);
  }
  for (const auto& [number, proposal] : gate.proposals) {
    if (look_at(proposal.deadline)) late.push_back(number);
  }
  for (const auto& [tag, read] : gate.reads) {
    if (look_at(read.deadline)) late.push_back(tag);
  }
  for (const std::uint64_t number : late) {
    end_proposal(number, fail(ErrorCode::timed_out, "it did not arrive in time"));
    end_read(number, fail(ErrorCode::timed_out, "the member did not answer in time"));
  }
}

void Node::Impl::fetch_data(LogPosition position) {
  const auto at = gate.missing.find(position);
  if (at == gate.missing.end()) return;
  at->second.asked = true;
  const Entry entry = at->second.entry;
  pilot.gate->fetch(entry, at->second.from, [this, weak = alive(), position](Result<void> fetched) {
    const auto self = weak.lock();
    if (self != nullptr) guard([&] { data_fetched(position, fetched); });
  });
}

void Node::Impl::data_fetched(LogPosition position, Result<void> fetched) {
  const auto at = gate.missing.find(position);
  if (at == gate.missing.end()) return;
  fetched = confirm(at->second.entry, std::move(fetched));
  if (fetched) {
    gate.missing.erase(at);
    return feed([this] {
      applier.data_arrived();
      release_held();
    });
  }
  Gate::Missing& missing = at->second;
  missing.asked = false;
  missing.next_try = executor.now() + raft.options().election_timeout;
  if (++missing.failures == 1) events.record(DataMissing{position.index, fetched.error()});
  if (missing.failures % Gate::patience == 0 && gate.holds(position)) gate.drop_held();
  wake();
}

// The log that this node started with may end with entries whose data a crash has taken. Looked at in pieces.
void Node::Impl::check_log_for_data() {
  const IndexRange rest{std::max(gate.next_to_check, raft.log().first()),
                        std::min(last_index_at_start, raft.log().last().index)};
  if (gate.checking || gate.missing.size() >= Gate::max_missing) return;
  if (rest.empty()) {
    gate.next_to_check = last_index_at_start.next();
    return;
  }
  gate.checking = true;
  pilot.log.read(rest, Scrub::piece, [this, weak = alive()](Result<std::vector<Entry>> found) {
    const auto self = weak.lock();
    if (self == nullptr || !runs()) return;
    gate.checking = false;
    if (!found || found->empty()) gate.next_to_check = last_index_at_start.next();  // others report what is damaged
    feed([&] {
      for (const Entry& entry : found ? *found : std::vector<Entry>()) {
        if (gate.missing.size() >= Gate::max_missing) return;
        gate.next_to_check = entry.index.next();
        if (raft.log().has(position_of(entry)) && !has_data(entry)) want_data(entry, nobody);
      }
    });
  });
}

// Whether the log has an entry, as far as known, whose data is missing.
bool Node::Impl::lacks_data(Index after) const {
  return std::ranges::any_of(gate.missing,
                             [&](const auto& each) { return each.first.index > after && raft.log().has(each.first); });
}

// A leader whose log has an uncommitted entry without data, which no other member has either, could never commit anything:
// its followers would wait for that data. Another one removes the entry.
bool Node::Impl::blocks_the_others() const { return lacks_data(raft.commit()) && !is_alone(raft); }

// A command that is about to be appended, as an entry.
Entry Node::Impl::next_entry(EntryKind kind, ByteView command) const {
  return {raft.log().last().index.next(), raft.term(), kind, Payload::copy_of(command)};
}

// Whether a leader lacks the data of this command.
bool Node::Impl::must_fetch_for(EntryKind kind, ByteView command) const {
  return pilot.gate != nullptr && can_have_data(kind) && !pilot.gate->has(next_entry(kind, command));
}

// `go_on` runs once: when the data is there, or with the error `no_data` or `stopping`.
void Node::Impl::await_data(const Entry& entry, NodeId from, Instant deadline,
                            std::move_only_function<void(Result<void> data)> go_on) {
  wake();
  if (gate.proposals.size() >= Gate::max_proposals) {
    return go_on(
        fail(ErrorCode::overloaded,
             fmt::format("{} commands are already waiting for their data; try again later", Gate::max_proposals)));
  }
  const std::uint64_t number = ++gate.last_number;
  gate.proposals.emplace(number, Gate::Proposal{deadline, std::move(go_on)});
  pilot.gate->fetch(entry, from, [this, weak = alive(), number, entry](Result<void> fetched) {
    const auto self = weak.lock();
    if (self == nullptr || !runs()) return;
    feed([&] { end_proposal(number, confirm(entry, std::move(fetched))); });
  });
}

void Node::Impl::end_proposal(std::uint64_t number, Result<void> fetched) {
  auto found = gate.proposals.extract(number);
  if (found.empty()) return;
  if (!fetched) fetched = no_data(fetched.error().message);
  found.mapped().go_on(std::move(fetched));
}

std::vector<NodeId> Node::Impl::sources() const {
  const NodeId leader = raft.leader();
  std::vector<NodeId> members;
  bool leader_is_another = false;
  for (const Member& member : raft.configurations().current()->members) {
    if (member.id == options.raft.id || member.role == MemberRole::none) continue;
    if (member.id == leader) {
      leader_is_another = true;
    } else {
      members.push_back(member.id);
    }
  }
  if (leader_is_another) members.push_back(leader);
  return members;
}

void Node::Impl::read_from(NodeId member, std::string_view name, std::uint64_t offset, std::size_t max_bytes,
                           Completion<DataPiece> done) {
  const bool is_busy = gate.reads.size() >= Gate::max_reads;
  if (!runs() || is_busy) {
    return executor.post([is_busy, done = std::move(done)]() mutable {
      done(is_busy ? fail(ErrorCode::overloaded, "too many reads from other members are in progress")
                   : fail(ErrorCode::stopping, "this node has stopped"));
    });
  }
  const std::uint64_t tag = ++gate.last_number;
  gate.reads.emplace(tag, Gate::Read{member, executor.now() + raft.options().election_timeout, std::move(done)});
  outbox.send(to_peer(member, DataRequest{.tag = tag,
                                          .offset = offset,
                                          .max_bytes = static_cast<std::uint32_t>(std::min(max_bytes, Gate::max_piece)),
                                          .name = Payload::copy_of(std::as_bytes(std::span(name)))}),
              nullptr);
  wake();
}

void Node::Impl::end_read(std::uint64_t tag, Result<DataPiece> piece) {
  auto found = gate.reads.extract(tag);
  if (!found.empty()) found.mapped().done(std::move(piece));
}

// Above the limit there is no answer: the member asks again.
void Node::Impl::handle_data_request(NodeId from, const DataRequest& request) {
  if (gate.served >= Gate::max_served) return;
  const auto answer = [this, from, tag = request.tag](const Result<DataPiece>& piece) {
    outbox.send(to_peer(from, DataPart{.tag = tag,
                                       .size = piece ? piece->size : 0,
                                       .gone = !piece,
                                       .bytes = piece ? piece->bytes : Payload()}),
                nullptr);
    wake();
  };
  if (pilot.gate == nullptr) return answer(fail(ErrorCode::not_found, ""));
  ++gate.served;
  const ByteView name = request.name.bytes();
  const std::size_t most = std::min<std::size_t>(request.max_bytes, Gate::max_piece);
  pilot.gate->read({reinterpret_cast<const char*>(name.data()), name.size()}, request.offset, most,
                   [this, weak = alive(), answer](const Result<DataPiece>& piece) {
                     const auto self = weak.lock();
                     if (self == nullptr) return;
                     --gate.served;
                     if (runs()) answer(piece);
                   });
}

void Node::Impl::handle_data_part(NodeId from, const DataPart& part) {
  const auto read = gate.reads.find(part.tag);
  if (read == gate.reads.end() || read->second.member != from) return;  // a late or repeated answer
  if (part.gone)
    return end_read(part.tag, fail(ErrorCode::not_found, fmt::format("node {} does not have it", from.value())));
  end_read(part.tag, DataPiece{part.size, part.bytes});
}

}  // namespace keel
