#include "keelkv/server/kv_server.hpp"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include <boost/asio/buffer.hpp>
#include <fmt/format.h>

#include "keelkv/server/kv_connection.hpp"

namespace keelkv {

using boost::asio::ip::tcp;
using boost::system::error_code;

namespace {

// Less than what the node refuses, so that clients wait instead of getting an error: a leader takes what all nodes
// forward, and a follower forwards at most NodeOptions::max_forwarded_bytes. One command is reserved for ReadClock.
WriteWindow make_window(const KvSettings& settings) {
  constexpr std::uint64_t most = 24u << 20;
  const std::uint64_t nodes = std::max<std::size_t>(1, settings.cluster.size());
  return {std::min(most, settings.max_uncommitted_bytes / nodes),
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

bool is_loopback(const boost::asio::ip::address& address) {
  if (address.is_v4() || !address.to_v6().is_v4_mapped()) return address.is_loopback();
  return boost::asio::ip::make_address_v4(boost::asio::ip::v4_mapped, address.to_v6()).is_loopback();
}

// As in Redis: after five idle minutes TCP probes the client, three times within another five.
void keep_alive(tcp::socket& socket) {
  error_code ignored;
  socket.set_option(boost::asio::socket_base::keep_alive(true), ignored);
  const auto set = [&](int option, int value) {
    ::setsockopt(socket.native_handle(), IPPROTO_TCP, option, &value, sizeof(value));
  };
  set(TCP_KEEPIDLE, 300);
  set(TCP_KEEPINTVL, 100);
  set(TCP_KEEPCNT, 3);
}

}  // namespace

KvServer::KvServer(AsioExecutor& executor, KvSettings& settings, KvReplica& replica, const KvMachine& machine,
                   spdlog::logger& log)
    : executor_(executor),
      settings_(settings),
      replica_(replica),
      machine_(machine),
      log_(log),
      acceptor_(executor.context()),
      started_(executor.now()),
      write_line_(*this, make_window(settings)) {}

KvServer::~KvServer() { stop(); }

Result<void> KvServer::listen() {
  const HostPort& wanted = settings_.listen;
  const auto refused = [&](const error_code& error) {
    return fail(ErrorCode::io, fmt::format("cannot listen for clients on {}: {}; choose another --listen",
                                           to_string(wanted), error.message()));
  };
  error_code error;
  tcp::resolver resolver(executor_.context());
  const auto found = resolver.resolve(wanted.host, std::to_string(wanted.port), tcp::resolver::passive, error);
  if (error) return refused(error);
  const tcp::endpoint endpoint = *found.begin();
  if (acceptor_.open(endpoint.protocol(), error)) return refused(error);
  if (acceptor_.set_option(tcp::acceptor::reuse_address(true), error)) return refused(error);
  if (acceptor_.bind(endpoint, error)) return refused(error);
  if (acceptor_.listen(boost::asio::socket_base::max_listen_connections, error)) return refused(error);
  if (auto opened = poller_.open(executor_); !opened) return opened;
  accept();
  watch_idleness();
  return {};
}

HostPort KvServer::address() const {
  error_code error;
  const tcp::endpoint endpoint = acceptor_.local_endpoint(error);
  return {settings_.listen.host, endpoint.port()};
}

void KvServer::accept() {
  acceptor_.async_accept([this](const error_code& error, tcp::socket socket) {
    if (error == boost::asio::error::operation_aborted) return;
    if (!error) accepted(std::move(socket));
    if (!error || error == boost::asio::error::connection_aborted) return accept();
    // Out of descriptors or memory: retrying immediately would busy-loop.
    log_.warn("cannot accept a client connection: {}; retrying", error.message());
    executor_.at(executor_.now() + std::chrono::milliseconds(100), [this] {
      if (acceptor_.is_open()) accept();
    });
  });
}

std::string_view KvServer::refusal_of(const boost::asio::ip::address& client) const {
  if (connections_.size() >= settings_.max_clients) return "-ERR max number of clients reached\r\n";
  const bool is_protected = settings_.protected_mode && settings_.password.empty();
  return is_protected && !is_loopback(client) ? protected_mode_error : "";
}

void KvServer::accepted(tcp::socket socket) {
  error_code ignored;
  socket.non_blocking(true, ignored);
  if (const auto refusal = refusal_of(socket.remote_endpoint(ignored).address()); !refusal.empty()) {
    ++counters_.refused_connections;
    socket.write_some(boost::asio::buffer(refusal), ignored);
    return;
  }
  ++counters_.connections;
  socket.set_option(tcp::no_delay(true), ignored);
  keep_alive(socket);
  const std::uint64_t id = next_id_++;
  const boost::intrusive_ptr<KvConnection> connection(new KvConnection(*this, std::move(socket), id));
  connections_.emplace(id, connection);
  connection->start();
}

void KvServer::stop() {
  stopping_ = true;
  executor_.cancel(idle_timer_);
  error_code ignored;
  acceptor_.close(ignored);
  read_clock_->stop();
  settle_touched();
  while (!connections_.empty())
    connections_.begin()->second->close();
  poller_.close();
}

void KvServer::closed(KvConnection& connection) { connections_.erase(connection.session().id); }

void KvServer::bound_memory() {
  const auto size_of = [](const auto& entry) { return entry.second->accounted(); };
  while (memory_ > settings_.max_client_memory && !connections_.empty()) {
    const auto largest = std::ranges::max_element(connections_, {}, size_of)->second;
    ++counters_.closed_for_memory;
    log_.warn(
        "client {} at {}: connection closed: it uses {} bytes, more than any other client, and all clients together "
        "use {}; max-client-memory is {}",
        largest->session().id, largest->session().peer, largest->accounted(), memory_, settings_.max_client_memory);
    largest->close();
  }
}

// Checks once a second, if `timeout` is set.
void KvServer::watch_idleness() {
  executor_.cancel(idle_timer_);
  if (settings_.timeout == 0 || stopping_) return;
  idle_timer_ = executor_.at(executor_.now() + std::chrono::seconds(1), [this] {
    close_idle();
    watch_idleness();
  });
}

void KvServer::close_idle() {
  const Instant latest = executor_.now() - std::chrono::seconds(settings_.timeout);
  std::vector<boost::intrusive_ptr<KvConnection>> idle;
  for (const auto& [id, connection] : connections_) {
    if (connection->is_idle() && connection->session().last_active <= latest) idle.push_back(connection);
  }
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
  if (settings_changed_) settings_changed_();
}

Index KvServer::applied() const { return std::max(machine_.applied_index(), replica_.status().raft.applied); }

}  // namespace keelkv
