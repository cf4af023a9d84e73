#include "driver.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "keel/raft/invariants.hpp"

namespace keel::check {

std::string node_text(const Replica& replica) { return "node " + std::to_string(replica.raft.options().id.value()); }

std::optional<std::string> judge_timer(Kind kind, const Raft& raft) {
  if (kind == Kind::election) return check_expired(Timer::election, raft);
  if (kind == Kind::check_quorum) return check_expired(Timer::check_quorum, raft);
  if (kind == Kind::stall) return check_expired(Timer::write_stall, raft);
  if (kind == Kind::transfer_ends) return check_expired(Timer::transfer, raft);
  return {};
}

std::optional<std::string> judge_reads(const Replica& replica) {
  for (const ReadId read : replica.asked) {
    bool known = false;
    if (const auto* leader = std::get_if<Leader>(&replica.raft.role_state())) {
      for (std::size_t i = 0; i < leader->reads.size(); ++i)
        known = known || leader->reads[i].id == read;
    } else if (const auto* follower = std::get_if<Follower>(&replica.raft.role_state())) {
      known = std::ranges::find(follower->reads, read, &FollowerRead::id) != follower->reads.end();
    }
    if (!known) return node_text(replica) + " has forgotten read " + std::to_string(read.value());
  }
  return {};
}

std::optional<std::string> judge_lagging(const Raft& before, const Raft& after, const Turn& turn) {
  for (const PeerStatus& peer : after.status().peers) {
    if (peer.state != ReplicationState::snapshot) continue;
    const std::vector<PeerStatus> was = before.status().peers;
    const auto known = std::ranges::find(was, peer.id, &PeerStatus::id);
    const bool waited = known != was.end() && known->state == ReplicationState::snapshot;
    if (waited || std::ranges::find(turn.lagging, peer.id) != turn.lagging.end()) continue;
    return "node " + std::to_string(after.options().id.value()) + " waits for a snapshot to reach node " +
           std::to_string(peer.id.value()) + ", but never asked for one to be sent";
  }
  return {};
}

std::optional<std::string> judge_event(const RaftEvent& event, const Replica& replica) {
  const auto* rejected = std::get_if<MessageRejected>(&event);
  const bool forgot = replica.raft.log().last() < replica.disk.acknowledged;
  const bool malformed = rejected != nullptr && rejected->reason == RejectReason::malformed && !forgot;
  const bool misaddressed = rejected != nullptr && rejected->reason == RejectReason::not_for_us;
  const bool lost = std::holds_alternative<EntriesLost>(event) && !forgot;
  if (!malformed && !misaddressed && !lost && !std::holds_alternative<ProtocolViolation>(event)) return {};
  return node_text(replica) + " reported " + describe(event);
}

std::optional<std::string> judge_message(const Message& message, const Disk& disk) {
  const auto says = [&](const char* what) { return std::string(what) + ": " + short_form(message); };
  const HardState& durable = disk.hard_state;
  const auto* asks = std::get_if<VoteRequest>(&message.body);
  const auto* votes = std::get_if<VoteReply>(&message.body);
  // A pre-vote request names the next term, which no node has entered yet; its grant echoes that term.
  const bool echoes = votes != nullptr && votes->pre_vote && votes->granted;
  const bool ahead = asks != nullptr && asks->pre_vote;
  if (!echoes && durable.term + (ahead ? 1 : 0) < message.term)
    return says("a message was sent before its term was durable");
  if (durable.term != message.term) return {};
  if (asks != nullptr && !asks->pre_vote && durable.vote != message.from) {
    return says("a candidate requested a vote before its own vote was durable");
  }
  if (votes != nullptr && !votes->pre_vote && votes->granted && durable.vote != message.to) {
    return says("a vote was sent before it was durable");
  }
  const auto* holds = std::get_if<AppendReply>(&message.body);
  if (holds != nullptr && holds->accepted && disk.last() < holds->index) {
    return says("an acknowledgement was sent before its entries were durable");
  }
  return {};
}

std::optional<std::string> judge_store(const Replica& replica) {
  const Raft& raft = replica.raft;
  const std::string node = node_text(replica);
  const Disk issued = replica.issued();
  if (issued.hard_state != raft.hard_state())
    return node + " wrote a term or vote to its store that differs from its own";
  const LogPosition last = raft.log().last();
  if (issued.last() != last.index || issued.term_at(last.index) != last.term)
    return node + " wrote a log to its store that ends differently from its own";
  if (issued.base.position != raft.log().base())
    return node + " wrote a log to its store that begins differently from its own";
  const Index stable = raft.log().stable();
  if (stable == raft.log().base().index) return {};  // a durable snapshot has these entries
  if (stable > replica.disk.last()) return node + " considers entries durable that its disk does not have";
  if (replica.disk.term_at(stable) != raft.log().term_at(stable)) {
    return node + " considers an entry durable that differs from the one on its disk";
  }
  return {};
}

Driver::Driver(const Bounds& bounds) : bounds_(bounds) {
  std::vector<Member> members;
  for (unsigned id = 1; id <= bounds.nodes; ++id) {
    const bool learns = id > bounds.nodes - bounds.learners;
    members.push_back({.id = NodeId(id), .role = learns ? MemberRole::learner : MemberRole::voter});
  }
  genesis_ = std::make_shared<const Genesis>(make_genesis("check", std::move(members)));
}

Raft Driver::make(NodeId id, const Disk& disk, Instant now, unsigned life) const {
  auto made = Raft::make(options_for(bounds_, id, life), disk.recover(), now);
  KEEL_ASSERT(made.has_value(), "Raft::make failed on the model's disk");
  return std::move(*made);
}

Replica Driver::start(NodeId id) {
  const Disk disk{.hard_state = {Term(1), nobody},
                  .base = {},
                  .entries = {{Index(1), Term(1), EntryKind::genesis, encode(*genesis_)}}};
  Replica replica{.raft = make(id, disk, {}), .disk = disk};
  Turn turn;
  pump(replica, turn);
  KEEL_ASSERT(turn.left.empty() && !turn.broken, "a node sent a message or broke a rule at its first start");
  return replica;
}

Turn Driver::act(Replica& replica, const Input& input) {
  Turn turn;
  const Raft before = replica.raft;
  said_.clear();
  try {
    apply(replica, input, turn);
    pump(replica, turn);
    if (!turn.broken) turn.broken = judge_step(before, input, replica, turn);
  } catch (const std::exception& broken) {
    turn.broken = node_text(replica) + " violated an internal invariant: " + broken.what();
  }
  return turn;
}

std::optional<std::string> Driver::judge_step(const Raft& before, const Input& input, const Replica& after,
                                              const Turn& turn) const {
  // A restart legitimately resets the commit index, so check_step does not apply.
  const bool restarts = input.kind == Kind::crash || input.kind == Kind::lost_tail;
  if (!restarts) {
    if (auto broken = check_step(remember(before), after.raft)) return broken;
  }
  if (input.message != nullptr) {
    if (auto broken = check_received(before, *input.message, after.raft)) return broken;
    if (auto broken = check_replies(before, *input.message, after.raft, said_)) return broken;
  }
  const bool acknowledges_early = bounds_.planted == Planted::early_acknowledgement;
  if (!acknowledges_early && after.raft.role() == RoleName::leader &&
      after.disk.hard_state != after.raft.hard_state()) {
    return node_text(after) + " became leader before its vote for itself was durable";
  }
  // H44: a late or repeated durability notice must have no effect.
  if (input.kind == Kind::late_notice && before != after.raft) {
    return node_text(after) + " changed its state on a repeated durability notice";
  }
  // H46: a snapshot that arrives late must have no effect.
  if (input.kind == Kind::install && before.commit() >= snapshots_[input.operand].position.index &&
      before != after.raft) {
    return node_text(after) + " changed its state on an outdated snapshot";
  }
  if (auto broken = judge_lagging(before, after.raft, turn)) return broken;
  if (auto broken = judge_timer(input.kind, after.raft)) return broken;
  if (auto broken = check_node(after.raft)) return broken;
  return judge_reads(after);
}

void Driver::apply(Replica& replica, const Input& input, Turn& turn) {
  Raft& raft = replica.raft;
  switch (input.kind) {
    case Kind::deliver:
    case Kind::deliver_late: return receive(replica, input);
    case Kind::lose: return;
    case Kind::persist: return persist(replica, turn);
    case Kind::election: return raft.expire(Timer::election);
    case Kind::heartbeat: return raft.expire(Timer::heartbeat);
    case Kind::check_quorum: return raft.expire(Timer::check_quorum);
    case Kind::stall: return raft.expire(Timer::write_stall);
    case Kind::transfer_ends: return raft.expire(Timer::transfer);
    case Kind::propose: {
      const std::string text = std::to_string(input.operand);
      const bool hands_over = raft.status().transferring_to != nobody;
      if (raft.propose(EntryKind::command, Payload::copy_of(std::as_bytes(std::span(text)))) && hands_over) {
        turn.broken = node_text(replica) + " accepted a command during a leadership transfer";
      }
      return;
    }
    case Kind::transfer: (void)raft.transfer_leadership(NodeId(input.operand)); return;
    case Kind::step_down: return raft.step_down();
    case Kind::unreachable: return raft.unreachable(NodeId(input.operand));
    case Kind::read:
      if (raft.read(ReadId(input.operand))) replica.asked.push_back(ReadId(input.operand));
      return;
    case Kind::late_notice: return raft.written(replica.noticed.previous());
    case Kind::lost_entry: replica.disk.lose_last(); return raft.lose_from(replica.disk.last().next());
    case Kind::compact: {
      const LogBase base = raft.base_at(raft.status().applied);
      raft.compact(base);
      if (snapshot_before(raft) == snapshots_.size()) snapshots_.push_back(base);
      return;
    }
    case Kind::install: {
      LogBase base = snapshots_[input.operand];
      if (bounds_.planted == Planted::mislabeled_snapshot) ++base.position.index;
      (void)raft.install(base);
      return;
    }
    case Kind::change: (void)raft.change_members(unpacked_changes(input.operand)); return;
    case Kind::crash:
    case Kind::lost_tail:
      for (const ReadId read : std::exchange(replica.asked, {}))
        turn.reads.push_back({read, std::nullopt});
      if (input.kind == Kind::crash) return crash(replica, Cut::of(input.operand));
      replica.disk.lose_last();
      if (bounds_.planted == Planted::silent_loss) replica.disk.acknowledged = {};
      return restart(replica);
  }
}

unsigned Driver::snapshot_before(const Raft& raft) const {
  const LogPosition last = raft.log().base();
  const auto is_same = [&](const LogBase& base) {
    return base.position == last && *base.configuration == *raft.configurations().at(last.index);
  };
  return static_cast<unsigned>(std::ranges::find_if(snapshots_, is_same) - snapshots_.begin());
}

void Driver::receive(Replica& replica, const Input& input) const {
  if (input.kind == Kind::deliver_late) {
    replica.now += replica.raft.options().election_timeout;
    replica.raft.advance(replica.now);
  }
  Message message = *input.message;
  if (auto* reply = std::get_if<AppendReply>(&message.body);
      reply != nullptr && bounds_.planted == Planted::forged_acknowledgement) {
    reply->accepted = true;
  }
  replica.raft.receive(std::move(message));
}

void Driver::persist(Replica& replica, Turn& turn) const {
  const Write write = std::move(replica.writes.front());
  replica.writes.erase(replica.writes.begin());
  replica.disk.write(write.batch);
  replica.noticed = write.id;
  replica.repeats = write.id > WriteId(1) && bounds_.of(Budget::late_notices) > 0;
  replica.raft.written(write.id);
  std::vector<HeldMessage> held = std::exchange(replica.held, {});
  for (HeldMessage& waiting : held) {
    if (waiting.after <= write.id) {
      leave(replica, std::move(waiting.message), turn);
    } else {
      replica.held.push_back(std::move(waiting));
    }
  }
}

void Driver::crash(Replica& replica, Cut cut) const {
  for (unsigned i = 0; i < replica.writes.size() && i <= cut.writes; ++i) {
    const WriteBatch& batch = replica.writes[i].batch;
    i < cut.writes ? replica.disk.write(batch) : replica.disk.write_torn(batch, cut.parts);
  }
  if (bounds_.planted == Planted::forgotten_vote) replica.disk.hard_state.vote = nobody;
  restart(replica);
}

void Driver::restart(Replica& replica) const {
  replica.writes.clear();
  replica.held.clear();
  replica.noticed = {};
  replica.repeats = false;
  replica.question = 0;
  if (bounds_.of(Budget::reads) > 0) ++replica.life;
  replica.raft = make(replica.raft.options().id, replica.disk, replica.now, replica.life);
}

void Driver::leave(Replica& replica, Message&& message, Turn& turn) const {
  const bool acknowledges_early = bounds_.planted == Planted::early_acknowledgement;
  if (!acknowledges_early && !turn.broken) turn.broken = judge_message(message, replica.disk);
  if (const auto* question = std::get_if<ReadIndexRequest>(&message.body)) replica.question = question->context;
  turn.left.push_back(std::move(message));
}

// Every read is answered once, and only requested reads are answered.
void Driver::answer(Replica& replica, const ReadReady& read, Turn& turn) const {
  if (std::erase(replica.asked, read.id) == 0 && !turn.broken) {
    turn.broken = node_text(replica) + " answered read " + std::to_string(read.id.value()) + ", which is not pending";
  }
  turn.reads.push_back(read);
  if (bounds_.planted == Planted::old_read_index && read.index) turn.reads.back().index = read.index->previous();
}

void Driver::fetch(Replica& replica, const Fetch& fetch) const {
  const Disk issued = replica.issued();
  const Index base = issued.base.position.index;
  KEEL_ASSERT(fetch.range.first > base && fetch.range.last <= issued.last(), "fetch outside the log");
  const auto from = issued.entries.begin() + static_cast<std::ptrdiff_t>(fetch.range.first - base - 1);
  replica.raft.fetched(fetch, {from, from + static_cast<std::ptrdiff_t>(fetch.range.last - fetch.range.first + 1)});
}

void Driver::pump(Replica& replica, Turn& turn) {
  Raft& raft = replica.raft;
  while (raft.has_output()) {
    raft.take_output(out_);
    if (out_.write) replica.writes.push_back(std::move(*out_.write));
    for (Message& message : out_.send) {
      said_.push_back(message);
      leave(replica, std::move(message), turn);
    }
    for (HeldMessage& held : out_.send_after_write) {
      said_.push_back(held.message);
      const bool waits_in_vain = held.after <= replica.noticed && !turn.broken;
      if (waits_in_vain) turn.broken = node_text(replica) + " holds a message back for a write that is already durable";
      if (bounds_.planted == Planted::early_acknowledgement) {
        leave(replica, std::move(held.message), turn);
      } else {
        replica.held.push_back(std::move(held));
      }
    }
    for (const ReadReady& read : out_.reads_ready)
      answer(replica, read, turn);
    for (const RaftEvent& event : out_.events) {
      if (!turn.broken) turn.broken = judge_event(event, replica);
    }
    if (!turn.broken) turn.broken = judge_store(replica);
    if (!out_.apply.empty()) {
      const bool follows = out_.apply.first == raft.status().applied.next();
      if (!follows && !turn.broken) turn.broken = "entries to apply are not consecutive";
      raft.applied(out_.apply.last);
    }
    turn.lagging.insert(turn.lagging.end(), out_.send_snapshot.begin(), out_.send_snapshot.end());
    for (const Fetch& wanted : out_.fetch) {
      fetch(replica, wanted);
      ++turn.fetches;
    }
  }
}

}  // namespace keel::check
