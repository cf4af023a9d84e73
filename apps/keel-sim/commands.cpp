#include "commands.hpp"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include <fmt/format.h>

#include "output.hpp"
#include "sim/groups/random/hosts_run.hpp"
#include "sim/merge/trace_merge.hpp"
#include "twice.hpp"

namespace keel::sim {
namespace {

constexpr std::size_t max_schedule_bytes = 64u << 20;  // generated schedules have a few hundred KiB

// Finds the schedule, shrinks and saves it if asked to, runs it, and prints the result.
class OneRun {
 public:
  explicit OneRun(const Flags& flags) : flags_(flags), save_(flags.save) {}

  int go() {
    if (auto found = find_schedule(); !found) return print_error(found.error().message);
    if (flags_.shrink && !shrink_schedule()) return 0;
    if (!save_.empty()) {
      if (auto saved = save(); !saved) return print_error(saved.error().message);
    }
    if (auto done = run(); !done) return print_error(done.error().message);
    say(describe_run(report_, origin_));
    return report_.failed ? run_failed : 0;
  }

 private:
  // Draws the schedule from the seed, or reads it from a file.
  Result<void> find_schedule() {
    if (flags_.seed) {
      schedule_ = draw_schedule(*flags_.seed, *find_profile(flags_.profile));
      origin_ = origin_of_seed(*flags_.seed, flags_.profile, flags_.planted);
      return {};
    }
    auto text = read_file(flags_.schedule);
    if (!text) return std::unexpected(text.error());
    auto schedule = parse_schedule(*text);
    if (!schedule) {
      return fail(ErrorCode::invalid, fmt::format("{}: {}", flags_.schedule, schedule.error().message));
    }
    schedule_ = std::move(*schedule);
    origin_ = origin_of_schedule(flags_.schedule, flags_.planted);
    return {};
  }

  static Result<std::string> read_file(const std::string& name) {
    std::ifstream file(name, std::ios::binary);
    std::string text;
    for (char c = 0; text.size() <= max_schedule_bytes && file.get(c);)
      text += c;
    if (text.size() > max_schedule_bytes) {
      return fail(ErrorCode::too_large,
                  fmt::format("{}: schedule too large: expected at most {} bytes", name, max_schedule_bytes));
    }
    if (!file.eof()) return fail(ErrorCode::io, fmt::format("cannot read {}: {}", name, std::strerror(errno)));
    return text;
  }

  // Shrinks the schedule and prints the result. False if the schedule does not fail.
  bool shrink_schedule() {
    const bool terminal = isatty(STDERR_FILENO) != 0;
    ShrinkOptions options{.run = run_options(flags_),
                          .max_runs = flags_.shrink_runs,
                          .max_time = std::chrono::seconds(flags_.shrink_seconds)};
    options.progress = [terminal](const Schedule& best, std::uint64_t runs) {
      if (!terminal) return;
      tell(fmt::format("\r\033[K{} runs: {} faults, {} operations, {} nodes", runs, best.faults.size(),
                       best.operations.size(), best.world.nodes));
    };
    auto shrunk = shrink(schedule_, options);
    if (terminal) tell("\r\033[K");
    if (!shrunk) {
      say(fmt::format("{} does not fail: nothing to shrink\n", title()));
      return false;
    }
    say(fmt::format("shrunk to {} faults, {} operations and {} nodes from {}, {} and {} in {} runs{}:\n\n{}\n",
                    shrunk->schedule.faults.size(), shrunk->schedule.operations.size(), shrunk->schedule.world.nodes,
                    schedule_.faults.size(), schedule_.operations.size(), schedule_.world.nodes, shrunk->runs,
                    shrunk->complete ? "" : " (stopped early by --shrink-runs or --shrink-seconds)",
                    to_text(shrunk->schedule)));
    schedule_ = std::move(shrunk->schedule);
    if (save_.empty()) save_ = origin_.name + (flags_.seed ? ".schedule" : "-shrunk.schedule");  // never the input file
    return true;
  }

  Result<void> save() {
    auto file = OutputFile::open(save_);
    if (!file) return std::unexpected(file.error());
    const std::string text = to_text(schedule_);
    std::fwrite(text.data(), 1, text.size(), file->get());
    if (auto written = file->close(); !written) return written;
    origin_ = origin_of_schedule(save_, flags_.planted);
    say(fmt::format("schedule written to {}; to run it: {}\n", save_, origin_.command));
    return {};
  }

  Result<void> run() {
    RunOptions options = run_options(flags_);
    options.tail = tail_lines;
    if (flags_.twice) {
      auto [report, lines] = run_twice(std::bind_front(run_schedule, schedule_), options);
      report_ = std::move(report);
      if (report_.check != differing) say(fmt::format("two runs with identical traces: {} lines\n", lines));
      return {};
    }
    if (!flags_.trace.empty()) return run_traced(options);
    report_ = run_schedule(schedule_, options);
    return {};
  }

  Result<void> run_traced(RunOptions options) {
    auto file = OutputFile::open(flags_.trace);
    if (!file) return std::unexpected(file.error());
    const auto trace = make_trace_writer(file->get(), format_of(flags_), title());
    options.sink = trace.get();
    report_ = run_schedule(schedule_, options);
    trace->finish(report_.failed ? report_.text : "");
    if (auto written = file->close(); !written) return written;
    say(fmt::format("trace written to {}\n", flags_.trace));
    return {};
  }

  [[nodiscard]] std::string title() const {
    return fmt::format("seed {}, profile {}", schedule_.seed, schedule_.profile);
  }

  const Flags& flags_;
  std::string save_;
  Origin origin_;
  Schedule schedule_;
  RunReport report_;
};

}  // namespace

int one_run(const Flags& flags) { return OneRun(flags).go(); }

int one_run_of_hosts(const Flags& flags) {
  const Runner run = std::bind_front(run_hosts, flags.seed.value_or(0));
  const auto story = make_trace_writer(stdout, TraceFormat::text, {});
  RunOptions options = run_options(flags);
  options.sink = story.get();
  const auto [report, lines] = flags.twice ? run_twice(run, options) : RunTwice{run(options)};
  if (flags.twice && report.check != differing) say(fmt::format("two runs with identical traces: {} lines\n", lines));
  say(describe_run(report, origin_of_seed(report.seed, flags.profile, flags.planted)));
  return report.failed ? run_failed : 0;
}

namespace {

// Checks everything that can fail before the output file is overwritten.
std::string refusal(const Flags& flags) {
  if (const TraceFormat format = format_of(flags); format != TraceFormat::json && format != TraceFormat::html) {
    return fmt::format("cannot write {}: --read supports only html and json; choose one with --trace-format",
                       flags.trace);
  }
  for (const std::string& read : flags.read) {
    errno = 0;
    if (!std::ifstream(read)) return fmt::format("cannot read {}: {}", read, std::strerror(errno));
    std::error_code none;
    if (std::filesystem::equivalent(read, flags.trace, none)) {
      return fmt::format("{} is both input and output; give --trace another file", read);
    }
  }
  return {};
}

}  // namespace

int convert_traces(const Flags& flags) {
  if (const std::string wrong = refusal(flags); !wrong.empty()) return print_error(wrong);
  auto file = OutputFile::open(flags.trace);
  if (!file) return print_error(file.error().message);
  const auto merged = merge_traces(flags.read, file->get(), format_of(flags));
  if (!merged) return print_error(merged.error().message);
  if (auto written = file->close(); !written) return print_error(written.error().message);
  if (merged->unreadable > 0) {
    print_error(fmt::format("skipped {} malformed lines", merged->unreadable));
  }
  say(fmt::format("wrote {} events to {}\n", merged->events, flags.trace));
  return 0;
}

int write_tla_trace(const Flags& flags) {
  auto file = OutputFile::open(flags.tla_trace);
  if (!file) return print_error(file.error().message);
  const TlaReport report = run_tla(*flags.seed, flags.tla_lines);
  for (const std::string& line : report.lines) {
    std::fwrite(line.data(), 1, line.size(), file->get());
    std::fputc('\n', file->get());
  }
  if (auto written = file->close(); !written) return print_error(written.error().message);
  say(fmt::format("wrote {} lines to {}\n", report.lines.size(), flags.tla_trace));
  say(describe_counters(report.counters));
  if (report.failed) say(fmt::format("seed {} failed: {}\n", *flags.seed, report.text));
  return report.failed ? run_failed : 0;
}

int list_profiles() {
  for (const std::vector<Profile>& list : {profiles(), replica_profiles(), std::vector{hosts_profile}}) {
    for (const Profile& profile : list)
      say(fmt::format("{:<9} {}\n", profile.name, profile.about));
  }
  return 0;
}

}  // namespace keel::sim
