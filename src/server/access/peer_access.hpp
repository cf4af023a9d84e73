#pragma once

#include <functional>
#include <map>

#include "runtime/port/scoped_timer.hpp"
#include "runtime/transport/tcp/peer_guard.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "server/access/guard.hpp"

namespace keel {

// A Guard with TLS, for the connections between members.
class PeerAccess final : public PeerGuard {
 public:
  // A configuration that is newer than the node's own, or null. A joining node replays old lists, which may refuse its
  // leader and admit revoked nodes.
  using Newer = std::function<const Configuration*()>;

  PeerAccess(Guard& guard, Executor& executor, Newer newer = {})
      : guard_(guard), executor_(executor), newer_(std::move(newer)) {}

  // Has the hub check its connections every second, and when something changes, until `stop`.
  void watch(TcpHub& hub);
  void stop();
  // For InternalOptions::revoke_until. The authority's clock may be ahead of this one, so the member's own certificate
  // counts too.
  [[nodiscard]] WallTime revoke_until(NodeId member) const;

  [[nodiscard]] bool requires_tls() const override { return newest_trust().requires_tls; }
  [[nodiscard]] std::uint64_t generation() const override { return generation_; }
  net::Accepted accepting(std::size_t max_connections, net::Accepted accepted) override;
  std::unique_ptr<net::Stream> dial(std::unique_ptr<net::Stream> stream, CertificateChoice choice) override {
    return guard_.dial_peer(std::move(stream), choice);
  }
  [[nodiscard]] std::size_t older_certificates() const override { return guard_.older().usable(guard_.trust()).size(); }
  void connected(NodeId peer, CertificateChoice choice) override;
  void not_renewed(NodeId peer) override { guard_.older().not_renewed(peer, guard_.trust()); }
  Result<void> admit(const net::Proof& proof, NodeId claimed) override;
  [[nodiscard]] Result<void> keep(const net::Proof& proof, NodeId peer) const override;
  void refused(const net::Address& from, std::string_view why) override;

 private:
  [[nodiscard]] Trust newest_trust() const;
  void recheck();

  Guard& guard_;
  Executor& executor_;
  const Newer newer_;
  TcpHub* hub_ = nullptr;
  Guard::Subscription subscription_;
  ScopedTimer timer_{executor_};
  std::shared_ptr<const tls::Context> context_ = guard_.context();  // the TLS context at the last `recheck`
  std::uint64_t generation_ = 0;
  // For each current or recently removed member, the last time that `recheck` found it in the configuration.
  std::map<NodeId, Instant> member_until_;
  std::map<NodeId, WallTime> newest_issued_;
};

}  // namespace keel
