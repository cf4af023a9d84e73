#include "node/storage/machine_state.hpp"

#include <utility>

#include <fmt/format.h>

#include "core/base/assert.hpp"

namespace keel {

MachineState::MachineState(const MachineStateNeeds& needs, Index applied, WallTime log_time, Stopped stopped)
    : MachineStateNeeds(needs),
      stopped_(std::move(stopped)),
      applied_at_start_(applied),
      restored_at_(applied),
      reported_(raft.log().base().index),
      log_time_(log_time) {}

void MachineState::start() {
  if (!differs()) return;
  node.record(StatesDiffer{metadata.notes().differs_at, options.raft.id, true});
  stop_applying();
}

Error MachineState::why_stopped() const {
  if (!differs()) return {ErrorCode::failed, "this node's state machine has failed: " + failure_->message};
  return {ErrorCode::failed,
          fmt::format(
              "this node's state differs from the majority's at entry {}: rebuild it (docs/guide/troubleshooting.md)",
              metadata.notes().differs_at.value())};
}

void MachineState::stop_as_failed(Index first, Error error) {
  if (!node.runs() || is_broken()) return;
  failure_ = std::make_unique<const Error>(error);
  node.record(MachineFailed{first, std::move(error)});
  stop_applying();
}

// The state stays as it is, as evidence. Like a node whose machine has failed, this one still votes and stores entries.
void MachineState::stop_as_different(Index index) {
  if (differs()) return;
  metadata.edit().differs_at = index;
  metadata.write();
  stop_applying();
}

// The node still votes and keeps its log, which the others may need, but it must not lead.
void MachineState::stop_applying() {
  applier.stop();
  digester.abandon();
  stopped_(why_stopped());
  node.wake();
}

// The level counts from the moment at which its entry is appended, which may be in the middle of a turn.
bool MachineState::awaits_era() const {
  if (release_.awaits_level) return raft.configurations().current()->format_level >= format_with_host_facts;
  const LogPosition begun = release_.era_entry;
  return !trust_.is_current() && !(begun.term == raft.term() && begun.index > applier.position());
}

// This log must have the entries after the snapshot.
std::optional<Index> MachineState::wanted_snapshot() const {
  if (is_lost_) return raft.log().base().index;
  if (fetch_ == StateFetch::none || is_broken()) return std::nullopt;
  return std::max(raft.log().base().index, fetched_from_);
}

void MachineState::begin_fetch(StateFetch fetch, Index entry, NodeId source) {
  fetch_source_ = source;
  fetch_ = fetch;
  fetched_from_ = entry;
  applier.data_arrived();
}

bool MachineState::take_fetched(const LogBase& snapshot) {
  const Index index = snapshot.position.index;
  if (is_lost_) return true;
  if (fetch_ != StateFetch::copy || index < fetched_from_) return fetch_ == StateFetch::state && index >= fetched_from_;
  fetch_ = StateFetch::none;
  if (index <= applier.position()) reached(snapshot);
  return false;
}

void MachineState::restored(const LogBase& base) {
  ++restores_;
  is_lost_ = false;
  fetch_ = StateFetch::none;
  trust_.loaded();
  applier.restored(base);
  restored_at_ = base.position.index;
  reached(base);
}

void MachineState::reached(const LogBase& snapshot) {
  log_bytes_ = 0;
  log_time_ = std::max(log_time_, snapshot.time);
}

void MachineState::applied(const Entry& entry, const Envelope* envelope) {
  log_bytes_ += entry.payload.size() + Log::entry_overhead;
  if (envelope == nullptr) return;
  log_time_ = envelope->wall_time;
  last_command_ = entry.index;
}

void MachineState::report_to_raft() {
  if (applier.position() > reported_) raft.applied(reported_ = applier.position());
}

void MachineState::check_invariants() const {
  KEEL_ASSERT(is_broken() == applier.is_stopped(),
              "a running node stops applying if, and only if, its state is broken");
  KEEL_ASSERT(!is_lost_ || !applier.is_applying(), "nothing is applied to a lost state");
  KEEL_ASSERT(reported_ <= raft.commit(), "only committed entries are reported as applied");
  KEEL_ASSERT(!release_.awaits_level || trust_.is_current(), "every state is trusted until the format level guards it");
  KEEL_ASSERT(!refuses_callers() || release_.differs, "a node that refuses its callers reports the difference");
  KEEL_ASSERT(!release_.differs || !release_.difference.empty(), "a difference has a text");
  KEEL_ASSERT(!release_.is_held || !release_.is_admitted, "a held release is not admitted");
}

}  // namespace keel
