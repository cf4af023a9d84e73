#include "runtime/transport/tcp/tcp_peer.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "runtime/transport/tcp/tcp_hub.hpp"

namespace keel {

TcpPeer::TcpPeer(TcpHub& hub, NodeId id)
    : hub_(hub), counters_{.peer = id, .address = {}}, urgent_(hub, *this, false), bulk_(hub, *this, true) {}

std::string TcpPeer::name() const { return fmt::format("node {} at {}", id().value(), address()); }

void TcpPeer::set_address(const std::string& address) {
  if (address == counters_.address) return;
  counters_.address = address;
  redial();
}

void TcpPeer::redial() {
  urgent_.redial();
  bulk_.redial();
}

void TcpPeer::avoid(std::vector<std::string> addresses, std::string instead) {
  avoided_ = std::move(addresses);
  instead_ = std::move(instead);
  for (const std::string& address : avoided_) {
    urgent_.leave(address);
    bulk_.leave(address);
  }
  for (TcpLink* link : {&urgent_, &bulk_}) {
    if (link->is_at_other_machine()) link->redial();
  }
}

std::vector<std::string> TcpPeer::addresses() const {
  std::vector<std::string> all;
  const auto add = [&](const std::string& other) {
    if (!other.empty() && std::ranges::count(all, other) == 0 && std::ranges::count(avoided_, other) == 0)
      all.push_back(other);
  };
  add(address());
  add(own_address_);
  std::ranges::for_each(fallbacks_, add);
  add(instead_);
  if (all.empty()) all.push_back(address());
  return all;
}

void TcpPeer::send(const PeerMessage& message) { (is_bulk(message) ? bulk_ : urgent_).send(message); }

void TcpPeer::send(const Message& message, const Sender& sender) {
  (is_bulk(message) ? bulk_ : urgent_).send(message, sender);
}

void TcpPeer::flush() {
  urgent_.flush();
  bulk_.flush();
}

void TcpPeer::restart_keepalives() {
  urgent_.restart_keepalives();
  bulk_.restart_keepalives();
}

void TcpPeer::recheck() {
  urgent_.recheck();
  bulk_.recheck();
}

void TcpPeer::up() {
  if (!connected()) return;
  ++counters_.connects;
  trouble_.reset();
  hub_.log(LogLevel::info, fmt::format("up {}", id().value()), fmt::format("connected to {}", name()));
}

TcpPeerStats TcpPeer::stats() const {
  TcpPeerStats stats = counters_;
  stats.connected = connected();
  stats.encrypted = urgent_.is_encrypted() && bulk_.is_encrypted();
  urgent_.add_queued(stats);
  bulk_.add_queued(stats);
  return stats;
}

}  // namespace keel
