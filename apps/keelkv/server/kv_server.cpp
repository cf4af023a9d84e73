#include "keelkv/server/kv_server.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/resource_limits.hpp"

namespace keelkv {

namespace {

// The write window stays below the node's own limits, so that clients wait instead of getting an error: a leader takes
// what all nodes forward, and a follower forwards at most NodeOptions::max_forwarded_bytes. One command is reserved for
// ReadClock.
WriteWindow make_window(const KvSettings& settings) {
  constexpr std::uint64_t most = 24u << 20;
  const std::uint64_t nodes = std::max<std::size_t>(1, settings.cluster.size());
  return {std::min({most, settings.max_uncommitted_bytes / nodes, most_copied_bytes(settings)}),
          std::max<std::uint64_t>(settings.max_waiting_commands, 2) - 1};
}

constexpr std::string_view protected_mode_error =
    "-DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the "
    "default user. In this mode connections are only accepted from the loopback interface. If you want to connect "
    "from external computers to Redis you may adopt one of the following solutions: 1) Just disable protected mode "
    "sending the command 'CONFIG SET protected-mode no' from the loopback interface by connecting to Redis from the "
    "same host the server is running, however MAKE SURE Redis is not publicly accessible from internet if you do so. "
    "2) Alternatively you can just disable the protected mode by editing the configuration file, and setting the "
    "protected-mode option to 'no', and then restarting the server. 3) If you started the server manually just for "
    "testing, restart it with the '--protected-mode no' option. 4) Set up an authentication password for the default "
    "user (requirepass). NOTE: You only need to do one of the above things in order for the server to start "
    "accepting connections from the outside.\r\n";

constexpr std::string_view too_many_clients = "-ERR max number of clients reached\r\n";
constexpr std::size_t max_client_handshakes = 4096;
constexpr Duration idle_before_probes = std::chrono::minutes(5);  // as in Redis

}  // namespace

KvServer::KvServer(Executor& executor, KvSettings& settings, KvReplica& replica, KvMachine& machine,
                   spdlog::logger& log)
    : executor_(executor),
      settings_(settings),
      replica_(replica),
      machine_(machine),
      log_(log),
      started_(executor.now()),
      write_line_(*this, make_window(settings)) {
  constexpr std::uint64_t longest_replay = 400'000'000;  // steps of scripts; about 10 s
  machine_.observe_entries(this);
  machine_.on_long_replay(longest_replay, [this] { save_after({}); });
  machine_.on_script_break([this] { replica_.deadline_hold().extend_to(deadline()); });
  messages_.watch_table();
}

KvServer::~KvServer() {
  stop();
  machine_.observe_entries(nullptr);
  machine_.on_long_replay(0, {});
  machine_.on_script_break({});
}

// Tries again until a snapshot is saved. The node reports each failure.
void KvServer::save_after(Duration pause) {
  static constexpr Duration pause_after_failure = std::chrono::minutes(1);
  if (stopping_) return;
  snapshot_timer_.after(pause, [this] {
    replica_.save([this](const Result<Index>& saved) {
      if (!saved && saved.error().code != ErrorCode::stopping) save_after(pause_after_failure);
    });
  });
}

Result<void> KvServer::listen(net::Network& network) {
  const HostPort& wanted = settings_.listen;
  const auto refused = [&](const Error& error) {
    return fail(ErrorCode::io, fmt::format("cannot listen for clients on {} (choose another --listen): {}",
                                           to_string(wanted), error.message));
  };
  const auto found = network.resolver().wait_for({wanted.host, wanted.port}, net::max_lookup_wait);
  if (!found) return refused(found.error());
  const auto on_accepted =
      replica_.guard().accepting({std::string(redis_port_name), max_client_handshakes},
                                 [this](std::unique_ptr<net::Stream> stream) { accepted(std::move(stream)); });
  const auto on_failed = [this](const Error& error) {
    log_.warn("cannot accept a client connection: {}; retrying", error.message);
  };
  auto listener = network.listen(found->front(), {on_accepted, on_failed});
  if (!listener) return refused(listener.error());
  listener_ = std::move(*listener);
  const auto close_newest = [this](std::size_t count) {
    for (; count > 0 && !connections_.empty(); --count)
      boost::intrusive_ptr(connections_.rbegin()->second)->close();
  };
  quota_.emplace(executor_, network.descriptors(),
                 net::ClientQuota::Port{.clients = [this] { return connections_.size(); },
                                        .disconnect = close_newest,
                                        .warn = [this](const std::string& line) { log_.warn("{}", line); }});
  watch_idleness();
  return {};
}

HostPort KvServer::address() const {
  return {settings_.listen.host, listener_ ? listener_->address().port : std::uint16_t{0}};
}

std::string_view KvServer::refusal_of(const net::Address& client, const net::Proof& proof) const {
  if (connections_.size() >= settings_.max_clients) return too_many_clients;
  return users_.protected_mode_rejects({.proof = proof, .from = client}) ? protected_mode_error : "";
}

void KvServer::accepted(std::unique_ptr<net::Stream> stream) {
  Credentials given{.login = {.proof = stream->proof(), .from = stream->remote()}};
  AuditLog& audit = replica_.guard().audit();
  if (const auto refusal = refusal_of(given.login.from, given.login.proof); !refusal.empty()) {
    if (refusal == protected_mode_error)
      audit.refusal(redis_port_name, given.login.from, "protected mode: no password is set");
    return reject_client(*stream, refusal);
  }
  auto authorization = users_.judge(given);
  if (!authorization) {
    const Error& why = authorization.error();
    audit.refusal(redis_port_name, given.login.from, why.message);
    std::string reply;
    RespWriter(reply, RespVersion::resp2).error((why.code == ErrorCode::denied ? "NOAUTH " : "ERR ") + why.message);
    return reject_client(*stream, reply);
  }
  if (!quota_->admit()) return reject_client(*stream, too_many_clients);
  ++counters_.connections;
  stream->probe_when_idle(idle_before_probes);
  const std::uint64_t id = next_id_++;
  const boost::intrusive_ptr<KvConnection> connection(new KvConnection(*this, std::move(stream), id));
  connections_.emplace(id, connection);
  connection->start(std::move(given), std::move(*authorization));
}

void KvServer::reject_client(net::Stream& stream, std::string_view reply) {
  ++counters_.refused_connections;
  const ByteView bytes = std::as_bytes(std::span(reply));
  // The result is ignored: a new stream has buffer space, and a client that has left needs no reply.
  (void)stream.write(std::span(&bytes, 1));
  end_after_reply(stream);
}

void KvServer::reauthorize_connections() {
  for (const auto& [id, connection] : connections_)
    connection->reauthorize();
}

void KvServer::drain(std::function<void()> done) {
  static constexpr Duration patience = std::chrono::seconds(1);
  waiting_room_.close();
  attempts_.drain(patience, [this, done = std::move(done)]() mutable {
    const auto slow = connections_where([](const KvConnection& each) { return each.is_sending_pop(); });
    for (const auto& connection : slow)
      connection->close();
    slow.empty() ? done() : attempts_.drain(patience, std::move(done));
  });
}

void KvServer::stop() {
  if (!std::exchange(stopping_, true)) attempts_.report_losses();
  executor_.cancel(idle_timer_);
  snapshot_timer_.cancel();
  listener_.reset();
  if (quota_) quota_->stop();
  read_clock_->stop();
  waiting_room_.close();
  messages_.stop();
  settle_touched();
  while (!connections_.empty())
    connections_.begin()->second->close();
}

void KvServer::closed(KvConnection& connection) { connections_.erase(connection.session().id); }

void KvServer::closed_for_outage(const KvSession& session, std::string_view error) {
  constexpr Duration between_lines = std::chrono::seconds(10);
  ++counters_.closed_for_outage;
  if (outage_logged_ && executor_.now() < *outage_logged_ + between_lines) return;
  outage_logged_ = executor_.now();
  log_.warn("client {} at {}: connection closed, so that its library retries; with outage-errors it would get: {}",
            session.id, session.peer, error);
}

void KvServer::bound_memory() {
  const auto size_of = [](const auto& entry) { return entry.second->accounted(); };
  while (memory_ > settings_.max_client_memory && !connections_.empty()) {
    const auto largest = std::ranges::max_element(connections_, {}, size_of)->second;
    ++counters_.closed_for_memory;
    log_.warn(
        "client {} at {}: connection closed: it uses {} bytes, more than any other client, and all clients together "
        "use {}; max-client-memory is {}: send less at once, or raise it",
        largest->session().id, largest->session().peer, largest->accounted(), memory_, settings_.max_client_memory);
    largest->close();
  }
}

// Checks for idle connections once per second, if `timeout` is set.
void KvServer::watch_idleness() {
  executor_.cancel(idle_timer_);
  if (settings_.timeout == 0 || stopping_) return;
  idle_timer_ = executor_.at(executor_.now() + std::chrono::seconds(1), [this] {
    close_idle();
    watch_idleness();
  });
}

std::vector<boost::intrusive_ptr<KvConnection>> KvServer::connections_where(
    const std::function<bool(KvConnection&)>& test) const {
  std::vector<boost::intrusive_ptr<KvConnection>> found;
  for (const auto& [id, connection] : connections_) {
    if (test(*connection)) found.push_back(connection);
  }
  return found;
}

void KvServer::close_idle() {
  const Instant latest = executor_.now() - std::chrono::seconds(settings_.timeout);
  const auto idle =
      connections_where([&](KvConnection& each) { return each.is_idle() && each.session().last_active <= latest; });
  for (const auto& connection : idle) {
    ++counters_.closed_for_idleness;
    connection->close();
  }
}

void KvServer::touched(KvConnection& connection) {
  if (std::exchange(connection.is_touched, true)) return;
  touched_.emplace_back(&connection);
  if (touched_.size() == 1) executor_.post([this] { settle_touched(); });
}

void KvServer::settle_touched() {
  settling_.swap(touched_);
  for (const auto& connection : settling_) {
    connection->is_touched = false;
    connection->settle();
  }
  settling_.clear();
}

void KvServer::settings_changed() {
  (void)reply_budget();  // also updates the limit for clients that are already connected
  watch_idleness();
  reauthorize_connections();
  if (settings_changed_) settings_changed_();
}

// The status shows a version before it is committed, and until then a follower refuses its commands.
bool KvServer::has_machine_version(std::uint32_t version) {
  if (machine_version_ >= version) return true;
  const NodeStatus status = replica_.status();
  const std::uint32_t shown = status.members->machine_version;
  if (shown != shown_version_.number) shown_version_ = {shown, status.raft.last};
  if (status.raft.commit >= shown_version_.log_end) machine_version_ = shown;
  return machine_version_ >= version;
}

// Asking for the status takes longer than a short script.
bool KvServer::allows_long_scripts() {
  return machine_.known_version() >= first_version_with_long_scripts ||
         (replica_.format_level() >= format_with_schemas && has_machine_version(first_version_with_long_scripts));
}

void KvServer::contact_lost() {
  messages_.dismiss_all("it is a subscriber, and this node has lost contact with the cluster");
  for (const auto& [id, connection] : connections_)
    connection->end_sleep_and_close("CLUSTERDOWN this node has lost contact with the cluster; nothing was taken");
}

// Only the node that the client has asked reports a script's denials, so each appears once and is not replayed.
void KvServer::entry_applied(const Outbox& outbox, const void* context) {
  if (context != nullptr) report_denials(outbox, static_cast<const ReplyTarget*>(context)->client());
  messages_.entry_applied(outbox, context);
}

void KvServer::report_denials(const Outbox& outbox, const net::Address& client) {
  for (const auto& [denial, count] : outbox.denials()) {
    std::string_view action;
    switch (denial.of) {
      case ScriptDenial::Of::command:
        counters_.denied_commands += count;
        action = "run";
        break;
      case ScriptDenial::Of::key:
        counters_.denied_keys += count;
        action = "use a key with";
        break;
      case ScriptDenial::Of::channel:
        counters_.denied_channels += count;
        action = "use a channel with";
        break;
    }
    replica_.guard().audit().refusal(
        redis_port_name, client,
        fmt::format("user {} may not {} '{}' in a script", outbox.denied_user(), action, denial.command));
  }
}

void KvServer::state_replaced() {
  waiting_room_.all_keys_changed();
  messages_.dismiss_all("it is a subscriber, and a snapshot has replaced entries that may have had messages");
  messages_.watch_table();
}

Index KvServer::applied() const { return std::max(machine_.applied_index(), replica_.status().raft.applied); }

std::string KvServer::why_writes_are_refused() const {
  const std::uint64_t data = machine_.applied_memory();
  const std::uint64_t limit = max_memory();
  if (!refusals_.is_full(data, limit, executor_.now())) return {};
  const bool is_maxmemory = limit == keelkv::max_memory(settings_);
  return fmt::format("{} allows {} bytes of data, and a write that needs more than the remaining {} fails with OOM; {}",
                     is_maxmemory ? "maxmemory" : "this node's memory", limit, MemoryRefusals::room(data, limit),
                     is_maxmemory ? "delete keys, or raise maxmemory on every node"
                                  : "restart the nodes one at a time, or give them more memory");
}

}  // namespace keelkv
