#include "runtime/transport/tcp/tcp_hub.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "runtime/transport/tcp/tcp_inbound.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel {

TcpHub::TcpHub(net::Network& network, TcpOptions options)
    : network_(network),
      executor_(network.executor()),
      options_(std::move(options)),
      fit_(validate(options_)),
      log_(options_.log) {}

TcpHub::~TcpHub() { stop(); }

void TcpHub::stop() {
  if (std::exchange(stopped_, true)) return;
  listener_.reset();
  peers_.clear();
  for (const auto& connection : std::exchange(inbound_, {}))
    connection->close();
  receivers_.clear();
  members_.clear();
  guests_.clear();
  unreachable_.clear();
}

void TcpHub::detach(GroupId group) {
  receivers_.erase(group);
  members_.erase(group);
  if (!stopped_) update_peers();
}

void TcpHub::members(GroupId group, std::span<const Member> members) {
  if (stopped_) return;
  if (!fit_) return log(LogLevel::warn, "options", "not connecting to any peer: " + fit_.error().message);
  auto& others = members_[group];
  others.clear();
  for (const Member& member : members) {
    if (member.id == options_.self.node) {
      set_own_address(member.address);
    } else {
      others[member.id] = member;
    }
    guests_.erase(member.id);
  }
  update_peers();
}

void TcpHub::set_silence_timeout(Duration timeout) {
  timeout = std::clamp<Duration>(timeout, std::chrono::milliseconds(1), std::chrono::hours(1));
  if (std::exchange(options_.silence_timeout, timeout) == timeout) return;
  for (const auto& [id, peer] : peers_)
    peer->restart_keepalives();
  for (const auto& connection : inbound_)
    connection->restart_keepalives();
}

// Half the silence timeout, so that a second attempt ends within it too. TLS needs another round trip, and two threads'
// time.
Duration TcpHub::handshake_timeout() const {
  const Duration silence = std::max(options_.silence_timeout, first_silence_timeout_);
  return guard_ == nullptr ? silence / 2 : std::max<Duration>(silence, std::chrono::milliseconds(500));
}

void TcpHub::heard_from(NodeId node, const std::string& address) {
  if (const auto peer = peers_.find(node); peer != peers_.end() && !address.empty()) peer->second->heard_from(address);
}

const TcpInbound* TcpHub::connection_from(NodeId node) const {
  const auto found = std::ranges::find_if(
      inbound_, [&](const auto& each) { return each->peer() == node && is_from_given_address(*each); });
  return found == inbound_.end() ? nullptr : found->get();
}

// A node that was away while a member was added learns of that member only by answering it (thesis 4.1).
void TcpHub::add_guest(NodeId node) {
  constexpr std::size_t max_guests = 16;
  const TcpInbound* connection = connection_from(node);
  if (connection == nullptr) return;
  if (guests_.size() == max_guests) {
    return log(LogLevel::warn, "guests",
               fmt::format("not answering node {}: the limit of {} non-members is reached; stop removed nodes",
                           node.value(), max_guests));
  }
  const auto given = options_.fallback_addresses.find(node);
  const bool uses_given = connection->reached_at().empty() && given != options_.fallback_addresses.end();
  if (connection->reached_at().empty() && !uses_given && !options_.addresses.contains(node)) return;
  guests_[node] = uses_given ? given->second : connection->reached_at();
  update_peers();
}

// Keeps one TcpPeer for each member that any group names, and for each guest.
void TcpHub::update_peers() {
  std::map<NodeId, std::string> wanted = guests_;
  for (const auto& [group, others] : members_) {
    for (const auto& [id, member] : others)
      wanted.emplace(id, member.address);
  }
  for (const auto& [peer, address] : options_.addresses) {
    if (const auto found = wanted.find(peer); found != wanted.end()) found->second = address;
  }
  std::erase_if(peers_, [&](const auto& peer) { return !wanted.contains(peer.first); });
  for (const auto& [id, address] : wanted) {
    auto& peer = peers_[id];
    if (peer == nullptr) peer = std::make_unique<TcpPeer>(*this, id);
    if (const TcpInbound* connection = connection_from(id)) peer->heard_from(connection->reached_at());
    const auto fallback = options_.fallback_addresses.find(id);
    peer->set_fallbacks(
        {follow_recorded_address(id), fallback == options_.fallback_addresses.end() ? "" : fallback->second});
    peer->set_address(address);
    choose_machine(id);
  }
}

void TcpHub::enqueue(const PeerMessage& message) {
  if (TcpPeer* const peer = peer_for(message.group, message.to, message.sender)) peer->send(message);
}

void TcpHub::enqueue(const Message& message, const Sender& sender) {
  if (TcpPeer* const peer = peer_for(message.group, message.to, sender)) peer->send(message, sender);
}

void TcpHub::enqueue_encoded(NodeId to, bool bulk, ByteView messages, std::size_t count) {
  if (TcpPeer* const peer = peer_for(to, count)) peer->send_encoded(bulk, messages, count);
}

TcpPeer* TcpHub::peer_for(GroupId group, NodeId to, const Sender& sender) {
  TcpPeer* const peer = peer_for(to, 1);
  if (!identifies(group, sender)) return peer;
  own_directory_ = sender.incarnation;
  if (peer != nullptr && is_attached(group)) peer->set_accepted_run(sender.peer_run);
  return peer;
}

// Null if the messages must be dropped.
TcpPeer* TcpHub::peer_for(NodeId to, std::size_t messages) {
  if (stopped_) return nullptr;
  auto peer = peers_.find(to);
  if (peer == peers_.end()) {
    add_guest(to);
    peer = peers_.find(to);
  }
  if (peer != peers_.end()) return peer->second.get();
  others_.dropped_messages += messages;
  report_unreachable(to);
  return nullptr;
}

std::size_t TcpHub::bulk_room(NodeId peer) const {
  const auto found = peers_.find(peer);
  return found == peers_.end() ? TcpLink::most_room : found->second->bulk_room();
}

void TcpHub::flush() {
  for (const auto& [id, peer] : peers_)
    peer->flush();
}

void TcpHub::report_unreachable(NodeId peer) {
  if (stopped_ || !unreachable_.insert(peer).second || unreachable_.size() > 1) return;
  executor_.post([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    for (const NodeId each : std::exchange(self->unreachable_, {}))
      self->tell_receivers(&TransportReceiver::on_unreachable, each);
  });
}

// A peer that still has a connection to this node is running, at an address that this node does not know or cannot use.
void TcpHub::on_connection_refused(NodeId peer) {
  executor_.post([weak = weak_from_this(), peer] {
    const auto self = weak.lock();
    if (self != nullptr && self->connection_from(peer) == nullptr)
      self->tell_receivers(&TransportReceiver::on_stopped, peer);
  });
}

void TcpHub::tell_receivers(void (TransportReceiver::*hint)(NodeId), NodeId peer) {
  const auto attached = receivers_;  // a copy, because a receiver may attach, detach and stop
  for (const auto& [group, was] : attached) {
    if (const auto now = receivers_.find(group); now != receivers_.end()) (now->second->*hint)(peer);
  }
  if (other_groups_ != nullptr && !stopped_) (other_groups_->*hint)(peer);
}

void TcpHub::deliver(PeerMessage&& message) {
  const auto receiver = receivers_.find(message.group);
  if (receiver == receivers_.end()) {
    if (other_groups_ != nullptr) return other_groups_->receive(std::move(message));
    ++totals_.unclaimed;
    return;
  }
  receiver->second->on_message(std::move(message));
}

void TcpHub::report_malformed(InboundId connection, const Error& error) {
  const auto open = std::ranges::find(inbound_, connection.number, &TcpInbound::number);
  if (open != inbound_.end()) return (*open)->malformed(error);
  log(LogLevel::warn, fmt::format("malformed {}", connection.peer.value()),
      fmt::format("malformed message from node {}: {}", connection.peer.value(), error.message));
  ++counters(connection.peer).undecodable;
}

void TcpHub::log(LogLevel level, const std::string& key, std::string line) {
  log_.say(level, key, std::move(line), executor_.now());
}

TcpPeerStats& TcpHub::counters(NodeId peer) {
  const auto found = peers_.find(peer);
  return found == peers_.end() ? others_ : found->second->counters();
}

std::string TcpHub::why_unreachable() const {
  constexpr std::size_t enough_bytes = 600;
  std::string causes;
  for (const auto& [id, peer] : peers_) {
    const std::optional<Error>& trouble = peer->trouble();
    if (trouble && causes.size() < enough_bytes) causes.append(causes.empty() ? "" : "; ").append(trouble->message);
  }
  return causes;
}

bool TcpHub::is_of_other_cluster(NodeId peer) const {
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return false;
  const std::optional<Error>& trouble = found->second->trouble();
  return trouble && trouble->code == ErrorCode::wrong_cluster;
}

TcpStats TcpHub::stats() const {
  TcpStats stats = totals_;
  stats.connections = inbound_.size();
  for (const auto& [id, peer] : peers_)
    stats.peers.push_back(peer->stats());
  for (TcpPeerStats& peer : stats.peers) {
    peer.heard = connection_from(peer.peer) != nullptr;
  }
  stats.peers.push_back(others_);
  return stats;
}

// Incoming connections: listening, accepting and refusing.

namespace {

std::string describe_cluster_of(const wire::Hello& hello) {
  return fmt::format("cluster '{}' ({:016x})", hello.cluster_name, hello.cluster.value());
}

}  // namespace

Result<void> TcpHub::listen(std::string_view address) {
  if (stopped_) return fail(ErrorCode::stopping, "this transport has been stopped");
  if (!fit_) return fit_;
  if (listener_) {
    return fail(ErrorCode::exists,
                fmt::format("cannot listen at {}: already listening at {}", address, listening_at()));
  }
  KEEL_ASSIGN(const auto parsed, net::Address::parse(address));
  const auto refuse = [&](const Error& error) {
    return fail(error.code, fmt::format("cannot listen at {}: {}", address, error.message));
  };
  const auto found = network_.resolver().wait_for(parsed, options_.silence_timeout);
  if (!found) return refuse(found.error());
  net::Accepted on_accepted = [this](std::unique_ptr<net::Stream> stream) { accepted(std::move(stream)); };
  if (guard_ != nullptr) on_accepted = guard_->accepting(options_.max_connections, std::move(on_accepted));
  const auto on_failed = [this](const Error& error) {
    log(LogLevel::warn, "accept", "cannot accept a connection: " + error.message);
  };
  auto listener = network_.listen(found->front(), {on_accepted, on_failed});
  if (!listener) return refuse(listener.error());
  listener_ = std::move(*listener);
  return {};
}

std::string TcpHub::listening_at() const { return listener_ ? listener_->address().text() : std::string(); }

void TcpHub::accepted(std::unique_ptr<net::Stream> stream) {
  if (!make_room_for_connection()) {
    ++totals_.refused;
    return log(LogLevel::warn, "full",
               fmt::format("refused a connection: the limit of {} connections is reached (max_connections)",
                           options_.max_connections));
  }
  inbound_.push_back(std::make_shared<TcpInbound>(*this, std::move(stream), ++last_inbound_));
  inbound_.back()->start();
}

// At a limit, closes the oldest connections whose handshake is not complete.
bool TcpHub::make_room_for_connection() {
  const auto is_unidentified = [](const auto& each) { return each->peer() == nobody; };
  const auto close_oldest = [&](const std::string& why) {
    const auto oldest = std::ranges::find_if(inbound_, is_unidentified);
    if (oldest == inbound_.end()) return false;
    ++totals_.refused;
    (*oldest)->close();
    inbound_.erase(oldest);
    log(LogLevel::warn, "crowd", "closed an unidentified connection: " + why);
    return true;
  };
  const auto waiting = static_cast<std::size_t>(std::ranges::count_if(inbound_, is_unidentified));
  for (auto surplus = network_.descriptors().surplus_waiting(waiting); surplus > 0; --surplus)
    close_oldest(network_.descriptors().advice());
  return inbound_.size() < options_.max_connections ||
         close_oldest(fmt::format("the limit of {} connections is reached (max_connections)", inbound_.size()));
}

void TcpHub::count_refusal(bool unreadable) {
  ++totals_.refused;
  if (unreadable) ++totals_.undecodable;
}

void TcpHub::gone(TcpInbound& connection) {
  std::erase_if(inbound_, [&](const auto& each) { return each.get() == &connection; });
  if (connection_from(connection.peer()) == nullptr && guests_.erase(connection.peer()) > 0) update_peers();
  if (const auto peer = peers_.find(connection.peer()); peer != peers_.end())
    peer->second->heard_from(address_claimed_by(connection.peer()));  // a claim ends with its connection
  choose_machine(connection.peer());
}

wire::Hello TcpHub::hello_to(NodeId peer, bool bulk) const {
  wire::Hello hello = options_.self;
  hello.expects = peer;
  hello.bulk = bulk;
  hello.silence_timeout = options_.silence_timeout;
  hello.address = claimed_address();
  return hello;
}

std::string TcpHub::own_first_members() const {
  if (first_members_.empty()) return {};
  return fmt::format("; node {} has the list {}", options_.self.node.value(), first_members_);
}

// Both sides log these messages, so they name both nodes.
Result<void> TcpHub::check(const wire::Hello& theirs, NodeId expected) const {
  const wire::Hello& ours = options_.self;
  const auto they = theirs.node.value();
  const auto we = ours.node.value();
  if (theirs.cluster != ours.cluster) {
    std::string why = "an address points to the wrong cluster";
    if (theirs.cluster_name == ours.cluster_name) {
      const std::string advice = options_.how_to_join ? options_.how_to_join() : std::string();
      why =
          "one of them is from before a restore or recovery and must be stopped, or they were started with different "
          "lists of initial members or values of min_election_voters" +
          (advice.empty() ? own_first_members() : "; " + advice);
    }
    return fail(ErrorCode::wrong_cluster, fmt::format("node {} belongs to {}, but node {} to {}: {}", they,
                                                      describe_cluster_of(theirs), we, describe_cluster_of(ours), why));
  }
  if (theirs.expects != nobody && theirs.expects != ours.node) {
    return fail(ErrorCode::wrong_node,
                fmt::format("node {} tried to reach node {} but reached node {}: correct the address", they,
                            theirs.expects.value(), we));
  }
  if (expected != nobody && theirs.node != expected) {
    return fail(ErrorCode::wrong_node,
                fmt::format("node {} tried to reach node {} but reached node {}: correct the address", we,
                            expected.value(), they));
  }
  if (theirs.node == nobody || theirs.node == ours.node) {
    return fail(ErrorCode::wrong_node, fmt::format("both sides claim to be node {}: each node needs its own id", they));
  }
  if (theirs.min_format > ours.max_format || ours.min_format > theirs.max_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("node {} supports formats {} to {}, but node {} formats {} to {}: upgrade the older node",
                            they, theirs.min_format, theirs.max_format, we, ours.min_format, ours.max_format));
  }
  if (options_.on_hello && expected != nobody) options_.on_hello(theirs);  // a caller may be a copy
  return {};
}

// The hub's part of TLS.

Result<void> TcpHub::check_proof(const net::Proof& proof, NodeId claimed) const {
  return guard_ == nullptr ? Result<void>() : guard_->admit(proof, claimed);
}

void TcpHub::recheck() {
  for (const auto& connection : std::vector(inbound_))
    connection->recheck();
  for (const auto& [id, peer] : peers_)
    peer->recheck();
}

void TcpHub::refused_by(NodeId peer, const net::Proof& proof, ErrorCode why) {
  const bool is_for_proof = why == (proof.is_encrypted ? ErrorCode::denied : ErrorCode::unsupported);
  if (!tell_shut_out_ || !is_for_proof || !check_proof(proof, peer)) return;
  executor_.post([weak = weak_from_this(), peer] {
    if (const auto self = weak.lock(); self != nullptr && !self->stopped_) self->tell_shut_out_(peer);
  });
}

std::optional<WallTime> TcpHub::certificate_issued(NodeId peer) const {
  for (const auto& connection : inbound_) {
    if (peer == nobody || connection->peer() != peer || connection->is_closed()) continue;
    if (const auto certificate = connection->proof().certificate) return certificate->issued;
  }
  return std::nullopt;
}

}  // namespace keel
