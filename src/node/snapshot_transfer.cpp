// Sending a snapshot to a peer that needs entries which this log no longer has, and receiving one.
//
//   leader    SnapshotOffer      with each heartbeat, as long as the peer needs one
//   receiver  SnapshotRequest    for the next piece, when it has stored the one before; repeated if no answer comes
//   leader    SnapshotPart
//
// A node that has lost its state, but not its log, asks for an offer first: with a request for no bytes.
//
// The receiver decides the pace and remembers how far it got, so the sender keeps no state, any number of peers can read
// the same snapshot, and a transfer continues after a broken connection.
#include "node/impl.hpp"

namespace keel {
namespace {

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
  if (leader == nullptr || snapshots.stored.empty() || now < snapshots.next_offer) return;
  snapshots.next_offer = now + raft.options().heartbeat_interval;
  for (const Progress& peer : leader->peers) {
    const bool is_alive = now < peer.last_heard + raft.options().election_timeout;
    if (peer.state != ReplicationState::snapshot || !is_alive) continue;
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
    snapshots.wanted = first_useful;
    return;
  }
  outbox.send(to_peer(peer, offer_of(snapshots.best_to_send(first_useful))), nullptr);
}

void Node::Impl::handle_snapshot_offer(NodeId from, const SnapshotOffer& offer) {
  const Index index = offer.id.position.index;
  const bool is_new = index > raft.commit() || (snapshots.lost_state && index >= raft.log().base().index);
  const bool is_needed = from == raft.leader() && is_new;
  if (pilot.snapshots == nullptr || !is_needed || snapshots.installing || machine_broken) return;
  if (const SnapshotInfo* known = snapshots.find(offer.id)) return snapshot_arrived(*known);
  if (SnapshotTransfer* const current = snapshots.arriving.get()) {
    const bool is_stuck =
        current->waiting && executor.now() > current->waits_since + 4 * raft.options().election_timeout;
    if (current->offer.id == offer.id)
      current->from = from;
    else if (is_stuck)
      end_snapshot_transfer({ErrorCode::timed_out, "the sender of a snapshot no longer answers"});
    return;
  }
  if (snapshots.saving) *snapshots.saving = true;  // its place is needed; the next offer finds the store free
  if (snapshots.saving || snapshots.dropping.contains(index) || executor.now() < snapshots.next_try) return;
  auto base = base_of(offer);
  const Term term = offer.id.position.term;
  const bool is_possible = base && base->genesis->cluster_id() == cluster && raft.is_possible(index) && term > Term();
  if (!is_possible) return reject(from, "SnapshotOffer", RejectReason::malformed);
  if (term <= raft.term()) receive_snapshot(from, offer, std::move(*base));  // otherwise a heartbeat must come first
}

void Node::Impl::receive_snapshot(NodeId from, const SnapshotOffer& offer, LogBase base) {
  const auto transfer = std::make_shared<SnapshotTransfer>(SnapshotTransfer{.offer = offer, .from = from});
  snapshots.arriving = transfer;
  auto read = [this, weak = alive(), transfer](std::size_t max_bytes, Completion<Bytes> done) {
    const auto self = weak.lock();
    if (self == nullptr || !runs()) return;
    if (transfer->offset == transfer->offer.bytes) return done(Bytes());
    transfer->wanted_bytes = max_bytes;
    transfer->waiting = std::move(done);
    transfer->waits_since = executor.now();
    request_part(*transfer);
  };
  pilot.snapshots->save(std::move(base), std::make_unique<FunctionSource>(std::move(read)),
                        [this, weak = alive(), transfer, id = offer.id](Result<SnapshotInfo> saved) {
                          const auto self = weak.lock();
                          if (self == nullptr || !runs()) return;
                          snapshots.arriving = nullptr;
                          if (!saved && transfer->overtaken) return wake();
                          if (!saved && saved.error().code == ErrorCode::exists) {
                            // Its own one at this index has other bytes. The leader will offer this one again.
                            return drop_snapshot(id.position.index), wake();
                          }
                          if (!saved) return snapshot_failed(saved.error());
                          feed([&] {
                            snapshots.stored.push_back(*saved);
                            if (saved->checksum == id.checksum) return snapshot_arrived(*saved);
                            drop_snapshot(id.position.index);
                            snapshot_failed({ErrorCode::corrupt, "a snapshot was changed on its way from the leader"});
                          });
                        });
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
  if (members_change) {
    end_members_change(fail(ErrorCode::timed_out,
                            "this node took over a snapshot from the leader; the change may have "
                            "been completed: look at the members again"));
  }
  install(info);
  if (!replaces_log) return;
  clock.observe(info.base.time);
  applier.skip_to(info.base.position.index);
}

void Node::Impl::request_part(SnapshotTransfer& transfer) {
  transfer.asked = executor.now();
  const std::size_t most = std::min<std::size_t>(transfer.part_bytes, transfer.wanted_bytes);
  outbox.send(to_peer(transfer.from, SnapshotRequest{.id = transfer.offer.id,
                                                     .offset = transfer.offset,
                                                     .max_bytes = static_cast<std::uint32_t>(most)}),
              nullptr);
  wake();
}

void Node::Impl::handle_snapshot_part(const SnapshotPart& part) {
  SnapshotTransfer* const transfer = snapshots.arriving.get();
  if (transfer == nullptr || !transfer->waiting || part.id != transfer->offer.id || part.offset != transfer->offset)
    return;  // a late or repeated answer
  if (part.gone)
    return end_snapshot_transfer({ErrorCode::not_found, "the sender no longer has the snapshot that it was sending"});
  if (part.bytes.empty() ||
      part.bytes.size() > std::min<std::uint64_t>(transfer->wanted_bytes, transfer->offer.bytes - transfer->offset)) {
    return end_snapshot_transfer({ErrorCode::corrupt, "a part of the leader's snapshot has an impossible size"});
  }
  if (executor.now() < transfer->asked + raft.options().election_timeout / 8)
    transfer->part_bytes = std::min(2 * transfer->part_bytes, SnapshotTransfer::most_part);
  transfer->offset += part.bytes.size();
  const ByteView bytes = part.bytes.bytes();
  std::exchange(transfer->waiting, nullptr)(Bytes(bytes.begin(), bytes.end()));
}

// Asks again if no answer came: for less, because the network may be slow.
void Node::Impl::continue_snapshot_transfer() {
  SnapshotTransfer* const transfer = snapshots.arriving.get();
  if (transfer == nullptr || !transfer->waiting) return;
  if (raft.commit() >= transfer->offer.id.position.index && !snapshots.lost_state) {
    transfer->overtaken = true;
    return end_snapshot_transfer({ErrorCode::stopping, "the log has come further than this snapshot"});
  }
  if (executor.now() < transfer->asked + raft.options().election_timeout) return;
  transfer->part_bytes = std::max(transfer->part_bytes / 2, SnapshotTransfer::least_part);
  request_part(*transfer);
}

// The store then gives up what it has, and reports the error.
void Node::Impl::end_snapshot_transfer(Error why) {
  std::exchange(snapshots.arriving->waiting, nullptr)(std::unexpected(std::move(why)));
}

// A peer that asks again, because its answer waits for too long, asks for less.
void Node::Impl::handle_snapshot_request(NodeId from, const SnapshotRequest& request) {
  snapshots.requests[from] = request;
  answer_snapshot_requests();
}

void Node::Impl::answer_snapshot_requests() {
  while (!snapshots.requests.empty() && executor.now() >= snapshots.next_part) {
    // The next peer after the one that was answered last, so that each gets its share.
    auto next = snapshots.requests.upper_bound(snapshots.last_served);
    if (next == snapshots.requests.end()) next = snapshots.requests.begin();
    const auto [peer, request] = *next;
    snapshots.requests.erase(next);
    snapshots.last_served = peer;
    send_snapshot_part(peer, request);
  }
}

void Node::Impl::send_snapshot_part(NodeId to, const SnapshotRequest& request) {
  const auto answer = [this, to, request](const Result<Bytes>& bytes) {
    outbox.send(to_peer(to, SnapshotPart{.id = request.id,
                                         .offset = request.offset,
                                         .gone = !bytes,
                                         .bytes = bytes ? Payload::copy_of(*bytes) : Payload()}),
                nullptr);
  };
  if (pilot.snapshots != nullptr && request.max_bytes == 0) return offer_on_request(to, request.id.position.index);
  const SnapshotInfo* const info = pilot.snapshots == nullptr ? nullptr : snapshots.find(request.id);
  if (info == nullptr) return answer(fail(ErrorCode::not_found, ""));
  const Index index = info->base.position.index;
  std::uint64_t bytes = std::min(request.max_bytes, SnapshotTransfer::most_part);
  if (const std::uint64_t limit = options.snapshot_bytes_per_second; limit > 0) {
    bytes = std::min(bytes, std::max<std::uint64_t>(limit / 8, SnapshotTransfer::least_part));  // in small steps
    snapshots.next_part = executor.now() + Duration(std::chrono::seconds(1)) * bytes / limit;
  }
  snapshots.served[index] = executor.now();
  read_snapshot(index, request.offset, bytes, answer);
}

}  // namespace keel
