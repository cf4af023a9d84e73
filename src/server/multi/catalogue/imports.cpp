#include "server/multi/catalogue/imports.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/machine/session_snapshot.hpp"
#include "runtime/machine/timer_format.hpp"
#include "runtime/port/function_source.hpp"
#include "server/group/backup_call.hpp"
#include "server/multi/replicas/split_machine.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t checked_at_once = 1u << 20;

// For sources that answer before `read` returns.
Result<std::vector<std::byte>> read_at_once(SnapshotSource& source, std::uint64_t max_bytes) {
  Result<std::vector<std::byte>> piece;
  source.read(std::min<std::uint64_t>(max_bytes, checked_at_once), [&](auto read) { piece = std::move(read); });
  return piece;
}

std::vector<std::byte> table_without_sessions(const SessionLimits& limits) {
  struct Empty final : SimpleMachine {
    Reply execute(const Command& /*command*/) override { return {}; }
    [[nodiscard]] std::optional<std::string> save() const override { return ""; }
  } empty;
  SessionMachine machine(empty, limits);
  return read_at_once(*machine.snapshot().value(), checked_at_once).value();
}

}  // namespace

Result<std::shared_ptr<ImportedState>> ImportedState::open(const std::filesystem::path& path,
                                                           const std::optional<SessionLimits>& sessions,
                                                           const std::atomic<bool>& is_cancelled) {
  KEEL_ASSIGN(auto file, SnapshotFile::open(path));
  for (const auto source = file.source();;) {
    if (is_cancelled) return fail(ErrorCode::stopping, "this host is closed");
    KEEL_ASSIGN(const auto piece, read_at_once(*source, checked_at_once));
    if (piece.empty()) break;
  }
  auto state = std::make_shared<ImportedState>(std::move(file));
  if (auto found = state->find_layout(sessions); !found)
    return fail(found.error().code, fmt::format("{}: {}", path.string(), found.error().message));
  return state;
}

Result<void> ImportedState::find_layout(const std::optional<SessionLimits>& sessions) {
  const auto beginning = bytes_at(0, timers_head_size);
  KEEL_ASSIGN(const auto timers, beginning ? size_of_timers(*beginning) : std::unexpected(beginning.error()));
  timers_left_ = timers;
  to_drop_ = is_backup_of_group({file_.info(), file_.from()}) ? SplitMachine::head_bytes : 0;
  if (timers_left_ + to_drop_ > file_.info().bytes) return fail(ErrorCode::corrupt, "the state ends too early");
  KEEL_ASSIGN(const auto head, bytes_at(timers_left_ + to_drop_, sessions_head_size));
  const auto table = size_of_sessions(head);
  if (!table && table.error().code == ErrorCode::wrong_version) return std::unexpected(table.error());
  if (table && !sessions)
    return fail(ErrorCode::unsupported, "this backup has sessions, and the host has none: set HostOptions::sessions");
  KEEL_ASSIGN(const auto own, bytes_at(timers_left_ + to_drop_ + table.value_or(0), range_head_bytes));
  range_ = range_in_snapshot(own);
  if (!table && sessions) to_insert_ = table_without_sessions(*sessions);
  to_insert_.insert(to_insert_.begin(), SplitMachine::head_bytes, std::byte{0});
  return {};
}

// Fewer bytes only at the end of the state.
Result<ImportedState::Bytes> ImportedState::bytes_at(std::uint64_t offset, std::size_t size) const {
  Bytes bytes;
  for (const auto source = file_.source(); bytes.size() < size;) {
    const auto piece = read_at_once(*source, offset > 0 ? offset : size - bytes.size());
    if (!piece) return piece;
    if (piece->empty()) break;
    if (offset == 0) bytes.insert(bytes.end(), piece->begin(), piece->end());
    offset -= std::min<std::uint64_t>(offset, piece->size());
  }
  return bytes;
}

Result<std::vector<std::byte>> ImportedState::read(std::size_t max_bytes) {
  if (timers_left_ > 0) {
    auto piece = read_at_once(*source_, std::min<std::uint64_t>(timers_left_, max_bytes));
    if (piece) timers_left_ -= piece->size();
    return piece;
  }
  while (to_drop_ > 0) {
    const auto piece = read_at_once(*source_, to_drop_);
    if (!piece || piece->empty()) return piece;
    to_drop_ -= piece->size();
  }
  if (to_insert_.empty()) return read_at_once(*source_, max_bytes);
  const auto end = to_insert_.begin() + static_cast<std::ptrdiff_t>(std::min(max_bytes, to_insert_.size()));
  Bytes piece(to_insert_.begin(), end);
  to_insert_.erase(to_insert_.begin(), end);
  return piece;
}

void Imports::add(NewGroup group, std::filesystem::path path, const FencingOptions& fencing, Duration timeout,
                  Completion<void> done) {
  if (waiting_.size() >= Management::max_waiting)
    return done(fail(ErrorCode::overloaded, "too many imports wait for their turn; try again later"));
  const Instant deadline = executor_.now() + bounded_timeout(timeout);
  waiting_.push_back({std::move(group), std::move(path), fencing, deadline, std::move(done)});
  run();
}

void Imports::run() {
  while (!waiting_.empty() && active_.size() < max_active && reconciler_.is_enrolled() && !is_stopped_) {
    const auto job = waiting_.begin();
    active_.splice(active_.end(), waiting_, job);
    job->checking = worker_.compute(
        "checks",
        [path = job->path, sessions = options_.sessions, &is_stopped = is_stopped_] {
          return ImportedState::open(path, sessions, is_stopped);
        },
        [this, job](const Result<std::shared_ptr<ImportedState>>& state) { checked(job, state); });
  }
  std::vector<Completion<void>> late;
  waiting_.remove_if([&, now = executor_.now()](Job& job) {
    if (now >= job.deadline) late.push_back(std::move(job.done));
    return now >= job.deadline;
  });
  for (Completion<void>& done : late)
    done(fail(ErrorCode::timed_out, "the import has not begun: others are in progress, or too few hosts are up"));
}

// A state of a higher format level could reach a host that cannot read it.
Result<LogPosition> Imports::first_position(const LogBase& backup, const FencingOptions& fencing) const {
  const std::uint32_t own = catalogue_.configurations().current()->format_level;
  if (const std::uint32_t level = backup.configuration->format_level; level > own) {
    return fail(
        ErrorCode::wrong_version,
        fmt::format(
            "the backup has format level {0}, and this cluster {1}: run `keelctl settings format_level={0}` first",
            level, own));
  }
  return fenced_position(backup.position, fencing);
}

// However long the check has taken, the catalogue gets at least an election timeout. Otherwise a large file could never
// be imported with the usual timeout.
void Imports::checked(Jobs::iterator job, const Result<std::shared_ptr<ImportedState>>& state) {
  Completion<void> done = std::exchange(job->done, nullptr);
  auto position = state ? first_position((*state)->base(), job->fencing) : std::unexpected(state.error());
  if (position && job->group.range && job->group.range != (*state)->range()) {
    position = fail(ErrorCode::invalid,
                    (*state)->range()
                        ? "the backup has the keys " + describe(*(*state)->range()) + ": leave NewGroup::range empty"
                        : "the backup is not of a range: leave NewGroup::range empty");
  }
  if (!position) {
    end(job);
    return done(std::unexpected(position.error()));
  }
  const LogBase& base = (*state)->base();
  job->group.range = (*state)->range();
  management_.import_backup(
      job->group, {*position, base.time, base.configuration->used_version()},
      std::max(job->deadline - executor_.now(), options_.election_timeout),
      [this, job, state = *state](const Listing* listing) { save(job, listing, state); }, std::move(done));
}

// A repeated import may find that the group has its state already, or that its first replica was lost with this host's
// disk.
void Imports::save(Jobs::iterator job, const Listing* listing, std::shared_ptr<ImportedState> state) {
  if (listing == nullptr || !listing->is_unborn) return end(job);
  const Origin origin = listing->origin;
  if (listing->changed_at != Index()) {
    management_.refuse(origin,
                       {ErrorCode::conflict, "this host has lost its disk since the import began: import again"});
    return end(job);
  }
  auto read = [this, state, reading = net::Worker::Ticket()](std::size_t max_bytes, FunctionSource::Done done) mutable {
    reading = worker_.compute("pieces", [state, max_bytes] { return state->read(max_bytes); }, std::move(done));
  };
  reconciler_.save_initial_state(
      origin, listing->birth, std::make_unique<FunctionSource>(std::move(read)),
      [this, job, origin](const Result<void>& saved) {
        if (!saved) management_.refuse(origin, saved.error());
        end(job);
      },
      state->range_bytes(), state->base().configuration->schema);
}

void Imports::end(Jobs::iterator job) {
  if (is_stopped_) return;
  active_.erase(job);
  executor_.post([this] { run(); });
}

void Imports::stop() {
  if (is_stopped_.exchange(true)) return;
  active_.splice(active_.end(), waiting_);
  for (Job& job : active_) {
    job.checking.reset();
    if (job.done) std::exchange(job.done, nullptr)(fail(ErrorCode::stopping, "this host is closed"));
  }
}

}  // namespace keel::multi
