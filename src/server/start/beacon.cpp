#include "server/start/beacon.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <variant>

#include "node/node_internals.hpp"

namespace keel {

Beacon::Beacon(Node& node, net::Network& network, const std::vector<AdminTarget>& ports, StartQuestion call,
               Duration listening_time)
    : node_(node), network_(network), call_(std::move(call)), listening_time_(listening_time), ports_(ports.size()) {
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
    if (!is_served && !port.survey)
      port.survey.emplace(network_, std::vector{port.target}, call_, listening_time_ / 2, [] {});
  }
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
  if (id == call_.from) return true;
  if (raft.leader() == nobody || !raft.cluster().is_member(id)) return false;
  const Instant lately = network_.executor().now() - (listening_time_ / 3);
  if (const auto* const follower = std::get_if<Follower>(&raft.role_state())) return follower->last_heard > lately;
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  return leader != nullptr && std::ranges::any_of(leader->peers, [&](const auto& peer) {
           return peer.id == id && peer.last_heard > lately;
         });
}

}  // namespace keel
