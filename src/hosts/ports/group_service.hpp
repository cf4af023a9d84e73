#pragma once

#include "client/service.hpp"
#include "hosts/host_parts.hpp"
#include "hosts/ports/range_polls.hpp"

namespace keel::multi {

// Brings the requests of clients to this host's replicas. For a group that is elsewhere it names a host to try. Lives
// on the host's executor.
class GroupService final : public client::Responder {
 public:
  // `host` is null while the host does not run.
  void serve(HostParts* host);

  void handle(client::Request request, Reply reply) override;
  [[nodiscard]] NodeId leader() const override { return nobody; }
  [[nodiscard]] bool leads_a_group() const override { return host_ != nullptr && host_->loops.leads() > 0; }
  [[nodiscard]] bool has_imported_group() const override;

 private:
  [[nodiscard]] std::string list_hosts() const;
  void find_ranges(const client::Request& request, Reply reply);
  void find_ancestors(const client::Request& request, Reply reply);
  void find_name(const client::Request& request, Reply reply);
  void find_merges(const client::Request& request, Reply reply);
  void redirect_client(std::uint64_t id, GroupId group, Duration timeout, Reply reply);
  [[nodiscard]] client::Answer hint_for(std::uint64_t id, GroupId group) const;

  HostParts* host_ = nullptr;
  std::shared_ptr<RangePolls> polls_;  // null like `host_`
};

}  // namespace keel::multi
