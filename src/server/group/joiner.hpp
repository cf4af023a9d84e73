#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/node/node.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/admin/admin_call.hpp"
#include "server/admin/admin_client.hpp"

namespace keel {

// Asks the cluster's admin ports to let this replica join, and reports how far it is. The request is one change of the
// members, which may be repeated; the leaders do the rest (MemberChange::directory). Lives on the replica's thread.
//
// The request goes to an admin port because that port checks access. The answer includes the genesis, which no operator
// remembers. A member that only takes its own place again can ask a port for peers instead.
class Joiner {
 public:
  struct Parts {
    Node& node;
    net::Network& network;
    std::function<void(std::string_view)> log;  // progress, for a person
  };
  // `address`: where the other members reach this replica.
  Joiner(std::vector<AdminTarget> ports, std::string address, Parts parts);
  void start();
  // For the next requests. Without a port, the join pauses.
  void set_ports(std::vector<AdminTarget> ports) { ports_ = std::move(ports); }
  // May be called from inside `log`.
  void stop();
  // The invitation's members and their restrictions on peers, while those in the log are older; otherwise null.
  [[nodiscard]] const Configuration* newer_members() const;
  // Why the last request to join was denied; empty if it was not.
  [[nodiscard]] const std::string& denial() const { return denial_; }

 private:
  using Next = std::move_only_function<void(const AdminReply&)>;

  [[nodiscard]] bool runs() const { return parts_.node.status().state == NodeState::running; }
  void take_step();
  void continue_soon();
  void try_next_port();
  void continue_after(Duration pause);
  void request_invitation();
  void request_join();
  void follow_log();
  [[nodiscard]] bool is_final(const AdminReply& refusal);
  void ask(const std::string& target, std::optional<std::string> changes, Next next);
  void tell(std::string text);

  std::vector<AdminTarget> ports_;
  const std::string address_;
  const Parts parts_;
  Executor& executor_;
  const NodeId id_;
  std::size_t port_ = 0;                  // the port being asked, modulo their number
  bool is_added_ = false;                 // the cluster has accepted the request, which is never made again
  bool may_be_added_ = false;             // a request has ended without a clear answer
  Duration election_timeout_{};           // of the cluster, as far as known
  Index members_index_;                   // Configuration::changed_at of the last invitation
  bool are_members_new_ = false;          // `members_index_` is higher than in the previous invitation
  std::optional<Instant> taken_since_;    // when the cluster first said that a running member has this id
  std::optional<Configuration> invited_;  // from the last invitation, if that had the restrictions
  Instant told_at_{};
  std::string told_;
  std::string denial_;
  ScopedTimer timer_{executor_};
  std::optional<AdminCall> call_;
};

}  // namespace keel
