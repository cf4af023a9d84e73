// A round has two transactions and one sync: first the commands, then the log. With one transaction, replies would wait
// for the sync of later entries.
#include "stores/storage/database/rounds.hpp"

#include <sys/file.h>

#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "runtime/machine/timer_table.hpp"
#include "runtime/port/thread.hpp"

namespace keel {
namespace {

// A restored snapshot is read in pieces of this size, with a transaction for each.
constexpr std::size_t restore_bytes = 256u << 10;

// How long an idle thread waits before it removes compacted entries, or checks the free space.
constexpr std::chrono::milliseconds removal_pause(20);
constexpr std::chrono::milliseconds space_pause(500);
// With more free space than this, only the rounds of the log report changes.
constexpr std::uint64_t ample_space = 1u << 30;

// The prefix of the names of a DurableMachine's values, which are stored beside Raft's state.
constexpr std::string_view machine_prefix = "machine/";

// The source of a snapshot, read by the database's thread between other work.
class DumpSource final : public SnapshotSource {
 public:
  DumpSource(std::weak_ptr<LogRounds> rounds, std::shared_ptr<std::unique_ptr<Dump>> dump)
      : rounds_(std::move(rounds)), dump_(std::move(dump)) {}

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    const auto rounds = rounds_.lock();
    if (rounds == nullptr) return;
    rounds->run<std::vector<std::byte>>(
        Face::machine, [dump = dump_, max_bytes] { return (*dump)->next(max_bytes); },
        [dump = std::weak_ptr(dump_), done = std::move(done)](auto piece) mutable {
          if (!dump.expired()) done(std::move(piece));
        });
  }

 private:
  std::weak_ptr<LogRounds> rounds_;
  std::shared_ptr<std::unique_ptr<Dump>> dump_;  // empty until the thread has begun
};

}  // namespace

LogRounds::~LogRounds() { end_thread(); }

void LogRounds::end_thread() {
  {
    const std::scoped_lock lock(mutex_);
    is_closing_ = true;
    changed_.notify_one();
  }
  db_->stop_waiting();
  if (thread_.joinable()) thread_.join();
}

Result<Recovered> LogRounds::open(const LogIdentity& owner) {
  KEEL_TRY(lock());
  KEEL_ASSIGN(const auto is_new, db_->open());
  if (is_new) log_.create(owner);
  KEEL_TRY(log_.check(owner));
  db_->commit();
  db_->begin(Face::log);
  auto recovered = log_.recover();
  if (recovered) prepare_state();
  db_->commit();
  if (!recovered) return recovered;
  KEEL_TRY(db_->status());
  stats_.first = log_.first();
  stats_.last = log_.last();
  reported_space_ = db_->space();
  finish({db_->status(), {}, log_.bytes(), reported_space_, false});
  if (worker_ == nullptr) thread_ = start_thread([this] { run_rounds(); });
  return recovered;
}

Result<void> LogRounds::set_aside(std::string_view prefix) {
  KEEL_TRY(lock());
  return db_->set_aside(prefix);
}

Result<void> LogRounds::lock() {
  const std::string name = db_->path().string() + "-lock";
  lock_ = PrivateDescriptor::open([&] { return ::open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600); });
  const int reason = lock_.is_open() ? lock_.try_lock(LOCK_EX) : errno;
  if (reason == 0) return {};
  if (reason == EWOULDBLOCK) {
    return fail(ErrorCode::locked, fmt::format("database {} is in use by another process; stop that process, or use "
                                               "another path",
                                               db_->path().string()));
  }
  return fail(ErrorCode::io, fmt::format("lock {}: {}", name, std::generic_category().message(reason)));
}

void LogRounds::write(WriteBatch batch, Completion<void> done) {
  if (batch.reset_to) {
    stats_.last = batch.reset_to->position.index;
    stats_.first = stats_.last.next();
  }
  if (batch.truncate_from) stats_.last = std::min(stats_.last, batch.truncate_from->previous());
  stats_.last += batch.entries.size();
  if (batch.compact_to) stats_.first = std::max(stats_.first, batch.compact_to->position.index.next());
  std::uint64_t bytes = 0;
  for (const Entry& entry : batch.entries)
    bytes += entry.payload.frame().size();
  waiting_bytes_ += bytes;
  run<void>(
      Face::log,
      [this, batch = std::move(batch)]() -> Result<void> {
        log_.write(batch);
        return {};
      },
      [this, bytes, done = std::move(done)](Result<void> written) mutable {
        waiting_bytes_ -= bytes;
        stats_.bytes_written += bytes;
        done(std::move(written));
      });
}

void LogRounds::read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) {
  run<std::vector<Entry>>(Face::log, [this, range, max_bytes] { return log_.read(range, max_bytes); }, std::move(done));
}

void LogRounds::replace(Entry entry, Completion<void> done) {
  run<void>(Face::log, [this, entry = std::move(entry)] { return log_.replace(entry); }, std::move(done));
}

LogStats LogRounds::stats() const {
  LogStats stats = stats_;
  stats.free_bytes = stats.left - std::min(stats.left, waiting_bytes_);
  return stats;
}

void LogRounds::add(Face face, Job job) {
  {
    const std::scoped_lock lock(mutex_);
    (face == Face::log ? log_jobs_ : machine_jobs_).push_back(std::move(job));
  }
  if (worker_ != nullptr) return post_rounds();
  changed_.notify_one();  // outside the lock, so that the woken thread need not wait for the mutex
}

// The worker does not wait before it removes compacted entries, and does not watch the free space.
void LogRounds::post_rounds() {
  if (std::exchange(is_posted_, true)) return;
  worker_->post([this, alive = weak_from_this()] {
    if (alive.expired()) return;
    is_posted_ = false;
    run_jobs(std::exchange(machine_jobs_, {}), std::exchange(log_jobs_, {}));
    if (log_.has_compacted() && db_->status()) post_rounds();
  });
}

void LogRounds::run_rounds() {
  const MachineThread mark;
  std::unique_lock lock(mutex_);
  while (true) {
    const auto pause = log_.has_compacted() && db_->status() ? removal_pause : space_pause;
    changed_.wait_for(lock, pause, [this] { return is_closing_ || !machine_jobs_.empty() || !log_jobs_.empty(); });
    if (is_closing_) return;
    auto machine = std::exchange(machine_jobs_, {});
    auto log = std::exchange(log_jobs_, {});
    lock.unlock();
    run_jobs(std::move(machine), std::move(log));
    lock.lock();
  }
}

void LogRounds::run_jobs(std::vector<Job> machine, std::vector<Job> log) {
  if (machine.empty() && log.empty()) return run_idle_round();
  if (!machine.empty()) run_round(Face::machine, std::move(machine));
  if (!log.empty()) run_round(Face::log, std::move(log));
}

// A node that finds the log full stops writing. So no write would remove compacted entries, or notice that there is
// space again.
void LogRounds::run_idle_round() {
  if (!db_->status()) return;
  if (log_.has_compacted()) {
    std::vector<Job> jobs;
    jobs.emplace_back([this]() -> Completion<void> {
      log_.remove_compacted();
      return [](const Result<void>&) {};  // the next write reports a failure
    });
    return run_round(Face::log, std::move(jobs));
  }
  const Space space = db_->space();
  if (space.bytes == reported_space_.bytes || std::min(space.bytes, reported_space_.bytes) >= ample_space) return;
  reported_space_ = space;
  executor_.post([this, alive = weak_from_this(), round = Round{{}, {}, log_.bytes(), space, false}] {
    if (!alive.expired()) finish(round);
  });
}

void LogRounds::run_round(Face face, std::vector<Job> jobs) {
  const auto begun = std::chrono::steady_clock::now();
  db_->begin(face);
  std::vector<Completion<void>> endings;
  endings.reserve(jobs.size());
  for (Job& job : jobs)
    endings.push_back(job());
  const bool synced = db_->commit();
  const auto taken = std::chrono::steady_clock::now() - begun;
  if (face == Face::log || reported_space_.bytes < ample_space || !db_->status()) reported_space_ = db_->space();
  const Round round{db_->status(), taken, log_.bytes(), reported_space_, synced};
  // A completion may destroy this object.
  executor_.post([this, alive = weak_from_this(), round, endings = std::move(endings)]() mutable {
    if (!alive.expired()) finish(round);
    for (auto ending = endings.begin(); ending != endings.end() && !alive.expired(); ++ending)
      (*ending)(round.committed);
  });
}

void LogRounds::finish(const Round& round) {
  stats_.bytes = round.log_bytes;
  stats_.left = round.space.bytes;
  stats_.disk_limits =
      round.space.disk_limits && (round.committed || round.committed.error().code == ErrorCode::overloaded);
  if (!round.synced) return;
  ++stats_.syncs;
  stats_.sync_times.add(round.taken);
}

struct StateRounds::Restore {
  std::unique_ptr<SnapshotSource> source;
  Index index;
  DurableMachine::Values values;
  Completion<void> done;
  std::unique_ptr<Load> load;
};

// Resets the state that an interrupted restore has left, because the snapshot may be gone. The state is marked as empty
// last, so a crash leads to another reset.
void StateRounds::prepare_state() {
  if (!log().must_reset_state()) return;
  state_->reset_state();
  erase_values();
  log().set_unapplied(LogTable::Unapplied::empty);
}

void StateRounds::erase_values() {
  for (const std::string& name : state_->names(machine_prefix))
    state_->erase(name);
}

Result<DurableMachine::Values> StateRounds::values_at_open() {
  DurableMachine::Values values;
  for (const std::string& name : state_->names(machine_prefix)) {
    KEEL_ASSIGN(const auto value, log().load(name));
    values.emplace_back(name.substr(machine_prefix.size()), std::string(as_text(value)));
  }
  KEEL_TRY(state_->status());
  return values;
}

void StateRounds::store(const DurableMachine::Values& values) {
  for (const auto& [name, value] : values) {
    const std::string key = std::string(machine_prefix) + name;
    const auto bytes = as_bytes(value);
    value.empty() ? state_->erase(key) : log().save(key, {bytes.begin(), bytes.end()});
  }
}

void StateRounds::apply(std::span<Command> commands, Index up_to, DurableMachine::Finish finish,
                        Completion<Replies> done) {
  run<Replies>(
      Face::machine,
      [this, commands, up_to, finish = std::move(finish)]() mutable -> Result<Replies> {
        // If `finish` is set, its result includes the timers' values.
        TimerTable* const timers = finish || commands.empty() ? nullptr : commands.front().timers;
        if (timers != nullptr) timers->will_be_stored();
        const auto applied_through = [this, timers](Index index) {
          DurableMachine::Values changed;
          if (timers != nullptr) timers->take_changes(changed);
          store(changed);
          log().set_applied(index);
        };
        const auto commit_through = [&](Index index) {
          applied_through(index);
          state_->commit();
          state_->begin(Face::machine);
        };
        // What `finish` returns must be committed with all of the commands.
        Replies replies = state_->run_batch(commands, finish ? StateDatabase::CommitThrough() : commit_through);
        if (finish) store(finish(replies));
        applied_through(up_to);
        return replies;
      },
      std::move(done));
}

std::unique_ptr<SnapshotSource> StateRounds::snapshot(std::uint32_t format_level) {
  auto dump = std::make_shared<std::unique_ptr<Dump>>();
  run<void>(
      Face::machine,
      [this, dump, format_level]() -> Result<void> {
        *dump = state_->dump(format_level);
        return {};
      },
      [](const Result<void>&) {});
  return std::make_unique<DumpSource>(weak_from_this(), std::move(dump));
}

// Computes one step of the digest per round, so that commands and entries wait for at most one step.
void StateRounds::digest_more(bool is_first, Completion<StateDigest> done) {
  using Step = Result<std::optional<StateDigest>>;
  run<std::optional<StateDigest>>(
      Face::machine,
      [this, is_first]() -> Step {
        if (is_first) digester_ = state_->digester();
        if (digester_ == nullptr) return fail(ErrorCode::conflict, "a snapshot replaced the state during its digest");
        Step step = digester_->step();
        if (!step || step->has_value()) digester_.reset();
        return step;
      },
      [this, done = std::move(done)](Step step) mutable {
        if (!step) return done(std::unexpected(std::move(step).error()));
        const std::optional<StateDigest> digest = *step;
        digest ? done(*digest) : digest_more(false, std::move(done));
      });
}

// The state is marked as being loaded until the restore ends. After a crash or an error during the restore, no command
// is applied to that state: it is restored again, or reset when the database is opened.
void StateRounds::restore(std::unique_ptr<SnapshotSource> source, Index index, DurableMachine::Values values,
                          Completion<void> done) {
  restore_ = std::make_shared<Restore>(
      Restore{std::move(source), index, std::move(values), std::move(done), state_->load_snapshot()});
  run<void>(
      Face::machine,
      [this, restore = restore_] {
        digester_.reset();
        log().set_unapplied(LogTable::Unapplied::loading);
        return restore->load->begin();
      },
      [this, restore = restore_](Result<void> begun) {
        begun ? restore_more(restore) : restore->done(std::move(begun));
      });
}

void StateRounds::restore_more(const std::shared_ptr<Restore>& current) {
  current->source->read(restore_bytes, [this, weak = std::weak_ptr(current)](Result<std::vector<std::byte>> piece) {
    const auto restore = weak.lock();
    if (restore == nullptr) return;
    if (!piece) return restore->done(std::unexpected(std::move(piece).error()));
    const bool is_end = piece->empty();
    run<void>(
        Face::machine,
        [this, restore, piece = std::move(*piece)]() -> Result<void> {
          if (!piece.empty()) return restore->load->take(piece);
          KEEL_TRY(restore->load->end());
          erase_values();
          store(restore->values);
          log().set_applied(restore->index);
          return {};
        },
        [this, restore, is_end](Result<void> taken) {
          taken && !is_end ? restore_more(restore) : restore->done(std::move(taken));
        });
  });
}

}  // namespace keel
