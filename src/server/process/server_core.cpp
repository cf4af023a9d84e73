#include "server/process/server_core.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "node/node_internals.hpp"
#include "runtime/machine/release_hash.hpp"
#include "runtime/net/same_address.hpp"
#include "server/access/guard.hpp"
#include "server/group/first_start.hpp"
#include "server/group/machine_options.hpp"
#include "server/group/replay.hpp"
#include "server/process/correction.hpp"

namespace keel {
namespace {

constexpr Duration listen_interval = std::chrono::seconds(1);

}  // namespace

Result<void> ServerCore::open(ReplicaOptions options, StateMachine& machine) {
  KEEL_TRY(add_own_address(options));
  KEEL_TRY(settle_start(options, is_joiner(platform_.network().resolver(), options)));
  if (!options.admin.listen.empty()) events_ = std::make_unique<EventRecord>(NodeId(options.id), executor_);
  std::vector<Observer*> observers{events_.get(), options.observer};
  std::erase(observers, nullptr);
  announcer_.start(EventLog(options.log, options.log_levels), std::move(observers));
  KEEL_TRY(open_guard(options));

  ReplicaSettings settings = settings_for(options);
  if (options.tune) options.tune(settings);
  KEEL_TRY(validate(settings.tcp));
  const bool is_catalogue = parts_.group != GroupId();  // whose requests may be repeated
  if (is_catalogue) options.exactly_once = false;
  KEEL_ASSIGN(auto wanted, layers_for(options, machine));
  if (is_catalogue) wanted.default_sessions = false;
  options.machine_thread = wanted.thread;
  driver_.emplace(machine, wanted);
  group_.calls().run_queries_on(machine_.emplace(driver_->outermost(), executor_, announcer_.log()));
  machine_->check_at_start();
  KEEL_TRY(start_group(options, settings));
  warn_of_unrecorded_address(options);

  Node& node = group_.node();
  machine_->start([&in_force = node.raft()] {
    return MachineRunner::Timeouts{in_force.options().heartbeat_interval, in_force.options().election_timeout};
  });
  peers_.hub->set_first_members(describe_founders(*node.raft().genesis()));
  leader_work_.serve(node);
  const auto confirm = [&node](Completion<Index> done) {
    node.read({.timeout = 2 * node.raft().options().election_timeout}, std::move(done));
  };
  KEEL_TRY(guard_->follow(node.status().members, options.cluster, confirm));
  node.add_observer(*guard_);
  if (peer_access_) peer_access_->watch(*peers_.hub);
  if (const NodeStatus status = node.status(); !status.is_joining)
    peers_.hub->members(parts_.group, status.members->members);  // the node tells them only in its first turn
  peers_.hub->prefer_changed_addresses(node.raft().genesis()->configuration.members);
  if (settings.tcp.silence_timeout == options.election_timeout)  // not if it was tuned
    node.add_observer(shared_timeout_.emplace(*peers_.hub, options.election_timeout, *node.status().members));
  NodeInternals::set_claimed_address(node, [this](NodeId peer) { return peers_.hub->address_claimed_by(peer); });
  RefusedLeader& refused = refused_leader_.emplace(node, executor_, announcer_.log());
  peers_.hub->on_shut_out([&refused](NodeId peer) { refused.refused_by(peer); });
  KEEL_ASSIGN(const auto ports, StartPorts::of(platform_, options, guard_->joining()));
  if (fitted_) {
    seeker_ = std::make_unique<ClusterSeeker>(
        ClusterSeeker::Parts{group_, platform_.network(), *peers_.hub, *disk_, announcer_.log()}, ports, options,
        fitted_->has_verdict);
  }
  address_check_.emplace(platform_.network(), ports, NodeId(options.id));
  peer_routes_.emplace(PeerRoutes::Parts{group_, platform_.network(), *address_check_, *peers_.hub, *guard_,
                                         parts_.groups, seeker_.get()});
  KEEL_TRY(open_ports(options, *machine_));
  KEEL_TRY(group_.run(options, settings, guard_->joining()));
  start_beacon(options, ports);
  if (seeker_) seeker_->start();
  return listen(options.listen.empty() ? options.members.at(options.id) : options.listen);
}

// A server that only joins through admin ports calls none of them later, because a call carries its token.
void ServerCore::start_beacon(const ReplicaOptions& options, const StartPorts& ports) {
  std::vector<AdminTarget> called = seeker_ ? ports.all() : ports.peer_ports();
  for (const Member& first : group_.node().raft().genesis()->configuration.members) {
    const auto address = net::Address::parse(first.address);
    if (address && !options.members.contains(first.id.value())) called.push_back(ports.peer_port(first.id, *address));
  }
  if (called.empty()) return;
  beacon_.emplace(group_.node(), platform_.network(), called,
                  Beacon::OwnPorts{options.members.at(options.id), admin_address()});
}

Result<void> ServerCore::open_guard(const ReplicaOptions& options) {
  KEEL_TRY(check_security_options(options));
  KEEL_ASSIGN(guard_, Guard::open(options, platform_, announcer_.log()));
  editor_.emplace(executor_, group_, *guard_);
  if (guard_->has_tls()) peer_access_.emplace(*guard_, executor_, [this] { return group_.newer_members(); });
  return {};
}

ReplicaSettings ServerCore::settings_for(const ReplicaOptions& options) {
  NodeOptions node{.raft = {.id = NodeId(options.id), .group = parts_.group, .seed = platform_.random_number()}};
  node.contacts = members_of(options.members);
  node.start = options.start;
  node.internal.waits_for_server = intent_of(options).seeks;
  node.internal.asks_to_join = node.internal.waits_for_server || !options.join_through.empty();
  node.raft.election_timeout = options.election_timeout;
  node.raft.heartbeat_interval = options.heartbeat_interval;
  node.check_interval = options.check_interval;
  node.release = hash_of_release(options.release);
  node.hold_differing_release = options.hold_differing_release;
  node.max_machine_stall = options.max_machine_stall;
  node.skip_entry = options.skip_entry;
  node.internal.why_unreachable = [this] {
    if (seeker_ && !seeker_->reason().empty()) return seeker_->reason();
    return peers_.hub == nullptr ? std::string() : peers_.hub->why_unreachable();
  };
  node.internal.requires_tls = guard_->requires_tls();
  // A leader without TLS revokes too, because the other members may have certificates already.
  node.internal.revoke_until = [this](NodeId) { return executor_.wall_now(); };
  if (peer_access_) node.internal.revoke_until = [this](NodeId member) { return peer_access_->revoke_until(member); };
  TcpOptions tcp;
  tcp.self.cluster_name = options.cluster;
  tcp.self.node = NodeId(options.id);
  for (const auto& [id, address] : options.members) {
    tcp.addresses[NodeId(id)] = tcp.fallback_addresses[NodeId(id)] = address;
    if (id == options.id) tcp.self.address = address;
  }
  tcp.self.member_data = options.member_data;
  if (!options.member_data.empty())
    tcp.on_hello = [this](const wire::Hello& peer) { group_.heard_data(peer.node, peer.member_data); };
  tcp.silence_timeout = options.election_timeout;
  tcp.log = [this](LogLevel level, std::string_view line) {
    announcer_.log().write(LogSubject::transport, level, line);
  };
  tcp.how_to_join = [this]() -> std::string {
    const std::string first = group_.first_members();
    return first.empty() ? first : "to join, start with an empty directory and the first members " + first;
  };
  return {.node = std::move(node), .log = {.salt_seed = platform_.random_number()}, .tcp = std::move(tcp)};
}

Result<void> ServerCore::prepare_directory(const ReplicaOptions& options, const ReplicaSettings& settings) {
  const Preparation due = plan_preparation(intent_of(options), find_markers(platform_, options.directory));
  const SurveyGroups survey = parts_.survey_groups;
  if (due.finishes_emptying) KEEL_TRY(finish_emptying(platform_, options));
  if (due.drops_answer) KEEL_TRY(drop_answer(platform_, options));
  if (due.finishes_correction) KEEL_TRY(finish_correction(platform_, options, parts_.group, survey));
  if (due.moves_log) KEEL_TRY(move_unstarted_log(platform_, options));
  if (due.replays_log) KEEL_TRY(replay_recovered_log(options, settings, *machine_, platform_, announcer_.log()));
  if (due.fits_directory) {
    KEEL_ASSIGN(fitted_, fit_directory(platform_, options, parts_.group, survey, announcer_.log()));
  }
  return {};
}

Result<void> ServerCore::start_group(ReplicaOptions& options, ReplicaSettings& settings) {
  if (auto ready = prepare_directory(options, settings); !ready) return in_directory(options, ready.error());
  auto disk = platform_.open_directory(options.directory);
  // The error is `invalid` because the directory is at fault, not the disk.
  if (!disk) return fail(ErrorCode::invalid, disk.error().message);
  disk_ = std::move(*disk);
  KEEL_ASSIGN(auto genesis, fitted_ ? std::optional(fitted_->genesis) : find_genesis(platform_, *disk_, options));
  const auto identity = open_data_directory(*disk_, {.cluster = genesis ? genesis->cluster_id() : ClusterId(),
                                                     .cluster_name = options.cluster,
                                                     .group = parts_.group,
                                                     .node = NodeId(options.id)});
  if (!identity) return in_directory(options, identity.error());

  // The stored id, not that of the genesis: an address may have changed since the first start.
  settings.tcp.self.cluster = identity->cluster;
  settings.tcp.self.cluster_name = identity->cluster_name;
  settings.tcp.how_to_join = [this, advice = std::move(settings.tcp.how_to_join)] {
    if (seeker_) seeker_->heard_other_genesis();
    return advice ? advice() : std::string();
  };
  peers_ = parts_.open_peers(settings.tcp);
  if (peer_access_) peers_.hub->set_guard(*peer_access_);
  Transport& transport = settings.wrap ? settings.wrap(*peers_.transport) : *peers_.transport;
  const bool can_join = fitted_ ? fitted_->sees_leader : !options.join_through.empty();
  return group_.start(options, settings, {*disk_, *identity, std::move(genesis), transport, *machine_, can_join});
}

// Either address may be the right one, because `keelctl move` does not change the options.
void ServerCore::warn_of_unrecorded_address(const ReplicaOptions& options) {
  const NodeStatus status = group_.node().status();
  const Member* const self = status.members->find(NodeId(options.id));
  const std::string& given = options.members.at(options.id);
  if (self == nullptr || status.is_joining || status.members->members.size() == 1) return;
  if (net::is_same_address(self->address, given)) return;
  announcer_.log().write(LogSubject::membership, LogLevel::warn,
                         fmt::format("this node's log has it at {0}, but its options say {1}, where the other members "
                                     "do not look for it; if it has moved, run 'keelctl move {2} {1}'",
                                     self->address, given, options.id));
}

Result<void> ServerCore::open_ports(const ReplicaOptions& options, StateMachine& machine) {
  descriptor_alarm_.start();
  if (!options.clients.listen.empty()) {
    KEEL_ASSIGN(clients_, ClientPort::open(options.clients, {options.cluster, group_.node(), platform_, *guard_,
                                                             machine, parts_.responder, announcer_.log()}));
  }
  if (options.admin.listen.empty()) return {};
  KEEL_ASSIGN(admin_,
              Admin::open(options.admin, {options.cluster, group_, *peers_.hub, *events_, platform_, *guard_, *editor_,
                                          *address_check_, clients_.get(), parts_.groups,
                                          options.machine_thread ? &driver_->outermost() : nullptr, seeker_.get()}));
  return {};
}

// A container may start before the name service knows it, so a name without an address is tried again.
Result<void> ServerCore::listen(const std::string& address) {
  const auto listening = peers_.hub->listen(address);
  if (listening || listening.error().code != ErrorCode::not_found) return listening;
  const auto tell = [this](const std::string& line) {
    announcer_.log().write(LogSubject::transport, LogLevel::warn, line);
  };
  tell(listening.error().message + "; retrying every second");
  listen_again_.after(listen_interval, [this, address, tell] {
    if (const auto later = listen(address); !later) tell(later.error().message);
  });
  return {};
}

void ServerCore::close(Completion<void> done) {
  if (done) closing_.push_back(std::move(done));
  if (is_stopped_) return stop();
  if (std::exchange(is_closing_, true)) return;
  if (admin_) admin_->begin_closing();
  if (clients_) clients_->begin_closing();
  group_.calls().close();
  leader_work_.close();
  if (is_stopped_) return;  // a task's stop callback may have called `stop`
  group_.hand_over([this] {
    if (!is_stopped_ && machine_) group_.save_last_snapshot([this] { machine_->drain([this] { stop(); }); });
  });
}

void ServerCore::stop() {
  if (!std::exchange(is_stopped_, true)) {
    listen_again_.cancel();
    descriptor_alarm_.stop();
    if (editor_) editor_->stop();
    leader_work_.close();
    if (seeker_) seeker_->stop();
    beacon_.reset();
    if (address_check_) address_check_->stop();
    group_.stop();
    consumers_->stop();
    if (admin_) admin_->stop();
    if (clients_) clients_->stop();
    if (peers_.hub != nullptr) peers_.hub->stop();
    if (peer_routes_) peer_routes_->stop();
    if (peer_access_) peer_access_->stop();
    if (guard_) guard_->stop();
    if (disk_) disk_->stop();  // the directory can be opened again at once
    if (parts_.stopped) parts_.stopped();
  }
  if (driver_) driver_->end_tasks();
  if (closing_.empty()) return;
  leader_work_.when_ended([closing = std::exchange(closing_, {})]() mutable {
    for (Completion<void>& done : closing)
      done({});
  });
}

}  // namespace keel
