#include "server/group/machine_runner.hpp"

#include <cxxabi.h>

#include <algorithm>
#include <cstdlib>
#include <stdexcept>
#include <typeinfo>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/words.hpp"
#include "runtime/machine/machine_admission.hpp"
#include "runtime/machine/machine_workers.hpp"
#include "runtime/machine/stack_survey.hpp"
#include "runtime/port/function_source.hpp"

namespace keel {
namespace {

// Shorter stalls may be preemptions on a busy system, and say nothing about the state machine.
constexpr Duration shortest_stall = std::chrono::milliseconds(100);

// The name of a TypedMachine has its whole API. People know it by its state, the other argument.
std::string_view state_in(std::string_view type) {
  constexpr std::string_view opening = "keel::TypedMachine<";
  if (!type.starts_with(opening)) return type;
  std::string_view state = type.substr(0, opening.size() - 1);
  int depth = 1;
  for (std::size_t at = opening.size(), begin = at; at < type.size() && depth > 0; ++at) {
    if (std::string_view("<({[").contains(type[at])) ++depth;
    if (std::string_view(">)}]").contains(type[at])) depth--;
    if (depth > 1 || (depth == 1 && type[at] != ',')) continue;
    const std::string_view argument = typed::trimmed(type.substr(begin, at - begin));
    if (!argument.starts_with("keel::TypedApi<") && argument != "void") state = argument;
    begin = at + 1;
  }
  return state;
}

std::string type_name_of(const StateMachine& machine) {
  const char* const mangled = typeid(machine).name();
  int status = 0;
  const std::unique_ptr<char, void (*)(void*)> plain(abi::__cxa_demangle(mangled, nullptr, nullptr, &status),
                                                     std::free);
  std::string name = plain == nullptr ? mangled : plain.get();
  constexpr std::string_view noise = "(anonymous namespace)::";
  for (auto at = name.find(noise); at != std::string::npos; at = name.find(noise))
    name.erase(at, noise.size());
  constexpr std::size_t longest = 100;
  const std::string_view shown = state_in(name);
  return shown.size() <= longest ? std::string(shown) : fmt::format("{}...", shown.substr(0, longest));
}

long long whole_milliseconds(Duration time) { return std::chrono::round<std::chrono::milliseconds>(time).count(); }

}  // namespace

void MachineRunner::resume_at(Index applied, std::shared_ptr<TimerTable> timers) {
  KEEL_ASSERT(!resumed_at_ && !is_draining_, "a machine is resumed once, before its server runs");
  resumed_at_ = applied;
  resumed_timers_ = std::move(timers);
}

Index MachineRunner::applied() {
  const StackSurvey survey(traits_);
  if (resumed_at_) return *resumed_at_;
  const Index index = inner().applied();
  if (std::exchange(checks_at_start_, false)) {
    const auto fits = MachineAdmission::check_at_start(inner(), traits_, index);
    if (!fits) throw std::logic_error(fits.error().message);
  }
  return index;
}

void MachineRunner::note_use() {
  if (!std::exchange(has_noted_use_, true)) MachineAdmission::note_use(inner(), traits_);
}

void MachineRunner::use_node_executor(Executor* executor) {
  if (drain_timer_ != TimerId()) executor_.cancel(std::exchange(drain_timer_, TimerId()));
  tasks_ = MachineExecutor::from(executor);
  const std::vector<Task> dropped = std::exchange(late_reads_, {});
  if (executor == nullptr) return inner().use_node_executor(nullptr);
  const StackSurvey survey(traits_);
  inner().use_node_executor(executor);
}

// An empty query serves as a barrier, because a query runs after all earlier calls.
void MachineRunner::drain(Task done) {
  KEEL_ASSERT(!is_draining_, "a machine is drained once");
  is_draining_ = true;
  drained_ = std::move(done);
  inner().run_read_query(
      {}, [](ReadPoint) {},
      [this] {
        is_idle_ = true;
        if (drain_timer_ != TimerId()) end_drain();
      });
  if (is_idle_) return end_drain();
  const bool may_drop_barrier = tasks_ != nullptr && tasks_->has_failed();
  drain_timer_ = executor_.at(executor_.now() + (may_drop_barrier ? Duration() : longest_drain), [this] { halt(); });
}

// The caller of a query that is dropped may stop the node, which cancels the timer.
void MachineRunner::halt() {
  drain_timer_ = executor_.at(executor_.now() + std::chrono::milliseconds(20), [this] { halt(); });
  if (try_halt()) end_drain();
}

void MachineRunner::end_drain() {
  if (drain_timer_ != TimerId()) executor_.cancel(std::exchange(drain_timer_, TimerId()));
  std::exchange(drained_, nullptr)();
}

bool MachineRunner::try_halt() const {
  return !any_worker(traits_, [](const auto& worker) { return !worker.try_halt(); });
}

bool MachineRunner::has_threads() const {
  return any_worker(traits_, [](const auto& worker) { return worker.threaded != nullptr; });
}

void MachineRunner::outdate_digests() const {
  for (const auto& weak : traits_.parts.workers) {
    if (const auto worker = weak.lock()) worker->is_digest_outdated = true;
  }
}

std::string MachineRunner::name() const {
  std::vector<const StateMachine*> machines = traits_.parts.wrapped;
  machines.insert(machines.begin(), &inner());
  std::string names;
  for (const StateMachine* each : machines) {
    if (!names.empty() && any_worker(traits_, [each](const auto& worker) { return worker.threaded == each; })) break;
    const std::string type = type_name_of(*each);
    if (type.starts_with("keel::") && each != machines.back()) continue;
    names = names.empty() ? type : fmt::format("{} inside {}", type, names);
  }
  return names;
}

// Measures the time from its construction to its destruction.
class MachineRunner::Stopwatch {
 public:
  Stopwatch(const MachineRunner& runner, Activity activity, IndexRange entries)
      : runner_(runner), activity_(activity), entries_(entries) {
    runner_.activity_.store(activity, std::memory_order_relaxed);
  }
  Stopwatch(const MachineRunner& runner, Activity activity, Index entry)
      : Stopwatch(runner, activity, {entry, entry}) {}
  ~Stopwatch() {
    runner_.activity_.store(Activity::none, std::memory_order_relaxed);
    const Duration time = runner_.executor_.now() - begun_;
    if (time >= shortest_stall) runner_.took(time, activity_, entries_);
  }
  Stopwatch(const Stopwatch&) = delete;
  Stopwatch& operator=(const Stopwatch&) = delete;

 private:
  const MachineRunner& runner_;
  const Activity activity_;
  const IndexRange entries_;
  const Instant begun_ = runner_.executor_.now();
};

void MachineRunner::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  if (is_draining_) return;
  if (!commands.empty()) note_use();
  reached_ = up_to;
  const Stopwatch timed(
      *this, Activity::apply,
      commands.empty() ? IndexRange{up_to, up_to} : IndexRange{commands.front().index, commands.back().index});
  inner().apply(commands, up_to, std::move(done));
}

Result<std::unique_ptr<SnapshotSource>> MachineRunner::snapshot() {
  const Stopwatch timed(*this, Activity::snapshot, reached_);
  auto source = inner().snapshot();
  if (!source || *source == nullptr) return source;
  // A machine writes a snapshot in the reads of its source.
  return std::make_unique<FunctionSource>(
      [this, index = reached_, source = std::move(*source)](std::size_t max_bytes, FunctionSource::Done done) {
        const Stopwatch reading(*this, Activity::snapshot, index);
        source->read(max_bytes, std::move(done));
      });
}

void MachineRunner::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  if (is_draining_) return;
  note_use();
  reached_ = index;
  // A machine loads a snapshot in the completions of its reads.
  auto read = [this, index, source = std::move(source)](std::size_t max_bytes, FunctionSource::Done load) {
    source->read(max_bytes, [this, index, load = std::move(load)](Result<std::vector<std::byte>> piece) mutable {
      const Stopwatch loading(*this, Activity::restore, index);
      load(std::move(piece));
    });
  };
  const Stopwatch timed(*this, Activity::restore, index);
  inner().restore(std::make_unique<FunctionSource>(std::move(read)), index, std::move(done));
}

void MachineRunner::appended(std::span<Command> commands, IndexRange range) {
  if (is_draining_) return;
  if (!commands.empty()) note_use();  // a speculative machine executes them now
  const Stopwatch timed(*this, Activity::announce, range);
  inner().appended(commands, range);
}

void MachineRunner::truncated(IndexRange range) {
  if (is_draining_) return;
  const Stopwatch timed(*this, Activity::announce, range);
  inner().truncated(range);
}

std::optional<StateDigest> MachineRunner::quick_digest() const {
  const Stopwatch timed(*this, Activity::digest, reached_);
  return inner().quick_digest();
}

void MachineRunner::compute_digest(Completion<StateDigest> done) {
  if (is_draining_) return;
  const Stopwatch timed(*this, Activity::digest, reached_);
  inner().compute_digest(std::move(done));
}

void MachineRunner::run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) {
  if (drain_timer_ != TimerId()) return late_reads_.push_back(std::move(then));
  const Stopwatch timed(*this, Activity::query, point.applied);
  inner().run_read_query(point, std::move(query), std::move(then));
}

const char* MachineRunner::describe(Activity activity) {
  switch (activity) {
    case Activity::apply: return "`apply` or `execute`";
    case Activity::announce: return "`appended` or `truncated`";
    case Activity::snapshot: return "`snapshot` or `save`";
    case Activity::restore: return "`restore` or `load`";
    case Activity::digest: return "its digest";
    case Activity::query: return "a read query";
    case Activity::none: break;
  }
  return nullptr;
}

// The groups of a Host have no option for a thread.
std::string MachineRunner::remedy_for(Activity activity) const {
  if (has_threads()) return "make the keel::ThreadedMachine the outermost wrapper";
  const bool saves_typed_state = activity == Activity::snapshot && traits_.parts.schema != nullptr;
  return fmt::format("use {}{}", saves_typed_state ? "`keel::SnapshotMap` for large maps, or " : "",
                     group_ == GroupId() ? "`ReplicaOptions::machine_thread`" : "`keel::ThreadedMachine`");
}

// A call may begin just before a heartbeat is due. The warning comes at half of what would then start an election.
void MachineRunner::took(Duration time, Activity activity, IndexRange entries) const {
  if (!timeouts_) return;
  const Timeouts timeouts = timeouts_();
  if (time < std::max(timeouts.heartbeat, (timeouts.election - timeouts.heartbeat) / 2)) return;
  const Instant now = executor_.now();
  if (now < quiet_until_ && time < 2 * last_reported_) {
    ++unreported_;
    return;
  }
  quiet_until_ = now + quiet_time;
  last_reported_ = time;

  const std::string where = entries.first == entries.last
                                ? fmt::format("entry {}", entries.first.value())
                                : fmt::format("entries {} to {}", entries.first.value(), entries.last.value());
  const std::uint64_t others = std::exchange(unreported_, 0);
  log_.write(
      LogSubject::election, LogLevel::warn,
      fmt::format("{}the state machine {} blocked this replica's thread for {} ms in {}, at {}{}; no heartbeat is "
                  "sent or answered meanwhile, and the election timeout is {} ms: {} (docs/guide/background-work.md)",
                  group_ == GroupId() ? "" : fmt::format("group {}: ", group_.value()), name(),
                  whole_milliseconds(time), describe(activity), where,
                  others == 0 ? "" : fmt::format(", and {} more times since the last warning", others),
                  whole_milliseconds(timeouts.election), remedy_for(activity)));
}

}  // namespace keel
