// A replica's life cycle: how its components are created, run and stopped.
#include "replica/core.hpp"

#include <algorithm>
#include <random>

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "asio/callbacks.hpp"
#include "port/thread.hpp"
#include "replica/first_start.hpp"
#include "replica/invitation.hpp"
#include "replica/replay.hpp"
#include "replica/skip_variable.hpp"
#include "storage/wal/wal_recovery.hpp"

namespace keel {
namespace {

constexpr Duration listen_interval = std::chrono::seconds(1);
// Shorter problems are elections and restarts, which the watch does not report.
constexpr int election_timeouts_until_told = 10;
constexpr Duration start_grace = std::chrono::seconds(10);  // for the other members to start too
constexpr Duration shortest_watch_interval = std::chrono::milliseconds(100);

std::uint64_t random_number() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

// "1=10.0.0.1:7101,2=10.0.0.2:7101"
std::string list_of(const std::vector<Member>& members) {
  std::string list;
  for (const Member& member : members)
    list += fmt::format("{}{}={}", list.empty() ? "" : ",", member.id.value(), member.address);
  return list;
}

std::vector<Member> members_of(const std::map<std::uint64_t, std::string>& addresses) {
  std::vector<Member> members;
  members.reserve(addresses.size());
  for (const auto& [id, address] : addresses)
    members.push_back({.id = NodeId(id), .address = address});
  return members;
}

// The components report file names without the directory; only the error `locked` includes it.
std::unexpected<Error> in_directory(const ReplicaOptions& options, Error error) {
  if (error.code != ErrorCode::locked) error.message = options.directory.string() + ": " + error.message;
  if (error.code == ErrorCode::io) error.code = ErrorCode::storage_failed;
  return std::unexpected(std::move(error));
}

}  // namespace

Result<Genesis> genesis_of(const ReplicaOptions& options) {
  const auto& members = options.first_members.empty() ? options.members : options.first_members;
  Genesis genesis = make_genesis(options.cluster, members_of(members));
  if (auto valid = validate(genesis); !valid) return std::unexpected(valid.error());
  if (!options.members.contains(options.id)) {
    return fail(ErrorCode::invalid, fmt::format("id {} is not among the members", options.id));
  }
  return genesis;
}

Replica::Core::Core(boost::asio::io_context* loop)
    : own_loop_(loop == nullptr ? std::make_unique<boost::asio::io_context>(1) : nullptr),
      loop_(loop == nullptr ? *own_loop_ : *loop),
      executor_(loop_) {}

Result<void> Replica::Core::open(ReplicaOptions options, StateMachine& machine) {
  if (options.join_through.empty()) {
    if (const auto genesis = genesis_of(options); !genesis) return std::unexpected(genesis.error());
  } else if (!options.members.contains(options.id)) {
    return fail(ErrorCode::invalid, fmt::format("id {} is not among the members: a replica that joins must give the "
                                                "address at which the others reach it",
                                                options.id));
  }
  if (options.start == Start::new_cluster && !options.join_through.empty())
    return fail(ErrorCode::invalid, "a replica cannot both found a new cluster and join one: leave out one of the two");
  std::vector<Observer*> observers;
  if (!options.admin.listen.empty()) observers.push_back(&events_.emplace(NodeId(options.id), executor_));
  if (options.observer != nullptr) observers.push_back(options.observer);
  announcer_.start(EventLog(options.log, options.log_levels), std::move(observers));
  has_sessions_ = dynamic_cast<const SessionMachine*>(&machine) != nullptr;
  has_gate_ = options.gate != nullptr;
  ReplicaSettings settings = settings_for(options);
  if (auto read = read_skip_variable(settings.node); !read) return read;
  if (options.tune) options.tune(settings);
  if (auto valid = validate(settings.tcp); !valid) return valid;
  if (auto finished = finish_new_directory(options, settings, machine); !finished)
    return in_directory(options, finished.error());

  auto disk = PosixDisk::open(options.directory, executor_);
  if (!disk) return fail(ErrorCode::invalid, disk.error().message);  // the directory, not the disk
  disk_ = std::move(*disk);
  auto genesis = find_genesis(options);
  if (!genesis) return std::unexpected(genesis.error());
  const auto identity = open_data_directory(*disk_, {.cluster = *genesis ? (*genesis)->cluster_id() : ClusterId(),
                                                     .cluster_name = options.cluster,
                                                     .group = GroupId(),
                                                     .node = NodeId(options.id)});
  if (!identity) return in_directory(options, identity.error());

  // The stored id, not that of the genesis: an address may have changed since the first start.
  settings.tcp.self.cluster = identity->cluster;
  settings.tcp.self.cluster_name = identity->cluster_name;
  transport_ = std::make_unique<TcpTransport>(executor_, settings.tcp);
  Transport& transport = settings.wrap ? settings.wrap(*transport_) : *transport_;

  StateMachine& used = resumed_ ? *resumed_ : machine;
  if (auto started = start_node(settings, std::move(*genesis), options, *identity, transport, used); !started) {
    return in_directory(options, started.error());
  }
  if (options.join_through.empty()) {
    if (auto same = check_members(options.members); !same) return in_directory(options, same.error());
  }
  prefer_changed_addresses(options.members);
  if (settings.tcp.silence_timeout == options.election_timeout)  // not if it was tuned
    node_->add_observer(shared_timeout_.emplace(*transport_, options.election_timeout, *node_->status().members));
  if (auto opened = open_clients(options); !opened) return opened;
  if (auto opened = open_admin(options); !opened) return opened;
  if (auto begun = begin_joining(options, settings); !begun) return begun;
  if (!joiner_ && node_->status().is_joining) {
    announcer_.log().write(
        LogSubject::membership, LogLevel::warn,
        "this node founds no cluster, and waits for a leader to send it the data; if it has lost its "
        "directory, let it join (docs/operating.md); to found a cluster, start it as `new`");
  }
  if (options.log) watch(settings.node);
  return listen(options.listen.empty() ? options.members.at(options.id) : options.listen);
}

// Does what a restore or a recovery has left to the first start.
Result<void> Replica::Core::finish_new_directory(const ReplicaOptions& options, const ReplicaSettings& settings,
                                                 StateMachine& machine) {
  if (auto moved = move_unstarted_log(options); !moved) return moved;
  auto resumed = replay_recovered_log(options, settings, machine, loop_, announcer_.log());
  if (!resumed) return std::unexpected(std::move(resumed).error());
  resumed_ = std::move(*resumed);
  return {};
}

Result<void> Replica::Core::open_admin(const ReplicaOptions& options) {
  if (options.admin.listen.empty()) return {};
  auto admin =
      Admin::open(options.admin,
                  {options.cluster, *node_, [this] { return transport_->stats(); }, *events_, network_, clients_.get(),
                   [this](std::vector<MemberChange> changes, ChangeOptions change, Completion<Index> done) {
                     change_members(std::move(changes), change, std::move(done));
                   },
                   backup_calls()});
  if (!admin) return std::unexpected(admin.error());
  admin_ = std::move(*admin);
  return {};
}

Result<void> Replica::Core::open_clients(const ReplicaOptions& options) {
  if (options.clients.listen.empty()) return {};
  auto clients = ClientPort::open(options.clients, {options.cluster, *node_, network_, has_sessions_});
  if (!clients) return std::unexpected(clients.error());
  clients_ = std::move(*clients);
  return {};
}

Result<std::optional<Genesis>> Replica::Core::find_genesis(ReplicaOptions& options) {
  const bool has_nobody_to_ask = options.join_through.empty() && options.members.size() == 1;
  const bool needs_data = options.start == Start::existing && has_nobody_to_ask;
  if (options.join_through.empty() && !needs_data) return genesis_of(options);
  const auto owner = read_data_directory(*disk_);
  if (!owner && owner.error().code != ErrorCode::not_found) return in_directory(options, owner.error());
  if (needs_data && owner) return genesis_of(options);
  if (needs_data) {
    return in_directory(options,
                        {ErrorCode::not_found,
                         "no data here, and a start as `existing` founds no cluster: mount the disk; or, if the "
                         "data is lost, join the cluster through another node; or start as `new` to found one"});
  }
  std::optional<Genesis> genesis;
  if (!owner) {
    auto told = ask_for_genesis(options);
    if (!told) return std::unexpected(told.error());
    genesis = std::move(*told);
  }
  if (options.cluster.empty()) options.cluster = owner ? owner->cluster_name : genesis->cluster_name;
  return genesis;
}

Result<Genesis> Replica::Core::ask_for_genesis(const ReplicaOptions& options) {
  auto invitation = ask_for_invitation(options);
  if (!invitation) return std::unexpected(invitation.error());
  if (auto free = check_address_is_free(*invitation, NodeId(options.id), options.members.at(options.id)); !free)
    return std::unexpected(free.error());
  const std::string& name = invitation->genesis.cluster_name;
  if (options.cluster.empty() || options.cluster == name) return std::move(invitation->genesis);
  return fail(ErrorCode::wrong_cluster,
              fmt::format("cannot join: this is cluster \"{}\", not \"{}\"", name, options.cluster));
}

Result<void> Replica::Core::begin_joining(const ReplicaOptions& options, const ReplicaSettings& settings) {
  if (options.join_through.empty()) return {};
  auto ports = ports_to_join(options);
  if (!ports) return std::unexpected(ports.error());
  auto log = settings.join_log ? settings.join_log : [this](std::string_view line) {
    announcer_.log().write(LogSubject::membership, LogLevel::info, line);
  };
  joiner_ = std::make_unique<Joiner>(std::move(*ports), options.members.at(options.id),
                                     Joiner::Parts{*node_, network_, std::move(log)});
  joiner_->start();
  return {};
}

ReplicaSettings Replica::Core::settings_for(const ReplicaOptions& options) {
  NodeOptions node{.raft = {.id = NodeId(options.id), .seed = random_number()}};
  node.contacts = members_of(options.members);
  node.asks_to_join = !options.join_through.empty();
  node.start = node.asks_to_join ? Start::existing : options.start;
  node.raft.election_timeout = options.election_timeout;
  node.raft.heartbeat_interval = options.heartbeat_interval;
  node.check_interval = options.check_interval;
  node.skip_entry = options.skip_entry;
  TcpOptions tcp;
  tcp.self.cluster_name = options.cluster;
  tcp.self.node = NodeId(options.id);
  for (const auto& [id, address] : options.members) {
    tcp.addresses[NodeId(id)] = tcp.fallback_addresses[NodeId(id)] = address;
    if (id == options.id) tcp.self.address = address;
  }
  tcp.silence_timeout = options.election_timeout;
  tcp.log = [this](LogLevel level, std::string_view line) {
    announcer_.log().write(LogSubject::transport, level, line);
  };
  tcp.how_to_join = [this]() -> std::string {
    const std::string first = first_members();
    return first.empty() ? first : "to join, start with an empty directory and the first members " + first;
  };
  return {.node = std::move(node), .log = {.salt_seed = random_number()}, .tcp = std::move(tcp)};
}

// An address that was changed here since the cluster was founded takes precedence over the one in the log. But one that was
// left as it was must not hide that the member has moved by `change_members`. For members that came later nothing says which
// of the two is newer, so the one given here is only a fallback.
void Replica::Core::prefer_changed_addresses(const std::map<std::uint64_t, std::string>& given) {
  std::map<NodeId, std::string> changed;
  for (const auto& [id, address] : given) {
    const Member* first = node_->raft().genesis()->configuration.find(NodeId(id));
    if (first != nullptr && first->address != address) changed[NodeId(id)] = address;
  }
  transport_->set_addresses(std::move(changed));
}

// On a member's first start the genesis becomes the first entry of its log; every later start finds it there.
Result<void> Replica::Core::start_node(const ReplicaSettings& settings, std::optional<Genesis> genesis,
                                       const ReplicaOptions& options, const DirectoryIdentity& identity,
                                       Transport& transport, StateMachine& machine) {
  const LogIdentity owner{.cluster = identity.cluster, .group = identity.group, .node = identity.node};
  const auto start = [&](bool first) {
    log_.reset();  // a log can be opened only once
    log_ = options.make_log ? options.make_log(executor_, owner)
                            : std::make_unique<WriteAheadLog>(*disk_, executor_, settings.log, owner);
    snapshots_ = std::make_unique<FileSnapshotStore>(*disk_, executor_, owner, settings.snapshots);
    const Pilot parts{.transport = transport,
                      .log = *log_,
                      .machine = machine,
                      .snapshots = snapshots_.get(),
                      .observer = &announcer_,
                      .gate = options.gate};
    if (!first) return Node::start(settings.node, parts, executor_);
    return options.join_through.empty() ? Node::bootstrap(*genesis, settings.node, parts, executor_)
                                        : Node::join(*genesis, settings.node, parts, executor_);
  };
  const bool may_found = options.join_through.empty();
  if (may_found && !options.make_log && !has_log_files(*disk_).value_or(true)) {  // before an empty log is created
    if (auto fresh = check_never_had_data(*disk_); !fresh) return fresh;
  }
  auto node = start(false);
  if (!node && node.error().code == ErrorCode::not_found) {
    if (options.make_log && has_log_files(*disk_).value_or(false)) {
      return fail(ErrorCode::invalid,
                  "this directory has a write-ahead log, and the store from `make_log` is empty: start without "
                  "`make_log`. To change the store, let this node join with an empty directory");
    }
    if (auto fresh = may_found ? check_never_had_data(*disk_) : Result<void>(); !fresh) return fresh;
    if (!genesis) {  // the first start was interrupted before it wrote a log
      auto told = ask_for_genesis(options);
      if (!told) return std::unexpected(told.error());
      genesis = std::move(*told);
    }
    if (identity.cluster != genesis->cluster_id()) {
      return fail(ErrorCode::wrong_cluster,
                  "this directory was created for a cluster with other initial members or addresses, and has no log. "
                  "If it had another log store, start with that `make_log`. If its first start "
                  "did not finish, start the replica with those members, or with an empty directory");
    }
    node = start(true);
  }
  if (!node) return std::unexpected(node.error());
  node_ = std::move(*node);
  return {};
}

// As long as the members were never changed, a list with other ids most likely belongs to another cluster.
Result<void> Replica::Core::check_members(const std::map<std::uint64_t, std::string>& given) const {
  const Configurations& configurations = node_->raft().configurations();
  const std::vector<Member>& known = configurations.current()->members;
  const NodeId self = node_->raft().options().id;
  if (configurations.changed_at() > Index(1) || configurations.current()->find(self) == nullptr) return {};
  if (std::ranges::equal(known, given, {}, &Member::id, [](const auto& member) { return NodeId(member.first); }))
    return {};
  return fail(
      ErrorCode::wrong_cluster,
      fmt::format("this data belongs to a cluster with members {}, which are not the members given: use another "
                  "directory, or start the replica with the members it knows",
                  list_of(known)));
}

std::string Replica::Core::first_members() const {
  // Another new node does not know either.
  if (node_ == nullptr || node_->raft().commit() <= Index(1)) return {};
  return list_of(node_->raft().genesis()->configuration.members);
}

// Reports what lasts, and therefore no event shows.
void Replica::Core::watch(const NodeOptions& options) {
  const Duration timeout = options.raft.election_timeout;
  watch_.emplace(election_timeouts_until_told * timeout, start_grace, options.min_free_bytes, executor_.now());
  watch_again();
}

void Replica::Core::watch_again() {
  const Duration timeout = node_->raft().options().election_timeout;
  watch_->set_patience(election_timeouts_until_told * timeout);
  watch_->look(node_->status(), executor_.now(), [this](LogSubject subject, std::string_view line) {
    announcer_.log().write(subject, LogLevel::warn, line);
  });
  look_again_ = executor_.at(executor_.now() + std::max(timeout, shortest_watch_interval), [this] { watch_again(); });
}

// A container may start before the name service knows it, so a name without an address is tried again.
Result<void> Replica::Core::listen(const std::string& address) {
  const auto listening = transport_->listen(address);
  if (listening || listening.error().code != ErrorCode::not_found) return listening;
  const auto tell = [this](const std::string& line) {
    announcer_.log().write(LogSubject::transport, LogLevel::warn, line);
  };
  tell(listening.error().message + "; retrying every second");
  listen_again_ = executor_.at(executor_.now() + listen_interval, [this, address, tell] {
    listen_again_ = TimerId();
    if (const auto later = listen(address); !later) tell(later.error().message);
  });
  return {};
}

void Replica::Core::start_thread() {
  busy_.emplace(loop_.get_executor());
  thread_ = keel::start_thread([self = shared_from_this()] { self->run(); });
}

void Replica::Core::run() {
  run_callbacks(loop_,
                [this](std::string_view line) { announcer_.log().write(LogSubject::client, LogLevel::error, line); });
  executor_.close();  // later tasks are destroyed, which completes their calls with an error
}

void Replica::Core::status(Completion<NodeStatus> done) {
  executor_.post([this, done = std::move(done)]() mutable { done(node_->status()); });
}

void Replica::Core::close(Completion<void> done) {
  executor_.post([this, done = std::move(done)]() mutable { hand_over_and_stop(std::move(done)); });
}

void Replica::Core::hand_over_and_stop(Completion<void> done) {
  if (done) closing_.push_back(std::move(done));
  if (is_stopped_) return stop();
  if (closed_.exchange(true)) return;  // already closing
  if (admin_) admin_->begin_closing();
  if (clients_) clients_->begin_closing();
  const NodeId successor = node_->raft().best_successor();
  if (successor == nobody) return stop();
  node_->transfer_leadership(successor, [this](const Result<void>&) { executor_.post([this] { stop(); }); });
}

// May be called from a callback of the node, so nothing is destroyed yet.
void Replica::Core::stop() {
  closed_ = true;
  if (!std::exchange(is_stopped_, true)) {
    executor_.cancel(std::exchange(listen_again_, TimerId()));
    executor_.cancel(std::exchange(look_again_, TimerId()));
    backups_.stop();
    node_->stop();
    if (admin_) admin_->stop();
    if (clients_) clients_->stop();
    if (joiner_) joiner_->stop();
    retries_.end();
    admission_.end();
    transport_->stop();
    disk_->stop();  // the directory can be opened again at once
    // After the callbacks that were posted before. Whoever waits for this may destroy the replica.
    boost::asio::post(loop_, [self = shared_from_this()] { self->stopped_.set_value(); });
  }
  for (Completion<void>& done : std::exchange(closing_, {}))
    done({});
}

// Whether the caller is on the replica's thread, or there is no such thread.
bool Replica::Core::is_here() const {
  return own_loop_ ? thread_.get_id() == std::this_thread::get_id() : executor_.is_here();
}

void Replica::Core::close_and_wait() {
  if (is_here()) return stop();
  close({});
  // A given loop may be stopped meanwhile, and then nobody else would finish this.
  while (when_stopped_.wait_for(std::chrono::milliseconds(10)) != std::future_status::ready) {
    if (is_here()) return stop();
  }
}

void Replica::Core::end() {
  close_and_wait();
  if (own_loop_) {
    boost::asio::post(loop_, [this] { loop_.stop(); });
    is_here() ? thread_.detach() : thread_.join();
  } else if (loop_.get_executor().running_in_this_thread()) {
    // This may be a callback from the transport, which must not be destroyed before it returns.
    boost::asio::post(loop_, [self = shared_from_this()] {});
  }
}

}  // namespace keel
