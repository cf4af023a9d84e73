// Clients repeat commands until they have the reply, while leaders crash, the network is cut, and nodes restart from
// snapshots. With sessions each command counts exactly once.
//
// scenario: C-18, SN-05
#include <algorithm>
#include <charconv>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "keel/sim/register_machine.hpp"
#include "keel/sim/world.hpp"
#include "runtime/machine/session_machine.hpp"
#include "seeds.hpp"

namespace keel::sim {
namespace {

using std::chrono::milliseconds;

enum class Kind : std::uint8_t { without_sessions, in_memory, on_disk };

// What a node's state machine has on its disk after some transactions. The newest may be lost in a crash.
struct Stored {
  Index applied;
  std::string registers;
  std::map<std::string, std::string> values;
};
using Disk = std::vector<Stored>;

class DurableRegisters final : public DurableMachine {
 public:
  DurableRegisters(Disk& disk, Random& random) : disk_(disk) {
    for (std::uint64_t lost = random.below(3); lost > 0 && disk_.size() > 1; --lost)
      disk_.pop_back();
    if (disk_.empty()) disk_.emplace_back();
    EXPECT_TRUE(registers_.load(disk_.back().registers));
  }
  Index applied() override { return disk_.back().applied; }
  Result<Values> values() override { return Values(disk_.back().values.begin(), disk_.back().values.end()); }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override {
    registers_.apply(commands, up_to, [&](Result<Replies> replies) {  // at once
      store(up_to, disk_.back().values, finish(*replies));
      done(std::move(replies));
    });
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return registers_.snapshot(); }
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                    Completion<void> done) override {
    registers_.restore(
        std::move(source), index,
        [this, index, values = std::move(values), done = std::move(done)](Result<void> restored) mutable {
          if (restored) store(index, {}, values);
          done(std::move(restored));
        });
  }

 private:
  void store(Index applied, std::map<std::string, std::string> values, const Values& changes) {
    for (const auto& [name, value] : changes) {
      values.erase(name);
      if (!value.empty()) values.emplace(name, value);
    }
    disk_.push_back({applied, registers_.save().value(), std::move(values)});
    if (disk_.size() > 4) disk_.erase(disk_.begin());
  }

  RegisterMachine registers_;
  Disk& disk_;
};

struct MachineInSessions {
  std::unique_ptr<StateMachine> registers;
  SessionMachine sessions{*registers};
};

// Each command "c+=x" adds one to the client's number c, and replies with it.
class Counters final : private MachineInSessions, public ForwardingMachine {
 public:
  Counters(std::unique_ptr<StateMachine> machine, bool remembers)
      : MachineInSessions{std::move(machine)}, ForwardingMachine(sessions), remembers_(remembers) {}
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    (remembers_ ? inner() : *registers).apply(commands, up_to, std::move(done));
  }

 private:
  const bool remembers_;
};

std::uint64_t number_in(const std::string& text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// One call of a client: submitted to any node, again and again, until there is a reply.
class Repeated {
 public:
  Repeated(std::string text, EntryKind kind, Envelope envelope)
      : text_(std::move(text)), kind_(kind), envelope_(envelope) {}

  // True once there is a reply. Otherwise submits it again if the last attempt has ended.
  bool advance(World& world, Random& random) {
    if (attempt_ && attempt_->ok()) return true;
    const auto nodes = world.running();
    if ((attempt_ && !attempt_->answered() && !attempt_->is_lost()) || nodes.empty()) return false;
    const NodeId node = random.pick(nodes);
    attempt_ = world.submit_async(
        node, text_,
        {.kind = kind_, .timeout = milliseconds(50), .session = envelope_.session, .sequence = envelope_.sequence});
    return false;
  }
  [[nodiscard]] std::string reply() const { return attempt_->reply(); }

 private:
  std::string text_;
  EntryKind kind_;
  Envelope envelope_;
  std::optional<SubmittedCommand> attempt_;
};

// Sends a number of commands, several at once.
class Client {
 public:
  static constexpr std::uint64_t commands = 150;
  static constexpr std::uint64_t at_once = 3;

  Client(std::string name, bool remembered) : name_(std::move(name)), remembered_(remembered) {
    if (!remembered) session_ = 1;
  }

  void advance(World& world, Random& random) {
    if (session_ == 0) {
      if (opening_.advance(world, random)) session_ = number_in(session_reply(opening_.reply()).value());
      return;
    }
    while (waiting_.size() < at_once && next_ <= commands) {
      waiting_.push_back({next_, Repeated(name_ + "+=x", EntryKind::command, envelope(next_))});
      ++next_;
    }
    std::erase_if(waiting_, [&](auto& command) {
      if (!command.second.advance(world, random)) return false;
      const std::string reply = command.second.reply();
      numbers_.push_back(number_in(remembered_ ? session_reply(reply).value() : reply));
      return true;
    });
  }
  [[nodiscard]] bool is_done() const { return numbers_.size() == commands; }
  // Whether the replies are 1, 2, 3 and so on, in any order.
  [[nodiscard]] bool counted_once() const {
    std::vector<std::uint64_t> expected(commands);
    std::iota(expected.begin(), expected.end(), 1);
    return std::ranges::is_permutation(numbers_, expected);
  }

 private:
  [[nodiscard]] Envelope envelope(std::uint64_t number) const {
    const std::uint64_t oldest = waiting_.empty() ? number : waiting_.front().first;
    return {.session = session_, .sequence = session_sequence(number, oldest)};
  }

  std::string name_;
  bool remembered_;
  Repeated opening_{"", EntryKind::session, {}};
  std::uint64_t session_ = 0;
  std::uint64_t next_ = 1;
  std::vector<std::pair<std::uint64_t, Repeated>> waiting_;  // by number
  std::vector<std::uint64_t> numbers_;                       // in the replies
};

void disturb(World& world, Random& random) {
  const NodeId node = random.pick(world.all());
  switch (random.below(12)) {
    case 0:
      if (world.leader() != nobody) world.crash(world.leader());
      break;
    case 1:
      if (world.is_up(node)) world.crash(node);
      break;
    case 2:
      if (world.is_up(node)) world.node(node).take_snapshot({});
      break;
    case 3: world.network().isolate(node); break;
    case 4: world.network().cut(node, random.pick(world.all())); break;
    case 5: world.network().heal(); break;
    default:
      if (!world.is_up(node)) world.restart(node);
  }
}

// Whether each command of each client counted once.
bool each_counts_once(std::uint64_t seed, Kind kind) {
  const bool remembers = kind != Kind::without_sessions;
  std::map<NodeId, Disk> disks;
  Random random(seed);
  WorldOptions options;
  options.seed = seed;
  options.node.snapshot_log_bytes = 3000;
  options.keep_events = false;
  options.tail = 0;
  options.machine = [&, kind](NodeId id) -> std::unique_ptr<StateMachine> {
    std::unique_ptr<StateMachine> registers = std::make_unique<RegisterMachine>();
    if (kind == Kind::on_disk) registers = std::make_unique<DurableRegisters>(disks[id], random);
    return std::make_unique<Counters>(std::move(registers), remembers);
  };
  World world(options);
  std::vector<Client> clients{{"a", remembers}, {"b", remembers}, {"c", remembers}};
  const auto done = [&] { return std::ranges::all_of(clients, &Client::is_done); };
  for (int step = 0; !done(); ++step) {
    if (step > 20'000) world.fail("progress", "the clients did not get their replies");
    if (step % 10 == 0 && step < 2000) disturb(world, random);
    if (step == 2000) {
      world.network().heal();
      for (const NodeId node : world.all()) {
        if (!world.is_up(node)) world.restart(node);
      }
    }
    for (Client& client : clients)
      client.advance(world, random);
    world.run_for(milliseconds(5));
  }
  return std::ranges::all_of(clients, &Client::counted_once);
}

TEST(Sessions, EachCommandCountsOnceWhateverFails) {
  for (std::uint64_t seed = 1; seed <= seed_count(100); ++seed)
    EXPECT_TRUE(each_counts_once(seed, Kind::in_memory)) << "seed " << seed;
}

TEST(Sessions, EachCommandCountsOnceOnDurableMachines) {
  for (std::uint64_t seed = 1; seed <= seed_count(100); ++seed)
    EXPECT_TRUE(each_counts_once(seed, Kind::on_disk)) << "seed " << seed;
}

// Otherwise the tests above would show nothing.
TEST(Sessions, WithoutThemSomeCommandsCountTwice) {
  int wrong = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed)
    wrong += each_counts_once(seed, Kind::without_sessions) ? 0 : 1;
  EXPECT_GE(wrong, 5);
}

}  // namespace
}  // namespace keel::sim
