#include "sim/watched.hpp"

#include <algorithm>
#include <cstring>

#include "node/state/old_log_store.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel::sim {
namespace {

constexpr std::uint64_t marked = 0x6b65656c2d73696dULL;

class SourceInPieces final : public SnapshotSource {
 public:
  SourceInPieces(std::unique_ptr<SnapshotSource> inner, std::size_t piece_bytes)
      : inner_(std::move(inner)), piece_bytes_(piece_bytes) {}
  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    inner_->read(std::min(max_bytes, piece_bytes_), std::move(done));
  }

 private:
  std::unique_ptr<SnapshotSource> inner_;
  std::size_t piece_bytes_;
};

}  // namespace

WatchedLog::WatchedLog(std::unique_ptr<LogStore> inner, Watcher watcher)
    : inner_(std::move(inner)), watcher_(std::move(watcher)) {}

WatchedLog::~WatchedLog() = default;

Result<Recovered> WatchedLog::open() {
  Result<Recovered> recovered = inner_->open();
  if (recovered) watcher_.opened(*recovered);
  return recovered;
}

Result<Recovered> WatchedLog::open_corrected() {
  Result<Recovered> recovered = inner_->open_corrected();
  if (recovered) watcher_.opened(*recovered);
  return recovered;
}

Result<Recovered> WatchedLog::open_damaged() {
  Result<Recovered> rest = inner_->open_damaged();
  if (rest) watcher_.opened_damaged(*rest);
  return rest;
}

void WatchedLog::write(WriteBatch batch, Completion<void> done) {
  if (batch.notes && is_store_of_first_release(*inner_)) batch.notes.reset();  // such a store keeps no notes
  watcher_.writes(batch);
  inner_->write(std::move(batch), [this, done = std::move(done)](Result<void> result) mutable {
    if (result) watcher_.wrote();
    done(std::move(result));
  });
}

void WatchedLog::read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) {
  inner_->read(range, max_bytes, std::move(done));
}

WatchedSnapshots::WatchedSnapshots(std::unique_ptr<SnapshotStore> inner, std::size_t piece_bytes, Watcher watcher)
    : inner_(std::move(inner)), piece_bytes_(piece_bytes), watcher_(std::move(watcher)) {}

WatchedSnapshots::~WatchedSnapshots() = default;

Result<FoundSnapshots> WatchedSnapshots::open() {
  Result<FoundSnapshots> found = inner_->open();
  if (found) watcher_.opened(*found);
  return found;
}

void WatchedSnapshots::save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) {
  source = std::make_unique<SourceInPieces>(std::move(source), piece_bytes_);
  inner_->save(std::move(base), std::move(source), [this, done = std::move(done)](Result<SnapshotInfo> saved) mutable {
    if (saved) watcher_.saved(*saved);
    done(std::move(saved));
  });
}

void WatchedSnapshots::read(Index index, std::uint64_t offset, std::size_t max_bytes,
                            Completion<std::vector<std::byte>> done) {
  inner_->read(index, offset, max_bytes, std::move(done));
}

void WatchedSnapshots::drop(Index index, Completion<void> done) {
  watcher_.drops(index);
  inner_->drop(index, std::move(done));
}

std::vector<std::byte> mark(std::uint64_t number, ByteView command) {
  std::vector<std::byte> bytes(command_mark_size + command.size());
  std::memcpy(bytes.data(), &marked, sizeof marked);
  std::memcpy(bytes.data() + sizeof marked, &number, sizeof number);
  std::ranges::copy(command, bytes.begin() + command_mark_size);
  return bytes;
}

std::uint64_t mark_of(ByteView command) {
  std::uint64_t begin = 0;
  std::uint64_t number = 0;
  if (command.size() < command_mark_size) return 0;
  std::memcpy(&begin, command.data(), sizeof begin);
  std::memcpy(&number, command.data() + sizeof begin, sizeof number);
  return begin == marked ? number : 0;
}

WatchedMachine::WatchedMachine(std::unique_ptr<StateMachine> inner, Watcher watcher)
    : ForwardingMachine(*inner), inner_(std::move(inner)), watcher_(std::move(watcher)) {}

WatchedMachine::~WatchedMachine() = default;

Entry MarkStrippingGate::bare(const Entry& entry) {
  const ByteView bytes = entry.payload.bytes();
  if (mark_of(bytes) == 0) return entry;
  return {entry.index, entry.term, entry.kind, Payload::copy_of(bytes.subspan(command_mark_size))};
}

std::vector<Command> WatchedMachine::without_marks(std::span<const Command> commands) {
  std::vector<Command> copies(commands.begin(), commands.end());
  for (Command& command : copies)
    command.bytes = bare(command.bytes);
  return copies;
}

void WatchedMachine::appended(std::span<Command> commands, IndexRange range) {
  std::vector<Command> bare = without_marks(commands);
  inner_->appended(bare, range);
}

bool WatchedMachine::load(std::span<Command> commands, Index up_to) {
  const auto loaded = std::make_shared<bool>(false);
  bare_ = without_marks(commands);
  inner_->apply(bare_, up_to, [loaded](const Result<Replies>& replies) { *loaded = !!replies; });
  reached_ = commands.back().index;
  return *loaded;
}

Index WatchedMachine::applied() {
  const Index own = inner_->applied();
  reached_ = std::max(reached_, own);
  return own;
}

void WatchedMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  bare_ = without_marks(commands);
  inner_->apply(bare_, up_to, [this, commands, done = std::move(done)](Result<Replies> replies) mutable {
    if (replies) {
      for (std::size_t i = 0; i < commands.size(); ++i) {
        Command command = commands[i];
        if (command.is_timer() && command.timers != nullptr && !command.timers->recall(command)) continue;
        reached_ = command.index;
        watcher_.applied(command, i < replies->size() ? std::string_view((*replies)[i]) : std::string_view());
      }
      watcher_.reached(reached_, *inner_);
    }
    done(std::move(replies));
  });
}

void WatchedMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  inner_->restore(std::move(source), index, [this, index, done = std::move(done)](Result<void> restored) mutable {
    if (restored) watcher_.reached(reached_ = index, *inner_);
    done(std::move(restored));
  });
}

}  // namespace keel::sim
