#include "deployment.hpp"
#include "keel/port/snapshot_source.hpp"
#include "replica_farm.hpp"
#include "server/group/backup_call.hpp"
#include "server/offline/restore.hpp"
#include "server/offline/survivor.hpp"

namespace keel::test {
namespace {

// The machine that a host with these options would run for a group.
struct GroupMachines {
  explicit GroupMachines(const HostOptions& options) : inner(options.make_machine({})) {}
  [[nodiscard]] StateMachine& outermost() const { return *inner; }

  std::unique_ptr<StateMachine> inner;
};

ReplicaOptions replica_options_like(const HostOptions& host) {
  const auto tune = [&host](ReplicaSettings& settings) {
    settings.log.segment_bytes = settings.log.first_segment_bytes = host.segment_bytes;
    settings.node.snapshot_log_bytes = host.log_bytes;
    settings.node.min_free_bytes = 4 * host.segment_bytes;
    settings.snapshots.reserve_bytes = host.segment_bytes;
  };
  return {.cluster = host.cluster,
          .id = host.id,
          .members = host.hosts,
          .directory = host.directory,
          .join_through = host.join_through,
          .admin = host.admin,
          .clients = host.clients,
          .log = host.log,
          .tune = tune,
          .start = host.start,
          .max_machine_stall = host.max_machine_stall};
}

class ReplicaDeployment final : public Deployment {
 public:
  using Deployment::Deployment;

  void found() override { start_all(Start::new_cluster); }
  void restore(const SavedState& backup) override {
    for (std::uint64_t id = 1; id <= farm().size(); ++id) {
      farm().server(id).options.cluster = "restored";
      sim::SimPlatform tool(farm().server(id).computer);
      auto state = make_snapshot_source([bytes = backup.bytes]() mutable { return std::exchange(bytes, {}); });
      must(restore_directory(tool, options_of(id), backup.info, std::move(state), {}));
    }
    start_all(Start::existing);
  }
  void recover(Deployment& survivor) override {
    copy_from(survivor.farm().server(1).computer.media);
    start_all(Start::existing);
  }

  Result<void> start(std::uint64_t id) override {
    kill(id);
    const auto make = [&](auto&) { return std::make_unique<GroupMachines>(farm().server(id).options); };
    auto opened = processes_.try_emplace(id, farm().server(id).computer, make).first->second.open(options_of(id));
    if (!opened) kill(id);
    return opened;
  }
  void kill(std::uint64_t id) override { processes_.erase(id); }
  void cut_power(std::uint64_t id) override {
    processes_.at(id).platform.cut_power();
    kill(id);
  }
  Result<Running> member(std::uint64_t id) override {
    if (!processes_.contains(id)) return fail(ErrorCode::stopping, "this member is down");
    auto& process = processes_.at(id);
    return Running{process.host.group().node(), process.host.group().calls(), *process.machine.inner};
  }
  Consumer follow(std::uint64_t id, Index from, FollowOptions options) override {
    return processes_.at(id).host.consumers().follow(from, std::move(options));
  }
  Result<SavedState> back_up(std::uint64_t id, const BackupOptions& options) override {
    const Running own = must(member(id));
    const auto saved = farm().wait<BackupInfo>(
        [&](auto done) { take_snapshot_for_backup(own.node, own.calls, options, std::move(done)); });
    return read_backup(saved, [&](Index index, std::uint64_t offset, auto done) {
      own.node.read_snapshot(index, offset, 1u << 20, std::move(done));
    });
  }
  void send(std::string command, Completion<std::string> done) override {
    client_.call({.kind = client::RequestKind::command, .body = std::move(command)}, std::chrono::seconds(30),
                 [done = std::move(done)](const Result<client::Answer>& answer) mutable {
                   done(answer ? Result<std::string>(answer->body) : std::unexpected(answer.error()));
                 });
  }
  [[nodiscard]] std::string file_prefix() const override { return {}; }

 private:
  ReplicaOptions options_of(std::uint64_t id) { return replica_options_like(farm().server(id).options); }
  void copy_from(const sim::SimMedia& survivor) {
    sim::SimPlatform tool(farm().server(1).computer);
    sim::SimMedia media = survivor.copy(1);
    sim::SimDisk disk(tool.executor(), media);
    SurvivorData data(disk, tool.executor(), farm().environment().run);
    must(data.open({}));
    if (!data.info().problems.empty()) throw std::runtime_error("damaged: " + data.info().problems.front());
    must(recover_directory(tool, options_of(1), data, {}, {}));
  }

  std::map<std::uint64_t, ReplicaProcess<GroupMachines>> processes_;
  sim::Computer computer_ = client_computer();
  sim::SimPlatform platform_{computer_};
  client::Connector client_{
      platform_.network(),
      {.servers = client_ports(), .exactly_once = farm().server(1).options.sessions.has_value(), .seed = 1},
      {.cluster = "shop", .token = std::string(sim::simulated_token)}};
};

}  // namespace

std::unique_ptr<Deployment> deploy_replicas(const Layout& layout) {
  return std::make_unique<ReplicaDeployment>(layout);
}

}  // namespace keel::test
