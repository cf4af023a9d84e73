#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/group/group_core.hpp"
#include "server/start/start_steps.hpp"

namespace keel {

class Beacon;
class Newcomer;

// Carries out Start::join_or_found for a running node: asks the admin ports in rounds, and takes the steps of
// start_steps.hpp, until the node is in its cluster. Also owns its Beacon. Lives on the node's executor.
class ClusterSeeker {
 public:
  struct Parts {
    GroupCore& group;
    net::Network& network;
    Disk& disk;
    const EventLog& log;
  };
  // `has_verdict`: see FittedDirectory.
  ClusterSeeker(Parts parts, std::vector<AdminTarget> ports, MemberAddresses members, bool has_verdict);
  ~ClusterSeeker();
  // Call this after GroupCore::run. `admin`: the numeric address at which this node's admin port listens.
  void start(const std::string& admin);
  // May be called from inside the log.
  void stop();

  // A node with this cluster's name and another genesis has connected to the port for peers.
  void heard_other_genesis() { other_genesis_at_ = executor_.now(); }
  // Another server has asked this one. It must be trusted, because the port that it names gets this node's credentials.
  void heard(const StartQuestion& question);
  // As Standing::agrees.
  [[nodiscard]] bool agrees() const { return agrees_; }
  // For whom this node waits; empty if it does not. Only `reason` has addresses.
  [[nodiscard]] const std::string& summary() const { return summary_; }
  [[nodiscard]] const std::string& reason() const { return reason_; }

 private:
  void confirm_membership();
  void begin_round();
  void check_own_address(const Configuration& members) const;
  void on_answer();
  void end_round();
  [[nodiscard]] Asker asker() const;
  [[nodiscard]] Duration listening_time() const;
  void follow_holders(const std::vector<PortAnswer>& answers, const Asker& self);
  void add_own_obstacles(Findings& found) const;
  Agreement follow_agreement(const Findings& found);
  void take(StartStep step, const Findings& found);
  void start_again(const Findings& found);
  void explain_wait(const Findings& found);
  void explain_hold();

  const Parts parts_;
  const std::vector<AdminTarget> ports_;
  const MemberAddresses members_;
  Node& node_ = parts_.group.node();
  Newcomer& newcomer_;
  Executor& executor_ = parts_.network.executor();
  bool wants_verdict_;  // the node may have been removed before this start
  bool agrees_ = false;
  std::set<NodeId> holders_;  // members of a cluster that was heard of, until each says that it has no data
  std::set<NodeId> callers_;  // whose Beacon has called since the last round ended
  std::map<NodeId, AdminTarget> ports_of_holders_;  // as their Beacons have named them
  std::optional<Instant> other_genesis_at_;
  std::optional<Instant> other_list_at_;  // when a blank server with another genesis last asked
  Founders agreed_;  // the directories that have all been blank since `agreed_at_`; otherwise empty
  Instant agreed_at_;
  Instant round_began_;
  std::string summary_;
  std::string reason_;
  std::string logged_;
  Instant next_line_;  // when `reason_` may be logged again
  std::optional<PortSurvey> survey_;
  std::unique_ptr<Beacon> beacon_;
  ScopedTimer timer_{executor_};
  std::shared_ptr<ScopedTimer> confirm_again_ = std::make_shared<ScopedTimer>(executor_);  // null after `stop`
};

}  // namespace keel
