#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/group/group_core.hpp"
#include "server/start/start_ports.hpp"
#include "server/start/start_steps.hpp"

namespace keel {

class Newcomer;
class TcpHub;

// Asks the other servers in rounds, and takes the steps of start_steps.hpp, until the node is in its cluster. Lives on
// the node's executor.
class ClusterSeeker {
 public:
  struct Parts {
    GroupCore& group;
    net::Network& network;
    const TcpHub& hub;
    Disk& disk;
    const EventLog& log;
  };
  // `has_verdict`: see FittedDirectory.
  ClusterSeeker(Parts parts, StartPorts ports, const ReplicaOptions& options, bool has_verdict);
  // Call this after GroupCore::run.
  void start();
  // May be called from inside the log.
  void stop();

  // A node with this cluster's name and another genesis has connected to the port for peers.
  void heard_other_genesis() { other_genesis_at_ = executor_.now(); }
  // Another server has asked this one. At the admin port it must be trusted, because the admin port that it names gets
  // this node's credentials.
  enum class AskedAt : std::uint8_t { admin_port, peer_port };
  void heard(const StartQuestion& question, AskedAt where);
  // As Standing::agrees.
  [[nodiscard]] bool agrees() const { return agrees_; }
  // For whom this node waits; empty if it does not. Only `reason` has addresses.
  [[nodiscard]] const std::string& summary() const { return summary_; }
  [[nodiscard]] const std::string& reason() const { return reason_; }

 private:
  void confirm_membership();
  void begin_round();
  void note_caller(const StartQuestion& question, AskedAt where);
  void on_answer();
  void end_round();
  [[nodiscard]] Asker asker() const;
  [[nodiscard]] Duration pause_after(StartStep step, const Findings& found, std::size_t addresses) const;
  [[nodiscard]] Result<void> check_may_join(const Findings& found) const;
  void hasten_first_election(const std::vector<PortAnswer>& answers);
  void follow_holders(const std::vector<PortAnswer>& answers, const Asker& self);
  void add_own_obstacles(Findings& found) const;
  Agreement follow_agreement(const Findings& found);
  void take(StartStep step, const Findings& found);
  void start_again(const Findings& found);
  void explain_wait(const Findings& found);
  void explain_refusal(std::string why);

  const Parts parts_;
  const StartPorts ports_;
  const MemberAddresses members_;
  const Start start_;
  Node& node_ = parts_.group.node();
  const std::string& own_address_ = members_.at(node_.raft().options().id.value());
  const Duration listening_time_;
  Newcomer& newcomer_;
  Executor& executor_ = parts_.network.executor();
  bool wants_verdict_;  // the node may have been removed before this start
  bool agrees_ = false;
  std::set<NodeId> holders_;  // members of a cluster that was heard of, until each says that it has no data
  std::set<NodeId> callers_;  // whose Beacon has called since the last round ended
  std::map<std::pair<NodeId, AskedAt>, AdminTarget> ports_of_holders_;  // as they have named them
  std::map<NodeId, Incarnation> last_askers_;  // the directory with which each server in `members_` has last asked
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
  ScopedTimer timer_{executor_};
  std::shared_ptr<ScopedTimer> confirm_again_ = std::make_shared<ScopedTimer>(executor_);  // null after `stop`
};

}  // namespace keel
