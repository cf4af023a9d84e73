#include "server/access/node_certificates.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "runtime/transport/tcp/peer_guard.hpp"

namespace keel {
namespace {

constexpr std::chrono::minutes between_fallback_warnings{10};
constexpr std::size_t max_remembered_non_members = 16;

bool is_same_certificate(const tls::Context& one, const tls::Context& other) {
  return one.files().certificate.text == other.files().certificate.text;
}

}  // namespace

// Many renewals must not push out the certificate that a peer needs. A peer that has not connected yet most likely
// needs the last certificate of some authority.
void OlderCertificates::replaced(const Keys& before, const Trust& trust) {
  const Configuration& members = trust.configuration;
  kept_.insert(kept_.begin(), before);
  std::erase_if(kept_, [&](const Keys& each) { return is_same_certificate(*each, *trust.context); });
  if (kept_.size() <= max_older_certificates) return;
  const auto worth = [&](const Keys& keys) {
    const auto needs_it = [&](const auto& peer) {
      return members.find(peer.first) != nullptr && is_same_certificate(*peer.second.accepted, *keys);
    };
    const auto is_sibling = [&](const Keys& other) { return other->own()->authority == keys->own()->authority; };
    return std::pair(std::ranges::any_of(peers_, needs_it), *std::ranges::find_if(kept_, is_sibling) == keys);
  };
  kept_.erase(std::prev(std::ranges::min_element(kept_.rbegin(), kept_.rend(), {}, worth).base()));
}

std::vector<OlderCertificates::Keys> OlderCertificates::usable(const Trust& trust) const {
  const NodeId self = trust.context->identities().of(*trust.context->own()).node;
  const auto is_good = [&](const tls::Context& keys) {
    return check_peer({true, std::make_shared<net::Certificate>(*keys.own())}, self, trust).has_value();
  };
  // The expiry or revocation of the newest certificate ends a node's access.
  if (kept_.empty() || !is_good(*trust.context)) return {};
  std::vector<Keys> good = kept_;
  std::erase_if(good, [&](const Keys& each) { return !is_good(*each); });
  return good;
}

void OlderCertificates::accepted(NodeId peer, Keys shown, const Trust& trust) {
  Peer& known = peers_[peer];
  known.accepted = std::move(shown);
  if (!is_same_certificate(*known.accepted, *trust.context)) return not_renewed(peer, trust);
  if (!std::exchange(known.is_behind, false)) return;
  audit_.change(fmt::format("node {} now accepts {}", peer.value(), trust.context->files().certificate.path));
}

void OlderCertificates::not_renewed(NodeId peer, const Trust& trust) {
  const auto found = peers_.find(peer);
  if (found == peers_.end() || trust.configuration.find(peer) == nullptr) return;
  Peer& known = found->second;
  if (is_same_certificate(*known.accepted, *trust.context)) return;
  if (std::exchange(known.is_behind, true) && trust.now < known.next_warning) return;
  known.next_warning = trust.now + between_fallback_warnings;
  audit_.warn(fmt::format(
      "node {0} has not accepted {1} and depends on this node's older certificate, which lasts until {2} or a restart: "
      "check ca.crt, identities and the clock on node {0}",
      peer.value(), trust.context->files().certificate.path, tls::time_text(known.accepted->own()->expires)));
}

void OlderCertificates::review(const Trust& trust) {
  // A link may come up before this node has learned that its peer is a member.
  if (peers_.size() > trust.configuration.members.size() + max_remembered_non_members)
    std::erase_if(peers_, [&](const auto& each) { return trust.configuration.find(each.first) == nullptr; });
  for (auto& [id, peer] : peers_) {
    if (trust.configuration.find(id) == nullptr) peer.is_behind = false;
    // The operator may have put the older certificate back while the peer is down.
    if (peer.is_behind) accepted(id, peer.accepted, trust);
  }
}

const net::Certificate* OlderCertificates::shown_to(NodeId peer) const {
  const auto found = peers_.find(peer);
  return found == peers_.end() ? nullptr : &*found->second.accepted->own();
}

void OlderCertificates::set_connected(NodeId peer, bool is_connected) {
  if (const auto found = peers_.find(peer); found != peers_.end()) found->second.is_connected = is_connected;
}

bool OlderCertificates::has_any_refused() const {
  return std::ranges::any_of(peers_, [](const auto& each) { return each.second.is_behind; });
}

std::size_t OlderCertificates::peers_behind() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      peers_, [](const auto& each) { return each.second.is_behind && each.second.is_connected; }));
}

namespace {

constexpr Duration warning_interval = std::chrono::hours(1);

double seconds_since_1970(WallTime time) { return std::chrono::duration<double>(time.time_since_epoch()).count(); }

}  // namespace

Result<std::unique_ptr<NodeCertificates>> NodeCertificates::open(const ReplicaOptions& options, Parts parts) {
  if (options.tls.directory.empty() || options.tls.mode == TlsMode::off) return nullptr;
  tls::Holder holder{.directory = options.tls.directory, .cluster = options.cluster, .node = NodeId(options.id)};
  KEEL_ASSIGN(auto first, tls::load(holder, parts.executor.wall_now()));
  // A node that joins may not know its cluster's name yet. Renewed certificates must then name the same cluster as the
  // first.
  if (holder.cluster.empty()) holder.cluster = first->identities().of(*first->own()).cluster;
  return std::unique_ptr<NodeCertificates>(new NodeCertificates(std::move(parts), holder, std::move(first)));
}

NodeCertificates::NodeCertificates(Parts parts, const tls::Holder& holder, std::shared_ptr<const tls::Context> first)
    : parts_(std::move(parts)),
      context_(std::move(first)),
      files_(
          {.executor = parts_.executor,
           .worker = parts_.worker,
           .read = [holder](const tls::Renewal& known, WallTime now) { return tls::renew(holder, now, known); },
           .failed = [this](const Error& why) { parts_.audit.warn("keeping the certificates in use: " + why.message); },
           .offer = [this](tls::Renewal& renewal) { return take(renewal); }},
          {context_, context_}) {}

Result<void> NodeCertificates::take(tls::Renewal& renewal) {
  // If peers would refuse the current certificate anyway, the new certificate is not checked: there is nothing to lose.
  auto admitted =
      renewal.context != context_ && check_as_peer(*context_) ? check_as_peer(*renewal.context) : Result<void>();
  renewal.in_use = admitted ? renewal.context : renewal.fallback;
  if (const auto before = std::exchange(context_, renewal.in_use); before != context_) {
    announce();
    warn_of_lost_hosts(*before);
    older_.replaced(before, parts_.trust());
    parts_.changed();
  }
  if (files_.is_failing() && admitted && !renewal.problem)
    parts_.audit.change("the certificate files are usable again");
  return renewal.problem ? std::unexpected(*renewal.problem) : admitted;
}

// Only the cluster knows whether a certificate is revoked.
Result<void> NodeCertificates::check_as_peer(const tls::Context& context) const {
  Trust trust = parts_.trust();
  trust.context = &context;
  const auto admitted = check_peer({true, std::make_shared<net::Certificate>(*context.own())}, nobody, trust);
  if (admitted) return {};
  return fail(ErrorCode::invalid, fmt::format("{}: {}", context.files().certificate.path, admitted.error().message));
}

// Dropping a host from the certificate may be intended, so it does not stop the renewal.
void NodeCertificates::warn_of_lost_hosts(const tls::Context& before) const {
  std::vector<std::string_view> lost;
  for (const std::string& name : before.own()->names) {
    const bool is_host = name.starts_with("dns:") || name.starts_with("ip:");
    if (is_host && std::ranges::count(context_->own()->names, name) == 0) lost.emplace_back(name);
  }
  if (lost.empty()) return;
  parts_.audit.warn(fmt::format("{} no longer names {}: if clients dial that, issue it again with that host",
                                context_->files().certificate.path, excerpt(fmt::format("{}", fmt::join(lost, ", ")))));
}

Result<void> NodeCertificates::start(std::string_view cluster) {
  const tls::Identity own = context()->identities().of(*context()->own());
  if (own.is_foreign_to(cluster)) {
    return fail(ErrorCode::invalid,
                fmt::format("wrong cluster: this node's certificate is for '{}', and its data for '{}'",
                            excerpt(own.cluster), excerpt(cluster)));
  }
  announce();
  return {};
}

void NodeCertificates::announce() {
  const tls::Context& keys = *context();
  parts_.audit.change(fmt::format("using {}, valid until {}; authorities: {}", keys.files().certificate.path,
                                  tls::time_text(keys.own()->expires), keys.authorities().size()));
  for (const std::string& flaw : keys.flaws())
    parts_.audit.warn(flaw);
  if (const WallTime from = keys.verification().valid_from; from > parts_.executor.wall_now()) {
    parts_.audit.warn(fmt::format("{} is not yet valid: clients other than Keel's refuse it until {}",
                                  keys.files().certificate.path, tls::time_text(from)));
  }
  next_warning_ = parts_.executor.now();
}

void NodeCertificates::warn_if_due(bool requires_tls) {
  if (parts_.executor.now() < next_warning_) return;
  const WallTime now = parts_.executor.wall_now();
  const tls::Context& keys = *context();
  const net::Certificate& anchor = keys.verification().anchor;
  const bool is_authority = anchor.key != keys.own()->key && tls::expires_soon(anchor, now);
  const bool is_due = is_authority || tls::expires_soon(*keys.own(), now);
  if (!is_due && requires_tls) return;
  next_warning_ = parts_.executor.now() + warning_interval;
  if (!requires_tls)
    parts_.audit.warn("plain text is still accepted: when all nodes and clients use TLS, run 'keelctl tls require'");
  if (!is_due) return;
  const WallTime expires = is_authority ? anchor.expires : keys.own()->expires;
  parts_.audit.warn(
      fmt::format("{} {} at {}: replace it (docs/guide/security.md)",
                  is_authority ? "the authority of this node's certificate" : keys.files().certificate.path,
                  expires > now ? "expires" : "expired", tls::time_text(expires)));
}

void NodeCertificates::add_metrics(MetricsText& out) const {
  const tls::Context& keys = *context();
  for (const auto& [name, certificate] :
       {std::pair{"node", &*keys.own()}, {"authority", &keys.verification().anchor}}) {
    out.gauge("keel_tls_expiry_timestamp_seconds", "When this node's certificate, or its authority, expires.",
              seconds_since_1970(certificate->expires), {{"certificate", name}});
  }
  out.gauge("keel_tls_fallback_peers",
            "Peers that have not accepted this node's newest certificate, and get an older one.",
            static_cast<double>(older_.peers_behind()));
}

}  // namespace keel
