#include "keel/port/speculative_machine.hpp"

#include <gtest/gtest.h>

#include "keel/port/snapshot_source.hpp"
#include "undoable_registers.hpp"

namespace keel::test {
namespace {

// A log of commands as a node would announce them. Index 1 is Raft's own.
class Speculation : public testing::Test {
 protected:
  static Command command(std::uint64_t index, const std::string& text, std::uint64_t term = 1) {
    return {Index(index), Term(term), EntryKind::command, std::as_bytes(std::span(text)), {}, nullptr};
  }
  void append(std::uint64_t index, const std::string& text, std::uint64_t term = 1) {
    std::vector<Command> commands{command(index, text, term)};
    machine_.appended(commands, {Index(index), Index(index)});
  }
  std::string commit(std::uint64_t index, const std::string& text, std::uint64_t term = 1) {
    std::vector<Command> commands{command(index, text, term)};
    std::string reply = "no reply";
    machine_.apply(commands, Index(index), [&](const Result<Replies>& replies) { reply = replies->front(); });
    return reply;
  }
  void begin() { machine_.appended({}, {Index(1), Index(1)}); }

  UndoableRegisters inner_;
  SpeculativeMachine machine_{inner_};
};

TEST_F(Speculation, ExecutesWhenAppendedAndAnswersWhenCommitted) {
  begin();
  append(2, "x+=a");
  append(3, "x+=b");
  EXPECT_EQ(inner_.get("x"), "ab");
  EXPECT_EQ(commit(2, "x+=a"), "1") << "the reply of its own time";
  EXPECT_EQ(inner_.unconfirmed(), 1u);
  EXPECT_EQ(commit(3, "x+=b"), "2");
  EXPECT_EQ(inner_.get("x"), "ab") << "nothing is executed twice";
  EXPECT_EQ(inner_.unconfirmed(), 0u);
}

TEST_F(Speculation, TakesBackWhatTheLogLoses) {
  begin();
  append(2, "x=1");
  append(3, "x=2");
  append(4, "y=2");
  machine_.truncated({Index(3), Index(4)});
  EXPECT_EQ(inner_.get("x"), "1");
  EXPECT_EQ(inner_.get("y"), "");
  append(3, "x+=3", 2);
  EXPECT_EQ(commit(2, "x=1"), "OK");
  EXPECT_EQ(commit(3, "x+=3", 2), "2");
  EXPECT_EQ(inner_.get("x"), "13");
}

// After a restart the log has commands that were not announced. What is appended behind them waits until they are applied.
TEST_F(Speculation, WaitsForTheCommandsBefore) {
  append(5, "x+=c");
  EXPECT_EQ(inner_.get("x"), "");
  commit(3, "x=a");
  EXPECT_EQ(inner_.get("x"), "a") << "4 is missing";
  commit(4, "x+=b");
  EXPECT_EQ(inner_.get("x"), "abc");
  EXPECT_EQ(commit(5, "x+=c"), "3");
  EXPECT_EQ(inner_.unconfirmed(), 0u);
}

TEST_F(Speculation, EntriesFromBeforeTheStartMayBeTruncated) {
  machine_.truncated({Index(5), Index(7)});
  append(5, "x+=b", 2);
  EXPECT_EQ(inner_.get("x"), "");
  commit(4, "x+=a");
  EXPECT_EQ(inner_.get("x"), "ab");
}

// The disk had lost them.
TEST_F(Speculation, AppliedCommandsMayBeAppendedAgain) {
  begin();
  append(2, "x+=a");
  append(3, "x+=b");
  commit(2, "x+=a");
  append(2, "x+=a");
  append(3, "x+=b");
  EXPECT_EQ(inner_.get("x"), "ab");
  EXPECT_EQ(commit(3, "x+=b"), "2");
}

TEST_F(Speculation, SnapshotsHaveOnlyWhatIsCommitted) {
  begin();
  append(2, "x+=a");
  append(3, "x+=b");
  commit(2, "x+=a");
  const auto state = machine_.save();
  UndoableRegisters other;
  ASSERT_TRUE(state && other.load(*state));
  EXPECT_EQ(other.get("x"), "a");
  EXPECT_EQ(inner_.get("x"), "ab");
  EXPECT_EQ(commit(3, "x+=b"), "2");
}

// The snapshot contains commands that were executed early, and the log goes on after it.
TEST_F(Speculation, ASnapshotReplacesEverything) {
  begin();
  append(2, "x+=a");
  append(3, "x+=b");
  UndoableRegisters other;
  const std::string set = "x=from the snapshot";
  other.execute(command(4, set));
  ASSERT_TRUE(machine_.load(*other.save()));
  EXPECT_EQ(inner_.get("x"), "from the snapshot");
  EXPECT_EQ(inner_.unconfirmed(), 0u);
  append(5, "y=1");
  EXPECT_EQ(inner_.get("y"), "") << "it is not known yet where the snapshot ends";
  EXPECT_EQ(commit(5, "y=1"), "OK");
  append(6, "y=2");
  EXPECT_EQ(inner_.get("y"), "2");
}

// A text to which each command adds itself, with `snapshot` and `restore`.
struct StreamedText : UndoableMachine {
  Reply execute(const Command& command) override { return text += command.text(); }
  void undo() override { text.pop_back(); }
  void confirm() override {}
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return source_of(text); }
  void restore(std::unique_ptr<SnapshotSource> source, Index, Completion<void> done) override {
    text = read_all(std::move(source));
    restored = std::move(done);
  }

  static std::unique_ptr<SnapshotSource> source_of(std::string state) {
    return make_snapshot_source([state = std::move(state)]() mutable { return std::exchange(state, {}); });
  }
  static std::string read_all(std::unique_ptr<SnapshotSource> source) {
    std::string all;
    const auto take = [&all](std::string_view piece) { return all += piece, Result<void>(); };
    read_snapshot(std::move(source), take, [](const Result<void>& read) { EXPECT_TRUE(read); });
    return all;
  }

  std::string text;
  Completion<void> restored;  // the test calls it
};

TEST_F(Speculation, AMachineWithoutSaveMakesItsOwnSnapshots) {
  StreamedText inner;
  SpeculativeMachine machine(inner);
  const std::string a = "a";
  const std::string b = "b";
  std::vector<Command> commands{command(1, a), command(2, b)};
  machine.appended(commands, {Index(1), Index(2)});
  machine.apply(std::span(commands).first(1), Index(1), [](const Result<Replies>&) {});
  auto source = machine.snapshot();
  ASSERT_TRUE(source);
  EXPECT_EQ(StreamedText::read_all(std::move(*source)), "a") << "only what is committed";
  EXPECT_EQ(inner.text, "ab");

  bool is_restored = false;
  machine.restore(StreamedText::source_of("xy"), Index(2),
                  [&is_restored](const Result<void>& done) { is_restored = done.has_value(); });
  commands = {command(3, a)};
  machine.appended(commands, {Index(3), Index(3)});
  EXPECT_EQ(inner.text, "xy") << "nothing is executed during a restore";
  ASSERT_TRUE(inner.restored);
  inner.restored({});
  EXPECT_TRUE(is_restored);
  machine.apply(commands, Index(3), [](const Result<Replies>&) {});
  EXPECT_EQ(inner.text, "xya");
}

TEST_F(Speculation, AMachineWithSaveKeepsTheSnapshotsOfOlderReleases) {
  struct WithBoth final : StreamedText {
    [[nodiscard]] std::optional<std::string> save() const override { return "saved " + text; }
    bool load(std::string_view state) override { return text = state.substr(6), true; }
  } inner;
  SpeculativeMachine machine(inner);
  machine.restore(StreamedText::source_of("saved x"), Index(1), [](const Result<void>& done) { EXPECT_TRUE(done); });
  EXPECT_EQ(inner.text, "x");
  EXPECT_EQ(StreamedText::read_all(machine.snapshot().value()), "saved x");
}

}  // namespace
}  // namespace keel::test
