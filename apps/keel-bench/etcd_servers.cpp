// Three etcd processes with etcd's default timeouts.
#include <deque>

#include "keel-bench/etcd/client.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel-bench/servers.hpp"
#include "keel-demo/child.hpp"

namespace bench {

using keel::Result;

namespace {

std::string url(int port) { return "http://127.0.0.1:" + std::to_string(port); }
std::string name_of(std::size_t node) { return "node-" + std::to_string(node + 1); }

class EtcdServers final : public Replicas {
 public:
  EtcdServers(std::string program, const std::filesystem::path& parent)
      : Replicas(parent), program_(std::move(program)) {
    for (std::size_t node = 0; node < count; ++node)
      start_again(node);
    leader_ = find_leader();
  }

  // Also used for restarts: etcd ignores the --initial-cluster flags if its data directory exists.
  void start_again(std::size_t node) override {
    std::string cluster;
    for (std::size_t i = 0; i < count; ++i) {
      cluster += (i == 0 ? "" : ",") + name_of(i) + "=" + url(ports()[count + i]);
    }
    const std::string clients = url(ports()[node]);
    const std::string peers = url(ports()[count + node]);
    const std::vector<std::string> command{program_,
                                           "--name",
                                           name_of(node),
                                           "--data-dir",
                                           folder() / name_of(node),
                                           "--listen-client-urls",
                                           clients,
                                           "--advertise-client-urls",
                                           clients,
                                           "--listen-peer-urls",
                                           peers,
                                           "--initial-advertise-peer-urls",
                                           peers,
                                           "--initial-cluster",
                                           cluster,
                                           "--initial-cluster-state",
                                           "new",
                                           "--logger",
                                           "zap",
                                           "--log-level",
                                           "error"};
    value_or_throw(children_[node].launch(command, (folder() / (name_of(node) + ".log")).string()));
  }

  [[nodiscard]] std::vector<pid_t> processes() const override {
    std::vector<pid_t> all;
    all.reserve(count);
    for (const demo::Child& child : children_)
      all.push_back(child.pid());
    return all;
  }

  LoadResult load(const Load& load, const Edge& begin, const Edge& end) override {
    return value_or_throw(run_etcd_load(ports()[leader_], load, begin, end));
  }

  std::size_t find_leader() override {
    return value_or_throw(find_etcd_leader({ports().begin(), ports().begin() + count}, std::chrono::seconds(30)));
  }
  void kill(std::size_t node) override { children_[node].kill(); }
  std::unique_ptr<Writer> writer_to(std::size_t node) override { return etcd_writer(ports()[node]); }

 private:
  std::string program_;
  std::deque<demo::Child> children_{count};
  std::size_t leader_ = 0;
};

}  // namespace

Result<Contender> etcd_contender() {
  if (!built_with_grpc()) {
    return keel::fail(keel::ErrorCode::unsupported,
                      "built without gRPC (Debian: libgrpc++-dev, libprotobuf-dev, protobuf-compiler-grpc)");
  }
  auto program = find_program("etcd", "etcd-server");
  if (!program) return std::unexpected(program.error());
  return Contender{"etcd", [program = *program](const std::filesystem::path& folder, bool) {
                     return std::make_unique<EtcdServers>(program, folder);
                   }};
}

}  // namespace bench
