#include "server/access/peer_access.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

constexpr std::string_view peer_port_name = "the port for peers";
constexpr Duration recheck_interval = std::chrono::seconds(1);
// A leader keeps sending to a removed member for two election timeouts, so that the member learns of its removal (H26).
constexpr int timeouts_to_leave = 3;
constexpr std::size_t max_noted_nodes = 1024;

}  // namespace

void PeerAccess::watch(TcpHub& hub) {
  hub_ = &hub;
  subscription_ = guard_.subscribe([this] { recheck(); });
  recheck();
}

void PeerAccess::stop() {
  subscription_.reset();
  timer_.cancel();
}

Trust PeerAccess::newest_trust() const {
  const Configuration* const newer = newer_ ? newer_() : nullptr;
  return newer == nullptr ? guard_.trust() : guard_.trust_by(*newer);
}

void PeerAccess::recheck() {
  const Instant now = executor_.now();
  timer_.at(now + recheck_interval, [this] { recheck(); });
  if (std::exchange(context_, guard_.context()) != context_) ++generation_;
  const Trust trust = newest_trust();
  for (const Member& member : trust.configuration.members) {
    member_until_[member.id] = now;
    guard_.older().set_connected(member.id, hub_->certificate_issued(member.id).has_value());
  }
  const Duration farewell = recheck_interval + timeouts_to_leave * hub_->options().silence_timeout;
  std::erase_if(member_until_, [&](const auto& each) { return now > each.second + farewell; });
  hub_->recheck();
}

WallTime PeerAccess::revoke_until(NodeId member) const {
  const auto context = guard_.context();
  if (context->identities().of(*context->own()).node == member)
    return std::max(executor_.wall_now(), context->own()->issued);
  const auto seen = newest_issued_.find(member);
  return std::max(executor_.wall_now(), seen == newest_issued_.end() ? WallTime() : seen->second);
}

net::Accepted PeerAccess::accepting(std::size_t max_connections, net::Accepted accepted) {
  return guard_.accepting({std::string(peer_port_name), max_connections, true}, std::move(accepted));
}

void PeerAccess::connected(NodeId peer, CertificateChoice choice) {
  const Trust trust = guard_.trust();
  const auto older = guard_.older().usable(trust);
  const bool is_older = choice.own > 0 && choice.own <= older.size();
  guard_.older().accepted(peer, is_older ? older[choice.own - 1] : context_, trust);
}

Result<void> PeerAccess::admit(const net::Proof& proof, NodeId claimed) {
  auto good = check_peer(proof, claimed, newest_trust());
  if (good && proof.certificate && claimed != nobody) {
    if (newest_issued_.size() == max_noted_nodes) newest_issued_.erase(newest_issued_.begin());
    WallTime& newest = newest_issued_[claimed];
    newest = std::max(newest, proof.certificate->issued);
  }
  return good;
}

Result<void> PeerAccess::keep(const net::Proof& proof, NodeId peer) const {
  return check_peer(proof, peer, newest_trust(), member_until_.contains(peer));
}

void PeerAccess::refused(const net::Address& from, std::string_view why) {
  guard_.audit().refusal(peer_port_name, from, why);
}

}  // namespace keel
