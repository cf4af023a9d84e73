#include "server/group/stall_watch.hpp"

#include <cxxabi.h>

#include <algorithm>
#include <cstdlib>
#include <typeinfo>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "keel/port/simple_machine.hpp"
#include "keel/port/threaded_machine.hpp"

namespace keel {
namespace {

// Shorter stalls may be preemptions on a busy system, and say nothing about the state machine.
constexpr Duration shortest_stall = std::chrono::milliseconds(100);

template <class Base>
struct WrappedBy : detail::ForwardedHooks<Base> {
  // The machine inside `machine`, or null if that is not such a wrapper.
  static StateMachine* in(StateMachine& machine) {
    auto* const wrapper = dynamic_cast<detail::ForwardedHooks<Base>*>(&machine);
    return wrapper == nullptr ? nullptr : &(wrapper->*&WrappedBy::inner)();
  }
};

StateMachine* machine_inside(StateMachine& machine) {
  if (auto* const inner = WrappedBy<StateMachine>::in(machine)) return inner;
  if (auto* const inner = WrappedBy<SimpleMachine>::in(machine)) return inner;
  return WrappedBy<DurableMachine>::in(machine);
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
  return name;
}

bool has_threaded_part(StateMachine* machine) {
  while (machine != nullptr && dynamic_cast<ThreadedMachine*>(machine) == nullptr)
    machine = machine_inside(*machine);
  return machine != nullptr;
}

long long whole_milliseconds(Duration time) { return std::chrono::round<std::chrono::milliseconds>(time).count(); }

}  // namespace

std::string name_of_machine(StateMachine& machine) {
  std::string names;
  for (StateMachine* each = &machine; each != nullptr; each = machine_inside(*each)) {
    if (!names.empty() && dynamic_cast<ThreadedMachine*>(each) != nullptr) break;
    const std::string name = type_name_of(*each);
    if (name.starts_with("keel::") && machine_inside(*each) != nullptr) continue;
    names = names.empty() ? name : fmt::format("{} inside {}", name, names);
  }
  return names;
}

// Measures the time from its construction to its destruction.
class StallWatch::Stopwatch {
 public:
  Stopwatch(const StallWatch& watch, Activity activity, IndexRange entries)
      : watch_(watch), activity_(activity), entries_(entries) {}
  Stopwatch(const StallWatch& watch, Activity activity, Index entry) : Stopwatch(watch, activity, {entry, entry}) {}
  ~Stopwatch() {
    const Duration time = watch_.executor_.now() - begun_;
    if (time >= shortest_stall) watch_.took(time, activity_, entries_);
  }
  Stopwatch(const Stopwatch&) = delete;
  Stopwatch& operator=(const Stopwatch&) = delete;

 private:
  const StallWatch& watch_;
  const Activity activity_;
  const IndexRange entries_;
  const Instant begun_ = watch_.executor_.now();
};

// A machine writes a snapshot in the reads of its source, and loads one in the completions of its own reads.
class StallWatch::TimedSource final : public SnapshotSource {
 public:
  TimedSource(const StallWatch& watch, Activity activity, Index index, std::unique_ptr<SnapshotSource> source)
      : watch_(watch), activity_(activity), index_(index), source_(std::move(source)) {}

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    if (activity_ == Activity::snapshot) {
      const Stopwatch timed(watch_, activity_, index_);
      return source_->read(max_bytes, std::move(done));
    }
    source_->read(max_bytes, [&watch = watch_, index = index_,
                              done = std::move(done)](Result<std::vector<std::byte>> piece) mutable {
      const Stopwatch timed(watch, Activity::restore, index);
      done(std::move(piece));
    });
  }

 private:
  const StallWatch& watch_;
  const Activity activity_;
  const Index index_;
  const std::unique_ptr<SnapshotSource> source_;
};

void StallWatch::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  reached_ = up_to;
  const Stopwatch timed(
      *this, Activity::apply,
      commands.empty() ? IndexRange{up_to, up_to} : IndexRange{commands.front().index, commands.back().index});
  inner().apply(commands, up_to, std::move(done));
}

Result<std::unique_ptr<SnapshotSource>> StallWatch::snapshot() {
  const Stopwatch timed(*this, Activity::snapshot, reached_);
  auto source = inner().snapshot();
  if (!source || *source == nullptr) return source;
  return std::make_unique<TimedSource>(*this, Activity::snapshot, reached_, std::move(*source));
}

void StallWatch::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  reached_ = index;
  const Stopwatch timed(*this, Activity::restore, index);
  inner().restore(std::make_unique<TimedSource>(*this, Activity::restore, index, std::move(source)), index,
                  std::move(done));
}

void StallWatch::appended(std::span<Command> commands, IndexRange range) {
  const Stopwatch timed(*this, Activity::announce, range);
  inner().appended(commands, range);
}

void StallWatch::truncated(IndexRange range) {
  const Stopwatch timed(*this, Activity::announce, range);
  inner().truncated(range);
}

std::optional<StateDigest> StallWatch::quick_digest() const {
  const Stopwatch timed(*this, Activity::digest, reached_);
  return inner().quick_digest();
}

void StallWatch::compute_digest(Completion<StateDigest> done) {
  const Stopwatch timed(*this, Activity::digest, reached_);
  inner().compute_digest(std::move(done));
}

void StallWatch::run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) {
  const Stopwatch timed(*this, Activity::query, point.applied);
  inner().run_read_query(point, std::move(query), std::move(then));
}

// A call may begin just before a heartbeat is due. The warning comes at half of what would then start an election.
void StallWatch::took(Duration time, Activity activity, IndexRange entries) const {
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

  const char* const call = [activity] {
    switch (activity) {
      case Activity::apply: return "`apply` or `execute`";
      case Activity::announce: return "`appended` or `truncated`";
      case Activity::snapshot: return "`snapshot` or `save`";
      case Activity::restore: return "`restore` or `load`";
      case Activity::digest: return "its digest";
      case Activity::query: break;
    }
    return "a read query";
  }();
  const std::string where = entries.first == entries.last
                                ? fmt::format("entry {}", entries.first.value())
                                : fmt::format("entries {} to {}", entries.first.value(), entries.last.value());
  const std::uint64_t others = std::exchange(unreported_, 0);
  log_.write(
      LogSubject::election, LogLevel::warn,
      fmt::format("{}the state machine {} blocked this replica's thread for {} ms in {}, at {}{}; no heartbeat is "
                  "sent or answered meanwhile, and the election timeout is {} ms: {} (docs/guide/background-work.md)",
                  group_ == GroupId() ? "" : fmt::format("group {}: ", group_.value()), name_of_machine(inner()),
                  whole_milliseconds(time), call, where,
                  others == 0 ? "" : fmt::format(", and {} more times since the last warning", others),
                  whole_milliseconds(timeouts.election),
                  has_threaded_part(&inner()) ? "make the keel::ThreadedMachine the outermost wrapper"
                                              : "use `keel::ThreadedMachine`"));
}

}  // namespace keel
