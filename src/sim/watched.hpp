#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "keel/port/append_gate.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/snapshot_store.hpp"

namespace keel::sim {

// Reports each batch of a log store to a watcher: when it is written, and when it is durable.
class WatchedLog final : public LogStore {
 public:
  struct Watcher {
    std::function<void(const Recovered&)> opened;
    std::function<void(const Recovered&)> opened_damaged;
    std::function<void(const WriteBatch&)> writes;
    std::function<void()> wrote;
  };
  WatchedLog(std::unique_ptr<LogStore> inner, Watcher watcher);
  ~WatchedLog() override;

  Result<Recovered> open() override;
  Result<Recovered> open_corrected() override;
  Result<Recovered> open_damaged() override;
  void write(WriteBatch batch, Completion<void> done) override;
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override;
  [[nodiscard]] LogStats stats() const override { return inner_->stats(); }
  void close() override { inner_->close(); }
  [[nodiscard]] bool can_replace() const override { return inner_->can_replace(); }
  void replace(Entry entry, Completion<void> done) override { inner_->replace(std::move(entry), std::move(done)); }

 private:
  std::unique_ptr<LogStore> inner_;
  Watcher watcher_;
};

// Reports to a watcher which snapshots are durable. Reads sources in small pieces, so that a transfer takes many
// messages.
class WatchedSnapshots final : public SnapshotStore {
 public:
  struct Watcher {
    std::function<void(const FoundSnapshots&)> opened;
    std::function<void(const SnapshotInfo&)> saved;
    std::function<void(Index)> drops;
  };
  WatchedSnapshots(std::unique_ptr<SnapshotStore> inner, std::size_t piece_bytes, Watcher watcher);
  ~WatchedSnapshots() override;

  Result<FoundSnapshots> open() override;
  void save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) override;
  void read(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<std::vector<std::byte>> done) override;
  void drop(Index index, Completion<void> done) override;
  void limit_reserve(std::uint64_t bytes) override { inner_->limit_reserve(bytes); }
  void close() override { inner_->close(); }

 private:
  std::unique_ptr<SnapshotStore> inner_;
  std::size_t piece_bytes_;
  Watcher watcher_;
};

// A World prefixes every command with a mark that holds a number, to track its outcome. The inner state machine does
// not see the mark.
inline constexpr std::size_t command_mark_size = 16;
[[nodiscard]] std::vector<std::byte> mark(std::uint64_t number, ByteView command);
// The number in the command's mark, or 0 if the command has no mark.
[[nodiscard]] std::uint64_t mark_of(ByteView command);

// Shows a gate the commands as they were submitted, without marks.
class MarkStrippingGate final : public AppendGate {
 public:
  explicit MarkStrippingGate(std::unique_ptr<AppendGate> inner) : inner_(std::move(inner)) {}
  Result<void> started(GateHost& host) override { return inner_->started(host); }
  void stopped() override { inner_->stopped(); }
  bool has(const Entry& entry) override { return inner_->has(bare(entry)); }
  void fetch(const Entry& entry, NodeId from, Completion<void> done) override {
    inner_->fetch(bare(entry), from, std::move(done));
  }
  void read(std::string_view name, std::uint64_t offset, std::size_t max_bytes, Completion<DataPiece> done) override {
    inner_->read(name, offset, max_bytes, std::move(done));
  }
  void log_starts_at(Index first) override { inner_->log_starts_at(first); }

 private:
  static Entry bare(const Entry& entry);
  std::unique_ptr<AppendGate> inner_;
};

// Reports each command of a state machine and its reply to a watcher, and when the machine has reached a new state:
// after a batch, or from a snapshot.
class WatchedMachine final : public ForwardingMachine {
 public:
  struct Watcher {
    std::function<void(const Command&, std::string_view reply)> applied;
    std::function<void(Index up_to, StateMachine& inner)> reached;
  };
  WatchedMachine(std::unique_ptr<StateMachine> inner, Watcher watcher);
  ~WatchedMachine() override;

  using ForwardingMachine::inner;
  // The last applied command, or the last entry in the snapshot that the machine was restored from. There is no other
  // command in between.
  [[nodiscard]] Index reached() const { return reached_; }

  // Restores an earlier state by applying its commands, without reporting them again. False if the machine does not
  // reply immediately.
  [[nodiscard]] bool load(std::span<Command> commands, Index up_to);

  Index applied() override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  void appended(std::span<Command> commands, IndexRange range) override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner_->takes_timer_batches(); }
  [[nodiscard]] bool frees_space(ByteView command) const override { return inner_->frees_space(bare(command)); }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    return inner_->version_needed_for(bare(command));
  }

 private:
  static ByteView bare(ByteView command) { return command.subspan(mark_of(command) == 0 ? 0 : command_mark_size); }
  static std::vector<Command> without_marks(std::span<const Command> commands);

  std::unique_ptr<StateMachine> inner_;
  Watcher watcher_;
  std::vector<Command> bare_;  // the batch that is being applied
  Index reached_;
};

}  // namespace keel::sim
