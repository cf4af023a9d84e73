#pragma once

#include "hosts/host_parts.hpp"
#include "server/ports/group_admin.hpp"

namespace keel::multi {

// A host's groups on its admin port: docs/reference/admin.md.
class GroupRoutes final : public GroupAdmin {
 public:
  // `host` is null while the host does not run.
  void serve(HostParts* host) { host_ = host; }

  void survey(bool for_metrics, Task then) override;
  [[nodiscard]] Result<std::string> list(const AdminRequest& request) const override;
  void add_metrics(MetricsText& out) const override;
  void add_to(NodeReport& report) const override;
  void limit(Redundancy& redundancy) const override;
  [[nodiscard]] Result<void> check_disk_is_spare(NodeId host) const override;
  [[nodiscard]] std::string why_not_ready() const override;
  void prepare_removal(std::vector<NodeId> hosts, Duration timeout, Completion<std::vector<NodeId>> done) override;
  void change(const AdminRequest& request, Completion<void> done) override;
  void copy(const AdminRequest& request, Completion<std::string> done) override;
  [[nodiscard]] std::string release_difference() const override;
  bool accept_release() override;
  void verify(GroupId group, Duration timeout, Completion<StateCheck> done) override;
  void list_recipes(GroupId group, Completion<std::string> done) override;
  void save_for_backup(const BackupOptions& options, Completion<BackupInfo> done) override;
  void read_backup(GroupId group, Index index, std::uint64_t offset, Completion<std::vector<std::byte>> done) override;

 private:
  void send_inventory(InventoryQuery query, Completion<std::string> done);

  HostParts* host_ = nullptr;
};

}  // namespace keel::multi
