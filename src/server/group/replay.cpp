#include "server/group/replay.hpp"

#include <optional>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/raft/configurations.hpp"
#include "node/storage/repair.hpp"
#include "runtime/machine/timer_table.hpp"
#include "runtime/port/function_source.hpp"
#include "server/group/first_start.hpp"
#include "server/group/replay_node.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/wal/wal_recovery.hpp"

namespace keel {
namespace {

constexpr std::uint64_t next_index_seed = 0x3158444e'4c45454bULL;  // "KEELNDX1"
constexpr std::size_t next_index_bytes = 16;                       // the index, and its checksum

// Without peers, data that a gate lacks never arrives.
class MissingData final : public Observer {
 public:
  [[nodiscard]] EventMask wants() const override { return 0; }  // none of Raft's; the node's own always come
  void on_event(const Event& event) override {
    const auto* missing = std::get_if<DataMissing>(&event.what);
    if (missing == nullptr) return;
    error_ =
        Error{ErrorCode::no_data,
              fmt::format("entry {} refers to data that the gate does not have ({}): copy the gate's files from the "
                          "old node, and start again",
                          missing->index.value(), missing->error.message)};
  }
  [[nodiscard]] const std::optional<Error>& error() const { return error_; }

 private:
  std::optional<Error> error_;
};

FunctionSource::Read stored_state(SnapshotStore& store, Index index) {
  return [&store, index, next = std::make_shared<std::uint64_t>()](std::size_t max_bytes, FunctionSource::Done done) {
    store.read(index, *next, max_bytes,
               [weak = std::weak_ptr(next), done = std::move(done)](Result<std::vector<std::byte>> piece) mutable {
                 const auto offset = weak.lock();
                 if (offset == nullptr) return;
                 if (piece) *offset += piece->size();
                 done(std::move(piece));
               });
  };
}

class Replay {
 public:
  Replay(StartingDirectory& directory, const ReplicaOptions& options, const ReplicaSettings& settings, EventLog& log)
      : directory_(directory), options_(options), settings_(settings), log_(log) {}

  Result<void> run(MachineRunner& machine) {
    KEEL_ASSIGN(const auto next, read_next_index());
    KEEL_ASSIGN(const auto is_due, check_log(next));
    if (!is_due) return {};
    KEEL_TRY(directory_.reopen());
    log_.write(LogSubject::log, LogLevel::info,
               fmt::format("applying the recovered log; the new cluster continues after entry {}", next.value()));
    const auto timers = std::make_shared<TimerTable>(machine.durable_part() != nullptr);
    // An entry after the replay's snapshot would be applied, and then dropped with the old log.
    timers->set_paused(true);
    const auto replayed = apply_all(machine, timers);
    timers->set_paused(false);
    if (!replayed) return std::unexpected(replayed.error());
    KEEL_TRY(directory_.reopen());
    if (replayed->snapshot) {
      KEEL_TRY(continue_at(next, *replayed->snapshot));
    } else {
      warn_of_old_indexes("the state machine has no snapshots");
    }
    KEEL_TRY(directory_.remove(next_index_file));
    machine.resume_at(replayed->applied, timers);
    return {};
  }

 private:
  struct Replayed {
    Index applied;
    std::optional<SnapshotInfo> snapshot;  // none if the machine has no snapshots
  };

  Result<Index> read_next_index() {
    KEEL_ASSIGN(const auto file, directory_.disk().open(next_index_file));
    KEEL_ASSIGN(const auto bytes, directory_.disk().read_now(*file, 0, next_index_bytes));
    if (bytes.size() == next_index_bytes && checks_out(bytes, next_index_seed)) return FieldReader(bytes).id<Index>();
    return fail(ErrorCode::corrupt, fmt::format("the file '{}' is damaged: recover the node again", next_index_file));
  }

  std::unique_ptr<LogStore> make_log() {
    if (options_.make_log) return options_.make_log(directory_.executor(), directory_.owner());
    return std::make_unique<WriteAheadLog>(directory_.disk(), directory_.executor(), settings_.log, directory_.owner());
  }

  // Whether the log is still to be replaced. A missing log is for the start itself to report.
  Result<bool> check_log(Index next) {
    if (!options_.make_log && !has_log_files(directory_.disk()).value_or(true)) return false;
    const auto store = make_log();
    KEEL_ASSIGN(const auto found, open_log(*store));
    store->close();
    if (found.damage) return true;
    if (found.recovered.last == Index()) return false;
    if (found.recovered.last < next) {
      const auto members = Configurations::recover(found.recovered);
      if (!members || !members->has_any() || members->current()->members.size() == 1) return true;
      warn_of_old_indexes("an earlier release has started it, and other members have joined");
    }
    KEEL_TRY(directory_.remove(next_index_file));
    return false;
  }

  Result<Replayed> apply_all(StateMachine& machine, const std::shared_ptr<TimerTable>& timers) {
    const NodeOptions options = options_for_replay(settings_.node);
    NoPeers transport;
    MissingData missing;
    const auto store = make_log();
    FileSnapshotStore snapshots(directory_.disk(), directory_.executor(), directory_.owner(), settings_.snapshots);
    KEEL_ASSIGN(const auto started,
                Node::start(options, {transport, *store, machine, &snapshots, &missing, options_.gate, timers},
                            directory_.executor()));
    Node& node = *started;
    std::optional<Error> failure;
    const RunUntil until_failure = [&](const std::function<bool()>& ended) {
      directory_.run()([&] {
        const NodeStatus status = node.status();
        failure = missing.error() ? missing.error() : status.failure;
        if (status.readiness == Readiness::results_changed) failure = status.not_ready;
        return failure || ended();
      });
    };
    until_failure([&] { return node.raft().status().ready; });
    const auto applied = wait_for<Index>(until_failure, [&](auto done) { node.read({}, std::move(done)); });
    if (failure || !applied) return std::unexpected(failure ? *failure : applied.error());
    const auto saved = wait_for<Index>(until_failure, [&](auto done) { node.take_snapshot(std::move(done)); });
    if (failure) return std::unexpected(*failure);
    if (saved) return Replayed{*applied, node.snapshots().back()};
    if (saved.error().code == ErrorCode::unsupported) return Replayed{*applied, std::nullopt};
    return std::unexpected(saved.error());
  }

  Result<void> continue_at(Index next, const SnapshotInfo& snapshot) {
    LogBase base = snapshot.base;
    base.position.index = next;
    KEEL_TRY(copy_snapshot(snapshot, base));
    const auto store = make_log();
    KEEL_TRY(store->open());
    WriteBatch batch;
    batch.reset_to = std::move(base);
    auto written = write_and_wait(directory_.run(), *store, std::move(batch));
    store->close();
    return written;
  }

  Result<void> copy_snapshot(const SnapshotInfo& snapshot, const LogBase& base) {
    FileSnapshotStore store(directory_.disk(), directory_.executor(), directory_.owner(), settings_.snapshots);
    KEEL_TRY(store.open());
    auto dropped = wait_for<void>(directory_.run(), [&](auto done) {
      store.drop(base.position.index, std::move(done));  // left by an interrupted start
    });
    if (!dropped && dropped.error().code != ErrorCode::not_found) return dropped;
    const auto saved = wait_for<SnapshotInfo>(directory_.run(), [&](auto done) {
      store.save(base, std::make_unique<FunctionSource>(stored_state(store, snapshot.base.position.index)),
                 std::move(done));
    });
    store.close();
    if (!saved) return std::unexpected(saved.error());
    return {};
  }

  void warn_of_old_indexes(std::string_view why) {
    log_.write(LogSubject::log, LogLevel::warn,
               fmt::format("this recovered cluster continues the old one's indexes, because {}: only its terms are "
                           "higher, so an index alone is no safe fencing token",
                           why));
  }

  StartingDirectory& directory_;
  const ReplicaOptions& options_;
  const ReplicaSettings& settings_;
  EventLog& log_;
};

}  // namespace

std::vector<std::byte> encode_next_index(Index index) {
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  out.put(index);
  out.checksum(next_index_seed);
  return bytes;
}

Result<void> replay_recovered_log(const ReplicaOptions& options, const ReplicaSettings& settings,
                                  MachineRunner& machine, Platform& platform, EventLog& log) {
  const auto borrowed = platform.borrow();
  if (borrowed == nullptr) {
    return fail(
        ErrorCode::invalid,
        "the first start of a recovered replica runs the event loop, which is running already: open the replica "
        "once before the loop runs, or without a loop of your own");
  }
  bool was_stopped = false;
  const auto directory = StartingDirectory::open(*borrowed, options, [&](const std::function<bool()>& ended) {
    borrowed->runner()(ended);
    was_stopped = was_stopped || !ended();
  });
  if (!directory) return std::unexpected(directory.error());
  if (*directory == nullptr) return {};
  auto replayed = Replay(**directory, options, settings, log).run(machine);
  if (!replayed && was_stopped) return fail(ErrorCode::stopping, "the event loop was stopped during the start");
  return replayed;
}

}  // namespace keel
