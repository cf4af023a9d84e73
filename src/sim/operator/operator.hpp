#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/json.hpp"
#include "keel/replica/report.hpp"
#include "server/admin/admin_client.hpp"
#include "server/group/genesis.hpp"
#include "sim/operator/fault_injector.hpp"
#include "sim/operator/site.hpp"
#include "sim/operator/users.hpp"

namespace keel::sim {

// Calls the servers' admin ports from the operator's own computer. Every call waits for its result.
class Console {
 public:
  struct Backup {
    BackupInfo info;
    std::string state;
  };

  explicit Console(Site& site) : site_(site), platform_(site.add_computer()) {}

  [[nodiscard]] bool is_ready(const Server& server);
  [[nodiscard]] Result<NodeReport> status(const Server& server);
  // The body of the reply. Errors: those of the connection; `unsupported`; `failed` for any other refusal.
  Result<std::string> post(const Server& server, std::string_view target, const JsonObject& body);
  [[nodiscard]] Result<Backup> back_up(const Server& server);

 private:
  Result<std::string> ask(const Server& server, std::string_view target, std::optional<std::string_view> body,
                          Duration timeout);

  Site& site_;
  SimPlatform platform_;
};

// What an operator knows about the cluster, and the small steps of which procedures and mistakes are made. The operator
// sees the servers only through their admin ports, and repeats what has not worked. Every call may let time pass.
class Operator {
 public:
  static constexpr std::size_t most_members = 5;

  Operator(Site& site, FaultInjector& injector, Users& users);

  [[nodiscard]] Site& site() { return site_; }
  [[nodiscard]] FaultInjector& injector() { return injector_; }
  [[nodiscard]] Users& users() { return users_; }
  [[nodiscard]] Console& console() { return console_; }
  [[nodiscard]] Random& random() { return random_; }
  // Begins a step, whose random choices are seeded with `choice`. With `is_calm`, all faults end first, and none begins
  // during the step.
  void begin_step(std::uint64_t choice, bool is_calm);
  void calm_down();
  [[nodiscard]] bool is_calm() const { return is_calm_; }

  // The cluster.

  // Begins a cluster with a server at each host, all switched off. The servers of the previous cluster must be retired.
  void begin_cluster(Ledger& ledger, std::string name, const std::vector<std::string>& hosts);
  [[nodiscard]] Ledger& ledger() const { return *ledger_; }
  [[nodiscard]] const std::string& cluster() const { return cluster_; }
  [[nodiscard]] const MemberAddresses& founders() const { return founders_; }
  [[nodiscard]] std::vector<Server*> members() const;
  [[nodiscard]] MemberAddresses addresses() const;
  [[nodiscard]] Server& any_member();  // prefers members that are switched on
  [[nodiscard]] std::uint64_t new_id() { return ++last_id_; }
  [[nodiscard]] bool may_shrink() const { return members_.size() - 1 > founders_.size() / 2; }
  // Whether the others could remove or replace a member that is dead.
  [[nodiscard]] bool has_spare() const { return members_.size() >= 3 && may_shrink(); }
  void forget_retired() { retired_.clear(); }
  // The former members of this cluster and of earlier ones.
  [[nodiscard]] const std::vector<Server*>& retired() const { return retired_; }

  // Servers.

  // The new server has an empty directory, and is switched off.
  [[nodiscard]] Server& new_server(std::string host, ReplicaOptions options, Purpose purpose);
  // The new server will ask some of the members to let it join. If the id was ever removed, it is admitted first.
  [[nodiscard]] Server& new_joiner(std::uint64_t id, std::string host);
  // First switches off any stray at the server's address.
  void switch_on(Server& server);
  // Shuts the server down gracefully or cuts its power, at random.
  void stop(Server& server);
  void stop_when_spare(Server& server) {
    wait_until_spare(server);
    stop(server);
  }
  // `adopt` adds the server to the members that the operator expects, and `retire` removes it.
  void adopt(Server& server);
  void retire(Server& server);
  // The role that a member should have from now on; at first "voter".
  void expect_role(NodeId id, std::string_view role) { roles_[id] = role; }

  // Waiting. A wait that lasts too long after the last fault fails the run with the check "progress".

  void until(std::string_view what, const std::function<bool()>& holds);
  // Waits until all members that are switched on are ready, and list the members that the operator expects. Requests
  // `change` repeatedly until then.
  void settle(std::string_view change = {});
  // Waits until the leader reports that this member can be stopped.
  void wait_until_spare(const Server& server);
  // Fails the run if the stray becomes ready in the next seconds.
  void expect_never_ready(const Server& stray);

  // Procedures that several steps share.

  Server& replace(Server& member);
  void remove(NodeId id);
  void restart(Server& member);
  // Repeats a command in the member's program until it is applied.
  void apply_command(Server& member);

 private:
  [[nodiscard]] bool is_settled();
  void admit(std::uint64_t id);

  Site& site_;
  FaultInjector& injector_;
  Users& users_;
  Console console_{site_};
  Random random_;
  bool is_calm_ = false;
  Ledger* ledger_ = nullptr;
  std::string cluster_;
  MemberAddresses founders_;
  std::map<NodeId, Server*> members_;
  std::map<NodeId, std::string_view> roles_;
  std::vector<Server*> retired_;
  std::set<std::uint64_t> removed_ids_;  // of all clusters, because a restore or recovery keeps the holds
  std::uint64_t last_id_ = 0;
};

}  // namespace keel::sim
