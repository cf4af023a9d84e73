#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel-bench/allocation_file.hpp"
#include "keel-bench/servers.hpp"
#include "keel-demo/held_ports.hpp"
#include "keel-demo/nodes.hpp"

namespace bench {

// Three keelkv processes with keelkv's default timeouts.
class KeelkvServers final : public Replicas {
 public:
  // counted: the processes count their allocations; flags: in addition to those that they need; leases: the leader has one
  explicit KeelkvServers(std::filesystem::path folder, bool counted = false, std::vector<std::string> flags = {},
                         bool leases = false)
      : folder_(std::move(folder)), counted_(counted), flags_(std::move(flags)), leases_(leases) {}

  void use_program(std::string program) { program_ = std::move(program); }  // before `start`
  void use_tls() { has_tls_ = true; }                                       // likewise; not with leases or `writer_to`

  [[nodiscard]] std::string name() const override { return "keelkv"; }
  keel::Result<void> start() override;
  [[nodiscard]] std::vector<pid_t> processes() const override;
  keel::Result<LoadResult> load(const Load& load, const Edge& begin, const Edge& end) override {
    return this->load(load, begin, end, {});
  }
  keel::Result<LoadResult> load(const Load& load, const Edge& begin, const Edge& end, const Over& over) {
    return run_resp_load(port(leader_), load, begin, end, over, tls_.get());
  }
  [[nodiscard]] std::optional<std::uint64_t> allocations() const override {
    return allocations_ ? std::optional(allocations_->count()) : std::nullopt;
  }

  keel::Result<std::size_t> find_leader() override;
  void kill(std::size_t node) override { nodes_->kill(node); }
  keel::Result<void> start_again(std::size_t node) override { return nodes_->start(node); }
  std::unique_ptr<Writer> writer_to(std::size_t node) override;

  [[nodiscard]] std::size_t leader() const { return leader_; }  // when it was last looked for
  [[nodiscard]] int port(std::size_t node) const { return nodes_->client_ports()[node]; }

 private:
  keel::Result<void> switch_leases_on();
  [[nodiscard]] std::optional<std::size_t> leader_through_tls() const;

  std::filesystem::path folder_;
  std::string program_ = built_program("keelkv");
  bool counted_;
  std::vector<std::string> flags_;
  bool leases_;
  bool has_tls_ = false;
  std::shared_ptr<const keel::tls::Context> tls_;  // of the clients
  std::optional<AllocationFile> allocations_;
  demo::HeldPorts ports_;
  std::optional<demo::Nodes> nodes_;
  std::size_t leader_ = 0;
};

}  // namespace bench
