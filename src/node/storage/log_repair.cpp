// A request for an entry travels as a DataRequest without a name and for no bytes, whose offset is the index. The
// answer is a DataPart with the entry's frame. If it is `gone`, a size of 1 says that the entry was compacted.
// Only peers that read format 2 are asked.
#include "node/storage/log_repair.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "keel/port/disk.hpp"
#include "keel/wire/frame.hpp"
#include "node/storage/repair.hpp"

namespace keel {
namespace {

constexpr int patience_with_leader = 2;  // election timeouts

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

bool EntryRepair::should_give_up_on_copy(const Raft& raft) const {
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

namespace {

constexpr std::size_t max_entries_served = 8;  // reads for peers at a time

// The seed is inverted because the tags of a gate's reads count up from a number that was drawn with the same seed.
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

void LogRepair::start(const std::vector<Index>& damaged, const std::optional<Error>& damage) {
  for (const Index index : damaged)
    damaged_.add(index, *damage);
  raft.suspend_campaigns(!damaged.empty());
  begin(damage);
}

void LogRepair::run() {
  replace_entries();
  if (!repairing_ || raft.lacks_entries() || !damaged_.empty() || unreadable_from_ || state.is_lost()) return;
  repairing_ = false;
  node.record(RepairEnded{raft.log().last().index});
}

// Without `damage`, entries are missing and nothing else is known.
void LogRepair::begin(const std::optional<Error>& damage) {
  if (!damage && metadata.notes().joining) return;  // nothing was lost
  if (repairing_ || (!damage && !raft.lacks_entries())) return;
  repairing_ = true;
  const Error lost{
      ErrorCode::corrupt,
      fmt::format("the log ends at entry {}, but later ones may have been acknowledged: the disk has lost them",
                  raft.log().last().index.value())};
  node.record(RepairStarted{damage.value_or(lost), raft.lacks_entries() || damaged_.has_uncommitted(raft)});
}

// The leader relies on entries that this node's disk has lost. The notes keep this across restarts; they are written
// before anything is removed from the log. The node may have applied entries whose acknowledgement never reached the
// leader. They are committed, so every later leader has them too.
void LogRepair::entries_lost(const EntriesLost& event) {
  metadata.edit().acknowledged = {event.acknowledged.term, std::max(event.acknowledged.index, applier.applied())};
  metadata.write();
  begin({});
}

// If the entry is damaged, the other nodes have it: it is committed.
void LogRepair::committed_entry_unreadable(Index first, Error error) {
  // Without its first entry a log belongs to no cluster. The next start finds that by itself.
  if (error.code == ErrorCode::corrupt && !is_alone(raft) && first > Index(1)) {
    return node.feed([&] {
      if (!repair_entry(first, error)) return give_up_entries(first, error);
      applier.wait_for_data();
      begin(error);
    });
  }
  error.message = "cannot read a committed entry: " + error.message;
  node.fail_storage(error);
}

// An applied entry is only needed by peers that lag.
void LogRepair::entry_unreadable(Index index, const Error& why) {
  unreadable_from_ = std::max(index, unreadable_from_.value_or(index));
  if (repair_entry(index, why) || snapshot_set.is_supported()) begin(why);
}

void LogRepair::forget_unreadable(Index index) {
  if (unreadable_from_ == index) unreadable_from_.reset();
}

// Returns whether a peer's copy will be sought.
bool LogRepair::repair_entry(Index index, const Error& why) {
  const bool may_work = why.code == ErrorCode::corrupt && log.can_replace() && !is_alone(raft) && index > Index(1);
  if (!may_work || !damaged_.add(index, why)) return false;
  raft.suspend_campaigns(damaged_.has_uncommitted(raft));
  node.wake();
  return true;
}

void LogRepair::replace_entries() {
  if (damaged_.empty()) return;
  if (damaged_.forget_outside(raft.log())) applier.data_arrived();
  if (damaged_.is_time_to_ask(raft)) ask_for_entry(damaged_.first());
  if (damaged_.should_give_up_on_copy(raft) && !may_have_last_copies() &&
      !applier.is_applying()) {  // the batch may have the entry, from an earlier read
    const Index first = damaged_.first();
    const Error why = damaged_.why();
    damaged_.give_up_first();
    if (first > applier.position()) {
      give_up_entries(first, why);
      (void)damaged_.forget_outside(raft.log());
    } else {
      unreadable_from_ = std::max(first, unreadable_from_.value_or(first));  // a snapshot will replace it
    }
  }
  raft.suspend_campaigns(damaged_.has_uncommitted(raft));
}

// Whether this leader would drop committed entries that no successor is known to have. Nobody could lead after that.
bool LogRepair::may_have_last_copies() const {
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr || damaged_.first() <= applier.position()) return false;
  return std::ranges::none_of(leader->peers, [this](const Progress& peer) {
    return raft.cluster().can_lead(peer.id) && peer.match >= raft.commit();
  });
}

void LogRepair::ask_for_entry(Index index) {
  for (const auto& [peer, report] : formats.by_member()) {
    const DataRequest request{.tag = tag_of_entry(options, index), .offset = index.value(), .max_bytes = 0, .name = {}};
    if (raft.cluster().is_member(peer)) messenger.send(peer, request);
  }
}

bool LogRepair::handle_request(NodeId from, const DataRequest& request) {
  if (request.max_bytes != 0 || !request.name.empty()) return false;
  const auto answer = [this, from, tag = request.tag](const Result<std::vector<Entry>>& found) {
    DataPart part{.tag = tag, .size = 0, .gone = !found || found->empty(), .bytes = {}};
    if (!found) part.size = found.error().code == ErrorCode::compacted ? 1 : 0;
    if (!part.gone) part.bytes = Payload::copy_of(found->front().payload.frame());
    messenger.send(from, std::move(part));
    node.wake();
  };
  const Index index(request.offset);
  // A leader's denial makes the peer drop all later entries at once, and this log may yet turn out to need one of them.
  const bool replays = raft.role() == RoleName::leader && !raft.log().has({raft.term(), applier.position()});
  if (replays && index < raft.log().first()) return true;
  if (index < raft.log().first() || index > raft.log().stable()) {
    answer(fail(index < raft.log().first() ? ErrorCode::compacted : ErrorCode::not_found, ""));
  } else if (entries_served_ < max_entries_served) {
    ++entries_served_;
    log.read({index, index}, 1, node.completion([this, answer](const Result<std::vector<Entry>>& found) {
      --entries_served_;
      // An entry that is damaged here too gets no answer, because it may soon be repaired.
      if (found || found.error().code != ErrorCode::corrupt) answer(found);
    }));
  }
  return true;
}

bool LogRepair::handle_part(NodeId from, const DataPart& part) {
  if (damaged_.empty() || part.tag != tag_of_entry(options, damaged_.first())) return false;
  const Index index = damaged_.first();
  auto entry = entry_in(part, node.cluster());
  if (!entry || entry->index != index || !raft.log().has({entry->term, index})) {
    damaged_.peer_lacks(from == raft.leader(), part.gone && part.size == 1);
    return true;
  }
  if (!damaged_.take_copy(index)) return true;
  if (index == raft.log().last().index) clock.observe(*entry);
  log.replace(std::move(*entry), node.completion([this, index](const Result<void>& replaced) {
    node.feed([&] {
      damaged_.replaced(index, replaced.has_value());
      raft.suspend_campaigns(damaged_.has_uncommitted(raft));
      if (!replaced) return;
      forget_unreadable(index);
      gate.entry_replaced(index);
      applier.data_arrived();
    });
  }));
  return true;
}

// Drops the entries from `first` on. The leader sends them again.
void LogRepair::give_up_entries(Index first, const Error& why) {
  outbox.drop_waiting();
  raft.lose_from(first);
  applier.give_up_from(first);
  begin(why);
  node.wake();
}

}  // namespace keel
