// Whole replicas on virtual time, which are backed up, restored and recovered while clients and consumers keep running.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/consumer_core.hpp"
#include "client/remote_source.hpp"
#include "keel/port/snapshot_source.hpp"
#include "replica_farm.hpp"
#include "runtime/machine/session_machine.hpp"
#include "server/group/backup_call.hpp"
#include "server/offline/restore.hpp"
#include "server/offline/survivor.hpp"

namespace keel::test {

using namespace std::chrono_literals;
using testing::HasSubstr;

// The state is all commands, with a space after each.
struct TapeFiles {
  std::string text;
  Index applied;
  std::uint64_t history = 0;
  std::map<std::string, std::string> values = {};
};

struct TapeKind {
  bool has_snapshots = true;
  bool is_on_disk = false;
  bool stores_history = false;
  bool has_sessions = false;
  bool stores_values = false;  // it is a DurableMachine
};

class Tape final : public StateMachine {
 public:
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = !kind_.has_snapshots}; }
  Tape(TapeFiles& files, TapeKind kind) : files_(files), kind_(kind) {
    if (!kind.is_on_disk) files = {};
  }

  Index applied() override { return files_.applied; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    for (const Command& command : commands)
      files_.text.append(command.text()).append(" ");
    reach(up_to);
    done(Replies(commands.size()));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    if (!kind_.has_snapshots) return StateMachine::snapshot();
    return make_snapshot_source([text = files_.text]() mutable { return std::exchange(text, {}); });
  }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    const auto text = std::make_shared<std::string>();
    read_snapshot(
        std::move(source), [text](std::string_view piece) { return *text += piece, Result<void>(); },
        [this, text, index, done = std::move(done)](Result<void> read) mutable {
          if (read) files_.text = *text;
          if (read) reach(index);
          done(std::move(read));
        });
  }
  [[nodiscard]] bool state_is_in_memory() const override { return !kind_.is_on_disk; }
  void use_history(std::uint64_t number) override { history_ = kind_.stores_history ? number : 0; }
  [[nodiscard]] std::uint64_t applied_history() override { return files_.history; }

 private:
  void reach(Index index) {
    files_.applied = index;
    files_.history = history_;
  }

  TapeFiles& files_;
  const TapeKind kind_;
  std::uint64_t history_ = 0;
};

class DurableTape final : public DurableMachine {
 public:
  [[nodiscard]] MachineTraits machine_traits() override {
    return {.parts = {.durable = this}, .keeps_whole_log = true};
  }
  DurableTape(Tape& tape, TapeFiles& files) : tape_(tape), files_(files) {}

  Index applied() override { return tape_.applied(); }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override {
    tape_.apply(commands, up_to, [&](Result<Replies> replies) {
      for (auto& [name, value] : finish(*replies))
        files_.values[name] = value;
      done(std::move(replies));
    });
  }
  void restore_with(std::unique_ptr<SnapshotSource>, Index, Values, Completion<void> done) override {
    done(fail(ErrorCode::unsupported, "no snapshots"));
  }
  Result<Values> values() override { return Values(files_.values.begin(), files_.values.end()); }

 private:
  Tape& tape_;
  TapeFiles& files_;
};

class TapeStack {
 public:
  TapeStack(TapeFiles& files, TapeKind kind) : kind_(kind), tape_(files, kind), durable_(tape_, files) {}

  StateMachine& outermost() {
    if (kind_.stores_values) return durable_;
    if (kind_.has_sessions) return sessions_;
    return tape_;
  }

 private:
  TapeKind kind_;
  Tape tape_;
  DurableTape durable_;
  SessionMachine sessions_{tape_};
};

// One data directory, at the address of its id.
struct TapeServer : ReplicaServer<TapeStack> {
  using ReplicaServer::ReplicaServer;
  TapeFiles files = {};
};

// The parameter is the format level with which clusters are founded.
class Histories : public testing::TestWithParam<std::uint16_t>, public ReplicaFarm<TapeServer> {
 protected:
  using Cluster = std::vector<Server*>;
  struct Backup {
    BackupInfo info;
    std::string state;
  };
  // A keel::Client without its thread.
  struct Caller {
    Caller(sim::Computer& computer, const client::Dispatcher::Options& options)
        : platform(computer),
          connector(platform.network(), options, {.cluster = "shop", .token = std::string(sim::simulated_token)}) {}
    ~Caller() { consumers->stop(); }
    Caller(const Caller&) = delete;
    Caller& operator=(const Caller&) = delete;

    sim::SimPlatform platform;
    client::Connector connector;
    std::shared_ptr<client::ConsumerHub> consumers = std::make_shared<client::ConsumerHub>(
        platform.executor(), [this] { return std::make_unique<client::RemoteSource>(connector); });
  };

  Histories()
      : ReplicaFarm(
            {.make_machine = [this](Server& server, auto&) { return std::make_unique<TapeStack>(server.files, kind_); },
             .tune = tune,
             .network = {.delay = 1ms}}) {}
  ~Histories() override {
    callers_.clear();
    kill_all();
  }

  void set_cut(std::uint64_t one, std::uint64_t other, bool is_cut) {
    ReplicaFarm::set_cut(address_of(one), address_of(other), is_cut);
  }
  // An empty directory. Without `founders`, it joins.
  Server& add_server(std::uint64_t id, const Ids& founders) {
    Server& server = ReplicaFarm::add_server(id, founders, address_of(id), sim::Random(random_.next()));
    if (founders.empty()) server.options.join_through = {"10.0.0.1:9101"};
    return server;
  }
  void start(const Cluster& cluster) {
    for (Server* server : cluster)
      ReplicaFarm::start(*server);
  }
  static void stop(const Cluster& cluster) {
    for (Server* server : cluster)
      server->stop();
  }
  void serve(const Cluster& cluster) {
    start(cluster);
    settle(cluster);
  }
  void settle(const Cluster& cluster) {
    const auto are_ready = [&] {
      return timeline_.steps() % 8 == 0 && std::ranges::all_of(cluster, &Server::is_ready);
    };
    if (!run_until(are_ready)) give_up("not ready");
    run_for(500ms);
  }
  Cluster found(const std::vector<std::uint64_t>& ids) {
    Cluster cluster;
    for (const std::uint64_t id : ids)
      cluster.emplace_back(&add_server(id, ids))->options.start = Start::new_cluster;
    serve(cluster);
    for (Server* server : cluster)
      server->options.start = Start::existing;
    return cluster;
  }

  LogPosition submit(Server& server, const std::vector<std::string>& commands) {
    LogPosition last;
    for (const std::string& command : commands) {
      last = must(await<Applied>([&](auto done) { server.calls().submit(command, 20s, std::move(done)); })).position;
    }
    return last;
  }
  // The state after a linearizable read, or the error's code.
  std::string read(Server& server) {
    const auto point = await<ReadPoint>([&](auto done) { server.calls().read({.timeout = 5s}, std::move(done)); });
    return point ? server.files.text : std::string(to_string(point.error().code));
  }

  Backup back_up(Server& server) {
    Backup backup{must(await<BackupInfo>([&](auto done) {
                    take_snapshot_for_backup(server.node(), server.calls(), {}, std::move(done));
                  })),
                  {}};
    while (backup.state.size() < backup.info.snapshot.bytes) {
      const auto bytes = must(await<std::vector<std::byte>>([&](auto done) {
        server.node().read_snapshot(backup.info.snapshot.base.position.index, backup.state.size(), 1u << 20,
                                    std::move(done));
      }));
      backup.state.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    }
    return backup;
  }
  // Makes new directories for the members `ids` of a cluster of `founders`, and does not start them.
  Cluster restore(const Backup& backup, const std::vector<std::uint64_t>& ids,
                  const std::vector<std::uint64_t>& founders, const FencingOptions& fencing = {}) {
    Cluster cluster;
    for (const std::uint64_t id : ids) {
      Server& server = *cluster.emplace_back(&add_server(id, founders));
      sim::SimPlatform tool(server.computer);
      auto state = make_snapshot_source([bytes = backup.state]() mutable { return std::exchange(bytes, {}); });
      must(restore_directory(tool, server.options, backup.info, std::move(state), fencing));
    }
    return cluster;
  }
  // The same for the sole member of a cluster under the old name.
  Server& recover(Server& survivor, const FencingOptions& fencing = {}) {
    survivor.stop();
    sim::SimPlatform reader(survivor.computer);
    const auto disk = must(reader.open_directory({}));
    SurvivorData data(*disk, reader.executor(), reader.runner());
    must(data.open({}));
    Server& heir = add_server(survivor.options.id, {survivor.options.id});
    sim::SimPlatform writer(heir.computer);
    must(recover_directory(writer, heir.options, data, {}, {.fencing = fencing}));
    return heir;
  }

  Caller& connect(const std::vector<std::uint64_t>& ids = {1, 2, 3}) {
    client::Dispatcher::Options options{.servers = {}, .exactly_once = kind_.has_sessions, .seed = random_.next()};
    for (const std::uint64_t id : ids)
      options.servers.push_back(address_of(id) + ":7201");
    return callers_.emplace_back(users_computer_, options);
  }
  Result<client::Answer> call(Caller& caller, client::RequestKind kind, std::string body = {}, Duration timeout = 15s) {
    return await<client::Answer>([&](Completion<client::Answer> done) {
      caller.connector.call({.kind = kind, .body = std::move(body)}, timeout, std::move(done));
    });
  }

  TapeKind kind_;
  sim::Random random_{49};

 private:
  static void tune(Server& server) {
    server.options.start = Start::existing;
    server.options.exactly_once = false;
    server.options.admin = {.listen = server.address(9101), .token_file = "token"};
    server.options.clients = {.listen = server.address(7201),
                              .answer = [&server](std::string_view) { return server.files.text; },
                              .token_file = "token"};
    add_tuning(server.options, [level = GetParam()](ReplicaSettings& settings) {
      settings.node.internal.max_automatic_format = level;
    });
  }

  sim::Computer users_computer_{environment_, "10.1.0.1", sim::Random(99)};
  std::deque<Caller> callers_;
};

inline auto format_levels() { return testing::Values(oldest_served_format, newest_format); }

}  // namespace keel::test
