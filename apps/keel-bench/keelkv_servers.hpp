#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel-bench/allocation_file.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel-bench/servers.hpp"
#include "keel-demo/nodes.hpp"

namespace bench {

struct KeelkvSetup {
  std::string program = built_program("keelkv");
  std::vector<std::string> flags = {};  // in addition to those that the nodes need
  bool has_lease = false;
  bool has_tls = false;  // between the nodes, and for clients; not with a lease or `writer_to`
};
[[nodiscard]] Contender keelkv_contender(std::string name = "keelkv", KeelkvSetup setup = {});

// Three keelkv processes with keelkv's default timeouts.
class KeelkvServers final : public Replicas {
 public:
  // counted: the processes count their allocations
  KeelkvServers(const std::filesystem::path& parent, const KeelkvSetup& setup, bool counted = false);

  [[nodiscard]] std::vector<pid_t> processes() const override;
  LoadResult load(const Load& load, const Edge& begin, const Edge& end) override {
    return this->load(load, begin, end, {});
  }
  LoadResult load(const Load& load, const Edge& begin, const Edge& end, const Over& over) {
    return value_or_throw(run_resp_load(port(leader_), load, begin, end, over, tls_.get()));
  }
  [[nodiscard]] std::optional<std::uint64_t> allocations() const override {
    return allocations_ ? std::optional(allocations_->count()) : std::nullopt;
  }

  std::size_t find_leader() override;
  void kill(std::size_t node) override { nodes_->kill(node); }
  void start_again(std::size_t node) override { value_or_throw(nodes_->start(node)); }
  std::unique_ptr<Writer> writer_to(std::size_t node) override;

  [[nodiscard]] std::size_t leader() const { return leader_; }  // when it was last looked for
  [[nodiscard]] int port(std::size_t node) const { return ports()[node]; }

 private:
  void switch_leases_on();
  [[nodiscard]] std::optional<std::size_t> leader_through_tls() const;

  std::shared_ptr<const keel::tls::Context> tls_;  // of the clients
  std::optional<AllocationFile> allocations_;
  std::optional<demo::Nodes> nodes_;
  std::size_t leader_ = 0;
};

}  // namespace bench
