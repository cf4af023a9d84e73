#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <spdlog/logger.h>

#include "keelkv/blocking/attempts.hpp"
#include "keelkv/blocking/waiting_room.hpp"
#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/messages/message_hub.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/server/abandoned_writes.hpp"
#include "keelkv/server/client_turns.hpp"
#include "keelkv/server/contact_watch.hpp"
#include "keelkv/server/gate.hpp"
#include "keelkv/server/kv_replica.hpp"
#include "keelkv/server/memory_refusals.hpp"
#include "keelkv/server/read_clock.hpp"
#include "keelkv/server/resource_limits.hpp"
#include "keelkv/server/roster.hpp"
#include "keelkv/server/sentinel.hpp"
#include "keelkv/server/users.hpp"
#include "keelkv/server/write_admission.hpp"
#include "keelkv/server/write_batcher.hpp"
#include "runtime/net/client_quota.hpp"
#include "runtime/net/system/system_network.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keelkv {

class KvConnection;
struct KvSession;

struct KvCounters {
  std::uint64_t connections = 0;
  std::uint64_t refused_connections = 0;
  std::uint64_t requests = 0;
  std::uint64_t protocol_errors = 0;
  std::uint64_t acknowledged = 0;  // writes that were applied and answered without an error
  std::uint64_t not_appended = 0;  // writes whose outcome was `not_appended` or `discarded`
  std::uint64_t unknown = 0;
  std::uint64_t closed_for_output = 0;
  std::uint64_t closed_for_memory = 0;
  std::uint64_t closed_for_idleness = 0;
  std::uint64_t closed_for_outage = 0;
  std::uint64_t wrong_passwords = 0;
  std::uint64_t denied_commands = 0;
  std::uint64_t denied_keys = 0;
  std::uint64_t denied_channels = 0;
  std::uint64_t refused_for_memory = 0;  // writes refused for maxmemory, before they were submitted
};

// Serves Redis clients on the node's event loop: accepts connections and, once per turn, calls KvConnection::settle for
// each connection that had activity.
class KvServer final : private EntryObserver {
 public:
  using Connections = std::map<std::uint64_t, boost::intrusive_ptr<KvConnection>>;  // by id

  // All arguments must outlive the server; `settings` may change while it runs. The event loop must not run after the
  // server is destroyed.
  KvServer(Executor& executor, KvSettings& settings, KvReplica& replica, KvMachine& machine, spdlog::logger& log);
  ~KvServer();
  KvServer(const KvServer&) = delete;
  KvServer& operator=(const KvServer&) = delete;

  // Error: `io`, naming the address.
  Result<void> listen() { return listen(network_); }
  Result<void> listen(net::Network& network);
  // Where clients can connect, with the actual port if --listen has port 0.
  [[nodiscard]] HostPort address() const;
  // Lets no more blocking commands take elements. Calls `done` when those in flight are answered, or after a second.
  // Elements that are still being sent then get another second to be put back.
  void drain(std::function<void()> done);
  // Sends what can be sent immediately, closes all connections, and accepts no more.
  void stop();

  // The error for a client that connects from this address, before its connection is closed; empty if it is accepted.
  [[nodiscard]] std::string_view refusal_of(const net::Address& client, const net::Proof& proof = {}) const;

  // For connections and command handlers.
  void touched(KvConnection& connection);  // settles the connection at the end of this turn
  void closed(KvConnection& connection);
  // Counts a connection that ends in place of this error, and logs some of them.
  void closed_for_outage(const KvSession& session, std::string_view error);
  [[nodiscard]] bool stopping() const { return stopping_; }
  [[nodiscard]] Executor& executor() const { return executor_; }
  [[nodiscard]] ClientTurns& turns() { return turns_; }
  [[nodiscard]] WriteBatcher& batcher() { return batcher_; }
  [[nodiscard]] KvSettings& settings() const { return settings_; }
  [[nodiscard]] KvReplica& replica() const { return replica_; }
  [[nodiscard]] const KvMachine& machine() const { return machine_; }
  void between_entries(Task task) { machine_.between_entries(std::move(task)); }
  [[nodiscard]] ReadClock& read_clock() { return *read_clock_; }
  // The last entry whose effect the machine shows. It may be one of Raft's own, which the machine does not see.
  [[nodiscard]] Index applied() const;
  [[nodiscard]] spdlog::logger& log() const { return log_; }
  [[nodiscard]] const KvGate& gate() const { return gate_; }
  [[nodiscard]] KvUsers& users() { return users_; }
  [[nodiscard]] Roster& roster() { return roster_; }
  [[nodiscard]] const Roster& roster() const { return roster_; }
  [[nodiscard]] KvCounters& counters() { return counters_; }
  [[nodiscard]] const KvCounters& counters() const { return counters_; }
  [[nodiscard]] const Connections& connections() const { return connections_; }
  [[nodiscard]] Instant started() const { return started_; }
  [[nodiscard]] Instant deadline() const { return executor_.now() + settings_.command_timeout; }
  // Memory that all connections use, in bytes.
  [[nodiscard]] std::uint64_t memory() const { return memory_; }
  // Closes the largest connections until the rest are within max-client-memory.
  void bound_memory();
  void add_memory(std::int64_t change) { memory_ += static_cast<std::uint64_t>(change); }
  // Limits the replies to writes of all clients together.
  [[nodiscard]] const std::shared_ptr<ReplyBudget>& reply_budget() const {
    reply_budget_->limit = settings_.max_client_memory;
    return reply_budget_;
  }
  // The limit for the data, in bytes; 0: none. It is below maxmemory while the process is short of memory.
  [[nodiscard]] std::uint64_t max_memory() const { return std::min(keelkv::max_memory(settings_), resident_limit_); }
  void set_resident_limit(std::uint64_t data) { resident_limit_ = data; }
  void note_refusal_for_memory() { refusals_.refused(machine_.applied_memory(), max_memory(), executor_.now()); }
  // For the admin port; empty if writes fit into memory.
  [[nodiscard]] std::string why_writes_are_refused() const;
  [[nodiscard]] WriteAdmissionQueue& write_line() { return write_line_; }
  [[nodiscard]] const WriteAdmissionQueue& write_line() const { return write_line_; }
  [[nodiscard]] AbandonedWrites& abandoned_writes() { return abandoned_writes_; }
  [[nodiscard]] WaitingRoom& waiting_room() { return waiting_room_; }
  [[nodiscard]] const WaitingRoom& waiting_room() const { return waiting_room_; }
  [[nodiscard]] PopAttempts& attempts() { return attempts_; }
  [[nodiscard]] const PopAttempts& attempts() const { return attempts_; }
  [[nodiscard]] MessageHub& messages() { return messages_; }
  [[nodiscard]] const MessageHub& messages() const { return messages_; }
  // Call this when a client begins to depend on entries that it has not asked for.
  void watch_contact() { contact_.start(); }
  [[nodiscard]] MasterWatch& master_watch() { return master_watch_; }
  // Whether all members understand the commands of this version.
  [[nodiscard]] bool has_machine_version(std::uint32_t version);
  [[nodiscard]] bool allows_long_scripts();
  // Reused buffer in which a write is encoded before it is submitted.
  [[nodiscard]] std::string& scratch() { return scratch_; }
  // `told` is called after CONFIG SET has changed a setting.
  void on_settings_changed(std::function<void()> told) { settings_changed_ = std::move(told); }
  void settings_changed();

 private:
  void accepted(std::unique_ptr<net::Stream> stream);
  void reject_client(net::Stream& stream, std::string_view reply);
  void reauthorize_connections();
  void settle_touched();
  void save_after(Duration pause);
  // A copy, so that the connections can be closed.
  [[nodiscard]] std::vector<boost::intrusive_ptr<KvConnection>> connections_where(
      const std::function<bool(KvConnection&)>& test) const;
  void watch_idleness();
  void close_idle();
  void contact_lost();
  void entry_applied(const Outbox& outbox, const void* context) override;
  void report_denials(const Outbox& outbox, const net::Address& client);
  void state_replaced() override;

  Executor& executor_;
  KvSettings& settings_;
  KvReplica& replica_;
  KvMachine& machine_;
  std::shared_ptr<ReadClock> read_clock_ = std::make_shared<ReadClock>(executor_, replica_, machine_);
  spdlog::logger& log_;
  net::SystemNetwork network_{executor_, net::Polling::together};
  std::unique_ptr<net::Listener> listener_;
  Instant started_;
  KvUsers users_{replica_.guard(), settings_};
  const Guard::Subscription subscription_ = replica_.guard().subscribe([this] { reauthorize_connections(); });
  KvGate gate_{*this};
  Roster roster_;
  KvCounters counters_;
  MemoryRefusals refusals_;
  WriteAdmissionQueue write_line_;
  AbandonedWrites abandoned_writes_;
  ClientTurns turns_{executor_};
  // The next batch tells the followers of the commit, so they apply one batch while their disks write the other.
  WriteBatcher batcher_{executor_, settings_.max_append_delay,
                        [this](bool holds) { replica_.defer_commit_notices(holds); }};
  const LocalNode local_{executor_, settings_, replica_, machine_, log_};
  WaitingRoom waiting_room_{executor_, machine_};
  PopAttempts attempts_{local_};
  MessageHub messages_{local_, [this] { bound_memory(); }};
  ContactWatch contact_{*this, [this] { return waiting_room_.blocked() > 0 || !messages_.empty(); },
                        [this] { contact_lost(); }};
  MasterWatch master_watch_{*this};
  std::uint32_t machine_version_ = 0;  // the cluster has at least this one
  struct {
    std::uint32_t number = 0;
    Index log_end;  // when the status first showed it
  } shown_version_;
  Connections connections_;
  std::optional<net::ClientQuota> quota_;  // set by `listen`
  std::uint64_t next_id_ = 1;
  std::uint64_t memory_ = 0;
  std::uint64_t resident_limit_ = std::numeric_limits<std::uint64_t>::max();  // see ResidentLimit
  bool stopping_ = false;
  std::optional<Instant> outage_logged_;
  TimerId idle_timer_{};
  ScopedTimer snapshot_timer_{executor_};
  std::vector<boost::intrusive_ptr<KvConnection>> touched_;
  std::vector<boost::intrusive_ptr<KvConnection>> settling_;
  std::string scratch_;
  std::shared_ptr<ReplyBudget> reply_budget_ = std::make_shared<ReplyBudget>();
  std::function<void()> settings_changed_;
};

}  // namespace keelkv
