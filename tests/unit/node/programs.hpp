#pragma once

#include <gmock/gmock.h>

#include "cluster.hpp"
#include "keel/port/session_machine.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "keel/storage/memory_snapshot_store.hpp"
#include "runtime/port/simulated_thread.hpp"

// A cluster whose members may run different programs.
namespace keel::test {

// What a node runs.
struct Program {
  enum class Digest : std::uint8_t { none, quick, slow };
  std::uint32_t version = 1;
  Digest digest = Digest::quick;
  std::uint32_t method = 1;
  bool has_snapshots = true;
  bool forgets_in_load = false;
  std::optional<SessionLimits> sessions = {};
  std::function<void(NodeOptions&)> adjust = {};
  StateMachine* instead = nullptr;                                    // of the machine that the other fields describe
  std::function<std::unique_ptr<LogStore>(Executor&)> make_log = {};  // in place of a log in memory
};

// Its state is the text of all commands. "v2..." needs version 2, "crash" throws, and "version" and "level" show the
// cluster's.
class ProgrammedMachine final : public SimpleMachine {
 public:
  explicit ProgrammedMachine(Program program) : program_(std::move(program)) {}

  Reply execute(const Command& command) override {
    if (command.text() == "crash") throw std::runtime_error("crashed");
    text_ += command.text() == "version" ? "v" + std::to_string(command.version)
             : command.text() == "level" ? std::to_string(command.format_level)
                                         : std::string(command.text());
    lowest_level_ = std::min(lowest_level_, command.format_level);
    return text_;
  }
  [[nodiscard]] std::optional<std::string> save() const override {
    return program_.has_snapshots ? std::optional(text_) : std::nullopt;
  }
  bool load(std::string_view state) override {
    text_ = state.substr(program_.forgets_in_load ? 1 : 0);
    return true;
  }
  [[nodiscard]] std::uint32_t machine_version() const override { return program_.version; }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    return program_.version > 1 && text_of(command).starts_with("v2") ? 2 : 1;
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override {
    return program_.digest == Program::Digest::quick ? std::optional(digest_now()) : std::nullopt;
  }
  void compute_digest(Completion<StateDigest> done) override {
    ++digests_;
    if (program_.digest != Program::Digest::slow) return StateMachine::compute_digest(std::move(done));
    finish_ = [digest = digest_now(), done = std::move(done)]() mutable { done(digest); };
  }

  [[nodiscard]] const std::string& text() const { return text_; }
  [[nodiscard]] std::uint32_t lowest_level() const { return lowest_level_; }
  [[nodiscard]] int digests() const { return digests_; }
  void spoil(std::string_view with = "?") { text_ += with; }
  void finish_digest() { std::exchange(finish_, nullptr)(); }

 private:
  [[nodiscard]] StateDigest digest_now() const { return {program_.method, std::hash<std::string>()(text_)}; }

  Program program_;
  std::string text_;
  std::uint32_t lowest_level_ = newest_format;
  int digests_ = 0;
  Task finish_;
};

class Programs : public testing::Test {
 protected:
  struct Server {
    std::shared_ptr<LogImage> log_image = std::make_shared<LogImage>();
    std::shared_ptr<SnapshotImage> snapshot_image = std::make_shared<SnapshotImage>();
    std::unique_ptr<MemoryLogStore> log;
    std::unique_ptr<LogStore> own_log;  // from Program::make_log
    std::unique_ptr<MemorySnapshotStore> snapshots;
    std::unique_ptr<ProgrammedMachine> machine;
    std::unique_ptr<FakeTransport> transport;
    std::unique_ptr<Recorder> observer;
    std::unique_ptr<Node> node;
  };

  // Replaces the node's process, if there is one.
  Result<void> try_start(std::uint64_t id, const Program& program, bool joins = false) {
    Server& server = servers_[id];
    server.node.reset();
    executor_.advance(1ms);  // each start sees another time
    server.log = std::make_unique<MemoryLogStore>(executor_, server.log_image);
    const bool is_first = program.make_log ? server.own_log == nullptr : server.log_image->last() == Index();
    if (program.make_log) server.own_log = program.make_log(executor_);
    server.snapshots = std::make_unique<MemorySnapshotStore>(executor_, server.snapshot_image);
    server.machine = std::make_unique<ProgrammedMachine>(program);
    if (server.transport == nullptr) server.transport = std::make_unique<FakeTransport>(network_, NodeId(id));
    server.observer = std::make_unique<Recorder>();
    const Pilot pilot{.transport = *server.transport,
                      .log = program.make_log ? *server.own_log : *server.log,
                      .machine = program.instead != nullptr ? *program.instead : *server.machine,
                      .snapshots = server.snapshots.get(),
                      .observer = server.observer.get(),
                      .sessions = program.sessions};
    NodeOptions options{.raft = {.id = NodeId(id), .seed = 5}};
    options.start = joins ? Start::existing : Start::new_cluster;
    options.internal.asks_to_join = joins;
    if (program.adjust) program.adjust(options);
    const auto first_start = joins ? Node::join : Node::bootstrap;
    auto node = is_first ? first_start(genesis_, options, pilot, executor_) : Node::start(options, pilot, executor_);
    if (!node) return std::unexpected(node.error());
    server.node = std::move(*node);
    return {};
  }
  void start(std::uint64_t id, const Program& program = {}) {
    const auto started = try_start(id, program);
    ASSERT_TRUE(started) << started.error().message;
  }
  // Starts or restarts nodes 1 to 3, and makes the first one lead.
  void start_all(const Program& program = {}) {
    for (const std::uint64_t id : {1, 2, 3})
      start(id, program);
    lead(1);
  }
  void crash(std::uint64_t id) { servers_.at(id).node.reset(); }
  // Gives the node an empty directory, and lets it join.
  void join(std::uint64_t id, const Program& program = {}) {
    servers_.erase(id);
    wait(3s);  // until a member with this id counts as dead
    ASSERT_TRUE(try_start(id, program, true));
    const MemberChange change{
        .id = NodeId(id), .address = "10.0.1." + std::to_string(id) + ":7100", .directory = status(id).directory};
    const auto ended = std::make_shared<Ended<Index>>();
    node(leader()).change_members({change}, {}, record(ended));
    wait(3s);
    ASSERT_TRUE(ended->ok()) << ended->text();
  }

  void wait(Duration time) { executor_.advance(time); }
  Instant now() { return executor_.now(); }
  std::uint64_t leader() {
    for (const auto& [id, server] : servers_) {
      if (server.node != nullptr && server.node->status().raft.ready) return id;
    }
    return 0;
  }
  void lead(std::uint64_t id) {
    for (int tries = 0; tries < 100 && leader() != id; ++tries) {
      if (leader() != 0) node(leader()).transfer_leadership(NodeId(id), {});
      wait(100ms);
    }
    wait(200ms);
    ASSERT_EQ(leader(), id);
  }
  Command1 submit(std::uint64_t id, std::string_view command, SubmitOptions options = {}) {
    auto ended = std::make_shared<Ended<Applied>>();
    node(id).submit(bytes_of(command), std::move(options), record(ended));
    wait(200ms);
    return ended;
  }
  std::shared_ptr<Ended<StateCheck>> begin_verify(std::uint64_t id) {
    auto ended = std::make_shared<Ended<StateCheck>>();
    node(id).verify(20s, record(ended));
    wait(200ms);
    return ended;
  }
  // The outcome and each member's verdict, or the error.
  std::string verify(std::uint64_t id) {
    const auto ended = begin_verify(id);
    for (int seconds = 0; seconds < 30 && ended->times == 0; ++seconds)
      wait(1s);
    wait(200ms);
    return summary_of(*ended);
  }
  static std::string summary_of(const Ended<StateCheck>& ended) {
    if (!ended.result || !*ended.result) return ended.text();
    std::string text = std::string(to_string((*ended.result)->outcome)) + ":";
    for (const MemberCheck& member : (*ended.result)->members)
      text += " " + std::string(to_string(member.verdict));
    return text;
  }
  // Takes two snapshots, after which the log no longer has its beginning.
  void compact(std::uint64_t id) {
    for (const char* command : {"s", "t"}) {
      ASSERT_TRUE(submit(leader(), command)->ok());
      node(id).take_snapshot({});
      wait(200ms);
    }
    ASSERT_GT(status(id).raft.first, Index(1));
  }

  Node& node(std::uint64_t id) { return *servers_.at(id).node; }
  NodeStatus status(std::uint64_t id) { return node(id).status(); }
  ProgrammedMachine& machine(std::uint64_t id) { return *servers_.at(id).machine; }
  Recorder& observer(std::uint64_t id) { return *servers_.at(id).observer; }
  Server& server(std::uint64_t id) { return servers_.at(id); }
  FakeNetwork& network() { return network_; }

 private:
  const SimulatedThread simulated_;
  TestExecutor executor_;
  Genesis genesis_ = make_genesis("test", TestCluster::members(3));
  FakeNetwork network_{executor_, genesis_.cluster_id()};
  std::map<std::uint64_t, Server> servers_;
};

// Plays 0.2, whose clusters have format level 1.
inline void read_only_level_one(NodeOptions& options) { options.internal.newest_format = 1; }

}  // namespace keel::test
