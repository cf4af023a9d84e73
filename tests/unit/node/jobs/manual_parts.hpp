#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "keel/storage/memory_log_store.hpp"
#include "node/storage/snapshot_set.hpp"
#include "runtime/machine/session_table.hpp"

// A pilot's parts that only record their calls. They keep each completion, so a test can call it at any time, in any order,
// and twice.
namespace keel::test {

struct ManualLog final : LogStore {
  struct Written {
    WriteBatch batch;
    Completion<void> done;
  };
  struct Read {
    IndexRange range;
    std::size_t max_bytes;
    Completion<std::vector<Entry>> done;
  };

  Result<Recovered> open() override { return instead.value_or(image.recovered()); }
  Result<Recovered> open_corrected() override { return corrected; }
  Result<Recovered> open_damaged() override { return rest; }
  void write(WriteBatch batch, Completion<void> done) override {
    image.apply(batch);
    writes.push_back({std::move(batch), std::move(done)});
    if (in_write) in_write();
  }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    reads.push_back({range, max_bytes, std::move(done)});
    if (in_read) in_read();
  }
  [[nodiscard]] LogStats stats() const override { return space; }
  void close() override { ++closes; }
  [[nodiscard]] bool can_replace() const override { return replaces_entries; }
  void replace(Entry /*entry*/, Completion<void> done) override { replacements.push_back(std::move(done)); }

  // Completes a read with what the log has.
  void answer(Read& read) const { read.done(image.read(read.range, read.max_bytes)); }

  LogImage image;
  std::optional<Result<Recovered>> instead;  // of the image, for `open`
  Result<Recovered> corrected = fail(ErrorCode::unsupported, "no correction");
  Result<Recovered> rest = fail(ErrorCode::unsupported, "no rest");
  std::function<void()> in_write;
  std::function<void()> in_read;
  int closes = 0;
  LogStats space{.first = {}, .last = {}, .free_bytes = 1u << 30, .left = 2u << 30};
  bool replaces_entries = true;
  std::deque<Written> writes;
  std::deque<Read> reads;
  std::deque<Completion<void>> replacements;
};

struct ManualSnapshots final : SnapshotStore {
  struct Save {
    LogBase base;
    std::unique_ptr<SnapshotSource> source;
    Completion<SnapshotInfo> done;
  };
  struct Read {
    Index index;
    std::uint64_t offset;
    std::size_t max_bytes;
    Completion<Bytes> done;
  };
  struct Drop {
    Index index;
    Completion<void> done;
  };

  Result<FoundSnapshots> open() override { return found; }
  void save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) override {
    saves.push_back({std::move(base), std::move(source), std::move(done)});
  }
  void read(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<Bytes> done) override {
    reads.push_back({index, offset, max_bytes, std::move(done)});
  }
  void drop(Index index, Completion<void> done) override { drops.push_back({index, std::move(done)}); }
  void close() override {}
  void limit_reserve(std::uint64_t bytes) override { reserve = bytes; }

  Result<FoundSnapshots> found;
  std::deque<Save> saves;
  std::deque<Read> reads;
  std::deque<Drop> drops;
  std::uint64_t reserve = 0;
};

// Replies to commands at once, unless it `is_slow`.
struct ManualMachine final : StateMachine {
  struct Restore {
    std::unique_ptr<SnapshotSource> source;
    Index index;
    Completion<void> done;
  };

  Index applied() override {
    called("applied");
    return applied_at_start;
  }
  [[nodiscard]] std::uint32_t machine_version() const override {
    called("machine_version");
    return version;
  }
  void apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) override {
    for (const Command& command : commands)
      seen.push_back(command.index.value());
    batches.push_back(std::move(done));
    if (!is_slow) batches.back()(Replies(commands.size()));
    called("apply");
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    called("snapshot");
    if (snapshot_error) return fail(*snapshot_error, "no snapshot");
    return std::make_unique<FunctionSource>([this](std::size_t /*max_bytes*/, Completion<Bytes> done) {
      pieces.push_back(std::move(done));
      called("read");
    });
  }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    restores.push_back({std::move(source), index, std::move(done)});
    called("restore");
  }
  void compute_digest(Completion<StateDigest> done) override {
    digests.push_back(std::move(done));
    if (!has_digest) digests.back()(fail(ErrorCode::unsupported, "no digest"));
    called("compute_digest");
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return quick; }
  [[nodiscard]] bool wants_appended() const override { return speculates; }
  void appended(std::span<Command> commands, IndexRange /*range*/) override {
    for (const Command& command : commands)
      announced.push_back({command.index.value(), command.version});
  }
  void truncated(IndexRange range) override { truncations.push_back(range); }
  // A command of n bytes needs version n, and the empty one frees space.
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    called("version_needed_for");
    return has_versions ? static_cast<std::uint32_t>(command.size()) : 1;
  }
  [[nodiscard]] bool frees_space(ByteView command) const override { return command.empty(); }
  MachineTraits machine_traits() override { return {.parts = {.sessions = has_sessions ? &sessions : nullptr}}; }
  bool has_sessions = false;
  SessionTable sessions{SessionLimits()};

  void called(std::string_view function) const {
    if (function == hooked) hook();
  }
  // Runs `action` inside each call of this function.
  void in(std::string_view function, std::function<void()> action) {
    hooked = function;
    hook = std::move(action);
  }
  void throw_in(std::string_view function) {
    in(function, [] { throw std::runtime_error("a machine that throws"); });
  }

  Index applied_at_start;
  std::uint32_t version = 1;
  bool is_slow = false;
  bool has_digest = true;
  bool has_versions = false;
  bool speculates = false;
  std::optional<StateDigest> quick;
  std::optional<ErrorCode> snapshot_error;
  std::string_view hooked;
  std::function<void()> hook;

  std::vector<std::uint64_t> seen;
  std::vector<std::pair<std::uint64_t, std::uint32_t>> announced;  // with their versions
  std::vector<IndexRange> truncations;
  std::deque<Completion<Replies>> batches;
  std::deque<Completion<Bytes>> pieces;  // of its snapshots
  std::deque<Restore> restores;
  std::deque<Completion<StateDigest>> digests;
};

struct ManualGate final : AppendGate {
  struct Fetch {
    Index index;
    Completion<void> done;
  };
  struct Read {
    std::size_t max_bytes;
    Completion<DataPiece> done;
  };

  Result<void> started(GateHost& /*host*/) override { return start_result; }
  bool has(const Entry& entry) override {
    if (in_has) in_has();
    return (entry.index < lacks.first || entry.index > lacks.last) && entry.index != also_lacks;
  }
  void fetch(const Entry& entry, NodeId /*from*/, Completion<void> done) override {
    fetches.push_back({entry.index, std::move(done)});
  }
  void read(std::string_view /*name*/, std::uint64_t /*offset*/, std::size_t max_bytes,
            Completion<DataPiece> done) override {
    reads.push_back({max_bytes, std::move(done)});
  }
  void log_starts_at(Index first) override { starts.push_back(first.value()); }

  void lack(std::uint64_t first, std::uint64_t last) { lacks = {Index(first), Index(last)}; }
  void have_all() { lack(1, 0); }

  IndexRange lacks{Index(1), Index(0)};
  Index also_lacks;
  Result<void> start_result;
  std::function<void()> in_has;
  std::deque<Fetch> fetches;
  std::deque<Read> reads;
  std::vector<std::uint64_t> starts;
};

struct ManualTransport final : Transport {
  void attach(GroupId /*group*/, TransportReceiver& /*receiver*/) override {}
  void detach(GroupId /*group*/) override {}
  void send(PeerMessage message) override {
    sent.push_back(std::move(message));
    if (in_send) in_send();
  }
  void flush() override {
    ++flushes;
    if (in_flush) in_flush();
  }
  void members(GroupId /*group*/, std::span<const Member> members) override {
    connected.assign(members.begin(), members.end());
    ++member_updates;
  }

  std::vector<PeerMessage> sent;
  std::vector<Member> connected;
  std::function<void()> in_send;
  std::function<void()> in_flush;
  int flushes = 0;
  int member_updates = 0;
};

}  // namespace keel::test
