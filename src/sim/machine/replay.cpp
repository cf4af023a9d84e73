#include "sim/machine/replay.hpp"

#include <memory>
#include <ranges>
#include <utility>

#include "keel/sim/register_machine.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/timer_table.hpp"
#include "sim/digest.hpp"
#include "sim/machine/lone_machine.hpp"
#include "sim/machine/users_machine.hpp"

namespace keel::sim::replay {
namespace {

constexpr std::size_t script_steps = 1500;
constexpr std::size_t queries_per_step = 3;
constexpr std::size_t max_timers_per_step = 4;  // timers may set each other without end
// A small state is saved after each step, and a large one so rarely that a step costs no more than this.
constexpr std::size_t saved_bytes_per_step = 128;
constexpr std::size_t max_script_bytes = 64u << 20;

// Mostly short, so that commands meet while their timers wait; sometimes long enough for any timer.
Duration draw_pause(Random& random) {
  if (random.chance(0.003)) return random.between(Duration(), std::chrono::days(60));
  if (random.chance(0.03)) return random.between(Duration(), std::chrono::minutes(10));
  return random.between(Duration(), std::chrono::milliseconds(200));
}

// An allocator hands out the blocks that were freed last. Without this, each replay would get rising addresses, and an
// order by pointers would look the same in all.
void shuffle_free_memory(Random& random) {
  constexpr std::size_t blocks_of_a_size = 4;
  std::vector<std::unique_ptr<char[]>> blocks;
  for (std::size_t size = 16; size <= 256; size += 16) {
    for (std::size_t i = 0; i < blocks_of_a_size; ++i)
      blocks.push_back(std::make_unique<char[]>(size));
  }
  for (std::size_t left = blocks.size(); left > 0; --left) {
    std::swap(blocks[random.below(left)], blocks.back());
    blocks.pop_back();
  }
}

class Player {
 public:
  Player(const RunOptions& options, const Variant& variant, const Record* first, std::uint64_t number)
      : options_(options), variant_(variant), first_(first), id_((number % 3) + 1), random_(number) {}

  Record play(const Script& script) && {
    for (; step_ < script.size() && take(script[step_]); ++step_) {
    }
    return std::move(record_);
  }

 private:
  [[nodiscard]] std::unique_ptr<LoneMachine> make_machine() const {
    return std::make_unique<LoneMachine>(options_.machine(id_));
  }

  // This function and those that it calls return false after an error.
  bool take(const Step& step) {
    if (variant_.change == Change::none && first_ != nullptr) shuffle_free_memory(random_);
    command_ = 0;
    for (; command_ < max_timers_per_step; ++command_) {
      const std::vector<TimerRef> due = timers_.due(step.time, 1);
      if (due.empty()) break;
      timers_.cancel(index_.next(), due.front()->id);
      if (!execute(due.front()->data, due.front()->id, step.time)) return false;
    }
    command_ = max_timers_per_step;
    if (!execute(step.command, {}, step.time) || !save_if_due(step.queries)) return false;
    ask(step.queries);
    return true;
  }

  bool execute(std::string_view bytes, std::string_view timer_id, WallTime time) {
    index_ = index_.next();
    Command command{.index = index_,
                    .term = Term(1),
                    .kind = timer_id.empty() ? EntryKind::command : EntryKind::timer,
                    .bytes = as_bytes(bytes),
                    .envelope = {},
                    .context = nullptr,
                    .version = machine_->get().machine_version(),
                    .timer_id = timer_id,
                    .timers = &timers_};
    command.envelope.wall_time = time;
    last_ = {.name = name_of_call(machine_->get(), bytes), .call = std::string(bytes), .value = {}};
    return note(Seen::reply, machine_->apply(command)) && note(Seen::timers, std::to_string(timers_.digest()));
  }

  bool save_if_due(const std::vector<std::string>& next_queries) {
    if (first_ == nullptr ? step_ < next_save_ : !first_->seen.contains(place(Seen::state))) return true;
    auto saved = machine_->save();
    if (!saved && saved.error().code == ErrorCode::unsupported) return true;
    if (!saved) return note(Seen::state, saved);
    next_save_ = step_ + 1 + (saved->size() / saved_bytes_per_step);
    note(Seen::state, std::to_string(digest_of_state(*saved)));
    if (variant_.change != Change::restarts && variant_.change != Change::catching_up) return true;

    if (variant_.change == Change::restarts || behind_ == nullptr) {
      behind_ = make_machine();
    } else {
      for (const std::string& query : next_queries)  // fills its caches
        (void)answer_of(options_, behind_->get(), query);
    }
    std::swap(machine_, behind_);
    const auto loaded = machine_->load(std::move(*saved), index_);
    return loaded || note(Seen::loading, std::unexpected(loaded.error()));
  }

  // A machine with a digest may save equal states differently.
  [[nodiscard]] std::uint64_t digest_of_state(std::string_view saved) const {
    if (const auto digest = machine_->get().quick_digest()) return digest->value;
    const auto* digestible = dynamic_cast<const Digestible*>(&machine_->get());
    return digestible != nullptr ? digestible->digest() : digest_of(saved);
  }

  void ask(const std::vector<std::string>& queries) {
    StateMachine& machine = machine_->get();
    const auto is_changed = [&](Change change, std::string_view query) {
      return variant_.change == change && (variant_.query.empty() || variant_.query == name_of_call(machine, query));
    };
    for (const std::string& query : std::views::reverse(queries)) {
      if (is_changed(Change::more_queries, query)) (void)answer_of(options_, machine, query);
    }
    for (std::size_t i = 0; i < queries.size(); ++i) {
      if (is_changed(Change::no_queries, queries[i])) continue;
      record_.seen[place(Seen::answer, i)] = {.name = name_of_call(machine, queries[i]),
                                              .call = queries[i],
                                              .value = answer_of(options_, machine, queries[i])};
    }
  }

  [[nodiscard]] Place place(Seen what, std::size_t query = 0) const { return {step_, command_, what, query}; }

  bool note(Seen what, const Result<std::string>& value) {
    Observation& seen = record_.seen[place(what)] = last_;
    seen.value = value ? *value : value.error().message;
    seen.is_error = !value;
    record_.is_unfit = !value && value.error().code == ErrorCode::unsupported;
    return value.has_value();
  }

  const RunOptions& options_;
  const Variant& variant_;
  const Record* const first_;
  const NodeId id_;
  Random random_;
  TimerTable timers_{false};
  std::unique_ptr<LoneMachine> machine_ = make_machine();
  std::unique_ptr<LoneMachine> behind_;  // has saved the last snapshot
  Record record_;
  Observation last_;  // the last command
  Index index_;
  std::size_t step_ = 0;
  std::size_t command_ = 0;
  std::size_t next_save_ = 0;
};

// As a leader decides.
bool is_accepted(const StateMachine& machine, std::string_view command) {
  std::uint32_t needed = 0;
  return catching([&] { needed = machine.version_needed_for(as_bytes(command)); }) &&
         needed <= machine.machine_version();
}

}  // namespace

Script draw_script(std::uint64_t seed, const RunOptions& options, StateMachine& machine) {
  Random random(seed ^ 0x7265706c6179);
  Script script;
  WallTime time{std::chrono::milliseconds(1'700'000'000'000)};
  for (std::size_t drawn = 0, bytes = 0; drawn < script_steps && bytes < max_script_bytes; ++drawn) {
    time += std::chrono::floor<WallTime::duration>(draw_pause(random));
    Step step{.time = time, .command = options.command(random), .queries = {}};
    while (options.query && step.queries.size() < queries_per_step)
      step.queries.push_back(options.query(random));
    bytes += step.command.size() * 16;  // each of two records has several copies
    if (is_accepted(machine, step.command)) script.push_back(std::move(step));
  }
  return script;
}

Record play(const Script& script, const RunOptions& options, const Variant& variant, const Record* first,
            std::uint64_t number) {
  return Player(options, variant, first, number).play(script);
}

}  // namespace keel::sim::replay
