#include "keelkv/server/kv_process.hpp"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <map>

#include <fmt/format.h>

#include "common/option_names.hpp"
#include "core/base/text.hpp"
#include "keel/asio/run.hpp"
#include "keelkv/config/token_credential.hpp"
#include "keelkv/server/info.hpp"
#include "keelkv/server/resource_limits.hpp"
#include "runtime/net/system/system_resolver.hpp"
#include "server/process/server_core.hpp"

namespace keelkv {

namespace {

// Where this node listens for peers. Behind NAT this differs from the address that peers connect to.
std::string peer_address(const KvSettings& settings) {
  if (settings.bind) return to_string(*settings.bind);
  return settings.address_for_peers();
}

constexpr Duration max_final_send_wait = std::chrono::milliseconds(200);

constexpr std::string_view repair_disk = "; replace or repair the disk, then start this node again";
constexpr std::string_view free_disk = "; make room on the disk, then start this node again";

// Why this process cannot write to the directory, or create it; 0 if it can.
int write_error(std::filesystem::path directory) {
  struct statvfs mount{};
  while (::statvfs(directory.c_str(), &mount) != 0) {
    if (errno != ENOENT || !directory.has_relative_path()) return errno;
    directory = directory.parent_path();
  }
  // access() would report a missing permission first.
  if ((mount.f_flag & ST_RDONLY) != 0) return EROFS;
  return ::access(directory.c_str(), W_OK) == 0 ? 0 : errno;
}

std::string_view advice_for(ErrorCode code, const KvSettings& settings) {
  const bool may_be_of_directory = code == ErrorCode::storage_failed || code == ErrorCode::invalid;
  const int cause = may_be_of_directory ? write_error(settings.data) : 0;
  if (cause == EROFS) {
    return "; mount the data directory for writing, or add it to ReadWritePaths of a systemd unit. If the kernel has "
           "made it read-only after errors, repair the disk";
  }
  if (cause == EACCES) return "; check that the disk is mounted, and give the data directory to this user with chown";
  if (code == ErrorCode::overloaded) return free_disk;
  if (code == ErrorCode::storage_failed) return repair_disk;
  if (code == ErrorCode::io && !settings.bind) return " (--bind sets another address to listen on)";
  return {};
}

bool is_disk_error(ErrorCode code) {
  return code == ErrorCode::storage_failed || code == ErrorCode::io || code == ErrorCode::corrupt;
}

}  // namespace

KvProcess::KvProcess(KvSettings settings, LineWriter& errors)
    : settings_(std::move(settings)),
      errors_(errors),
      logs_(settings_.id, settings_.log_level, errors),
      failures_([this](const Error& error) { failed(error); }),
      resident_limit_(machine_memory(), data_memory(settings_).own + data_memory(settings_).most) {
  machine_.enable_yielding(executor_);
  machine_.set_hard_memory_limit(data_memory(settings_).most);
  machine_.set_script_log([this](int level, std::string_view text) {
    const auto shown = level < 2 ? spdlog::level::debug : level == 2 ? spdlog::level::info : spdlog::level::warn;
    logs_.of(LogSubject::client).log(shown, "script: {}", text);
  });
}

KvProcess::~KvProcess() { stop(); }

// Clients are accepted last, once the node is running.
Result<void> KvProcess::start() {
  if (auto enough = bound_clients(); !enough) return enough;
  warn_if_maxmemory_too_high();
  if (auto known = await_names(); !known) return known;
  if (auto opened = open_trace(); !opened) return opened;
  if (!settings_.join.empty()) signals_.add(SIGTERM);  // kept while the start asks other nodes
  if (auto opened = open_replica(); !opened) return opened;
  if (auto listening = server_->listen(); !listening) return listening;
  watch_memory();
  watch_password();
  await_signal();
  return {};
}

// A container may run before its name can be resolved, so this waits instead of failing.
Result<void> KvProcess::await_names() {
  const auto peers = parse_host_port(peer_address(settings_));
  if (!peers) return std::unexpected(peers.error());
  auto found = await_name(*peers);
  if (!found) return std::unexpected(found.error());
  peers_at_ = std::move(*found);  // numeric, because the transport does not wait for a slow name server
  if (auto known = await_name(settings_.listen); !known) return std::unexpected(known.error());
  if (!settings_.admin) return {};
  auto admin = await_name(*settings_.admin);
  if (!admin) return std::unexpected(admin.error());
  admin_at_ = std::move(*admin);
  return {};
}

Result<HostPort> KvProcess::await_name(const HostPort& address) {
  bool is_waiting = false;
  while (!stopping_) {
    const auto found = net::look_up(address.host);
    if (found && is_waiting) {
      context_.poll();  // a signal may have arrived meanwhile
      if (stopping_) break;
      signals_.cancel();
      signals_.clear();
    }
    if (found) return HostPort{found->front(), address.port};
    if (!std::exchange(is_waiting, true)) {
      await_signal();  // before logging, because whoever reads the warning may stop the node at once
      logs_.of(LogSubject::transport)
          .warn("cannot listen on {} yet: '{}' has no address: {}; retrying every second", to_string(address),
                address.host, found.error().message);
    }
    context_.run_for(std::chrono::seconds(1));
  }
  return fail(ErrorCode::stopping, "stopped during startup");
}

Result<void> KvProcess::bound_clients() {
  settings_.max_client_memory =
      std::min(settings_.max_client_memory, std::max(machine_memory() / 4, std::uint64_t{1} << 20));
  raise_descriptor_limit();
  const std::uint64_t limit = descriptor_limit();
  const std::uint64_t capacity = client_capacity(settings_);
  if (capacity == 0) {
    return fail(ErrorCode::invalid,
                fmt::format("the limit of {} open files is too low: peers and the log may need {}; raise the limit "
                            "(ulimit -n)",
                            limit, reserved_descriptors(settings_)));
  }
  if (settings_.max_clients <= capacity) return {};
  logs_.of(LogSubject::client)
      .warn(
          "max-clients is {} instead of {}: the limit of open files is {}, of which peers and the log may need {}; to "
          "allow more clients, raise the limit (ulimit -n)",
          capacity, settings_.max_clients, limit, reserved_descriptors(settings_));
  settings_.max_clients = capacity;
  return {};
}

void KvProcess::warn_if_maxmemory_too_high() {
  const std::uint64_t most = data_memory(settings_).most;
  if (max_memory(settings_) <= most) return;
  logs_.of(LogSubject::client)
      .warn(
          "maxmemory is {} bytes, but this node stops when its data takes {}: choose a smaller maxmemory on every "
          "node, or give this node more memory",
          max_memory(settings_), most);
}

// Followers release their free pages too, because the node that admits a write knows only its own memory.
void KvProcess::watch_memory() {
  constexpr int pauses_per_release = 20;  // a release blocks the event loop, for longer in a larger heap
  memory_timer_.after(ResidentLimit::interval, [this] { watch_memory(); });
  std::uint64_t resident = resident_memory().anonymous;
  const Instant now = executor_.now();
  if (resident_limit_.is_tight(resident) && now >= next_release_) {
    const auto began = std::chrono::steady_clock::now();
    release_free_pages();
    const Duration taken = std::chrono::steady_clock::now() - began;
    next_release_ = now + std::max<Duration>(std::chrono::seconds(1), pauses_per_release * taken);
    resident = resident_memory().anonymous;
  }
  const std::uint64_t data = machine_.applied_memory();
  const std::uint64_t limit = resident_limit_.update(data, resident);
  server_->set_resident_limit(limit);
  if (limit >= max_memory(settings_) || !resident_limit_.is_tight(resident) || now < next_memory_warning_) return;
  next_memory_warning_ = now + std::chrono::minutes(10);
  logs_.of(LogSubject::client)
      .warn(
          "this node takes {} of {} bytes of memory, with {} bytes of data, and refuses writes before the data reaches "
          "maxmemory: restart the nodes one at a time to close the gaps that deleted values have left, or give them "
          "more memory",
          resident, machine_memory(), data);
}

// The password of the start stays valid, so that clients can change over at any time. A pipe can be read only once.
void KvProcess::watch_password() {
  std::error_code absent;
  if (!std::filesystem::is_regular_file(settings_.password_file, absent)) return;
  const auto changed = [this, first = settings_.password] {
    server_->users().accept_beside(first, password_file_->get());
    if (password_file_->get() == first) return;
    logs_.of(LogSubject::audit)
        .warn("accepting the new password in {}; the one from this node's start stays valid until it restarts",
              escape_controls(settings_.password_file));
  };
  password_file_.emplace(
      Reloaded<std::string>::Parts{
          .executor = executor_,
          .worker = file_reader_,
          .read = [file = settings_.password_file](const std::string&, WallTime) { return read_password(file); },
          .changed = changed,
          .failed =
              [this](const Error& why) {
                logs_.of(LogSubject::audit).warn("keeping the password in use: {}", why.message);
              }},
      settings_.password);
}

// Errors from the storage layer have file names without their directory, except that of the lock.
std::unexpected<Error> KvProcess::in_data(Error error) const {
  if (error.code != ErrorCode::locked) error.message = settings_.data + ": " + error.message;
  return std::unexpected(std::move(error));
}

Result<void> KvProcess::open_trace() {
  if (settings_.trace.empty()) return {};
  const auto on_error = [this](const std::string& why) { logs_.of(LogSubject::log).error("{}", why); };
  auto file = TraceFile::open(settings_.trace, NodeTrace::first_line(settings_.id), on_error);
  if (!file) return std::unexpected(file.error());
  trace_ = std::make_unique<NodeTrace>(std::move(*file), settings_.id, executor_);
  return {};
}

Result<void> KvProcess::open_replica() {
  for (const std::string& warning : settings_.warnings)
    logs_.of(LogSubject::audit).warn("{}", warning);
  for (const NodeId peer : settings_.forget) {
    logs_.of(LogSubject::membership)
        .warn("node {} is forgotten: its next data directory will be accepted; remove --forget before the next start",
              peer.value());
  }
  auto opened = Replica::open(replica_options(), machine_, context_);
  if (!opened) {
    Error error = opened.error();
    error.message += advice_for(error.code, settings_);
    return std::unexpected(std::move(error));
  }
  replica_.emplace(std::move(*opened));
  if (trace_) trace_->watch(replica_->node());
  ServerCore& host = host_of(*replica_);
  node_ = std::make_unique<NodeReplica>(replica_->node(), host.guard(), host.editor(), executor_);
  server_ = std::make_unique<KvServer>(executor_, settings_, *node_, machine_, logs_.of(LogSubject::client));
  server_->on_settings_changed([this] { apply_log_levels(); });
  server_->roster().ask_connections([this](NodeId peer) { return is_connected(peer); });
  return {};
}

ReplicaOptions KvProcess::replica_options() {
  const auto map_of = [](const std::vector<Member>& members) {
    std::map<std::uint64_t, std::string> map;
    for (const Member& member : members)
      map[member.id.value()] = member.address;
    return map;
  };
  std::vector<std::string> join_through;
  join_through.reserve(settings_.join.size());
  for (const HostPort& port : settings_.join)
    join_through.push_back(to_string(port));
  ReplicaOptions options{.cluster = settings_.name,
                         .id = settings_.id.value(),
                         .members = map_of(settings_.cluster),
                         .directory = settings_.data,
                         .first_members = map_of(settings_.first_cluster),
                         .join_through = std::move(join_through),
                         .listen = to_string(peers_at_),
                         .election_timeout = settings_.election_timeout,
                         .heartbeat_interval = settings_.heartbeat};
  options.start = settings_.start;
  options.exactly_once = false;  // connections submit to the node, and keep their own order
  if (settings_.own_address) options.own_address = settings_.address_for_peers();
  options.admin = admin_options();
  net::SystemResolver resolver({});
  seeks_through_admin_ports_ =
      !settings_.join.empty() && settings_.start != Start::existing && !is_joiner(resolver, options);
  // A node that can only join learns the name from the cluster, so the default name counts as not set.
  if (!settings_.join.empty() && !seeks_through_admin_ports_ && settings_.name == KvSettings().name)
    options.cluster.clear();
  options.tls = {.directory = settings_.tls_dir, .mode = settings_.tls_mode};
  options.observer = &failures_;
  options.log_levels = settings_.log_level;
  options.log = [this](const LogLine& line) {
    // A fatal failure is not logged here, because `end` writes it as the last line.
    if (line.event == nullptr || reason_for_end(line.event->what) == nullptr) logs_.write(line);
  };
  options.tune = [this](ReplicaSettings& parts) {
    tune(parts.node);
    tune(parts.tcp);
    parts.log.segment_bytes = settings_.segment_size;
    parts.log.max_log_bytes = settings_.max_log_bytes;
    // The progress of a join is printed at every log level, because an operator has asked for the join and is waiting.
    parts.join_log = [this](std::string_view line) {
      errors_.write(fmt::format("keelkv {}: {}", settings_.id.value(), escape_controls(line)));
    };
    if (!trace_) return;
    parts.wrap = [this](Transport& tcp) -> Transport& {
      return *(traced_transport_ = std::make_unique<TracedTransport>(tcp, *trace_));
    };
  };
  return options;
}

AdminOptions KvProcess::admin_options() {
  if (!admin_at_) return {.token_file = settings_.join.empty() ? "" : readable_token_file(settings_)};
  return {.listen = to_string(*admin_at_),
          .token_file = readable_token_file(settings_),
          .host_names = {settings_.admin->host},
          .version = KEEL_VERSION,
          .metrics =
              [this](MetricsText& metrics) {
                if (server_) add_metrics(*server_, metrics);
              },
          .why_writes_are_refused = [this] { return server_ ? server_->why_writes_are_refused() : std::string(); }};
}

void KvProcess::tune(TcpOptions& options) {
  options.self.member_data = advertised_address(settings_);
  options.on_hello = [this](const wire::Hello& peer) { server_->roster().heard(peer.node, peer.member_data); };
  options.how_to_join = [this] { return how_to_join(); };
  options.log = [this, log = std::move(options.log)](LogLevel level, std::string_view line) {
    if (trace_) trace_->connection(line);
    log(level, line);
  };
  options.max_queued_bytes = std::max<std::size_t>(options.max_queued_bytes, 2 * settings_.max_inflight_bytes);
  // Every waiting command may be forwarded to the leader, in addition to the protocol's own messages, and a queue that
  // overflows drops both.
  options.max_queued_messages = std::max<std::size_t>(options.max_queued_messages, 2 * settings_.max_waiting_commands);
}

// Advice on joining this node's cluster. Empty on a new node: only a node that has been part of the cluster can give
// it.
std::string KvProcess::how_to_join() const {
  if (!replica_ || replica_->node().raft().commit() <= Index(1)) return {};
  return fmt::format(
      "to join the cluster of node {}, start with an empty data directory and --first-cluster {}, or with --join and "
      "an admin port of that cluster (never empty a node of the cluster that you want to keep); if the directory came "
      "from keelctl upgrade or restore, repeat that command with this list instead",
      settings_.id.value(), list_of(replica_->node().raft().genesis()->configuration.members));
}

std::uint64_t KvProcess::min_free_bytes() const {
  return std::min<std::uint64_t>(NodeOptions{.raft = {.seed = 0}}.min_free_bytes, settings_.max_log_bytes / 8);
}

void KvProcess::tune(NodeOptions& options) const {
  options.raft.write_stall_timeout = settings_.disk_stall_timeout;
  options.raft.absent_member_wait = settings_.absent_member_wait;
  options.raft.log_cache_bytes = settings_.log_cache;
  options.raft.max_append_bytes = settings_.max_append_bytes;
  options.raft.max_append_delay = settings_.max_append_delay;
  options.raft.max_append_entries = settings_.max_append_entries;
  options.raft.max_inflight_messages = settings_.max_inflight_messages;
  options.raft.max_inflight_bytes = settings_.max_inflight_bytes;
  options.raft.max_uncommitted_bytes = settings_.max_uncommitted_bytes;
  options.raft.max_pending_reads = settings_.max_waiting_reads;
  options.max_waiting_commands = settings_.max_waiting_commands;
  options.max_waiting_reads = settings_.max_waiting_reads;
  options.max_apply_bytes = settings_.max_apply_bytes;
  options.max_apply_entries = settings_.max_apply_entries;
  options.let_time_go_back = settings_.let_time_go_back;
  options.min_free_bytes = min_free_bytes();
  options.snapshot_log_bytes = std::min(options.snapshot_log_bytes, settings_.max_log_bytes / 16);
  options.snapshot_bytes_per_second = settings_.snapshot_rate;
  options.forget = settings_.forget;
}

bool KvProcess::is_connected(NodeId peer) const {
  const TcpStats stats = replica_->transport().stats();
  const auto found = std::ranges::find(stats.peers, peer, &TcpPeerStats::peer);
  return found != stats.peers.end() && found->connected;
}

void KvProcess::announce(LineWriter& output) {
  const bool waits = seeks_through_admin_ports_ && replica_->node().status().is_joining;
  output.write(start_line(waits ? "waiting" : "ready"));
  if (waits) announce_when_ready(output);
}

void KvProcess::announce_when_ready(LineWriter& output) {
  executor_.at(executor_.now() + std::chrono::milliseconds(100), [this, &output] {
    if (stopping_) return;
    if (replica_->node().status().not_ready) return announce_when_ready(output);
    output.write(start_line("ready"));
  });
}

std::string KvProcess::start_line(const char* state) const {
  const std::string admin = replica_->admin_address();
  return fmt::format("keelkv {} {}: clients {}, peers {}, {}{}{}data {}", settings_.id.value(), state,
                     to_string(server_->address()), replica_->transport().listening_at(), admin.empty() ? "" : "admin ",
                     admin, admin.empty() ? "" : ", ", escape_controls(settings_.data));
}

int KvProcess::run() {
  keel::run(context_, settings_.spin);
  return status_;
}

void KvProcess::apply_log_levels() {
  logs_.set_levels(settings_.log_level);
  replica_->set_log_levels(settings_.log_level);
}

void KvProcess::await_signal() {
  signals_.add(SIGTERM);
  signals_.add(SIGINT);
  signals_.async_wait([this](const boost::system::error_code& error, int) {
    if (!error) stop_gracefully();
  });
}

// A leader transfers leadership first, so that clients need not wait for an election. A second signal stops it
// immediately.
void KvProcess::stop_gracefully() {
  has_signal_ = true;
  signals_.async_wait([this](const boost::system::error_code& error, int) {
    if (!error) stop();
  });
  if (!replica_) return stop();
  server_->drain([this] { replica_->close([this](const Result<void>&) { stop(); }); });
}

void KvProcess::stop() {
  if (std::exchange(stopping_, true)) return;
  memory_timer_.cancel();
  if (password_file_) password_file_->stop();
  if (replica_) replica_->close();
  if (trace_) trace_->end(failure_);
  if (server_) server_->stop();
  context_.stop();
}

void KvProcess::failed(const Error& error) {
  starts_again_ = error.code == ErrorCode::conflict;
  if (starts_again_) return end(exit_status::stopped, error.message);
  const std::string what = in_data(error).error().message;
  if (error.code == ErrorCode::wrong_incarnation) return end(exit_status::cannot_start, what);
  const bool cannot_join = error.code == ErrorCode::exists || error.code == ErrorCode::invalid;
  if (cannot_join && replica_ && replica_->node().status().is_joining)
    return end(exit_status::cannot_start, error.message);
  if (!is_disk_error(error.code)) return end(exit_status::broken, what);
  const bool is_full = error.code == ErrorCode::storage_failed && replica_ && replica_->node().status().log.disk_limits;
  if (is_full) return end(exit_status::cannot_start, what + std::string(free_disk));
  end(exit_status::disk_error, what + std::string(repair_disk));
}

// Called from inside the node or the transport, which can be stopped only after this call has returned.
void KvProcess::end(int status, const std::string& why) {
  if (std::exchange(ending_, true)) return;
  status_ = status;
  failure_ = why;
  errors_.write_always(fmt::format("keelkv: {}", escape_controls(keel::apps::with_keelkv_flags(why))));
  executor_.post([this, latest = executor_.now() + max_final_send_wait] { stop_when_sent(latest); });
}

// Stops when the send queues are empty, or at `latest`. A failed node's last message asks another node to lead, and may
// still be queued.
void KvProcess::stop_when_sent(Instant latest) {
  const auto peers = replica_ ? replica_->transport().stats().peers : std::vector<TcpPeerStats>();
  const bool is_sent = std::ranges::all_of(peers, [](const TcpPeerStats& peer) { return peer.queued_messages == 0; });
  if (is_sent || executor_.now() >= latest) return stop();
  executor_.at(executor_.now() + std::chrono::milliseconds(1), [this, latest] { stop_when_sent(latest); });
}

}  // namespace keelkv
