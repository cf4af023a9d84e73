#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>

#include "keel/asio/executor.hpp"
#include "keel/port/observer.hpp"
#include "keel/replica.hpp"
#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/server/kv_replica.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/logs.hpp"
#include "keelkv/server/node_trace.hpp"
#include "keelkv/server/resident_limit.hpp"
#include "server/access/reloaded.hpp"

namespace keelkv {

// The error if the event is a failure of the node or of its state machine; otherwise null.
inline const Error* reason_for_end(const NodeEvent& what) {
  if (const auto* failed = std::get_if<NodeFailed>(&what)) return &failed->error;
  if (const auto* failed = std::get_if<MachineFailed>(&what)) return &failed->error;
  return nullptr;
}

// Calls `ended` when the node has failed.
class FailureWatch final : public Observer {
 public:
  explicit FailureWatch(std::function<void(const Error&)> ended) : ended_(std::move(ended)) {}

  [[nodiscard]] EventMask wants() const override { return 0; }
  void on_event(const Event& event) override {
    const Error* const reason = reason_for_end(event.what);
    if (reason == nullptr) return;
    // The disk verifies what it returns, so an entry that the state machine cannot read is not a disk error.
    const bool is_machine = std::holds_alternative<MachineFailed>(event.what);
    ended_({is_machine ? ErrorCode::failed : reason->code, reason->message});
  }

 private:
  std::function<void(const Error&)> ended_;
};

// Exit statuses of keelkv. 74 and 70 are EX_IOERR and EX_SOFTWARE of sysexits.h. The systemd unit restarts the node
// after status 1 but not after 70 and 74, so a condition that may pass by itself must not use those.
namespace exit_status {
inline constexpr int stopped = 0;
inline constexpr int cannot_start = 1;  // or cannot continue, for example because the disk is full
inline constexpr int broken = 70;       // an internal invariant is violated, or the state machine has failed
inline constexpr int disk_error = 74;
}  // namespace exit_status

// One keelkv server: a replica on its data directory, connections to peers and clients, all on one event loop and
// thread.
class KvProcess {
 public:
  // `errors` gets the log and the reason for an exit. It must outlive the process object.
  KvProcess(KvSettings settings, LineWriter& errors);
  ~KvProcess();
  KvProcess(const KvProcess&) = delete;
  KvProcess& operator=(const KvProcess&) = delete;

  // Starts everything and begins to serve. Waits while the names to listen on cannot be resolved. Error messages are
  // for the operator: what is wrong, and what to do. `storage_failed` and `corrupt` are disk errors; `stopping`: a
  // signal arrived first.
  Result<void> start();
  // Writes a line with the addresses and the data directory. A node that asks the admin ports in `join` whether to
  // found or join says "waiting" there, and writes the line with "ready" during `run`.
  void announce(LineWriter& output);
  // Serves until a signal or a failure; returns the exit status.
  int run();
  // After `run`: whether the node can join its cluster only by another start.
  [[nodiscard]] bool starts_again() const { return starts_again_ && !has_signal_; }

 private:
  [[nodiscard]] std::string start_line(const char* state) const;
  void announce_when_ready(LineWriter& output);
  Result<void> bound_clients();
  void warn_if_maxmemory_too_high();
  void watch_memory();
  void watch_password();
  Result<void> await_names();
  Result<HostPort> await_name(const HostPort& address);  // returns the address with a numeric host
  Result<void> open_trace();
  Result<void> open_replica();
  [[nodiscard]] ReplicaOptions replica_options();
  [[nodiscard]] AdminOptions admin_options();
  void tune(NodeOptions& options) const;
  void tune(TcpOptions& options);
  [[nodiscard]] bool is_connected(NodeId peer) const;
  [[nodiscard]] std::string how_to_join() const;
  void await_signal();
  void stop_gracefully();
  void stop();
  void failed(const Error& error);
  void end(int status, const std::string& why);
  void stop_when_sent(Instant latest);
  [[nodiscard]] std::unexpected<Error> in_data(Error error) const;
  void apply_log_levels();
  [[nodiscard]] std::uint64_t min_free_bytes() const;

  KvSettings settings_;
  boost::asio::io_context context_{1};
  AsioExecutor executor_{context_};
  boost::asio::signal_set signals_{context_};
  LineWriter& errors_;
  Logs logs_;
  FailureWatch failures_;
  HostPort peers_at_;                                  // where to listen for peers, with a numeric host
  std::optional<HostPort> admin_at_;                   // the numeric admin address; none without --admin
  std::unique_ptr<NodeTrace> trace_;                   // null without --trace
  std::unique_ptr<TracedTransport> traced_transport_;  // null without --trace
  KvMachine machine_;
  std::optional<Replica> replica_;
  std::unique_ptr<NodeReplica> node_;  // the view that KvServer has of the replica
  std::unique_ptr<KvServer> server_;
  ResidentLimit resident_limit_;
  ScopedTimer memory_timer_{executor_};
  Instant next_release_;  // of free pages
  Instant next_memory_warning_;
  net::Worker file_reader_{executor_, net::Worker::Kind::thread};
  std::optional<Reloaded<std::string>> password_file_;
  bool ending_ = false;  // the reason for the exit has been written
  bool stopping_ = false;
  bool starts_again_ = false;
  bool seeks_through_admin_ports_ = false;  // `join` is set, and the node may also found a cluster
  bool has_signal_ = false;
  int status_ = exit_status::stopped;
  std::string failure_;  // the reason for the exit, unless it was a signal
};

}  // namespace keelkv
