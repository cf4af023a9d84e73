// A node's part in the life of a store with two faces: it writes entries and applies them.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "keel/conformance/log_store.hpp"
#include "keel/storage/database_store.hpp"
#include "runtime/machine/session_machine.hpp"
#include "snapshot_bytes.hpp"
#include "test_executor.hpp"

namespace keel::test {

inline Entry entry_of(Index index, EntryKind kind, std::string_view text, const Envelope& envelope) {
  Entry made{index, Term(1), kind, Payload::copy_of(std::as_bytes(std::span(text)))};
  wire::set_envelope(made.payload, envelope);
  wire::frame(made, conformance::cluster, conformance::group);
  return made;
}
inline Entry command(Index index, std::string_view text, WallTime time = {}) {
  return entry_of(index, EntryKind::command, text, {.wall_time = time});
}

// One run of a store, from `open` to its end.
template <class Store>
class StoreLife {
 public:
  template <class Options>
  explicit StoreLife(Options options)
      : store(std::move(options)),
        log(store.log()(executor, {conformance::cluster, conformance::group, conformance::node})),
        found(log->open()) {}

  // Without waiting.
  void write(WriteBatch batch) {
    ++begun;
    log->write(std::move(batch), [this](const Result<void>& done) { end(done); });
  }
  void apply(std::vector<Entry> applied_entries) {
    ++begun;
    entries = std::move(applied_entries);
    commands.clear();
    for (const Entry& entry : entries) {
      commands.push_back(
          {entry.index, entry.term, entry.kind, entry.payload.bytes(), wire::envelope_of(entry.payload), nullptr});
      commands.back().format_level = format_level;
    }
    machine->apply(commands, entries.back().index, [this, last = entries.back().index](Result<Replies> done) {
      end(done ? Result<void>() : std::unexpected(done.error()));
      if (done) applied = last;
      if (done) replies = std::move(*done);
    });
  }
  // False after an error.
  bool wait() {
    EXPECT_TRUE(executor.run_until([this] { return ended == begun; }));
    return !error;
  }
  // Writes and applies one command; returns its reply.
  std::string run(std::string_view text, WallTime time = {}) {
    return run(command(log->stats().last.next(), text, time));
  }
  std::string run(const Entry& entry) {
    WriteBatch batch;
    batch.entries = {entry};
    write(std::move(batch));
    apply({entry});
    return wait() ? replies.at(0) : "failed: " + error->message;
  }

  // The whole snapshot, or why there is none.
  Result<SnapshotBytes> snapshot() {
    const auto source = machine->snapshot().value();
    SnapshotBytes all;
    while (true) {
      std::optional<Result<SnapshotBytes>> piece;
      source->read(100, [&piece](Result<SnapshotBytes> read) { piece = std::move(read); });
      EXPECT_TRUE(executor.run_until([&piece] { return piece.has_value(); }));
      if (!*piece || (*piece)->empty()) return *piece ? Result<SnapshotBytes>(std::move(all)) : std::move(*piece);
      all.insert(all.end(), (*piece)->begin(), (*piece)->end());
    }
  }
  Result<void> restore(SnapshotBytes bytes, Index index) {
    std::optional<Result<void>> ended;
    machine->restore(std::make_unique<ByteSource>(std::move(bytes), 1000), index,
                     [&ended](Result<void> restored) { ended = std::move(restored); });
    EXPECT_TRUE(executor.run_until([&ended] { return ended.has_value(); }));
    return *ended;
  }

  TestExecutor executor;
  Store store;
  SessionMachine sessions{store};
  StateMachine* machine = &store;  // what gets the commands: the store, or `sessions`
  std::unique_ptr<LogStore> log;
  Result<Recovered> found;
  std::vector<Entry> entries;  // of the last batch
  std::vector<Command> commands;
  Replies replies;
  Index applied;                               // as reported
  std::uint32_t format_level = newest_format;  // of the commands
  std::size_t begun = 0;
  std::size_t ended = 0;
  std::optional<Error> error;

 private:
  void end(const Result<void>& done) {
    ++ended;
    if (!done && !error) error = done.error();
  }
};

}  // namespace keel::test
