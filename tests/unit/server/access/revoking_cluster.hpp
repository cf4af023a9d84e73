// A virtual cluster whose operator takes access away, cuts nodes off, and restores backups.
#pragma once

#include "keel/port/append_gate.hpp"
#include "server/offline/restore.hpp"
#include "virtual_cluster.hpp"

namespace keel::test {

// Keeps a command with the word "late" waiting before the leader appends it.
class LateGate final : public AppendGate {
 public:
  bool has(const Entry& entry) override {
    const ByteView bytes = entry.payload.bytes();
    return is_open_ || !std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size()).contains("late");
  }
  void fetch(const Entry&, NodeId, Completion<void> done) override { waiting_ = std::move(done); }
  [[nodiscard]] bool is_asked() const { return waiting_ != nullptr; }
  void open() {
    is_open_ = true;
    std::exchange(waiting_, nullptr)({});
  }

 private:
  Completion<void> waiting_;
  bool is_open_ = false;
};

class RevokingCluster : public VirtualCluster {
 protected:
  ~RevokingCluster() override { kill_all(); }

  static void at_level_two(ReplicaOptions& options) {
    add_tuning(options, [](ReplicaSettings& settings) { settings.node.internal.max_automatic_format = 2; });
  }
  // A leader that is cut off gets a command, which waits until that node follows a leader that has removed the user.
  void send_to_deposed_leader(const std::function<void(Server&, const Who&)>& send) {
    found(3, [this](ReplicaOptions& options) { options.gate = &gate_; });
    Server& deposed = with_role(RoleName::leader);
    isolate(deposed);
    send(deposed, certified("ann"));
    ASSERT_TRUE(run_until([this] { return gate_.is_asked(); }));
    remove(servers_[deposed.options.id % 3], "ann");
    heal_after(0s);
    ASSERT_TRUE(run_until([&] { return !access_of(deposed).revoked.empty(); }));
    gate_.open();
    run_for(2s);
  }
  Who certified(const std::string& name, UserRole role = UserRole::admin, std::chrono::minutes ahead = {}) {
    authority_.user(tools_, name, role, {now() + ahead, Authority::year});
    return {.context = context_of({.certificate = name})};
  }
  Who certified_node(std::uint64_t id) {
    authority_.node(tools_, id, for_a_year());
    return {.context = tls::load({.directory = tools_, .node = NodeId(id)}, now()).value()};
  }
  void remove(const Server& through, const std::string& user) {
    command(through, "/users", fmt::format(R"({{"name":"{}","remove":true}})", user));
  }
  void revoke_stopped(Server& server, const Server& through) {
    server.stop();
    run_for(3s);
    command(through, "/revoke", fmt::format(R"({{"node":{}}})", server.options.id));
    run_for(1s);
  }
  void readmit(Server& server, const Server& through) {
    run_for(3s);
    command(through, "/revoke", fmt::format(R"({{"node":{},"undo":true}})", server.options.id));
    start(server);
    settle();
  }
  void make_leader(Server& server) {
    Node& node = server.node();
    if (node.raft().role() == RoleName::leader) return;
    ASSERT_TRUE(await<void>([&](auto done) { node.transfer_leadership(NodeId(server.options.id), std::move(done)); }));
  }
  // The server hears no other one, but is still heard.
  void deafen(const Server& server) {
    for (const Server& other : servers_)
      fabric_.cut(other.computer.host, server.computer.host);
  }
  void isolate(const Server& server) { set_isolated(server, true); }
  void heal_after(Duration pause) {
    timeline_.post(0, timeline_.now() + pause, [this] { heal(); });
  }
  [[nodiscard]] bool is_applied(const std::string& text) const {
    return std::ranges::any_of(servers_, [&](const Server& each) {
      return each.process && each.process->machine.save()->contains("\n" + text + "\n");
    });
  }
  static net::Proof proof_of(const Server& server) {
    return {true, std::make_shared<net::Certificate>(*server.process->host.guard().context()->own())};
  }
  static bool accepts(const Server& server, const net::Proof& peer) {
    return check_peer(peer, nobody, server.process->host.guard().trust()).has_value();
  }

  // Replaces all servers with three new ones that have the ids 1 to 3. No command may be in flight.
  void restore_elsewhere() {
    Process& source = *with_role(RoleName::leader).process;
    const auto backup = await<BackupInfo>([&](auto done) { source.host.group().save_for_backup({}, std::move(done)); });
    ASSERT_TRUE(backup) << backup.error().message;
    Journal state;
    state.load(*source.machine.save());
    kill_all();
    const std::size_t earlier = servers_.size();
    for (std::uint64_t id = 1; id <= 3; ++id) {
      Server& server = add_server(id, 3);
      for (auto& [member, address] : server.options.members)
        address = fmt::format("10.0.0.{}:7101", earlier + member);
      sim::SimPlatform tool(server.computer);
      const auto made = restore_directory(tool, server.options, *backup, state.snapshot().value(), {});
      ASSERT_TRUE(made) << made.error().message;
      start(server);
    }
    settle();
  }

  LateGate gate_;
};

}  // namespace keel::test
