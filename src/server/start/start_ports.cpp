#include "server/start/start_ports.hpp"

#include <algorithm>
#include <chrono>
#include <string>

#include "core/base/try.hpp"
#include "server/group/invitation.hpp"

namespace keel {
namespace {

constexpr Duration longest_own_lookup = std::chrono::seconds(5);

// A container can start before the name service knows it, and then only the names tell: "kv" may stand for "kv-1", and
// the name of a Kubernetes service for its pods.
bool may_be_own_port(net::Resolver& resolver, const net::Address& port, const net::Address& listening,
                     const std::string& own_host) {
  if (port.port != listening.port) return false;
  if (own_host.ends_with("." + port.host)) return true;
  const auto found = resolver.wait_for(port, longest_own_lookup);
  const auto own = resolver.wait_for({own_host, port.port}, longest_own_lookup);
  if (!found || !own) return own_host.contains(port.host);
  const bool is_everywhere = listening.host == "0.0.0.0" || listening.host == "::";
  return std::ranges::any_of(*found, [&](const net::Address& each) {
    return std::ranges::count(*own, each) > 0 || (is_everywhere ? each.is_loopback() : each == listening);
  });
}

}  // namespace

Result<StartPorts> StartPorts::of(Platform& platform, const ReplicaOptions& options, const net::Protect& protect) {
  StartPorts ports;
  ports.protect_ = protect;
  ports.is_tls_optional_ = options.tls.mode == TlsMode::optional;
  if (!options.join_through.empty()) {
    KEEL_ASSIGN(ports.admin_ports_, ports_to_join(platform, options, protect));
  }
  for (const auto& [id, text] : options.members) {
    if (id == options.id) continue;
    KEEL_ASSIGN(const auto address, net::Address::parse(text));
    ports.peer_ports_.push_back(ports.peer_port(NodeId(id), address));
  }
  return ports;
}

std::vector<AdminTarget> StartPorts::all() const {
  std::vector<AdminTarget> ports = admin_ports_;
  ports.insert(ports.end(), peer_ports_.begin(), peer_ports_.end());
  return ports;
}

AdminTarget StartPorts::peer_port(NodeId id, const net::Address& address) const {
  return {.address = {.host = address.host, .port = std::to_string(address.port)},
          .protect = protect_,
          .is_tls_optional = is_tls_optional_,
          .waits_for_handshake = true,
          .peer = id};
}

bool is_joiner(net::Resolver& resolver, const ReplicaOptions& options) {
  if (options.join_through.empty() || options.members.size() != 1) return false;
  const auto listening = net::Address::parse_typed(options.admin.listen, "http");
  const auto own = net::Address::parse(options.members.begin()->second);
  return !listening || !own || std::ranges::none_of(options.join_through, [&](const std::string& text) {
    const auto port = net::Address::parse_typed(text, "http");
    return port && may_be_own_port(resolver, *port, *listening, own->host);
  });
}

}  // namespace keel
