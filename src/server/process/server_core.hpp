#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/consumer_core.hpp"
#include "client/node_source.hpp"
#include "runtime/machine/machine_driver.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "server/access/access_editor.hpp"
#include "server/access/peer_access.hpp"
#include "server/group/genesis.hpp"
#include "server/group/group_core.hpp"
#include "server/group/leader_work.hpp"
#include "server/group/machine_runner.hpp"
#include "server/ports/admin_port.hpp"
#include "server/ports/client_port.hpp"
#include "server/ports/peer_routes.hpp"
#include "server/process/correction.hpp"
#include "server/process/descriptor_alarm.hpp"
#include "server/process/fit_directory.hpp"
#include "server/process/refused_leader.hpp"
#include "server/start/beacon.hpp"
#include "server/start/cluster_seeker.hpp"

namespace keel {

// Keeps a transport's silence timeout at the election timeout that the members share, or at `own` if they share none.
class SharedTimeout final : public Observer {
 public:
  SharedTimeout(TcpHub& transport, Duration own, const Configuration& current) : transport_(transport), own_(own) {
    follow(current);
  }

  [[nodiscard]] EventMask wants() const override { return bit_of<ConfigurationInForce>(); }
  void on_event(const Event& event) override {
    if (const auto* changed = std::get_if<ConfigurationInForce>(std::get_if<RaftEvent>(&event.what)))
      follow(*changed->configuration);
  }

 private:
  void follow(const Configuration& configuration) {
    transport_.set_silence_timeout(configuration.settings.election_timeout.value_or(own_));
  }

  TcpHub& transport_;
  Duration own_;
};

// What a process owns for its group: the data directory, the connections to peers, and the ports for operators and
// clients. It is a whole replica but for the thread, on any platform. Lives on the platform's executor, whose tasks
// must be destroyed after `stop` and before this object.
class ServerCore {
 public:
  // The connections to the other members.
  struct Peers {
    std::shared_ptr<Transport> transport;  // what ReplicaSettings::wrap and the node get; owns `hub`
    TcpHub* hub = nullptr;
  };
  struct Parts {
    Platform& platform;
    std::function<Peers(TcpOptions)> open_peers;
    std::function<void()> stopped = {};  // called once, before the callers of `close` are answered
    // The remaining fields are set only for the catalogue of a keel::Host.
    GroupId group = {};
    client::Responder* responder = nullptr;
    GroupAdmin* groups = nullptr;
    SurveyGroups survey_groups = nullptr;
  };

  explicit ServerCore(Parts parts) : parts_(std::move(parts)) {}

  // As Replica::open. It may block, on the platforms from Platform::aside and Platform::borrow.
  Result<void> open(ReplicaOptions options, StateMachine& machine);
  // Hands over leadership, and stops. `done` may be empty; it also waits for the runs of `leader_work`.
  void close(Completion<void> done);
  // Stops at once. May be called from any callback, because it destroys nothing.
  void stop();

  [[nodiscard]] GroupCore& group() { return group_; }
  [[nodiscard]] client::ConsumerHub& consumers() { return *consumers_; }
  [[nodiscard]] LeaderWork& leader_work() { return leader_work_; }
  // `disk`, `guard` and `editor` are available only after `open`.
  [[nodiscard]] Disk& disk() { return *disk_; }
  [[nodiscard]] Guard& guard() { return *guard_; }
  [[nodiscard]] AccessEditor& editor() { return *editor_; }
  [[nodiscard]] const MachineRunner& machine() const { return *machine_; }
  [[nodiscard]] EventLog& log() { return announcer_.log(); }
  // Asks the log and the observers again which events they want.
  void update_observers() { group_.node().add_observer(announcer_); }
  [[nodiscard]] std::string admin_address() const { return admin_ ? admin_->address() : std::string(); }
  [[nodiscard]] std::string client_address() const { return clients_ ? clients_->address() : std::string(); }

 private:
  ReplicaSettings settings_for(const ReplicaOptions& options);
  Result<void> prepare_directory(const ReplicaOptions& options, const ReplicaSettings& settings);
  Result<void> start_group(ReplicaOptions& options, ReplicaSettings& settings);
  void start_beacon(const ReplicaOptions& options, const StartPorts& ports);
  Result<void> open_guard(const ReplicaOptions& options);
  void warn_of_unrecorded_address(const ReplicaOptions& options);
  Result<void> open_ports(const ReplicaOptions& options, StateMachine& machine);
  Result<void> listen(const std::string& address);

  const Parts parts_;
  Platform& platform_ = parts_.platform;
  Executor& executor_ = platform_.executor();
  Announcer announcer_;
  std::unique_ptr<Guard> guard_;
  std::optional<PeerAccess> peer_access_;  // none without TLS
  std::optional<AccessEditor> editor_;     // declared before `group_`, which holds the editor's calls
  std::unique_ptr<Disk> disk_;
  Peers peers_;
  std::unique_ptr<EventRecord> events_;  // for the admin port, from the very start
  std::optional<SharedTimeout> shared_timeout_;
  std::optional<RefusedLeader> refused_leader_;
  std::optional<MachineDriver> driver_;   // around the user's machine
  std::optional<MachineRunner> machine_;  // around `driver_`
  LeaderWork leader_work_{executor_, announcer_.log()};
  GroupCore group_{platform_, announcer_};
  const std::shared_ptr<client::ConsumerHub> consumers_ = std::make_shared<client::ConsumerHub>(
      executor_, [this] { return std::make_unique<client::NodeSource>(group_.node()); });
  std::optional<FittedDirectory> fitted_;  // these two only with StartIntent::seeks
  std::unique_ptr<ClusterSeeker> seeker_;
  std::optional<Beacon> beacon_;
  std::optional<AddressCheck> address_check_;
  std::optional<PeerRoutes> peer_routes_;
  std::unique_ptr<ClientPort> clients_;  // null without a port for clients
  std::unique_ptr<Admin> admin_;         // null without an admin port
  ScopedTimer listen_again_{executor_};
  DescriptorAlarm descriptor_alarm_{platform_.network(), announcer_.log()};
  std::vector<Completion<void>> closing_;  // of pending calls of `close`
  bool is_closing_ = false;
  bool is_stopped_ = false;
};

}  // namespace keel
