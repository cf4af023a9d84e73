#include "server/access/older_certificates.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "runtime/transport/tcp/certificate_choice.hpp"

namespace keel {
namespace {

constexpr std::chrono::minutes between_fallback_warnings{10};
constexpr std::size_t max_remembered_guests = 16;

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
  if (peers_.size() > trust.configuration.members.size() + max_remembered_guests)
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

}  // namespace keel
