// A request for an entry travels as a DataRequest without a name and for no bytes, whose offset is the index. The answer is a
// DataPart with the entry's frame. If it is `gone`, a size of 1 says that the entry was compacted.
#include "node/entry_repair.hpp"

#include <algorithm>

#include "keel/port/disk.hpp"
#include "keel/wire/frame.hpp"
#include "node/impl.hpp"
#include "node/repair.hpp"

namespace keel {
namespace {

constexpr int patience_with_leader = 2;        // election timeouts
constexpr std::size_t max_entries_served = 8;  // reads for peers at a time

// The tags of a gate's reads count up from a number that was drawn with the same seed.
std::uint64_t tag_of_entry(const NodeOptions& options, Index index) { return ~options.raft.seed.drawn ^ index.value(); }

std::optional<Entry> entry_in(const DataPart& part, ClusterId cluster) {
  const auto header = wire::decode_header(part.bytes.bytes());
  if (!header || header->cluster != cluster) return std::nullopt;
  const BlockPtr block(Block::make(part.bytes.size()));
  std::ranges::copy(part.bytes.bytes(), block->data());
  auto entry = wire::decode_frame(*header, *block, 0, part.bytes.size());
  return entry ? std::optional(std::move(*entry)) : std::nullopt;
}

}  // namespace

bool EntryRepair::add(Index index, const Error& why) {
  if (index == last_replaced_ || (damaged_.size() == max_entries && !damaged_.contains(index))) return false;
  if (empty() || index < first()) begin_next();
  damaged_.try_emplace(index, Damage{why});
  return true;
}

void EntryRepair::begin_next() {
  next_question_ = {};
  leader_since_.reset();
}

bool EntryRepair::has_uncommitted(const Raft& raft) const {
  return std::any_of(damaged_.upper_bound(raft.commit()), damaged_.end(),
                     [](const auto& each) { return !each.second.is_committed; });
}

bool EntryRepair::forget_outside(const Log& log) {
  const auto is_outside = [&](const auto& each) { return each.first < log.first() || each.first > log.last().index; };
  if (std::erase_if(damaged_, is_outside) == 0) return false;
  begin_next();
  return true;
}

bool EntryRepair::is_time_to_ask(const Raft& raft) {
  leader_since_ = raft.leader() == nobody ? std::nullopt : std::optional(leader_since_.value_or(raft.now()));
  if (empty() || is_writing_ || raft.now() < next_question_) return false;
  next_question_ = raft.now() + raft.options().election_timeout / 2;
  return true;
}

bool EntryRepair::is_in_vain(const Raft& raft) const {
  if (empty() || is_writing_ || !leader_since_) return false;
  const bool follows = raft.role() != RoleName::leader;
  return (follows && damaged_.begin()->second.needs_leader) ||
         raft.now() >= *leader_since_ + patience_with_leader * raft.options().election_timeout;
}

std::optional<Instant> EntryRepair::next_deadline() const {
  return empty() || is_writing_ ? std::nullopt : std::optional(next_question_);
}

bool EntryRepair::take_copy(Index index) { return !empty() && index == first() && !std::exchange(is_writing_, true); }

void EntryRepair::replaced(Index index, bool worked) {
  is_writing_ = false;
  const auto damage = damaged_.find(index);
  if (damage == damaged_.end()) return;
  damage->second.needs_leader = true;
  if (!worked) return;
  last_replaced_ = index;
  damaged_.erase(damage);
  begin_next();
}

void EntryRepair::peer_lacks(bool is_leader, bool is_compacted) {
  Damage& damage = damaged_.begin()->second;
  damage.is_committed = damage.is_committed || is_compacted;
  damage.needs_leader = damage.needs_leader || is_leader;
}

void EntryRepair::give_up_first() {
  damaged_.erase(damaged_.begin());
  begin_next();
}

// Returns whether a peer's copy will be sought.
bool Node::Impl::repair_entry(Index index, const Error& why) {
  const bool may_work =
      why.code == ErrorCode::corrupt && pilot.log.can_replace() && !is_alone(raft) && index > Index(1);
  if (!may_work || !entry_repair.add(index, why)) return false;
  raft.suspend_campaigns(entry_repair.has_uncommitted(raft));
  wake();
  return true;
}

// Called once a turn.
void Node::Impl::tend_entry_repair() {
  if (entry_repair.empty()) return;
  if (entry_repair.forget_outside(raft.log())) applier.data_arrived();
  if (entry_repair.is_time_to_ask(raft)) ask_for_entry(entry_repair.first());
  if (entry_repair.is_in_vain(raft)) {
    const Index first = entry_repair.first();
    const Error why = entry_repair.why();
    entry_repair.give_up_first();
    if (first > applier.position()) {
      give_up_entries(first, why);
      (void)entry_repair.forget_outside(raft.log());
    } else {
      unreadable_from = std::max(first, unreadable_from.value_or(first));  // a snapshot will replace it
    }
  }
  raft.suspend_campaigns(entry_repair.has_uncommitted(raft));
}

// Version 0.2 would pass the request to its gate.
void Node::Impl::ask_for_entry(Index index) {
  for (const auto& [peer, newest] : formats) {
    if (newest < format_with_directories) {
      if (peer == raft.leader()) entry_repair.peer_lacks(true, false);
      continue;
    }
    const DataRequest request{.tag = tag_of_entry(options, index), .offset = index.value(), .max_bytes = 0, .name = {}};
    if (raft.cluster().is_member(peer)) outbox.send(to_peer(peer, request), nullptr);
  }
}

bool Node::Impl::handle_entry_request(NodeId from, const DataRequest& request) {
  if (request.max_bytes != 0 || !request.name.empty()) return false;
  const auto answer = [this, from, tag = request.tag](const Result<std::vector<Entry>>& found) {
    DataPart part{.tag = tag, .size = 0, .gone = !found || found->empty(), .bytes = {}};
    if (!found) part.size = found.error().code == ErrorCode::compacted ? 1 : 0;
    if (!part.gone) part.bytes = Payload::copy_of(found->front().payload.frame());
    outbox.send(to_peer(from, std::move(part)), nullptr);
    wake();
  };
  const Index index(request.offset);
  if (index < raft.log().first() || index > raft.log().stable()) {
    answer(fail(index < raft.log().first() ? ErrorCode::compacted : ErrorCode::not_found, ""));
  } else if (entries_served < max_entries_served) {
    ++entries_served;
    pilot.log.read({index, index}, 1, [this, weak = alive(), answer](const Result<std::vector<Entry>>& found) {
      const auto self = weak.lock();
      if (self == nullptr || !runs()) return;
      --entries_served;
      if (found || found.error().code != ErrorCode::corrupt) answer(found);  // it may soon be repaired here
    });
  }
  return true;
}

bool Node::Impl::handle_entry_part(NodeId from, const DataPart& part) {
  if (entry_repair.empty() || part.tag != tag_of_entry(options, entry_repair.first())) return false;
  const Index index = entry_repair.first();
  auto entry = entry_in(part, cluster);
  if (!entry || entry->index != index || !raft.log().has({entry->term, index})) {
    entry_repair.peer_lacks(from == raft.leader(), part.gone && part.size == 1);
    return true;
  }
  if (!entry_repair.take_copy(index)) return true;
  if (index == raft.log().last().index) clock.observe(*entry);
  pilot.log.replace(std::move(*entry), [this, weak = alive(), index](const Result<void>& replaced) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    feed([&] {
      entry_repair.replaced(index, replaced.has_value());
      raft.suspend_campaigns(entry_repair.has_uncommitted(raft));
      if (!replaced) return;
      if (unreadable_from == index) unreadable_from.reset();
      gate.next_to_check = std::min(gate.next_to_check, index);
      applier.data_arrived();
    });
  });
  return true;
}

// The leader sends them again.
void Node::Impl::give_up_entries(Index first, const Error& why) {
  outbox.drop_waiting();
  raft.lose_from(first);
  applier.give_up_from(first);
  begin_repair(why);
  wake();
}

}  // namespace keel
