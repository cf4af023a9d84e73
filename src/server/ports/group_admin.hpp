#pragma once

#include <string>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/replica/backup.hpp"
#include "keel/replica/metrics.hpp"
#include "keel/replica/report.hpp"
#include "server/admin/request.hpp"

namespace keel {

// What the admin port of a keel::Host needs of its groups. All on the host's executor; completions may run at once.
class GroupAdmin {
 public:
  virtual ~GroupAdmin() = default;

  // Brings what `list` shows up to date, and with `for_metrics` also what `add_metrics` shows.
  virtual void survey(bool for_metrics, Task then) = 0;
  // The JSON for GET /groups.
  [[nodiscard]] virtual Result<std::string> list(const AdminRequest& request) const = 0;
  virtual void add_metrics(MetricsText& out) const = 0;
  // Puts the number of groups and their disk space into the catalogue's report.
  virtual void add_to(NodeReport& report) const = 0;
  // Lowers the catalogue's `redundancy` to the failures that every group tolerates.
  virtual void limit(Redundancy& redundancy) const = 0;
  // Error: `denied` if a group has no majority without the replica on this host's disk, which may only be unmounted.
  [[nodiscard]] virtual Result<void> check_disk_is_spare(NodeId host) const = 0;
  // Why the groups make this host unready; empty if they do not.
  [[nodiscard]] virtual std::string why_not_ready() const = 0;
  // Keeps new replicas off these hosts for a while, and returns the hosts that are not members. Error: `conflict` if a
  // group needs one of the hosts. With placement, it first waits up to `timeout` until they are empty.
  virtual void prepare_removal(std::vector<NodeId> hosts, Duration timeout, Completion<std::vector<NodeId>> done) = 0;

  // A POST to a path below /groups/.
  virtual void change(const AdminRequest& request, Completion<void> done) = 0;
  // A POST to one of the paths in group_copies.hpp. Gives the JSON of the answer.
  virtual void copy(const AdminRequest& request, Completion<std::string> done) = 0;
  // As NodeStatus::release_difference, for all replicas on this host.
  [[nodiscard]] virtual std::string release_difference() const = 0;
  // Accepts this host's release for all its groups, if any of them holds it. Returns whether one did.
  virtual bool accept_release() = 0;
  virtual void verify(GroupId group, Duration timeout, Completion<StateCheck> done) = 0;
  // As `recipes_json`, for the replica on this host.
  virtual void list_recipes(GroupId group, Completion<std::string> done) = 0;
  virtual void save_for_backup(const BackupOptions& options, Completion<BackupInfo> done) = 0;
  virtual void read_backup(GroupId group, Index index, std::uint64_t offset,
                           Completion<std::vector<std::byte>> done) = 0;
};

}  // namespace keel
