// A host's heartbeat counts lapses, such as a lost message or a failed replica. The receiver then wakes the groups that
// the sender leads. A digest of all sleeping groups would need a comparison instead. A heartbeat also vouches for
// threads that it cannot see, so a loop that misses its ticks for an election timeout counts as a lapse.
#include "hosts/links/host_links.hpp"

#include <algorithm>

#include "keel/raft/log.hpp"
#include "node/state/shared_parts.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel::multi {

std::size_t weight_of(const Message& message) {
  std::size_t bytes = sizeof(PeerMessage);
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    for (const Entry& entry : append->entries)
      bytes += Log::cost(entry);
  }
  return bytes;
}

std::size_t weight_of(const PeerMessage& message) {
  if (const auto* raft = std::get_if<Message>(&message.body)) return weight_of(*raft);
  std::size_t bytes = sizeof(PeerMessage);
  if (const auto* forward = std::get_if<ForwardRequest>(&message.body)) {
    bytes += forward->command.size();
  } else if (const auto* snapshot = std::get_if<SnapshotPart>(&message.body)) {
    bytes += snapshot->bytes.size();
  } else if (const auto* data = std::get_if<DataPart>(&message.body)) {
    bytes += data->bytes.size();
  }
  return bytes;
}

namespace {

std::size_t weight_in_queue(const FairQueue::Item& item) {
  const auto* message = std::get_if<PeerMessage>(&item);
  return message != nullptr ? weight_of(*message) : sizeof(item) + std::get<std::vector<std::byte>>(item).size();
}

}  // namespace

void FairQueue::push(GroupId group, Item message) {
  const auto [queue, is_new] = queues_.try_emplace(group);
  if (is_new) turns_.push_back(group);
  const std::size_t weight = weight_in_queue(message);
  queue->second.bytes += weight;
  bytes_ += weight;
  queue->second.messages.push_back(std::move(message));
}

FairQueue::Item FairQueue::pop() {
  for (;; turns_.pop_front()) {
    const GroupId group = turns_.front();
    Queue& queue = queues_.at(group);
    const std::size_t weight = weight_in_queue(queue.messages.front());
    if (weight > queue.credit && turns_.size() > 1) {
      queue.credit += bytes_per_turn;
      turns_.push_back(group);
      continue;
    }
    queue.credit -= std::min(queue.credit, weight);
    queue.bytes -= weight;
    bytes_ -= weight;
    Item next = std::move(queue.messages.front());
    queue.messages.pop_front();
    if (queue.messages.empty()) {
      queues_.erase(group);
      turns_.pop_front();
    }
    return next;
  }
}

GroupId FairQueue::drop_largest() {
  const auto largest = std::ranges::max_element(queues_, {}, [](const auto& each) { return each.second.bytes; });
  const GroupId group = largest->first;
  bytes_ -= largest->second.bytes;
  queues_.erase(largest);
  std::erase(turns_, group);
  return group;
}

namespace {

// A HostHeartbeat is the name in a DataRequest of this group, which travels in order with Raft's heartbeats. The
// request's offset has the sender's free bytes, inverted.
constexpr GroupId group_of_heartbeats{~std::uint64_t{1}};
// The request's tag.
constexpr std::uint64_t tag_of_heartbeats = 1;
constexpr std::uint64_t tag_of_reports = 2;
constexpr std::uint64_t tag_of_removal_notes = 3;
// After such a stall a host is on probation, as after a crash.
constexpr int timeouts_of_a_long_stall = 5;
constexpr int timeouts_of_an_absence = 3;

}  // namespace

void HostLinks::start(TcpHub& connections, NodeId self, ClusterId cluster, Incarnation directory, std::uint64_t run) {
  connections_ = &connections;
  connections.when_bulk_is_written([this] {
    if (!queues_.empty()) flush();
  });
  self_ = self;
  sender_.cluster = cluster;
  sender_.incarnation = directory;
  run_ = run;
  started_at_ = ticked_at_ = speed_watched_at_ = heard_any_at_ = executor_.now();
}

bool HostLinks::is_up(NodeId host) const {
  const auto peer = peers_.find(host);
  return host == self_ || (peer != peers_.end() && peer->second.is_up);
}

HostTroubles HostLinks::troubles_of(NodeId host) const {
  if (host == self_) return troubles_;
  return peers_.contains(host) ? HostTroubles::in(peers_.at(host).last) : HostTroubles();
}

// A long pause of this host's own loop does not count as silence of the peers, because no heartbeat could be received.
void HostLinks::tick(std::span<const Member> hosts, Duration timeout) {
  const Instant now = executor_.now();
  const Duration pause = now - std::exchange(ticked_at_, now);
  has_listened_ = now >= started_at_ + (2 * timeout);
  least_absence_ = timeouts_of_an_absence * timeout;
  notice_absence();
  const auto own = std::ranges::find(hosts, self_, &Member::id);
  sender_.added = own != hosts.end() && own->directory == sender_.incarnation ? own->added : Index();
  for (const Member& host : hosts) {
    if (host.id != self_) peers_[host.id].rank = host.priority - (own == hosts.end() ? 0 : own->priority);
  }
  for (auto& [id, peer] : peers_) {
    if (pause > timeout / 2) peer.heard_at = std::min(now, peer.heard_at + pause);
    if (now >= peer.heard_at + timeout) on_stopped(id);
    peer.probation.set_election_timeout(timeout);
    const bool is_stalled = peer.is_up && HostTroubles::in(peer.last).is_stalled;
    if (!is_stalled && peer.stalled_for >= timeouts_of_a_long_stall * timeout) peer.probation.fail(now);
    peer.stalled_for = is_stalled ? peer.stalled_for + pause : Duration();
    while (!peer.handed_at.empty() && now >= peer.handed_at.front() + timeout)
      peer.handed_at.pop_front();
  }
  std::erase_if(peers_, [&](const auto& peer) {
    return !peer.second.is_up && std::ranges::find(hosts, peer.first, &Member::id) == hosts.end();
  });
  watch_speed(timeout);
}

// The operator wants a host with the highest priority to lead, whatever its link is like.
void HostLinks::watch_speed(Duration timeout) {
  const Instant now = executor_.now();
  if (connections_ == nullptr || now < speed_watched_at_ + timeout) return;
  TrafficByPeer traffic = connections_->take_traffic();
  if (std::ranges::all_of(peers_, [](const auto& peer) { return peer.second.rank < 0; })) traffic.clear();
  for (auto& [id, each] : traffic) {
    if (!peers_.contains(id) || peers_.at(id).last.capacity() != Capacity::all) each.waited = {};
  }
  slow_links_.end_period(traffic, now - std::exchange(speed_watched_at_, now));
}

void HostLinks::heartbeat(const HostHeartbeat& own, std::uint64_t free_bytes) {
  for (auto& [id, peer] : peers_) {
    const HostHeartbeat heartbeat{.run = run_,
                                  .lapses = peer.next.lapses | troubles_.bits(),
                                  .leads = own.leads,
                                  .followed = own.followed,
                                  .is_draining = own.is_draining,
                                  .sleep = std::exchange(peer.next.sleep, {}),
                                  .wake = std::exchange(peer.next.wake, {}),
                                  .clock = clock_.report_for(id)};
    const Payload name = Payload::copy_of(bytes_in(encode_record(heartbeat)));
    send({group_of_heartbeats, self_, id, DataRequest{.tag = tag_of_heartbeats, .offset = ~free_bytes, .name = name},
          sender_});
  }
  flush();
}

void HostLinks::report(const HostReport& own) {
  const DataRequest chunk{.tag = tag_of_reports, .name = Payload::copy_of(encode_host_report(own))};
  for (const auto& [id, peer] : peers_) {
    if (peer.is_up) send({group_of_heartbeats, self_, id, chunk, sender_});
  }
}

void HostLinks::send_removal_note(NodeId host, const RemovalNote& note) {
  const DataRequest chunk{.tag = tag_of_removal_notes, .name = Payload::copy_of(encode_removal_note(note))};
  send({group_of_heartbeats, self_, host, chunk, sender_});
  flush();
}

void HostLinks::set_cut_off(bool is_cut_off) {
  if (std::exchange(is_cut_off_, is_cut_off) && !is_cut_off) lapse_both_ways();
}

// After a hang, the overdue tick runs before any new command can be committed, because that takes a round trip.
void HostLinks::notice_absence() {
  if (executor_.now() - heard_any_at_ < least_absence_) return;
  is_absent_ = true;
  returned_at_.reset();
}

void HostLinks::end_absence() {
  is_absent_ = false;
  returned_at_.reset();
  lapse_both_ways();
}

// However short the break was, both sides may have missed that a sleeping group has lost its leader.
void HostLinks::lapse_both_ways() {
  lapse();
  for (const auto& [id, peer] : peers_)
    listener_.on_lapse(id);
}

void HostLinks::lapse() {
  for (auto& [id, peer] : peers_)
    ++peer.next.lapses;
}

void HostLinks::send(PeerMessage&& message) {
  if (connections_ == nullptr || is_cut_off_) return;
  ++sent_messages_;
  const bool waits = is_bulk(message) && is_window_full(message.to);
  waits ? enqueue(std::move(message)) : connections_->enqueue(message);
}

void HostLinks::send(Message&& message, const Sender& sender) {
  if (connections_ == nullptr || is_cut_off_) return;
  ++sent_messages_;
  const bool waits = is_bulk(message) && is_window_full(message.to);
  waits ? enqueue(with_sender(std::move(message), sender)) : connections_->enqueue(message, sender);
}

// The messages that fit into the window stay together, and the others wait in the queues of their groups.
void HostLinks::send(const EncodedMessages& messages) {
  if (connections_ == nullptr || is_cut_off_) return;
  const auto& [to, bulk, bytes, parts] = messages;
  sent_messages_ += parts.size();
  std::size_t room = bytes.size();
  if (bulk) room = is_window_full(to) ? 0 : connections_->bulk_room(to);
  std::size_t count = 0;
  std::size_t size = 0;
  while (count < parts.size() && size < room)
    size += parts[count++].size;
  if (count > 0) connections_->enqueue_encoded(to, bulk, ByteView(bytes).first(size), count);
  for (const EncodedMessages::Part& part : std::span(parts).subspan(count)) {
    const ByteView message = ByteView(bytes).subspan(size, part.size);
    enqueue(to, part.group, std::vector(message.begin(), message.end()));
    size += part.size;
  }
}

// What a connection has no room for waits here, where a quiet group can pass a busy one.
bool HostLinks::is_window_full(NodeId host) const {
  return queues_.contains(host) || connections_->bulk_room(host) == 0;
}

void HostLinks::enqueue(PeerMessage message) {
  const NodeId to = message.to;
  const GroupId from = message.group;
  enqueue(to, from, std::move(message));
}

// The group that loses its messages may be the sender, which is in the middle of its turn. So it is told later.
void HostLinks::enqueue(NodeId to, GroupId from, FairQueue::Item message) {
  queues_[to].push(from, std::move(message));
  std::size_t bytes = 0;
  for (const auto& [host, each] : queues_)
    bytes += each.bytes();
  if (bytes <= max_queued_bytes_) return;
  const auto fullest = std::ranges::max_element(queues_, {}, [](const auto& each) { return each.second.bytes(); });
  ++dropped_queues_;
  executor_.post([this, host = fullest->first, group = fullest->second.drop_largest()] {
    if (connections_ != nullptr) listener_.on_dropped_queue(host, group);
  });
  if (fullest->second.empty()) queues_.erase(fullest);
}

void HostLinks::fill_windows() {
  for (auto each = queues_.begin(); each != queues_.end();) {
    auto& [host, queue] = *each;
    while (!queue.empty() && connections_->bulk_room(host) > 0) {
      const FairQueue::Item next = queue.pop();
      const auto* encoded = std::get_if<std::vector<std::byte>>(&next);
      encoded != nullptr ? connections_->enqueue_encoded(host, true, *encoded, 1)
                         : connections_->enqueue(std::get<PeerMessage>(next));
    }
    each = queue.empty() ? queues_.erase(each) : std::next(each);
  }
}

void HostLinks::flush() {
  if (std::exchange(is_flush_posted_, true)) return;
  executor_.post([this] {
    is_flush_posted_ = false;
    if (connections_ == nullptr) return;
    fill_windows();
    connections_->flush();
  });
}

void HostLinks::receive(PeerMessage&& message) {
  if (connections_ == nullptr || is_cut_off_) return;
  if (message.group != group_of_heartbeats) return is_absent_ ? void() : listener_.on_group_message(std::move(message));
  const auto* chunk = std::get_if<DataRequest>(&message.body);
  if (chunk == nullptr) return;
  if (chunk->tag == tag_of_reports) {
    auto report = decode_host_report(chunk->name.bytes());
    if (report && take_report_) take_report_(message.from, std::move(*report));
    return;
  }
  if (chunk->tag == tag_of_removal_notes) {
    auto note = decode_removal_note(chunk->name.bytes());
    if (note && take_removal_note_) take_removal_note_(message.from, std::move(*note));
    return;
  }
  peers_[message.from].free_bytes = ~chunk->offset;
  if (auto heartbeat = decode_record<HostHeartbeat>(chunk->name.bytes()))
    take_heartbeat(message.from, std::move(*heartbeat));
}

bool HostLinks::take_undecoded(const UndecodedMessage& message) {
  if (connections_ == nullptr || is_cut_off_ || is_absent_ || message.head.group == group_of_heartbeats) return false;
  listener_.on_undecoded_message(message);
  return true;
}

void HostLinks::report_malformed(InboundId connection, const Error& error) {
  if (connections_ != nullptr) connections_->report_malformed(connection, error);
}

void HostLinks::take_heartbeat(NodeId host, HostHeartbeat heartbeat) {
  notice_absence();
  heard_any_at_ = executor_.now();
  if (is_absent_ && !returned_at_) returned_at_ = heard_any_at_;
  PeerHost& peer = peers_[host];
  if (peer.last.run != heartbeat.run) on_stopped(host);
  const bool has_lapsed = peer.is_up && peer.last.lapses != heartbeat.lapses;
  if (!std::exchange(peer.is_up, true)) listener_.on_host_back(host);
  peer.probation.hear(executor_.now(), executor_.now() - peer.heard_at);
  peer.heard_at = executor_.now();
  if (has_lapsed) listener_.on_lapse(host);
  listener_.on_notes(host, heartbeat);
  if (heartbeat.clock) clock_.hear(host, *heartbeat.clock);
  heartbeat.sleep = {};
  heartbeat.wake = {};
  peer.last = std::move(heartbeat);
}

// A lost message may have been the last sign of a leader that has stepped down since, so the loss counts as a lapse.
void HostLinks::on_unreachable(NodeId peer) {
  queues_.erase(peer);
  const auto found = peers_.find(peer);
  if (connections_ == nullptr || found == peers_.end()) return;
  ++found->second.next.lapses;
  if (found->second.is_up) listener_.on_lost_messages(peer);
}

void HostLinks::on_stopped(NodeId peer) {
  const auto found = peers_.find(peer);
  if (connections_ == nullptr || found == peers_.end() || !std::exchange(found->second.is_up, false)) return;
  found->second.probation.fail(executor_.now());
  listener_.on_host_gone(peer);
}

}  // namespace keel::multi
