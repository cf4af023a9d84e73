#include "server/start/beacon.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <variant>

#include "core/base/byte_text.hpp"
#include "node/node_internals.hpp"
#include "runtime/net/same_address.hpp"
#include "server/admin/hex.hpp"

namespace keel {
namespace {

constexpr Duration least_listening_time = std::chrono::seconds(1);

// A port that listens on all interfaces is reached at the host that peers use.
std::string reachable_admin_port(const Beacon::OwnPorts& ports) {
  const auto admin = net::Address::parse(ports.admin);
  const auto own = net::Address::parse(ports.for_peers);
  if (!admin || !own || (admin->host != "0.0.0.0" && admin->host != "::")) return ports.admin;
  return net::Address{own->host, admin->port}.text();
}

}  // namespace

// A member without a leader is silent for up to two election timeouts, and must connect first. Members must come to
// the same time as empty servers, which know no shared setting.
Duration listening_time_of(Node& node) { return listening_time_of(NodeInternals::own_election_timeout(node)); }

Duration listening_time_of(Duration election_timeout) {
  return std::max(election_timeout * 5 / 2, least_listening_time);
}

std::string name_in_calls(const Node& node) { return hex_of(as_bytes(node.raft().genesis()->cluster_name)); }

Beacon::Beacon(Node& node, net::Network& network, const std::vector<AdminTarget>& ports, OwnPorts own)
    : node_(node), network_(network), own_(std::move(own)), ports_(ports.size()) {
  for (std::size_t i = 0; i < ports.size(); ++i)
    ports_[i].target = ports[i];
  call_ports();
}

void Beacon::call_ports() {
  for (Port& port : ports_) {
    if (port.survey && port.survey->has_ended()) take_answers(port);
    follow_name(port);
  }
  timer_.after(listening_time_ / 3, [this] { call_ports(); });
  if (NodeInternals::founding_of(node_) == 0 || !node_.raft().is_member()) return;
  for (Port& port : ports_) {
    const bool is_served =
        !port.servers.empty() && std::ranges::all_of(port.servers, [this](NodeId id) { return is_live_member(id); });
    if (!is_served && !port.survey && (port.target.peer == nobody || may_call_peers()))
      port.survey.emplace(network_, std::vector{port.target}, call_to(port.target), listening_time_ / 2, [] {});
  }
}

// A node that runs at another address than the recorded one may be a copy, which must not attract empty servers.
bool Beacon::may_call_peers() const {
  const Configuration& members = *node_.raft().configurations().current();
  const Member* const self = members.find(node_.raft().options().id);
  return members.format_level >= format_with_peer_questions && self != nullptr &&
         net::is_same_address(self->address, own_.for_peers);
}

StartQuestion Beacon::call_to(const AdminTarget& port) const {
  return {.from = node_.raft().options().id,
          .port = port.peer == nobody ? reachable_admin_port(own_) : own_.for_peers,
          .name = name_in_calls(node_)};
}

void Beacon::follow_name(Port& port) {
  const auto address = address_of(port.target.address);
  const auto found = address ? network_.resolver().find(*address) : std::nullopt;
  std::set<std::string> hosts;
  for (const net::Address& each : found ? found->value_or(net::Addresses()) : net::Addresses())
    hosts.insert(each.host);
  if (std::exchange(port.hosts, hosts) == hosts) return;
  port.servers.clear();
  port.survey.reset();
}

void Beacon::take_answers(Port& port) {
  port.servers.clear();
  for (const PortAnswer& answer : port.survey->answers()) {
    const bool has_our_data = answer.standing && answer.standing->founding == NodeInternals::founding_of(node_);
    port.servers.insert(has_our_data ? answer.standing->id : nobody);
  }
  port.survey.reset();
}

// Only a leader knows who answers, so its followers leave silent members to it.
bool Beacon::is_live_member(NodeId id) const {
  const Raft& raft = node_.raft();
  if (id == raft.options().id) return true;
  if (raft.leader() == nobody || !raft.cluster().is_member(id)) return false;
  const Instant lately = network_.executor().now() - (listening_time_ / 3);
  if (const auto* const follower = std::get_if<Follower>(&raft.role_state())) return follower->last_heard > lately;
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  return leader != nullptr && std::ranges::any_of(leader->peers, [&](const auto& peer) {
           return peer.id == id && peer.last_heard > lately;
         });
}

}  // namespace keel
