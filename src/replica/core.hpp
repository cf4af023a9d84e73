#pragma once

#include <atomic>
#include <cstddef>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>

#include "keel/replica.hpp"
#include "keel/storage/data_directory.hpp"
#include "keel/storage/posix_disk.hpp"
#include "net/system/system_network.hpp"
#include "replica/admin/admin.hpp"
#include "replica/admission.hpp"
#include "replica/announcer.hpp"
#include "replica/backup_threads.hpp"
#include "replica/client_port.hpp"
#include "replica/cluster_watch.hpp"
#include "replica/joiner.hpp"
#include "replica/retries.hpp"
#include "replica/shared_timeout.hpp"

namespace keel {

// The first entry of the log of a new cluster with these members. Error: `invalid`.
[[nodiscard]] Result<Genesis> genesis_of(const ReplicaOptions& options);

// The components of a replica and the thread they run on. Posted tasks and pending calls refer to this object, and are
// destroyed with it. The thread shares ownership, so a Replica may be destroyed by one of its own callbacks.
class Replica::Core : public std::enable_shared_from_this<Core> {
 public:
  class ClientSession;

  // Runs on `loop`, or on its own loop and thread if that is null.
  explicit Core(boost::asio::io_context* loop);
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // Call before the thread starts, or on the thread that runs the given loop.
  Result<void> open(ReplicaOptions options, StateMachine& machine);
  void start_thread();

  // From any thread.
  void submit(std::string command, Duration timeout, Completion<Applied> done);
  void submit(std::shared_ptr<ClientSession> session, std::string command, Duration timeout, Completion<Applied> done);
  void open_session(Duration timeout, Completion<std::shared_ptr<OpenSession>> done);
  void read(ReadOptions options, Completion<ReadPoint> done);
  void wait_for_room(Completion<void> done);
  void post(Task task) { executor_.post(std::move(task)); }
  void status(Completion<NodeStatus> done);
  void change_members(std::vector<MemberChange> changes, ChangeOptions options, Completion<Index> done);
  void verify(Duration timeout, Completion<StateCheck> done);
  void backup(std::filesystem::path path, const BackupOptions& options, Completion<BackupInfo> done);
  void close(Completion<void> done);
  // The same, and waits for it. On the replica's own thread, which cannot wait for itself, it stops at once.
  void close_and_wait();
  // Closes and ends the thread. Nothing may be called afterwards.
  void end();

  // On the replica's thread.
  [[nodiscard]] Node& node() { return *node_; }
  [[nodiscard]] TcpTransport& transport() { return *transport_; }
  void update_observer() { node_->add_observer(announcer_); }
  void set_log_levels(LogLevels levels) {
    announcer_.log().set_levels(levels);
    update_observer();
  }
  [[nodiscard]] std::string admin_address() const { return admin_ ? admin_->address() : std::string(); }
  [[nodiscard]] std::string client_address() const { return clients_ ? clients_->address() : std::string(); }
  // The members that the cluster was created with, as "1=HOST:PORT,2=HOST:PORT"; empty while this node cannot be sure.
  [[nodiscard]] std::string first_members() const;
  [[nodiscard]] boost::asio::io_context& loop() const { return loop_; }

 private:
  class Call;
  class CommandCall;
  class SessionCall;
  class ReadCall;
  class MembersCall;

  // The first entry of the log, if it may be needed: a directory that belongs to a replica has it already. Learns the
  // cluster's name if that is not given.
  Result<std::optional<Genesis>> find_genesis(ReplicaOptions& options);
  Result<Genesis> ask_for_genesis(const ReplicaOptions& options);
  Result<void> finish_new_directory(const ReplicaOptions& options, const ReplicaSettings& settings,
                                    StateMachine& machine);
  Result<void> begin_joining(const ReplicaOptions& options, const ReplicaSettings& settings);
  ReplicaSettings settings_for(const ReplicaOptions& options);
  void prefer_changed_addresses(const std::map<std::uint64_t, std::string>& given);
  Result<void> start_node(const ReplicaSettings& settings, std::optional<Genesis> genesis,
                          const ReplicaOptions& options, const DirectoryIdentity& identity, Transport& transport,
                          StateMachine& machine);
  Result<void> check_members(const std::map<std::uint64_t, std::string>& given) const;
  Result<void> listen(const std::string& address);
  void watch(const NodeOptions& options);
  void watch_again();
  Result<void> open_admin(const ReplicaOptions& options);
  Result<void> open_clients(const ReplicaOptions& options);
  // The node's part of a backup, whether this process writes the file or a client of the admin port.
  void save_for_backup(const BackupOptions& options, Completion<BackupInfo> done);
  BackupThreads::NodeCalls backup_calls();

  template <class T>
  bool admit(std::size_t bytes, Completion<T>& done);
  void leave(std::size_t bytes);
  [[nodiscard]] Instant deadline_after(Duration timeout) const;
  void start(std::unique_ptr<Retry> call);
  void hand_over_and_stop(Completion<void> done);
  void stop();
  [[nodiscard]] bool is_here() const;
  void run();

  Admission admission_;               // first: calls that the loop still holds leave when it is destroyed
  std::atomic<bool> closed_ = false;  // accepts no more calls

  std::unique_ptr<boost::asio::io_context> own_loop_;
  boost::asio::io_context& loop_;
  std::optional<boost::asio::executor_work_guard<boost::asio::io_context::executor_type>> busy_;
  std::thread thread_;

  AsioExecutor executor_;
  net::SystemNetwork network_{executor_};  // for the admin port, the client port and joining
  Announcer announcer_;
  std::unique_ptr<PosixDisk> disk_;
  std::unique_ptr<LogStore> log_;
  std::unique_ptr<FileSnapshotStore> snapshots_;
  std::unique_ptr<TcpTransport> transport_;
  std::optional<EventRecord> events_;  // for the admin port, from the very start
  std::optional<SharedTimeout> shared_timeout_;
  std::unique_ptr<StateMachine> resumed_;  // stands for the state machine after a replay; otherwise null
  std::unique_ptr<Node> node_;
  std::unique_ptr<Admin> admin_;         // null without an admin port
  std::unique_ptr<ClientPort> clients_;  // null without a port for clients
  std::unique_ptr<Joiner> joiner_;       // null without ReplicaOptions::join_through
  Retries retries_{executor_};
  BackupThreads backups_{executor_, backup_calls()};
  TimerId listen_again_;
  std::optional<ClusterWatch> watch_;  // empty without a log
  TimerId look_again_;
  std::vector<Completion<void>> closing_;  // of pending calls of `close`
  std::promise<void> stopped_;
  std::shared_future<void> when_stopped_ = stopped_.get_future().share();
  bool has_sessions_ = false;  // the state machine is a SessionMachine
  bool has_gate_ = false;
  bool is_stopped_ = false;
};

// What the copies of a Session share. The client's part goes first: it refers to the core.
struct Replica::OpenSession {
  std::shared_ptr<Core> core;
  std::shared_ptr<Core::ClientSession> client;
};

}  // namespace keel
