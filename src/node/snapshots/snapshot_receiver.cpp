#include "node/snapshots/snapshot_receiver.hpp"

#include <algorithm>
#include <utility>

#include "node/snapshots/offer_members.hpp"

namespace keel {
namespace {

constexpr std::uint64_t max_window_bytes = 32u << 20;

// Completes the store's pending read, if its bytes have arrived or the transfer was given up.
void feed_store(SnapshotTransfer& transfer) {
  if (!transfer.waiting) return;
  if (transfer.given_up) return std::exchange(transfer.waiting, nullptr)(std::unexpected(*transfer.given_up));
  Bytes bytes = transfer.window.take_bytes(transfer.wanted_bytes);
  if (bytes.empty() && (transfer.offset < transfer.offer.bytes || transfer.data != nullptr)) return;
  transfer.offset += bytes.size();
  std::exchange(transfer.waiting, nullptr)(std::move(bytes));
}

}  // namespace

void SnapshotReceiver::run() {
  ask_for_snapshot();
  continue_transfer();
}

std::optional<Instant> SnapshotReceiver::next_deadline() const {
  if (arriving_ == nullptr) return node.if_ahead(next_question_);
  if (arriving_->given_up) return std::nullopt;
  return earliest(arriving_->window.next_deadline(), arriving_->data ? arriving_->data->next_deadline() : std::nullopt);
}

// A node that has lost its state asks the leader for an offer, and so does one whose machine is stuck.
void SnapshotReceiver::ask_for_snapshot() {
  const NodeId leader = state.snapshot_source();
  const Instant now = node.now();
  std::optional<Index> wanted = relief.wanted();
  if (!wanted && !restorer.is_installing()) wanted = state.wanted_snapshot();
  if (!wanted || arriving_ || now < next_question_) return;
  if (leader == nobody || leader == options.raft.id || (state.is_lost() && raft.is_asleep())) return;
  // The leader saves first, and offers only when it is asked again. Callers wait for a state that is being replaced.
  next_question_ = now + (raft.options().heartbeat_interval / (state.fetch() == StateFetch::state ? 10 : 1));
  const LogPosition first = wanted == raft.log().base().index ? raft.log().base() : LogPosition{raft.term(), *wanted};
  messenger.send(leader, SnapshotRequest{.id = {.position = first, .checksum = 0}});
}

// The restore of a hung machine may never end, and that of a failed one never begins. Without a newer snapshot, this node
// would store no more entries, and be missing in each majority.
bool SnapshotReceiver::waits_for_restore(Index offered) const {
  if (relief.wants(offered) || (state.is_broken() && offered > raft.commit())) return false;
  return restorer.is_installing() && !(progress.is_hung() && offered > raft.commit());
}

void SnapshotReceiver::handle_offer(NodeId from, const SnapshotOffer& offer) {
  const Index index = offer.id.position.index;
  const bool is_new = index > raft.commit() || index >= state.wanted_snapshot().value_or(index.next());
  const bool is_needed = from == state.snapshot_source() && (is_new || relief.wants(index));
  if (store == nullptr || !is_needed || waits_for_restore(index)) return;
  if (metadata.notes().recovery_state.was_contradicted && !raft.log().has(offer.id.position)) {
    const ProtocolViolation violation{
        "a peer has contradicted this node's log before, and a snapshot would now replace it. The other members may "
        "have lost acknowledged writes: keep this node's files (docs/guide/troubleshooting.md)"};
    node.record(RaftEvent(violation));
    return metadata.fail_as_contradicted(violation);
  }
  auto offered = base_of(offer);
  if (offered && raft.is_possible(offered->names.entry)) holds.take(offered->names.entry, offered->names.table);
  // This node's own snapshot at this position has the same state, even if the bytes differ.
  if (const SnapshotInfo* known = snapshot_set.find(offer.id.position)) return snapshot_arrived(*known);
  if (SnapshotTransfer* const current = arriving_.get()) {
    // A former leader may finish its transfer. If it has died, the election alone has taken longer than `patience`.
    const Duration timeout = raft.options().election_timeout;
    const Duration patience = from == current->from ? 4 * timeout : timeout / 2;
    // A sender that has sent all bytes is not asked for any more while the data arrives.
    const bool has_sent_all = from == current->from && current->data && current->offset == current->offer.bytes;
    if (current->offer.id == offer.id) {
      if (std::exchange(current->from, from) != from) current->window.change_sender();
    } else if (!has_sent_all && current->window.silence(node.now()) > patience) {
      end_transfer({ErrorCode::timed_out, "the sender of a snapshot no longer answers"});
    }
    return;
  }
  snapshotter.abandon_save();  // the next offer finds the store free
  snapshot_set.make_way_for(index);
  if (snapshot_set.is_saving() || snapshot_set.is_being_removed(index) || node.now() < next_receipt_) return;
  if (room.delays_saving(node.now()) || snapshot_set.is_receiving()) return;  // RestoredStart may use the store
  const Term term = offer.id.position.term;
  const bool is_possible =
      offered && offered->base.genesis->cluster_id() == node.cluster() && raft.is_possible(index) && term > Term();
  if (!is_possible) return node.reject(from, "SnapshotOffer", RejectReason::malformed);
  if (term <= raft.term())
    receive_snapshot(from, offer, std::move(offered->base));  // otherwise a heartbeat must come first
}

void SnapshotReceiver::receive_snapshot(NodeId from, const SnapshotOffer& offer, LogBase base) {
  const SnapshotWindow::Limits limits{
      .buffered_bytes = std::min<std::uint64_t>(max_window_bytes, raft.options().max_inflight_bytes),
      .timeout = raft.options().election_timeout};
  const auto transfer =
      std::make_shared<SnapshotTransfer>(SnapshotTransfer{.offer = offer, .from = from, .window{offer.bytes, limits}});
  if (user_gate != nullptr)
    transfer->data = std::make_shared<SnapshotData>(node, *user_gate, base.position, *base.configuration);
  arriving_ = transfer;
  auto read = node.while_running([this, transfer](std::size_t max_bytes, Completion<Bytes> done) {
    transfer->wanted_bytes = max_bytes;
    transfer->waiting = std::move(done);
    node.wake();
    feed_store(*std::shared_ptr(transfer));  // the store may destroy this source
  });
  // Obsolete snapshots would pile up while a restore hangs.
  if (restorer.is_installing()) snapshot_set.remove_obsolete(offer.id.position.index);
  pruner.prepare_save();
  snapshot_set.save(
      SnapshotSet::Origin::peer, std::move(base), std::move(read), [this, transfer](Result<SnapshotInfo> saved) {
        arriving_ = nullptr;
        node.feed([&] { saved ? snapshot_received(*transfer, *saved) : receipt_failed(*transfer, saved.error()); });
      });
}

void SnapshotReceiver::snapshot_received(const SnapshotTransfer& transfer, const SnapshotInfo& saved) {
  if (saved.checksum != transfer.offer.id.checksum) {
    snapshot_set.remove_from_store(saved.base.position.index);  // the saved bytes are not a copy of any state
    return receipt_failed(transfer, {ErrorCode::corrupt, "a snapshot was changed on its way from the leader"});
  }
  using enum SnapshotSet::Purpose;
  snapshot_set.add(saved, state.fetch() == StateFetch::state ? release : routine);
  pruner.saved();
  metadata.note_format_level(saved.base.configuration->format_level);
  snapshot_set.note_received(saved.base.position.index);
  next_question_ = {};
  digests.note_received(transfer.from, saved.base.position.index);
  snapshot_arrived(saved);
}

// Waits only as long as the cause may last: after a sender has died, the next offer is taken at once.
void SnapshotReceiver::receipt_failed(const SnapshotTransfer& transfer, const Error& why) {
  if (transfer.overtaken) return;
  if (why.code == ErrorCode::overloaded) {
    snapshot_set.remove_obsolete(transfer.offer.id.position.index);
    next_receipt_ = snapshotter.did_not_fit(why, false);
    return;
  }
  const int timeouts = why.code == ErrorCode::timed_out ? 0 : why.code == ErrorCode::not_found ? 1 : 10;
  next_receipt_ = node.now() + timeouts * raft.options().election_timeout;
  node.record(SnapshotFailed{why});
}

// The snapshot is durable here. It replaces a log that ends before it, or a state that is lost or differs. Otherwise
// the log has come that far by itself meanwhile, and the snapshot is only kept.
void SnapshotReceiver::snapshot_arrived(const SnapshotInfo& info) {
  relief.arrived(info.base.position);
  const bool replaces_log = raft.install(info.base);
  const bool replaces_state = raft.log().has(info.base.position) && state.take_fetched(info.base);
  if (!replaces_log && !replaces_state) return;
  const Error unknown{ErrorCode::leadership_lost,
                      "this node took over a snapshot from the leader; the command may have been applied"};
  // The snapshot may contain the waiting commands.
  submitter.state_replaced(info.base.position.index, unknown, state.fetch() == StateFetch::state);
  member_changes.end_all(
      {ErrorCode::timed_out,
       "this node took over a snapshot from the leader; the change may have been completed: look at the "
       "members again"});
  restorer.install(info);
  if (!replaces_log) return;
  clock.observe(info.base.time);
  applier.skip_to(info.base.position.index);
}

void SnapshotReceiver::handle_part(NodeId from, const SnapshotPart& part) {
  const std::shared_ptr<SnapshotTransfer> transfer = arriving_;
  if (transfer == nullptr || transfer->given_up || part.id != transfer->offer.id) return;  // a late answer
  if (part.offset < transfer->offset || (part.gone && from != transfer->from)) return;
  if (part.gone)
    return end_transfer({ErrorCode::not_found, "the sender no longer has the snapshot that it was sending"});
  const std::uint64_t size = transfer->offer.bytes;
  if (part.bytes.empty() || part.offset > size || part.bytes.size() > size - part.offset) {
    return end_transfer({ErrorCode::corrupt, "a part of the leader's snapshot has an impossible size"});
  }
  transfer->window.receive(part.offset, part.bytes.bytes(), node.now());
  feed_store(*transfer);
}

void SnapshotReceiver::continue_transfer() {
  const std::shared_ptr<SnapshotTransfer> transfer = arriving_;
  if (transfer == nullptr || transfer->given_up) return;
  const Index index = transfer->offer.id.position.index;
  if (raft.commit() >= index && !state.wanted_snapshot() && !relief.wants(index)) {
    transfer->overtaken = true;
    return end_transfer({ErrorCode::stopping, "the log has come further than this snapshot"});
  }
  std::vector<SnapshotWindow::Request> requests = transfer->window.take_requests(node.now());
  // A slow store needs long for the bytes that have arrived. The sender would think that nobody wants the snapshot, and
  // drop the log after it. So a request for the first byte shows that this node makes progress.
  const bool is_storing = !transfer->window.next_deadline() && transfer->offset > transfer->offset_at_request;
  if (is_storing && node.now() >= transfer->requested_at + (2 * raft.options().election_timeout))
    requests.push_back({0, 1});
  for (const auto& [offset, bytes] : requests) {
    transfer->requested_at = node.now();
    transfer->offset_at_request = transfer->offset;
    messenger.send(transfer->from, SnapshotRequest{.id = transfer->offer.id, .offset = offset, .max_bytes = bytes});
  }
  if (transfer->data == nullptr || !transfer->data->fetch(transfer->from)) return;
  transfer->data = nullptr;
  feed_store(*transfer);
}

// Fails the store's next read. The store then discards the partial snapshot, and reports the error.
void SnapshotReceiver::end_transfer(Error why) {
  const std::shared_ptr<SnapshotTransfer> transfer = arriving_;
  if (!transfer->given_up) transfer->given_up = std::move(why);
  feed_store(*transfer);
}

}  // namespace keel
