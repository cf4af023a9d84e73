#include "sim/machine/replay_checks.hpp"

#include <chrono>
#include <ctime>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <typeindex>

#include <fmt/format.h>

#include "keel/port/machine_schema.hpp"
#include "runtime/machine/schema.hpp"
#include "sim/machine/replay.hpp"
#include "sim/machine/users_machine.hpp"

namespace keel::sim::replay {
namespace {

// A machine that differs only now and then must not be accused of something else.
constexpr int replays_before_a_verdict = 6;

// The classes of the machines that have passed a replay in a later second. Only a class's first run waits for that.
class ClassesWithoutClock {
 public:
  [[nodiscard]] bool has(std::type_index machine) const {
    const std::scoped_lock lock(mutex_);
    return classes_.contains(machine);
  }
  void add(std::type_index machine) {
    const std::scoped_lock lock(mutex_);
    classes_.insert(machine);
  }

 private:
  mutable std::mutex mutex_;
  std::set<std::type_index> classes_;
};

std::string subject_of(const Place& place, const Observation& seen) {
  const std::string call = call_text(seen.name, seen.call);
  switch (std::get<Seen>(place)) {
    case Seen::reply: return "the reply to the command " + call;
    case Seen::timers: return "the timers after the command " + call;
    case Seen::state: return "the saved state after the command " + call;
    case Seen::loading: return "the snapshot after the command " + call;
    case Seen::answer: return "the answer to the query " + call;
  }
  return {};
}

SchemaComparison schema_of(StateMachine& machine) {
  const auto* schema = machine.machine_traits().parts.schema;
  return {schema == nullptr ? "" : schema->describe(), "", 1};
}

// What a node would warn about when it starts, such as the struct whose `serialize` leaves out a member. In the state,
// that alone is no failure, because the member may be a harmless cache.
std::string warnings_about(const SchemaComparison& schema) {
  std::string text;
  for (const std::string& warning : schema.warnings())
    text += "\nwarning: " + warning;
  return text;
}

class Examination {
 public:
  Examination(std::uint64_t seed, const RunOptions& options, StateMachine& sample)
      : options_(options), class_(typeid(sample)), script_(draw_script(seed, options, sample)) {}

  std::optional<Violation> find_slip() {
    if (first_.is_unfit || first_.seen.empty()) return std::nullopt;
    if (const auto& [place, last] = *first_.seen.rbegin(); last.is_error) {
      return Violation{"machine failed", fmt::format("the state machine cannot give {} in step {}: {}",
                                                     subject_of(place, last), std::get<0>(place) + 1, last.value)};
    }
    if (auto slip = find_chance(1)) return slip;
    for (const Change change : {Change::no_queries, Change::more_queries, Change::restarts, Change::catching_up}) {
      if (!options_.query && (change == Change::no_queries || change == Change::more_queries)) continue;
      const std::string found = difference({.change = change});
      if (found.empty()) continue;
      if (auto slip = find_chance(replays_before_a_verdict)) return slip;
      return explain(change, found);
    }
    return find_clock();
  }

 private:
  // Replays the script, and describes the first thing that differs from the first replay. Empty if nothing does.
  std::string difference(const Variant& variant) {
    const Record record = play(script_, options_, variant, &first_, ++replays_);
    for (const auto& [place, seen] : record.seen) {
      const auto expected = first_.seen.find(place);
      if (seen.is_error ? record.is_unfit : expected == first_.seen.end() || expected->second.value == seen.value)
        continue;
      const std::string subject = fmt::format("{} in step {}", subject_of(place, seen), std::get<0>(place) + 1);
      if (seen.is_error) return fmt::format("{} fails ({})", subject, seen.value);
      const Seen what = std::get<Seen>(place);
      if (what == Seen::timers) return subject + " differ";
      if (what == Seen::state) return subject + " differs";
      return fmt::format("{} {}", subject, contrast(options_, seen.name, seen.value, expected->second.value));
    }
    return {};
  }

  std::optional<Violation> find_chance(int replays) {
    for (; replays > 0; --replays) {
      const std::string found = difference({});
      if (found.empty()) continue;
      return Violation{
          "determinism",
          fmt::format("the state machine is not deterministic, so nodes would differ: when a second machine "
                      "gets the same calls, {}. Use no clock but Command::time, no random numbers, no "
                      "static or global variables, and no order of addresses or of a hash table",
                      found)};
    }
    return std::nullopt;
  }

  // All replays may have run within one second, in which a clock that is read in seconds looks like a constant.
  std::optional<Violation> find_clock() {
    static ClassesWithoutClock passed;
    if (passed.has(class_)) return std::nullopt;
    while (std::time(nullptr) == first_ended_)
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    auto slip = find_chance(1);
    if (!slip) passed.add(class_);
    return slip;
  }

  Violation explain(Change change, const std::string& found) {
    if (change == Change::restarts) {
      return {"saved state",
              fmt::format("a field is not saved: when a new machine has loaded a snapshot, {}. Save and load every "
                          "field, also in nested structs. A cache must follow from the saved fields alone, and a hash "
                          "table may have another order after a load",
                          found)};
    }
    if (change == Change::catching_up) {
      return {"saved state",
              fmt::format("loading a snapshot keeps a part of the old state: when a machine that lags has loaded one, "
                          "{}. Loading must replace every field and clear every cache. A typed machine can clear one "
                          "in `serialize`, if `Archive::is_loading::value` is true",
                          found)};
    }
    return {"queries",
            fmt::format("{} changes the state: when it is {}, {}. Only one node runs a query, so it must "
                        "change nothing that shows later, such as a `mutable` field. Leave a cache out of the "
                        "snapshot, in a typed machine with keel::not_stored",
                        guilty_query(change), change == Change::no_queries ? "left out" : "repeated", found)};
  }

  std::string guilty_query(Change change) {
    std::set<std::string> names;
    for (const auto& [place, seen] : first_.seen) {
      if (std::get<Seen>(place) == Seen::answer && !seen.name.empty()) names.insert(seen.name);
    }
    for (const std::string& name : names) {
      if (!difference({.change = change, .query = name}).empty()) return "the query " + call_text(name, {});
    }
    return "a query";
  }

  const RunOptions& options_;
  const std::type_index class_;
  const Script script_;
  std::uint64_t replays_ = 0;
  const Record first_ = play(script_, options_, {}, nullptr, 0);
  const std::time_t first_ended_ = std::time(nullptr);
};

}  // namespace
}  // namespace keel::sim::replay

namespace keel::sim {

std::optional<Violation> check_replays(std::uint64_t seed, const RunOptions& options) {
  const std::unique_ptr<StateMachine> sample = options.machine(NodeId(1));
  const SchemaComparison schema = replay::schema_of(*sample);
  // No replay could show this, because every machine gets the same incomplete command.
  if (!schema.slip_in_command().empty())
    return Violation{"commands", "a field of a command does not reach the nodes: " + schema.slip_in_command()};
  const bool has_threads = !sample->machine_traits().parts.workers.empty();
  if (!sample->state_is_in_memory() || sample->wants_appended() || has_threads) return std::nullopt;
  auto slip = replay::Examination(seed, options, *sample).find_slip();
  if (slip && slip->check == "saved state") slip->text += replay::warnings_about(schema);
  return slip;
}

}  // namespace keel::sim
