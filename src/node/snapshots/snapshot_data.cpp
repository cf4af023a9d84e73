#include "node/snapshots/snapshot_data.hpp"

#include <utility>

namespace keel {

// The members are those of the snapshot, because a node that joins knows only the first ones.
SnapshotData::SnapshotData(Runtime& node, AppendGate& gate, LogPosition snapshot, const Configuration& members)
    : node_(node), gate_(gate), snapshot_(snapshot) {
  for (const Member& member : members.members) {
    if (member.id != node.options().raft.id) unasked_.push_back(member.id);
  }
}

bool SnapshotData::fetch(NodeId sender) {
  if (node_.raft().log().has(snapshot_)) return true;  // each entry has brought its data
  if (asking_ > 0) return false;
  if (!has_senders_data_ && (!next_try_ || node_.now() >= *next_try_)) ask(sender);
  if (!has_senders_data_) return false;
  for (const NodeId member : std::exchange(unasked_, {})) {
    if (member != sender && node_.runs()) ask(member);
  }
  return asking_ == 0 && node_.runs();
}

std::optional<Instant> SnapshotData::next_deadline() const {
  return has_senders_data_ || asking_ > 0 ? std::nullopt : next_try_;
}

void SnapshotData::ask(NodeId member) {
  ++asking_;
  gate_.fetch_for_snapshot(snapshot_.index, member,
                           node_.completion([weak = weak_from_this()](const Result<void>& result) {
                             if (const auto self = weak.lock()) self->answered(result);
                           }));
}

void SnapshotData::answered(const Result<void>& result) {
  --asking_;
  has_senders_data_ = has_senders_data_ || result.has_value();
  if (!has_senders_data_) {
    if (!next_try_) node_.record(DataMissing{snapshot_.index, result.error()});
    next_try_ = node_.now() + node_.raft().options().election_timeout;
  }
  node_.wake();
}

}  // namespace keel
