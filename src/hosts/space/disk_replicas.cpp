#include "hosts/space/disk_replicas.hpp"

#include <algorithm>
#include <utility>

#include "runtime/machine/catching.hpp"

namespace keel::multi {
namespace {

// Flushes begin together, so that a database needs only one.
constexpr std::uint64_t ticks_between_flushes = 5;
constexpr std::uint64_t least_log_budget = 32u << 10;
// A snapshot that has got no piece for this many election timeouts may have a dead sender, and no longer keeps others
// waiting.
constexpr int patience_with_senders = 30;
// A machine whose flush takes this many election timeouts, or fails for so long, may be short of space.
constexpr int patience_with_flushes = 5;

}  // namespace

TrimRounds::TrimRounds(std::uint64_t log_bytes) : bytes_per_round_(std::max(log_bytes, least_log_budget) / 2) {}

// A round keeps the entries of the one before. So a burst that exceeds the whole budget, as when a host catches up,
// counts as two rounds.
std::uint64_t TrimRounds::add(std::uint64_t bytes) {
  std::uint64_t all = bytes_ += bytes;
  const std::uint64_t rounds = std::min<std::uint64_t>(all / bytes_per_round_, 2);
  return rounds > 0 && bytes_.compare_exchange_strong(all, 0) ? round_ += rounds : round_.load();
}

void DiskReplicas::Replica::flush(Completion<Index> done) {
  flushed_ = std::move(done);
  if (!unflushed_since_) unflushed_since_ = all_.executor_.now();
  all_.to_flush_.insert(group_.id());
}

bool DiskReplicas::Replica::admit_snapshot() {
  return node() != nullptr && all_.slots_.admit(group_.id(), node()->snapshot_receivers(), all_.executor_.now());
}

SnapshotSlots::Use DiskReplicas::Replica::use_of_slot() const {
  if (node() == nullptr) return {.bytes = 0};
  return {node()->snapshot_bytes(), group_.machine().snapshot_reads(), node()->snapshot_receivers()};
}

// A snapshot replaces the state, and also a log that the replica has never been able to apply.
bool DiskReplicas::Replica::would_free_space(std::uint64_t snapshot_bytes) const {
  return node() != nullptr && (group_.raft()->last_applied() > Index(1) || group_.log_bytes() > snapshot_bytes);
}

bool DiskReplicas::Replica::is_receiving() const {
  return node() != nullptr && group_.node()->status().snapshot_bytes_wanted != 0;
}

std::uint64_t DiskReplicas::Replica::bytes_received() const {
  return is_receiving() ? group_.node()->status().snapshot_bytes_received : 0;
}

bool DiskReplicas::Replica::has_snapshot_to_load() const {
  if (node() == nullptr || group_.node()->status().failure) return false;
  return is_receiving() || !group_.node()->snapshots().empty();
}

void DiskReplicas::Replica::begin_flush() {
  if (node() == nullptr) return;
  const auto answer = [&executor = all_.executor_, weak = weak_from_this()](Result<Index> durable) {
    executor.post([weak, durable = std::move(durable)] {
      const auto self = weak.lock();
      if (self == nullptr || !self->flushed_) return;
      if (durable) self->unflushed_since_.reset();
      std::exchange(self->flushed_, nullptr)(durable);
    });
  };
  const auto begun = catching([&] { group_.machine().flushable()->flush(answer); });
  if (!begun) answer(std::unexpected(begun.error()));
}

// A machine is behind while it loads a snapshot, lacks an entry that was committed an election timeout ago, or cannot
// flush.
bool DiskReplicas::Replica::watch_backlog() {
  bool is_behind = false;
  if (node() != nullptr) {
    const Instant now = all_.executor_.now();
    if (group_.raft()->last_applied() >= awaited_) {
      awaited_ = group_.raft()->commit();
      awaited_since_ = now;
    }
    const Duration timeout = all_.options_.election_timeout;
    is_behind = node()->is_restoring() || now >= awaited_since_ + timeout ||
                now >= unflushed_since_.value_or(now) + (patience_with_flushes * timeout);
  }
  backlog_.set(is_behind ? group_.log_bytes() : 0);
  group_.set_machine_behind(is_behind);
  return is_behind;
}

// The log that a start finds counts as new, or a host that restarts often would never trim it.
void DiskReplicas::add(HostedGroup& group) {
  const auto& replica = replicas_[group.id()] = std::make_shared<Replica>(*this, group);
  group.shared_node()->keep_state_in(*replica);
  grown_bytes_ += group.log_bytes();
  const std::vector<SnapshotInfo> found = group.node()->snapshots();  // the machine may still have to load the last
  if (!found.empty()) incoming_of(group.id()).files.set(found.back().bytes);
  if (replica->watch_backlog()) behind_.insert(group.id());
}

void DiskReplicas::remove(GroupId group) {
  replicas_.erase(group);
  to_flush_.erase(group);
  behind_.erase(group);
  slots_.remove(group);
  incoming_.erase(group);
}

void DiskReplicas::look(const HostedGroup& group) {
  grown_bytes_ += group.machine().take_applied_bytes();
  const auto replica = replicas_.find(group.id());
  if (replica != replicas_.end() && replica->second->watch_backlog()) behind_.insert(group.id());
}

DiskReplicas::Incoming& DiskReplicas::incoming_of(GroupId group) {
  Incoming fresh{ledger_.reserve_machine_files(), IdleWatch(executor_.now())};
  return incoming_.try_emplace(group, std::move(fresh)).first->second;
}

bool DiskReplicas::accept_snapshot(GroupId group, std::uint64_t bytes) {
  const Replica& replica = *replicas_.at(group);
  const bool was_accepted = incoming_.contains(group);
  if (was_accepted && replica.is_receiving()) return true;
  Incoming& incoming = incoming_of(group);
  if (ledger_.admit({bytes, replica.bytes_received(), replica.would_free_space(bytes)}, incoming.files)) {
    incoming.received = IdleWatch(executor_.now());
    return true;
  }
  if (!was_accepted) incoming_.erase(group);
  return false;
}

// A node drops a snapshot only after its machine has flushed, so the ledger has seen the files by then.
void DiskReplicas::end_loaded_snapshots() {
  for (auto each = incoming_.begin(); each != incoming_.end();) {
    const Replica& replica = *replicas_.at(each->first);
    const Duration idle = each->second.received.idle_time(replica.bytes_received(), executor_.now());
    const bool has_stalled = replica.is_receiving() && idle >= patience_with_senders * options_.election_timeout;
    const bool has_ended = idle >= options_.election_timeout && !replica.has_snapshot_to_load();
    each = has_stalled || has_ended ? incoming_.erase(each) : std::next(each);
  }
}

void DiskReplicas::tick() {
  ledger_.note_other_files();
  slots_.tick(executor_.now(), [this](GroupId id) { return replicas_.at(id)->use_of_slot(); });
  end_loaded_snapshots();
  std::erase_if(behind_, [this](GroupId id) { return !replicas_.at(id)->watch_backlog(); });
  if (++ticks_ % ticks_between_flushes != 0) return;
  for (const GroupId id : std::exchange(to_flush_, {}))
    replicas_.at(id)->begin_flush();
  trim_if_due();
}

void DiskReplicas::trim_if_due() {
  if (grown_bytes_ > 0) rounds_to_empty_ = 2;
  const std::uint64_t round = rounds_.add(std::exchange(grown_bytes_, 0));
  if (round_ == round && (ledger_.pressure() == Pressure::low || rounds_to_empty_ == 0)) return;
  round_ = round > round_ + 1 ? round - 1 : round;
  rounds_to_empty_ = std::max(rounds_to_empty_ - 1, 0);
  for (const auto& [id, replica] : replicas_) {
    if (SharedNode* const node = replica->node()) node->trim_log();
  }
}

}  // namespace keel::multi
