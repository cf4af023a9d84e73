// Data that is kept outside the log, in whole clusters on virtual time: files in ContentStores, and random runs in which data
// comes late, after several attempts, or is lost in crashes.
#include <algorithm>
#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/port/simple_machine.hpp"
#include "keel/sim/random_run.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/storage/content_store.hpp"
#include "seeds.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// "name=ID" refers to this content.
std::vector<ContentId> ids_in(std::string_view command) {
  const auto id = ContentId::parse(command.substr(std::min(command.find('=') + 1, command.size())));
  return id ? std::vector{*id} : std::vector<ContentId>();
}

// The names of files and their ids. With a store, it fetches the files when it is restored, which it need not do.
class Album final : public SimpleMachine {
 public:
  using Store = std::function<ContentStore&()>;
  explicit Album(Store store = {}) : store_(std::move(store)) {}

  std::string execute(const Command& command) override {
    const std::string_view text = command.text();
    const std::size_t end = std::min(text.find('='), text.size() - 1);
    files[std::string(text.substr(0, end))] = text.substr(end + 1);
    return "ok";
  }
  [[nodiscard]] std::optional<std::string> save() const override {
    std::string state;
    for (const auto& [name, file] : files)
      state += name + "=" + file + "\n";
    return state;
  }
  bool load(std::string_view state) override {
    files.clear();
    for (std::size_t end = 0; (end = state.find('\n')) != std::string_view::npos; state.remove_prefix(end + 1))
      files[std::string(state.substr(0, state.find('=')))] =
          state.substr(state.find('=') + 1, end - state.find('=') - 1);
    return true;
  }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    SimpleMachine::restore(std::move(source), index, [this, done = std::move(done)](Result<void> loaded) mutable {
      if (!loaded || !store_) return done(std::move(loaded));
      std::vector<ContentId> ids;
      for (const auto& [name, file] : files) {
        if (const auto id = ContentId::parse(file)) ids.push_back(*id);
      }
      store_().fetch(ids, std::move(done));
    });
  }

  std::map<std::string, std::string> files;

 private:
  Store store_;
};

// A cluster whose nodes have a ContentStore each, on a disk of its own that survives crashes.
class Files : public ::testing::Test {
 protected:
  static constexpr std::size_t max_file_bytes = 2'000'000;

  Files() : world_(options()) {
    world_.elect(1);
    world_.settle();
  }

  WorldOptions options() {
    for (const std::uint64_t id : {1, 2, 3})
      media_.try_emplace(NodeId(id), id);
    WorldOptions options;
    options.tail = 0;
    options.node.snapshot_log_bytes = 20'000;
    options.segment_bytes = 4096;
    options.machine = [this](NodeId node) {
      if (!fetches_) return std::make_unique<Album>();
      return std::make_unique<Album>([this, node]() -> ContentStore& { return *stores_.at(node); });
    };
    options.make_gate = [this](NodeId node) {
      ContentOptions content{.directory = {}, .references = ids_in, .max_content_bytes = max_file_bytes};
      content.open_disk = [this, node](Executor& loop) -> Result<std::unique_ptr<Disk>> {
        return std::make_unique<SimDisk>(loop, media_.at(node));
      };
      auto store = std::make_unique<ContentStore>(std::move(content));
      stores_[node] = store.get();
      return store;
    };
    return options;
  }

  ContentStore& store(std::uint64_t id) { return *stores_.at(NodeId(id)); }
  ContentId put(std::uint64_t node, std::size_t size, char letter = 'a') {
    std::optional<Result<ContentId>> stored;
    const std::string bytes(size, letter);
    store(node).put(std::as_bytes(std::span(bytes)), [&](Result<ContentId> id) { stored = std::move(id); });
    world_.run_until({"the file is stored", [&](const World&) { return stored.has_value(); }});
    return stored->value();
  }
  SubmittedCommand submit(std::uint64_t node, const ContentId& id) {
    return world_.submit_async(node, "file=" + to_string(id));
  }
  std::string file_of(std::uint64_t node) { return dynamic_cast<Album&>(world_.machine(node)).files["file"]; }
  // Stores a file, and submits commands until the log of no running node has its entry.
  ContentId put_into_snapshot() {
    const ContentId id = put(1, 500'000);
    const SubmittedCommand command = submit(1, id);
    world_.run_until(command.is_answered());
    const auto has_entry = [&](NodeId node) { return world_.raft(node).log().first() <= command.index(); };
    for (int i = 0; i < 2000 && std::ranges::any_of(world_.running(), has_entry); ++i) {
      EXPECT_TRUE(world_.submit("more=" + std::string(200, '.')).ok());
      world_.run_for(10ms);
    }
    EXPECT_FALSE(has_entry(NodeId(1)));
    return id;
  }
  // The store notices the loss only when it reads the file. Another file takes its place in the cache.
  void damage(std::uint64_t node, const ContentId& id) {
    (void)put(node, max_file_bytes, 'z');
    media_.at(NodeId(node)).erase(to_string(id));
  }
  std::vector<NodeId> can_stop() { return world_.node(world_.leader()).status().redundancy.value().can_stop; }

  bool fetches_ = false;  // for machines that start from now on
  std::map<NodeId, SimMedia> media_;
  std::map<NodeId, ContentStore*> stores_;
  World world_;
};

TEST_F(Files, AreOnEveryNodeAndNotInTheLog) {
  std::uint64_t largest = 0;
  for (char letter = 'a'; letter < 'e'; ++letter) {
    const ContentId id = put(2, 2'000'000, letter);  // stored and submitted at a follower
    const SubmittedCommand command = submit(2, id);
    world_.run_until(command.is_answered());
    ASSERT_TRUE(command.ok());
    world_.settle();
    for (const std::uint64_t node : {1, 2, 3})
      EXPECT_TRUE(store(node).has(id)) << node;
  }
  for (const std::uint64_t node : {1, 2, 3}) {
    const Log& log = world_.raft(node).log();
    for (const Entry& entry : log.cached({log.cache_first(), log.last().index}, 1u << 30, 1000))
      largest = std::max<std::uint64_t>(largest, entry.payload.size());
  }
  EXPECT_LT(largest, 1000u);
}

TEST_F(Files, LateDataDelaysOnlyItsNode) {
  const std::size_t leaderships = world_.leaderships();
  world_.drop(Messages::of<DataPart>().to(3));
  const ContentId id = put(1, 500'000);
  const SubmittedCommand command = submit(1, id);
  world_.run_until(command.is_answered());
  EXPECT_TRUE(command.ok());
  world_.run_for(30s);
  EXPECT_TRUE(world_.submit("other=1").ok());
  EXPECT_FALSE(world_.holds(node(3).has_entry(command.index())));
  EXPECT_EQ(world_.leaderships(), leaderships);
  world_.release();
  world_.settle();
  EXPECT_TRUE(store(3).has(id));
  EXPECT_EQ(file_of(3), to_string(id));
}

TEST_F(Files, OnlyCopyGoneWithTheLeader) {
  world_.drop(Messages::of<DataPart>().from(1));
  const ContentId id = put(1, 500'000);
  const SubmittedCommand command = submit(1, id);
  world_.run_for(5s);
  const Index lost = command.index();
  EXPECT_FALSE(command.committed());
  world_.crash(1);
  media_.at(NodeId(1)) = SimMedia(77);  // with its log, it comes back without the file
  world_.release();
  const NodeId next = world_.elect();
  EXPECT_TRUE(world_.submit("other=1").ok());
  EXPECT_FALSE(command.committed());
  world_.restart(1);
  world_.settle();
  EXPECT_NE(next, NodeId(1));
  EXPECT_GT(world_.checks().committed(), lost);
  EXPECT_EQ(command.applied_at(), std::nullopt);
  EXPECT_EQ(file_of(1), "");
}

// All go down, and the one with the longest log returns without the file that only it had.
TEST_F(Files, NobodyWaitsForDataThatIsLostForever) {
  world_.drop(Messages::of<DataPart>().from(1));
  const SubmittedCommand command = submit(1, put(1, 500'000));
  world_.run_for(1s);
  ASSERT_TRUE(command.is_appended());
  for (const std::uint64_t id : {1, 2, 3})
    world_.crash(id);
  media_.at(NodeId(1)) = SimMedia(77);
  world_.release();
  for (const std::uint64_t id : {1, 2, 3})
    world_.restart(id);
  world_.drop(Messages::of<VoteRequest>().from(2));
  world_.drop(Messages::of<VoteRequest>().from(3));
  world_.run_until(
      Condition("node 1 leads", [](const World& world) { return world.raft(1).role() == RoleName::leader; }));
  world_.release();
  const Condition other("a command is committed", [](const World& world) {
    return world.leader() != nobody && world.raft(world.leader()).commit() > Index(3);
  });
  world_.run_until(other, 60s);
  world_.settle();
  EXPECT_EQ(command.applied_at(), std::nullopt);
  EXPECT_TRUE(world_.submit("other=1").ok());
}

TEST_F(Files, DataLostInACrashComesFromTheOthers) {
  const ContentId id = put(1, 500'000);
  const SubmittedCommand command = submit(1, id);
  world_.run_until(command.is_answered());
  world_.settle();
  world_.crash(3);
  media_.at(NodeId(3)).erase(to_string(id));
  world_.drop(Messages::of<DataPart>().to(3));
  world_.restart(3);
  world_.run_until(node(3).committed(command.index()));
  world_.run_for(3s);
  EXPECT_EQ(file_of(3), "") << "it waits for the data";
  world_.release();
  world_.settle();
  EXPECT_EQ(file_of(3), to_string(id));
  EXPECT_TRUE(store(3).has(id));
}

TEST_F(Files, ComeWithASnapshotAlsoIfTheMachineFetchesThem) {
  world_.crash(3);
  const ContentId id = put_into_snapshot();
  fetches_ = true;
  world_.restart(3);
  world_.settle();
  EXPECT_EQ(world_.events_of<SnapshotRestored>(3).size(), 1u);
  EXPECT_EQ(file_of(3), to_string(id));
  EXPECT_TRUE(store(3).has(id)) << "no entry in its log refers to it";
}

TEST_F(Files, SurviveTheReplacementOfEveryServer) {
  const ContentId id = put_into_snapshot();
  for (const std::uint64_t node : {1, 2, 3}) {
    world_.crash(node);
    world_.elect();
    ASSERT_TRUE(world_.change_members({{.id = NodeId(node), .role = MemberRole::none}}));
    world_.renew_disk(node);
    media_.at(NodeId(node)) = SimMedia(70 + node);
    world_.restart(node);
    ASSERT_TRUE(world_.change_members({{.id = NodeId(node), .role = MemberRole::voter}}));
    EXPECT_TRUE(store(node).has(id)) << node;
  }
}

TEST_F(Files, MemberWithoutThemIsNotCaughtUpEvenAfterARestart) {
  world_.crash(3);
  const ContentId id = put_into_snapshot();
  world_.drop(Messages::of<DataPart>().to(3));
  for (int start = 0; start < 2; ++start) {
    world_.crash(3);
    world_.restart(3);
    world_.run_for(10s);
    EXPECT_NE(world_.node(3).status().readiness, Readiness::ready);
    EXPECT_THAT(can_stop(), testing::ElementsAre(NodeId(3)));
  }
  EXPECT_EQ(world_.events_of<DataMissing>(3).size(), 2u);
  world_.release();
  world_.settle();
  world_.run_for(1s);
  EXPECT_TRUE(store(3).has(id));
  EXPECT_EQ(can_stop().size(), 3u);
}

TEST_F(Files, ComeFromAnotherMemberIfTheSenderHasLostThem) {
  world_.crash(3);
  const ContentId id = put_into_snapshot();
  damage(1, id);
  world_.restart(3);
  world_.settle();
  EXPECT_TRUE(store(3).has(id));
}

TEST_F(Files, ThatNobodyHasDoNotBlockASnapshot) {
  world_.crash(3);
  const ContentId id = put_into_snapshot();
  damage(1, id);
  damage(2, id);
  world_.restart(3);
  world_.settle();
  EXPECT_EQ(file_of(3), to_string(id));
  EXPECT_FALSE(store(3).has(id));
}

TEST_F(Files, SnapshotWaitsNeitherForADeadSenderNorForADeadPeer) {
  world_.crash(3);
  const ContentId id = put_into_snapshot();
  world_.drop(Messages::of<DataPart>().to(3));
  world_.restart(3);
  world_.run_for(3s);
  world_.crash(1);
  world_.release();
  EXPECT_TRUE(world_.submit("other=1").ok());
  EXPECT_TRUE(store(3).has(id));
}

// While node 3 waits for a file, a later command makes it useless, and the others delete it.
TEST_F(Files, NobodyWaitsForAFileThatWasDeleted) {
  world_.drop(Messages::of<DataPart>().to(3));
  const ContentId id = put(1, 500'000);
  const SubmittedCommand command = submit(1, id);
  world_.run_until(command.is_answered());
  const SubmittedCommand removal = world_.submit("file=");
  world_.run_for(1s);
  for (const std::uint64_t node : {1, 2})
    store(node).release(id, removal.index());
  for (int i = 0; store(1).has(id) || store(2).has(id); ++i) {
    ASSERT_LT(i, 2000);
    ASSERT_TRUE(world_.submit("more=" + std::string(200, '.')).ok());
    world_.run_for(10ms);
  }
  world_.release();
  const Condition caught_up = node(3).committed(removal.index());
  world_.run_until(caught_up, 60s);
  world_.settle();
  EXPECT_EQ(file_of(3), "");
  EXPECT_FALSE(store(3).has(id));
}

// Some commands of random runs have data, which takes its time, fails to come, and does not survive every crash.
class LateGate final : public AppendGate {
 public:
  using Data = std::map<std::uint64_t, int>;  // what a node has, and how often the others were asked for it in vain
  LateGate(Data& data, Random random) : data_(data), random_(random) {
    std::erase_if(data_, [this](const auto&) { return random_.chance(0.1); });
  }
  Result<void> started(GateHost& host) override {
    loop_ = &host.loop();
    return {};
  }
  bool has(const Entry& entry) override {
    const std::uint64_t name = ContentId::of(entry.payload.bytes()).low;
    const auto found = data_.find(name);
    return name % 4 != 0 || (found != data_.end() && found->second == there);
  }
  void fetch(const Entry& entry, NodeId, Completion<void> done) override {
    const std::uint64_t name = ContentId::of(entry.payload.bytes()).low;
    const Duration time = random_.between(Duration(), Duration(50ms));
    loop_->at(loop_->now() + time, [this, name, alive = std::weak_ptr(alive_), done = std::move(done)]() mutable {
      if (alive.expired()) return;
      int& state = data_[name];
      const bool fails = state != there && state < 3 && random_.chance(0.2);
      state = fails ? state + 1 : there;
      done(fails ? fail(ErrorCode::not_found, "not yet") : Result<void>());
    });
  }

 private:
  static constexpr int there = -1;
  Data& data_;
  Random random_;
  Executor* loop_ = nullptr;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

class LateData : public ::testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(Fixed, LateData, ::testing::Values("calm", "network", "crash", "storm", "members"),
                         [](const auto& one) { return std::string(one.param); });

TEST_P(LateData, KeepsEveryPromise) {
  for (std::uint64_t seed = 1; seed <= seed_count(10); ++seed) {
    std::map<NodeId, LateGate::Data> data;
    std::uint64_t starts = seed;
    RunOptions options{.tail = 0};
    options.make_gate = [&](NodeId node) { return std::make_unique<LateGate>(data[node], Random(++starts)); };
    const RunReport report = run_seed(seed, *find_profile(GetParam()), options);
    EXPECT_FALSE(report.failed) << "seed " << seed << " " << report.check << ": " << report.text;
    EXPECT_GT(report.counters.of("commands: acknowledged"), 0u);
  }
}

// A ContentStore to which the clients upload the file of each entry. The files of a snapshot must come from the peers.
class UploadGate final : public AppendGate {
 public:
  using Uploads = std::map<ContentId, std::string>;
  UploadGate(SimMedia& media, const Uploads& uploads)
      : store({.directory = {},
               .references = ids_in,
               .open_disk = [&media](Executor& loop) -> Result<std::unique_ptr<Disk>> {
                 return std::make_unique<SimDisk>(loop, media);
               }}),
        uploads_(uploads) {}

  Result<void> started(GateHost& host) override { return store.started(host); }
  void stopped() override { store.stopped(); }
  bool has(const Entry& entry) override { return store.has(entry); }
  void fetch(const Entry& entry, NodeId, Completion<void> done) override {
    const std::string_view command(reinterpret_cast<const char*>(entry.payload.bytes().data()), entry.payload.size());
    store.put(std::as_bytes(std::span(uploads_.at(ids_in(command).at(0)))),
              [done = std::move(done)](const Result<ContentId>& id) mutable {
                done(id ? Result<void>() : std::unexpected(id.error()));
              });
  }
  void read(std::string_view name, std::uint64_t offset, std::size_t max_bytes, Completion<DataPiece> done) override {
    store.read(name, offset, max_bytes, std::move(done));
  }
  void fetch_for_snapshot(Index snapshot, NodeId member, Completion<void> done) override {
    store.fetch_for_snapshot(snapshot, member, std::move(done));
  }
  [[nodiscard]] bool is_in_use() const override { return store.is_in_use(); }

  ContentStore store;

 private:
  const Uploads& uploads_;
};

class FilesInSnapshots : public ::testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(Fixed, FilesInSnapshots, ::testing::Values("network", "crash", "storm", "members"),
                         [](const auto& one) { return std::string(one.param); });

TEST_P(FilesInSnapshots, ReachEveryMember) {
  std::uint64_t installed = 0;
  for (std::uint64_t seed = 1; seed <= seed_count(5); ++seed) {
    UploadGate::Uploads uploads;
    std::map<NodeId, SimMedia> media;
    std::map<NodeId, const ContentStore*> stores;
    RunOptions options{.tail = 0};
    options.machine = [](NodeId) { return std::make_unique<Album>(); };
    options.command = [&](Random& random) {
      if (!random.chance(0.05)) return std::string("plain=1");
      const std::string file = "file " + std::to_string(random.next());
      const ContentId id = ContentId::of(std::as_bytes(std::span(file)));
      uploads[id] = file;
      return std::to_string(id.low % 50) + "=" + to_string(id);
    };
    options.make_gate = [&](NodeId node) {
      auto gate = std::make_unique<UploadGate>(media.try_emplace(node, seed + node.value()).first->second, uploads);
      stores[node] = &gate->store;
      return gate;
    };
    options.check = [&](World& world) {
      for (const NodeId node : world.running()) {
        if (!world.raft(world.leader()).cluster().is_member(node)) continue;
        for (const auto& [name, file] : dynamic_cast<Album&>(world.machine(node)).files) {
          const auto id = ContentId::parse(file);
          if (id && !stores.at(node)->has(*id)) return "node " + std::to_string(node.value()) + " lacks " + file;
        }
      }
      return std::string();
    };
    const RunReport report = run_seed(seed, *find_profile(GetParam()), options);
    EXPECT_FALSE(report.failed) << "seed " << seed << " " << report.check << ": " << report.text;
    installed += report.counters.of("snapshots: installed");
  }
  EXPECT_TRUE(installed > 0 || !all_seeds);
}

}  // namespace
}  // namespace keel::sim
