// Sending a snapshot to a peer that needs entries which this log no longer has, and receiving one.
//
//   leader    SnapshotOffer      with each heartbeat, as long as the peer needs one
//   receiver  SnapshotRequest    for several pieces at a time (SnapshotWindow); repeated if no answer comes
//   leader    SnapshotPart
//
// A node that has lost its state, but not its log, asks for an offer first: with a request for no bytes.
//
// The receiver decides the pace and remembers how far it got, so the sender keeps only open requests, any number of peers can
// read the same snapshot, and a transfer continues after a broken connection.
#include "node/impl.hpp"

namespace keel {
namespace {

constexpr std::uint64_t max_window_bytes = 32u << 20;
// A store may return fewer bytes than asked for. Each short answer costs the receiver a round trip.
constexpr int max_reads_per_part = 32;

// Gives the store what it waits for, if that is there.
void feed_store(SnapshotTransfer& transfer) {
  if (!transfer.waiting) return;
  if (transfer.given_up) return std::exchange(transfer.waiting, nullptr)(std::unexpected(*transfer.given_up));
  Bytes bytes = transfer.window.take_bytes(transfer.wanted_bytes);
  if (bytes.empty() && transfer.offset < transfer.offer.bytes) return;
  transfer.offset += bytes.size();
  std::exchange(transfer.waiting, nullptr)(std::move(bytes));
}

SnapshotOffer offer_of(const SnapshotInfo& info) {
  const Payload genesis = encode(*info.base.genesis);
  const Payload configuration = encode(*info.base.configuration);
  Payload members = Payload::with_size(genesis.size() + configuration.size());
  const auto rest = std::ranges::copy(genesis.bytes(), members.mutable_bytes().begin()).out;
  std::ranges::copy(configuration.bytes(), rest);
  return {.id = {info.base.position, info.checksum},
          .bytes = info.bytes,
          .time = info.base.time,
          .genesis_bytes = static_cast<std::uint32_t>(genesis.size()),
          .members = std::move(members)};
}

Result<LogBase> base_of(const SnapshotOffer& offer) {
  const ByteView members = offer.members.bytes();
  if (offer.genesis_bytes > members.size()) return fail(ErrorCode::corrupt, "the genesis is not complete");
  auto genesis = decode_genesis(members.first(offer.genesis_bytes));
  if (!genesis) return std::unexpected(genesis.error());
  auto configuration = decode_configuration(members.subspan(offer.genesis_bytes));
  if (!configuration) return std::unexpected(configuration.error());
  return LogBase{.position = offer.id.position,
                 .time = offer.time,
                 .genesis = std::make_shared<const Genesis>(std::move(*genesis)),
                 .configuration = std::make_shared<const Configuration>(std::move(*configuration))};
}

}  // namespace

void Node::Impl::offer_snapshots() {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  const Instant now = executor.now();
  if (leader == nullptr || snapshots.stored.empty() || now < snapshots.next_offer || differs()) return;
  snapshots.next_offer = now + raft.options().heartbeat_interval;
  for (const Progress& peer : leader->peers) {
    const bool is_alive = now < peer.last_heard + raft.options().election_timeout;
    if (peer.state != ReplicationState::snapshot || !is_alive) continue;
    const auto report = has_level_two() ? reports.unconfirmed_by(peer.id) : std::nullopt;
    if (report) outbox.send(to_peer(peer.id, *report), nullptr);  // it has the snapshot's digest
    outbox.send(to_peer(peer.id, offer_of(snapshots.best_to_send())), nullptr);
  }
}

// The log after the snapshot must be here.
void Node::Impl::ask_for_snapshot() {
  const NodeId leader = raft.leader();
  const Instant now = executor.now();
  if (!snapshots.lost_state || snapshots.arriving || snapshots.installing || now < snapshots.next_offer) return;
  if (leader == nobody || leader == options.raft.id) return;
  snapshots.next_offer = now + raft.options().heartbeat_interval;
  outbox.send(to_peer(leader, SnapshotRequest{.id = {.position = raft.log().base(), .checksum = 0}}), nullptr);
}

void Node::Impl::offer_on_request(NodeId peer, Index first_useful) {
  if (snapshots.newest() < first_useful || snapshots.stored.empty()) {
    snapshots.wanted = std::max(first_useful, Index(1));  // the peer may have the whole log
    return;
  }
  outbox.send(to_peer(peer, offer_of(snapshots.best_to_send(first_useful))), nullptr);
}

void Node::Impl::handle_snapshot_offer(NodeId from, const SnapshotOffer& offer) {
  const Index index = offer.id.position.index;
  const bool is_new = index > raft.commit() || (snapshots.lost_state && index >= raft.log().base().index);
  const bool is_needed = from == raft.leader() && is_new;
  if (pilot.snapshots == nullptr || !is_needed || snapshots.installing || machine_broken) return;
  // Its own one at this position has the same state, even if the bytes differ.
  if (const SnapshotInfo* known = snapshots.find(offer.id.position)) return snapshot_arrived(*known);
  if (SnapshotTransfer* const current = snapshots.arriving.get()) {
    // A former leader may finish its transfer. If it has died, the election alone has taken longer than this.
    const Duration timeout = raft.options().election_timeout;
    const Duration patience = from == current->from ? 4 * timeout : timeout / 2;
    if (current->offer.id == offer.id) {
      if (std::exchange(current->from, from) != from) current->window.change_sender();
    } else if (current->window.silence(executor.now()) > patience) {
      end_snapshot_transfer({ErrorCode::timed_out, "the sender of a snapshot no longer answers"});
    }
    return;
  }
  if (snapshots.saving) *snapshots.saving = true;  // its place is needed; the next offer finds the store free
  if (snapshots.obsolete.erase(index) > 0) remove_from_store(index);  // a store has one snapshot per index
  if (snapshots.saving || snapshots.dropping.contains(index) || executor.now() < snapshots.next_receipt) return;
  if (snapshots.space.delays_saving(executor.now())) return;
  auto base = base_of(offer);
  const Term term = offer.id.position.term;
  const bool is_possible = base && base->genesis->cluster_id() == cluster && raft.is_possible(index) && term > Term();
  if (!is_possible) return reject(from, "SnapshotOffer", RejectReason::malformed);
  if (term <= raft.term()) receive_snapshot(from, offer, std::move(*base));  // otherwise a heartbeat must come first
}

void Node::Impl::receive_snapshot(NodeId from, const SnapshotOffer& offer, LogBase base) {
  const SnapshotWindow::Limits limits{
      .buffered_bytes = std::min<std::uint64_t>(max_window_bytes, raft.options().max_inflight_bytes),
      .timeout = raft.options().election_timeout};
  const auto transfer =
      std::make_shared<SnapshotTransfer>(SnapshotTransfer{.offer = offer, .from = from, .window{offer.bytes, limits}});
  snapshots.arriving = transfer;
  auto read = [this, weak = alive(), transfer](std::size_t max_bytes, Completion<Bytes> done) {
    const auto self = weak.lock();
    if (self == nullptr || !runs()) return;
    transfer->wanted_bytes = max_bytes;
    transfer->waiting = std::move(done);
    wake();
    feed_store(*std::shared_ptr(transfer));  // the store may destroy this source
  };
  prepare_space_for_save();
  pilot.snapshots->save(
      std::move(base), std::make_unique<FunctionSource>(std::move(read)),
      [this, weak = alive(), transfer](Result<SnapshotInfo> saved) {
        const auto self = weak.lock();
        if (self == nullptr || !runs()) return;
        snapshots.arriving = nullptr;
        feed([&] { saved ? snapshot_received(*transfer, *saved) : receipt_failed(*transfer, saved.error()); });
      });
}

void Node::Impl::snapshot_received(const SnapshotTransfer& transfer, const SnapshotInfo& saved) {
  if (saved.checksum != transfer.offer.id.checksum) {
    remove_from_store(saved.base.position.index);  // it is a copy of nothing
    return receipt_failed(transfer, {ErrorCode::corrupt, "a snapshot was changed on its way from the leader"});
  }
  snapshots.add(saved);
  snapshots.space.saved(space_settles_at());
  note_format_level(saved.base.configuration->format_level);
  note_received_digest(transfer.from, saved.base.position.index);
  snapshot_arrived(saved);
}

// Waits only as long as the cause may last: after a sender has died, the next offer is taken at once.
void Node::Impl::receipt_failed(const SnapshotTransfer& transfer, const Error& why) {
  if (transfer.overtaken) return;
  if (why.code == ErrorCode::overloaded) {
    remove_obsolete(transfer.offer.id.position.index);
    snapshots.next_receipt = snapshot_did_not_fit(why, false);
    return;
  }
  const int timeouts = why.code == ErrorCode::timed_out ? 0 : why.code == ErrorCode::not_found ? 1 : 10;
  snapshots.next_receipt = executor.now() + timeouts * raft.options().election_timeout;
  events.record(SnapshotFailed{why});
}

// The snapshot is durable here. It replaces a log that ends before it, or the state that this node has lost. Otherwise
// the log has come that far by itself meanwhile, and it is a snapshot like any other.
void Node::Impl::snapshot_arrived(const SnapshotInfo& info) {
  const bool replaces_log = raft.install(info.base);
  const bool replaces_state = snapshots.lost_state && raft.log().has(info.base.position);
  if (!replaces_log && !replaces_state) return;
  const Error unknown{ErrorCode::leadership_lost,
                      "this node took over a snapshot from the leader; the command may have been applied"};
  commands.end_all(last_issued, unknown, unknown, completions);  // the snapshot may contain them
  forwards.end_all(unknown, completions);
  end_members_changes(
      {ErrorCode::timed_out,
       "this node took over a snapshot from the leader; the change may have been completed: look at the "
       "members again"});
  install(info);
  if (!replaces_log) return;
  clock.observe(info.base.time);
  applier.skip_to(info.base.position.index);
}

void Node::Impl::handle_snapshot_part(NodeId from, const SnapshotPart& part) {
  const std::shared_ptr<SnapshotTransfer> transfer = snapshots.arriving;
  if (transfer == nullptr || transfer->given_up || part.id != transfer->offer.id) return;  // a late answer
  if (part.offset < transfer->offset || (part.gone && from != transfer->from)) return;
  if (part.gone)
    return end_snapshot_transfer({ErrorCode::not_found, "the sender no longer has the snapshot that it was sending"});
  const std::uint64_t size = transfer->offer.bytes;
  if (part.bytes.empty() || part.offset > size || part.bytes.size() > size - part.offset) {
    return end_snapshot_transfer({ErrorCode::corrupt, "a part of the leader's snapshot has an impossible size"});
  }
  transfer->window.receive(part.offset, part.bytes.bytes(), executor.now());
  feed_store(*transfer);
}

// Runs once per turn.
void Node::Impl::continue_snapshot_transfer() {
  const std::shared_ptr<SnapshotTransfer> transfer = snapshots.arriving;
  if (transfer == nullptr || transfer->given_up) return;
  if (raft.commit() >= transfer->offer.id.position.index && !snapshots.lost_state) {
    transfer->overtaken = true;
    return end_snapshot_transfer({ErrorCode::stopping, "the log has come further than this snapshot"});
  }
  for (const auto& [offset, bytes] : transfer->window.take_requests(executor.now())) {
    outbox.send(
        to_peer(transfer->from, SnapshotRequest{.id = transfer->offer.id, .offset = offset, .max_bytes = bytes}),
        nullptr);
  }
}

// The store then gives up what it has, and reports the error.
void Node::Impl::end_snapshot_transfer(Error why) {
  const std::shared_ptr<SnapshotTransfer> transfer = snapshots.arriving;
  if (!transfer->given_up) transfer->given_up = std::move(why);
  feed_store(*transfer);
}

void Node::Impl::handle_snapshot_request(NodeId from, const SnapshotRequest& request) {
  if (pilot.snapshots == nullptr || differs()) return send_snapshot_part(from, request, {});
  if (request.max_bytes == 0) return offer_on_request(from, request.id.position.index);
  snapshots.requests.add(from, request);
}

// Runs once per turn.
void Node::Impl::answer_snapshot_requests() {
  while (const auto due = snapshots.requests.take(executor.now(), options.snapshot_bytes_per_second)) {
    const SnapshotInfo* const info = snapshots.find(due->request.id.position);
    if (info == nullptr || info->checksum != due->request.id.checksum || differs()) {
      send_snapshot_part(due->peer, due->request, {});
    } else {
      snapshots.served[info->base.position.index] = executor.now();
      read_snapshot_part(due->peer, due->request, {}, max_reads_per_part);
    }
  }
}

void Node::Impl::read_snapshot_part(NodeId to, const SnapshotRequest& request, Bytes so_far, int reads_left) {
  const std::size_t have = so_far.size();
  read_snapshot(request.id.position.index, request.offset + have, request.max_bytes - have,
                [this, to, request, so_far = std::move(so_far), reads_left](const Result<Bytes>& more) mutable {
                  if (more) so_far.insert(so_far.end(), more->begin(), more->end());
                  const SnapshotInfo* const info = snapshots.find(request.id.position);
                  const bool has_more =
                      more && !more->empty() && info != nullptr && request.offset + so_far.size() < info->bytes;
                  if (has_more && so_far.size() < request.max_bytes && reads_left > 1)
                    return read_snapshot_part(to, request, std::move(so_far), reads_left - 1);
                  send_snapshot_part(to, request, so_far);
                });
}

// Without bytes, the part says that the snapshot is gone.
void Node::Impl::send_snapshot_part(NodeId to, const SnapshotRequest& request, ByteView bytes) {
  snapshots.requests.answered(to);
  outbox.send(to_peer(to, SnapshotPart{.id = request.id,
                                       .offset = request.offset,
                                       .gone = bytes.empty(),
                                       .bytes = bytes.empty() ? Payload() : Payload::copy_of(bytes)}),
              nullptr);
}

}  // namespace keel
