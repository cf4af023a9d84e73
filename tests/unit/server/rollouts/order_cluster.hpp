// Whole replicas of an OrderProgram on virtual time, under a steady load of commands and reads on all nodes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "keel/port/threaded_machine.hpp"
#include "order_book.hpp"
#include "replica_farm.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "temporary_directory.hpp"

namespace keel::test {

struct OrderClusterShape {
  std::uint64_t size = 3;
  bool is_in_sqlite = false;
  bool has_machine_thread = false;
  bool has_varying_replies = false;
  OrderProgram program = {};
  Duration gap = std::chrono::milliseconds(30);  // between two calls, at most
  std::uint64_t snapshot_log_bytes = 1u << 30;
};

class OrderCluster;

// The machines of one process, and what the process observes of its node.
struct OrderMachines final : Observer {
  OrderMachines(OrderCluster& owner, sim::SimPlatform& platform) : cluster(owner), thread(platform.make_thread()) {}
  void on_event(const Event& event) override;
  [[nodiscard]] StateMachine& outermost();
  [[nodiscard]] std::string orders() const;

  OrderCluster& cluster;
  bool is_open = false;  // time passes while `open` asks the peers, and a program has no replica to call until then
  int expected_restores = 0;
  std::unique_ptr<OrdersInMemory> memory;
  std::unique_ptr<SqliteStore> database;
  std::unique_ptr<Executor> thread;
  std::optional<ThreadedMachine> threaded;
};

struct OrderServer : ReplicaServer<OrderMachines> {
  using ReplicaServer::ReplicaServer;
  Release release = Release::first;
};

// Each method that finds a broken rule throws std::runtime_error.
class OrderCluster final : public ReplicaFarm<OrderServer> {
 public:
  OrderCluster(const OrderClusterShape& shape, std::uint64_t seed);
  ~OrderCluster() { kill_all(); }

  void start(std::uint64_t id) { ReplicaFarm::start(server(id)); }
  void install(std::uint64_t id, Release release) { server(id).release = release; }
  void kill(std::uint64_t id, bool cuts_power);
  void close(const std::vector<std::uint64_t>& ids);
  void set_isolated(std::uint64_t id, bool is_isolated);
  // Runs the faulty query on one node.
  void damage(std::uint64_t id);
  [[nodiscard]] Node& node(std::uint64_t id) { return server(id).node(); }
  [[nodiscard]] Ids ids() const { return ids_up_to(size()); }

  // Callers may get the replies of exactly these releases from now on.
  void allow_replies_of(std::set<Release> releases) { allowed_ = std::move(releases); }
  void await_ready(const std::vector<std::uint64_t>& ids);
  // Ends the load, and checks that the cluster serves and has what callers were told.
  void finish();

  // States that a leader's snapshot has replaced although the log would have sufficed.
  [[nodiscard]] int reloads() const { return reloads_; }
  [[nodiscard]] std::size_t acknowledged() const { return stored_.size(); }

 private:
  friend OrderMachines;

  Server& server(std::uint64_t id) { return servers_.at(id - 1); }
  void tune(ReplicaOptions& options) const;
  std::unique_ptr<OrderMachines> make_machines(Server& own, sim::SimPlatform& platform);
  void call();
  void submit(std::uint64_t id);
  void read(std::uint64_t id);
  void check(const std::string& orders, std::size_t stored, std::string_view where);
  void violate(const std::string& what);
  void throw_if_violated() const;

  const OrderClusterShape shape_;
  sim::Random random_;
  TemporaryDirectory directory_;
  std::string violation_;
  std::set<Release> allowed_{Release::first};
  std::vector<std::string> stored_;  // in the order of the replies
  std::set<std::string> refused_;
  std::uint64_t sent_ = 0;
  std::uint64_t damaged_ = 0;
  bool may_have_spread_ = false;  // the damage, because a node has needed a snapshot since
  int reloads_ = 0;
  ScopedTimer next_call_{wires_};
};

}  // namespace keel::test
