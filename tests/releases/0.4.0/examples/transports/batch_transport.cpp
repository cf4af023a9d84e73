#include "batch_transport.hpp"

#include <algorithm>
#include <cstring>

namespace {
constexpr std::size_t max_claims = 2 * keel::max_members;
constexpr std::chrono::minutes claim_lifetime{1};
}  // namespace

void BatchTransport::send(keel::PeerMessage message) {
  keel::wire::Encoded& queue = queues_[message.to];
  if (keel::wire::encode(message, queue) && queue.size() <= options_.max_queued_bytes) return;
  queues_.erase(message.to);  // Raft sends again what is still needed
  report_unreachable(message.to);
}

void BatchTransport::flush() {
  std::erase_if(queues_, [this](const auto& queued) {
    const auto& [peer, batch] = queued;
    for (const std::string& address : addresses_of(peer)) {
      const Sent sent = transmit(peer, address, batch);
      if (sent != Sent::no) return sent == Sent::yes;
    }
    report_unreachable(peer);
    return true;
  });
}

void BatchTransport::members(keel::GroupId group, std::span<const keel::Member> members) {
  members_[group].assign(members.begin(), members.end());
  update_connections();
}

void BatchTransport::deliver(std::string_view sender_address, std::string_view batch) {
  using keel::wire::length_prefix_bytes;
  // The entries of the decoded messages share this block, and keep it alive.
  const auto release = [](keel::Block* block) { block->release(); };
  const std::unique_ptr<keel::Block, decltype(release)> block(keel::Block::make(batch.size()));
  std::memcpy(block->data(), batch.data(), batch.size());

  for (std::size_t at = 0; batch.size() - at >= length_prefix_bytes;) {
    const auto size = keel::wire::decode_length({block->data() + at, length_prefix_bytes});
    at += length_prefix_bytes;
    if (!size || *size > batch.size() - at) return;
    auto message = keel::wire::decode(*block, at, *size, options_.cluster);
    if (!message) return;
    at += *size;
    remember(message->from, sender_address);
    if (receivers_.contains(message->group)) receivers_.at(message->group)->on_message(std::move(*message));
  }
}

// In a task of its own, because no receiver may be called from inside `send` or `flush`.
void BatchTransport::report_unreachable(keel::NodeId peer) {
  if (!unreachable_.insert(peer).second) return;
  post([this, peer] {
    unreachable_.erase(peer);
    for (const auto& [group, receiver] : std::map(receivers_)) {  // a copy, because a receiver may detach
      if (receivers_.contains(group)) receivers_.at(group)->on_unreachable(peer);
    }
  });
}

void BatchTransport::post(keel::Task task) {
  executor_.post([alive = std::weak_ptr(alive_), task = std::move(task)]() mutable {
    if (!alive.expired()) task();
  });
}

void BatchTransport::append(std::string& bytes, const keel::wire::Encoded& batch) {
  bytes.reserve(bytes.size() + batch.size());
  for (const keel::ByteView piece : batch.pieces())
    bytes.append(reinterpret_cast<const char*>(piece.data()), piece.size());
}

// The configured address comes first, so that a node with the same id elsewhere cannot take a running member's messages.
std::vector<std::string> BatchTransport::addresses_of(keel::NodeId peer) const {
  std::vector<std::string> addresses;
  for (const auto& [group, members] : members_) {
    const auto member = std::ranges::find(members, peer, &keel::Member::id);
    if (member != members.end()) addresses.push_back(member->address);
  }
  if (claims_.contains(peer)) addresses.push_back(claims_.at(peer).address);
  return addresses;
}

void BatchTransport::remember(keel::NodeId peer, std::string_view address) {
  const keel::Instant now = executor_.now();
  bool changed = std::erase_if(claims_, [&](const auto& old) { return now - old.second.heard > claim_lifetime; }) > 0;
  if (address.size() <= keel::max_name_bytes && (claims_.contains(peer) || claims_.size() < max_claims)) {
    Claim& claim = claims_[peer];
    changed |= claim.address != address;
    claim.address = address;
    claim.heard = now;
  }
  if (changed) update_connections();
}

// Connects before there is something to send, so that the first request for a vote is not lost.
void BatchTransport::update_connections() {
  std::set<std::string> wanted;
  for (const auto& [group, members] : members_) {
    for (const keel::Member& member : members)
      wanted.insert(member.address);
  }
  for (const auto& [peer, claim] : claims_)
    wanted.insert(claim.address);
  wanted.erase(address());

  for (const std::string& old : connected_) {
    if (!wanted.contains(old)) disconnect(old);
  }
  for (const std::string& address : wanted) {
    if (!connected_.contains(address)) connect(address);
  }
  connected_ = std::move(wanted);
}
