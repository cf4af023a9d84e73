// Whole replicas and a client on virtual time, with a `save` that blocks the event loop.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "client/connector.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "replica_farm.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

struct SaveLog {
  Duration time = 2s;  // of each save
  int count = 0;
  bool is_due = false;  // the policy says so once
  int pieces = 0;       // of padding that follow the state, each of which takes `time`; 0: it is saved at once
  int pieces_left = 0;  // of the last save
  bool has_quick_digest = false;
  Duration digest_time{};  // of the quick digest, which blocks nothing meanwhile
  bool fails = false;
};

// A machine with a release records its results.
constexpr std::string_view forgetful_release = "answers as usual, and stores nothing";

class SlowSaver final : public SimpleMachine {
 public:
  SlowSaver(sim::SimPlatform& platform, SaveLog& saves, std::string release)
      : platform_(platform), saves_(saves), release_(std::move(release)) {}

  Reply execute(const Command& command) override {
    if (!release_.starts_with(forgetful_release)) bytes_ += command.bytes.size();
    if (!release_.empty()) command.record_result("stored");
    return "stored";
  }
  // The trial snapshot of a start would count as a save.
  [[nodiscard]] MachineTraits machine_traits() override {
    return {.parts = {.has_snapshots = true}, .records_results = !release_.empty()};
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] std::optional<std::string> save() const override {
    ++saves_.count;
    platform_.block_for(saves_.time);
    if (saves_.fails) throw std::bad_alloc();
    return std::string(bytes_, 'x');
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    if (saves_.pieces == 0) return SimpleMachine::snapshot();
    saves_.pieces_left = saves_.pieces;
    return make_snapshot_source([this, bytes = bytes_]() mutable {
      if (saves_.pieces_left == 0) return std::string();
      --saves_.pieces_left;
      platform_.block_for(saves_.time);
      return std::string(std::exchange(bytes, 0), 'x') + std::string(4096, ' ');
    });
  }
  void compute_digest(Completion<StateDigest> done) override {
    if (!saves_.has_quick_digest) return SimpleMachine::compute_digest(std::move(done));
    if (saves_.digest_time == Duration()) return done(StateDigest{.value = bytes_});
    digest_timer_.after(saves_.digest_time,
                        [done = std::move(done), bytes = bytes_]() mutable { done(StateDigest{.value = bytes}); });
  }
  bool load(std::string_view state) override {
    bytes_ = std::min(state.find(' '), state.size());
    return true;
  }

 private:
  sim::SimPlatform& platform_;
  SaveLog& saves_;
  std::string release_;
  std::size_t bytes_ = 0;
  ScopedTimer digest_timer_{platform_.executor()};
};

struct SavingServer : ReplicaServer<SlowSaver> {
  using ReplicaServer::ReplicaServer;
  SaveLog saves = {};
};

class SlowSaves : public testing::Test, public ReplicaFarm<SavingServer>, private Observer {
 protected:
  struct Seen {
    int timeouts = 0;  // campaigns and resignations that no hand-over has caused
    int hand_overs = 0;
    Duration pause{};    // the longest that a command of the client has taken
    Duration stalled{};  // the sum of all that have taken long
  };

  SlowSaves()
      : ReplicaFarm({.make_machine = make_machine,
                     .tune = [this](Server& server) { tune(server); },
                     .network = {.delay = 1ms},
                     .longest_block = 1min}) {}
  ~SlowSaves() override { kill_all(); }

  void found(std::uint64_t size = 3, std::uint16_t level = newest_format, std::string_view release = {}) {
    client::Dispatcher::Options client{.servers = {}, .exactly_once = false, .seed = 1};
    start_founders(size, [&](ReplicaOptions& options) {
      options.release = release;
      add_tuning(options, [level](ReplicaSettings& settings) { settings.node.internal.max_automatic_format = level; });
      client.servers.push_back(options.clients.listen);
    });
    client_ = std::make_unique<client::Connector>(
        user_.network(), client, client::Hello{.cluster = "shop", .token = std::string(sim::simulated_token)});
    settle();
  }
  void settle() {
    leader();
    work_for(3s);
    seen_ = {};
  }
  Server& follower(std::size_t number = 0) { return servers_[(leader().options.id + number) % servers_.size()]; }

  void command(std::size_t bytes = 1) {
    const sim::SimTime began = timeline_.now();
    const auto answer = await<client::Answer>([&](auto done) {
      client_->call({.kind = client::RequestKind::command, .body = std::string(bytes, 'x')}, 20s, std::move(done));
    });
    seen_.pause = std::max(seen_.pause, answer ? timeline_.now() - began : Duration::max());
    if (timeline_.now() - began > 500ms) seen_.stalled += timeline_.now() - began;
  }
  void work_for(Duration time, Duration gap = 50ms) {
    for (const sim::SimTime end = timeline_.now() + time; timeline_.now() < end; run_for(gap))
      command();
  }
  void grow() {
    for (int piece = 0; piece < 9; ++piece)
      command(512u << 10);
  }
  void set_save_time(Duration time) {
    for (Server& server : servers_)
      server.saves.time = time;
  }
  // The policy asks everywhere at once. Each member that runs must save exactly once within `time`.
  void save_everywhere(Duration time) {
    for (Server& server : servers_)
      server.saves = {.time = server.saves.time, .is_due = true};
    work_for(time);
    for (const Server& server : servers_)
      EXPECT_EQ(server.saves.count, server.process ? 1 : 0) << server.options.id << "\n" << log();
  }
  // Afterwards the members know that their saves are slow.
  void found_and_save(std::uint64_t size = 3) {
    found(size);
    save_everywhere(3s);
    settle();
  }
  // Each has a build of its own, so no release has a majority, and the leader stays.
  void start_followers_with(std::string_view release) {
    for (Server* const server : {&follower(0), &follower(1)}) {
      if (release != server->options.release)
        server->options.release = fmt::format("{} {}", release, server->options.id);
      start(*server);
      run_for(30s);
    }
    settle();
  }
  void begin_saves_in_pieces() {
    for (Server& server : servers_)
      server.saves = {.time = 10ms, .is_due = true, .pieces = 200};
    work_for(300ms, {});
  }
  void close_leader_and_expect_its_state() {
    Server& old = leader();
    const std::size_t stored = old.process->machine.bytes();
    ASSERT_LT(follower().process->machine.bytes(), stored);
    seen_ = {};
    close(old);
    run_for(20s);
    for (const Server& server : servers_)
      EXPECT_TRUE(!server.process || server.process->machine.bytes() == stored) << log();
    expect(1, {});
  }
  void expect(int transfers, Duration longest_pause) {
    const Seen seen = std::exchange(seen_, {});
    EXPECT_TRUE(seen.timeouts == 0 && seen.hand_overs == transfers && seen.pause <= longest_pause)
        << seen.timeouts << " timeouts, " << seen.hand_overs << " hand-overs, a pause of " << seen.pause / 1ms
        << " ms\n"
        << log();
  }
  [[nodiscard]] Duration stalled() const { return seen_.stalled; }
  [[nodiscard]] int hand_overs() const { return seen_.hand_overs; }

 private:
  static std::unique_ptr<SlowSaver> make_machine(Server& server, sim::SimPlatform& platform) {
    return std::make_unique<SlowSaver>(platform, server.saves, server.options.release);
  }
  void tune(Server& server) {
    server.options.clients = {.listen = server.address(7201), .token_file = "token"};
    server.options.observer = this;
    server.options.closing_snapshot_time = 10s;
    add_tuning(server.options, [&server](ReplicaSettings& settings) {
      settings.node.snapshot_policy = [&server](const auto&) { return std::exchange(server.saves.is_due, false); };
    });
  }
  void on_event(const Event& event) override {
    const auto* protocol = std::get_if<RaftEvent>(&event.what);
    const auto* campaign = std::get_if<CampaignStarted>(protocol);
    const auto* end = std::get_if<SteppedDown>(protocol);
    if (campaign != nullptr && !campaign->for_transfer) ++seen_.timeouts;
    if (end != nullptr && end->reason == StepDownReason::lost_quorum) ++seen_.timeouts;
    if (std::get_if<StorageStalled>(protocol) != nullptr) ++seen_.timeouts;
    if (std::get_if<TransferStarted>(protocol) != nullptr) ++seen_.hand_overs;
  }

  Seen seen_;
  sim::Computer users_computer_{environment_, "10.1.0.1", sim::Random(99)};
  sim::SimPlatform user_{users_computer_};
  std::unique_ptr<client::Connector> client_;
};

TEST_F(SlowSaves, ALargeStateIsSavedInTurnsFromTheFirstTimeAndAfterARestart) {
  found();
  grow();
  save_everywhere(10s);
  expect(1, 150ms);
  for (Server& server : servers_)
    start(server);
  settle();
  save_everywhere(10s);
  expect(1, 150ms);
}

TEST_F(SlowSaves, AQuickSaveOfALargeStateMovesNoLeader) {
  found();
  set_save_time(5ms);
  grow();
  expect(0, 100ms);  // large commands take their time
  save_everywhere(150ms);
  save_everywhere(1ms);
  expect(0, 50ms);
}

TEST_F(SlowSaves, FiveMembersNeedOneHandOverPerRound) {
  found_and_save(5);
  save_everywhere(20s);
  expect(1, 150ms);
}

TEST_F(SlowSaves, ASaveThatIsSlowByCompleteSurpriseCausesNoElection) {
  found();
  set_save_time({});
  save_everywhere(1s);
  set_save_time(4500ms);  // longer than write_stall_timeout
  leader().saves.is_due = true;
  work_for(7s);
  expect(0, 5s);
}

TEST_F(SlowSaves, ALeaderHandsOverForABackup) {
  found_and_save();
  bool is_saved = false;
  leader().process->host.group().save_for_backup({}, [&](const auto& saved) { is_saved = saved.has_value(); });
  work_for(4s);
  EXPECT_TRUE(is_saved);
  expect(1, 150ms);
}

TEST_F(SlowSaves, ACheckCausesOnePauseAndNoElection) {
  found();
  follower(0).saves.time = follower(1).saves.time = 3500ms;
  bool is_equal = false;
  leader().node().verify(20s, [&](const auto& check) { is_equal = check && check->outcome == CheckOutcome::equal; });
  work_for(8s);
  EXPECT_TRUE(is_equal);
  expect(0, 4s);
}

TEST_F(SlowSaves, ABareMajoritySavesTogetherOrAloneWithoutAnElection) {
  found_and_save();
  follower(0).stop();
  settle();
  save_everywhere(4s);
  expect(0, 2500ms);
  follower(1).saves.is_due = true;
  work_for(4s);
  EXPECT_EQ(follower(1).saves.count, 2);
  expect(0, 2500ms);
}

TEST_F(SlowSaves, AMemberThatDiesInItsTurnDelaysTheOthersOnlyForAWhile) {
  found_and_save();
  follower().saves.is_due = true;
  work_for(500ms);
  follower().stop();
  save_everywhere(14s);
  expect(0, 2500ms);
}

TEST_F(SlowSaves, ALeaderThatNeverReturnsFromItsSaveIsReplaced) {
  found();
  const Server& other = follower();
  const Term term = other.node().raft().term();
  leader().saves = {.time = 1h, .is_due = true};
  EXPECT_TRUE(run_until([&] { return other.node().raft().term() > term; }, 7s));
}

TEST_F(SlowSaves, ASaveInPiecesRestsBesideCommandsOnADiskWithRoom) {
  found();
  Server& server = leader();
  server.computer.media.set_capacity(1u << 30);
  command(128u << 10);  // the log looks at the disk when it needs a segment
  server.saves = {.time = 1ms, .is_due = true, .pieces = 300};
  work_for(1s, {});
  EXPECT_NEAR(server.saves.pieces_left, 200, 40);
  run_for(500ms);
  EXPECT_EQ(server.saves.pieces_left, 0);
}

TEST_F(SlowSaves, AFullDiskOverridesTheTurn) {
  found_and_save();
  grow();
  follower(0).saves.time = 4s;
  follower(0).saves.is_due = true;
  work_for(300ms);
  EXPECT_EQ(follower(0).saves.count, 2);
  EXPECT_EQ(follower(1).saves.count, 1);
  follower(1).computer.media.set_capacity(12u << 20);
  command(128u << 10);  // the log looks at the disk when it needs a segment
  follower(1).saves.is_due = true;
  work_for(1500ms);
  EXPECT_GE(follower(1).saves.count, 2);
}

TEST_F(SlowSaves, AnotherReleaseComparesASlowStateBeforeItTakesOver) {
  found(3, newest_format, "first");
  start_followers_with(forgetful_release);
  close_leader_and_expect_its_state();
}

TEST_F(SlowSaves, AMajorityTakesOverWithTheLeadersSlowState) {
  found(3, newest_format, "first");
  const std::array followers{&follower(0), &follower(1)};
  Server& old = leader();
  for (Server* const server : followers) {
    work_for(3s);
    server->options.release = forgetful_release;
    start(*server);
    run_for(30s);
  }
  EXPECT_NE(&leader(), &old);
  EXPECT_EQ(leader().process->machine.bytes(), old.process->machine.bytes()) << log();
}

TEST_F(SlowSaves, AnotherReleaseComparesAfterTheSavesInProgress) {
  found(3, newest_format, "first");
  start_followers_with(forgetful_release);
  begin_saves_in_pieces();
  close_leader_and_expect_its_state();
}

TEST_F(SlowSaves, AnotherReleaseGetsTheTimeToCopyAStateWithAQuickDigest) {
  found(3, newest_format, "first");
  for (Server& server : servers_)
    server.saves = {.time = 20ms, .pieces = 100, .has_quick_digest = true};
  start_followers_with(forgetful_release);
  run_for(30s);
  command();
  close_leader_and_expect_its_state();
}

TEST_F(SlowSaves, AnotherReleaseComparesAVerySlowStateToo) {
  found(3, newest_format, "first");
  set_save_time(5s);
  start_followers_with(forgetful_release);
  run_for(300s);
  command();
  close_leader_and_expect_its_state();
}

// A database digests beside its commands.
class SlowDigests : public SlowSaves {
 protected:
  void found_with_followers_of(std::string_view release) {
    found(3, newest_format, "first");
    for (Server& server : servers_)
      server.saves = {.time = 20ms, .has_quick_digest = true, .digest_time = 8s};
    for (Server& server : servers_)  // a replay would show the change at once
      server.node().take_snapshot({});
    run_for(5s);
    start_followers_with(release);
    work_for(20s, 1s);  // for the first comparisons
    settle();
  }
};

TEST_F(SlowDigests, AGoodReleaseComparesWhileTheClosingLeaderServes) {
  found_with_followers_of("second");
  Server& old = leader();
  bool is_closed = false;
  old.process->host.close([&](const Result<void>&) { is_closed = true; });
  work_for(6s);
  EXPECT_EQ(&leader(), &old);
  EXPECT_LT(stalled(), 4s) << "only the first attempt at a transfer holds up callers";
  run_for(8s);
  EXPECT_TRUE(is_closed);
  EXPECT_NE(&leader(), &old);
}

TEST_F(SlowDigests, ABadReleaseTakesOverOnlyWithTheLeadersState) {
  found_with_followers_of(forgetful_release);
  Server& old = leader();
  const std::size_t stored = old.process->machine.bytes();
  ASSERT_LT(follower().process->machine.bytes(), stored);
  close(old);
  run_for(30s);
  EXPECT_EQ(leader().process->machine.bytes(), stored) << log();
}

TEST_F(SlowDigests, AnotherReleaseDoesNotOutvoteTheLeaderInACheck) {
  found_with_followers_of(forgetful_release);
  Server& old = leader();
  const std::size_t stored = old.process->machine.bytes();
  ASSERT_LT(follower().process->machine.bytes(), stored);
  const auto check = await<StateCheck>([&](auto done) { old.node().verify(20s, std::move(done)); });
  EXPECT_NE(check.value().outcome, CheckOutcome::equal);
  run_for(40s);
  EXPECT_EQ(&leader(), &old);
  for (const Server& server : servers_)
    EXPECT_EQ(server.process->machine.bytes(), stored) << log();
}

TEST_F(SlowDigests, AGoodReleaseAgreesInACheck) {
  found_with_followers_of("second");
  const auto check = await<StateCheck>([&](auto done) { leader().node().verify(20s, std::move(done)); });
  EXPECT_EQ(check.value().outcome, CheckOutcome::equal);
}

TEST_F(SlowSaves, AFollowerWithABadReleaseSeldomBlocksItsLeader) {
  found(3, newest_format, "first");
  Server& bad = follower();
  bad.options.release = forgetful_release;
  start(bad);
  work_for(60s, 1s);
  const int before = leader().saves.count;
  work_for(100s, 1s);
  EXPECT_LE(leader().saves.count - before, 6) << "one in 20 s, at both ends too\n" << log();
  EXPECT_FALSE(log().contains("has not compared its state")) << "a resting leader is no reason to serve\n" << log();
}

TEST_F(SlowSaves, AFollowerThatKeepsCrashingBlocksItsLeaderForATenthOfTheTime) {
  found(3, newest_format, "first");
  Server& crashing = follower();
  const int before = leader().saves.count;
  for (int round = 0; round < 20; ++round) {
    start(crashing);
    command();
    run_for(5s);
  }
  EXPECT_LE(leader().saves.count - before, 5 + 5) << "the first pauses are free, and then one in 20 s";
}

enum class Mishap : std::uint8_t { successor_dies, slow_successor_dies, successor_restarts, followers_hang };

class LastOldLeader : public SlowSaves, public testing::WithParamInterface<Mishap> {};

TEST_P(LastOldLeader, StaysUntilAnotherLeaderHasItsState) {
  found(3, newest_format, "first");
  for (Server& server : servers_)
    server.saves =
        GetParam() == Mishap::slow_successor_dies ? SaveLog{.time = 2400ms} : SaveLog{.time = 20ms, .pieces = 40};
  start_followers_with(forgetful_release);
  Server& old = leader();
  const std::array peers{&follower(0), &follower(1)};
  const std::size_t stored = old.process->machine.bytes();
  bool is_closed = false;
  old.process->host.close([&](const Result<void>&) { is_closed = true; });
  run_for(300ms);
  const auto& transfer = std::get<Leader>(old.node().raft().role_state()).transfer;
  Server& successor = servers_.at(transfer.value().target.value() - 1);
  if (GetParam() <= Mishap::slow_successor_dies) successor.stop();
  if (GetParam() == Mishap::successor_restarts) start(successor);
  if (GetParam() == Mishap::followers_hang) {
    for (Server* const peer : peers)
      peer->process->platform.block_for(2500ms);
  }
  ASSERT_TRUE(run_until([&] { return is_closed; }));
  old.options.release = forgetful_release;
  start(old);
  run_for(15s);
  EXPECT_EQ(leader().process->machine.bytes(), stored) << log();
}

INSTANTIATE_TEST_SUITE_P(, LastOldLeader,
                         testing::Values(Mishap::successor_dies, Mishap::slow_successor_dies,
                                         Mishap::successor_restarts, Mishap::followers_hang));

TEST_F(SlowSaves, ARestingSaveGivesWayToACheck) {
  found();
  begin_saves_in_pieces();
  leader().saves.pieces_left = 1;
  const auto report = await<StateCheck>([&](auto done) { leader().node().verify(10s, std::move(done)); });
  ASSERT_TRUE(report);
  EXPECT_EQ(report->outcome, CheckOutcome::equal);
}

TEST_F(SlowSaves, ASlowSaveThatFailsTakesTurnsTheNextTime) {
  found();
  for (int round = 0; round < 2; ++round) {
    settle();
    for (Server& server : servers_)
      server.saves = {.is_due = true, .fails = true};
    work_for(10s);
  }
  expect(1, 150ms);
}

TEST_F(SlowSaves, AnotherReleaseDoesNotGetTheLeadForASave) {
  found(3, newest_format, "first");
  start_followers_with("second");
  work_for(10s);  // for the first comparisons
  settle();
  leader().saves = {.is_due = true};
  work_for(15s);
  EXPECT_EQ(leader().saves.count, 1);
  expect(0, 2500ms);
}

TEST_F(SlowSaves, AHandOverWithinOneReleaseDoesNotCompareAStateThatHasGrown) {
  found(3, newest_format, "first");
  set_save_time(1ms);
  start_followers_with("first");
  set_save_time(2s);
  grow();
  save_everywhere(10s);
  expect(1, 150ms);
}

TEST_F(SlowSaves, AMemberThatIsSavingIsTheLastChoiceAsSuccessor) {
  found_and_save();
  for (const std::size_t number : {0u, 1u}) {
    Server& saving = follower(number);
    const int saves = saving.saves.count;
    saving.node().take_snapshot({});
    ASSERT_TRUE(run_until([&] { return saving.saves.count > saves; }));
    run_for(10ms);
    leader().node().transfer_leadership(nobody, {});
    work_for(5s);
    expect(1, 150ms);
  }
}

TEST_F(SlowSaves, AClosingMemberWaitsForNoTurn) {
  found_and_save();
  follower(0).saves.is_due = true;
  work_for(300ms);
  Server& closing = follower(1);
  closing.process->host.close([](const Result<void>&) {});
  run_for(100ms);
  EXPECT_EQ(closing.saves.count, 2);
}

TEST_F(SlowSaves, NobodyStarvesIfSavesAreAlwaysDue) {
  found_and_save();
  for (int step = 0; step < 60; ++step) {
    for (Server& server : servers_)
      server.saves.is_due = true;
    work_for(300ms);
  }
  for (const Server& server : servers_)
    EXPECT_GE(server.saves.count, 3);
  EXPECT_LE(hand_overs(), 4);
  expect(hand_overs(), 150ms);
}

TEST_F(SlowSaves, BelowFormatLevelFourMembersSaveTogether) {
  found(3, 3);
  for (int round = 0; round < 2; ++round) {
    save_everywhere(4s);
    expect(0, 2500ms);
  }
}

}  // namespace
}  // namespace keel::test
