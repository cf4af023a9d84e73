#include "flags.hpp"

#include <algorithm>
#include <filesystem>
#include <thread>

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "common/command_line.hpp"
#include "databases.hpp"
#include "output.hpp"
#include "sim/groups/random/hosts_run.hpp"

namespace keel::sim {
namespace {

constexpr std::string_view stale_reads = "stale-reads";
constexpr const char* no_value = " ";  // replaces CLI11's list of the flag's needs and excludes

const CLI::Validator file([](const std::string& text) { return text.empty() ? "missing file name" : std::string(); },
                          "");

template <class Known>
CLI::Validator name(Known known, const std::string& complaint) {
  return CLI::Validator(
      [known, complaint](const std::string& text) {
        return known(text) ? std::string() : fmt::format("unknown value '{}': {}", text, complaint);
      },
      "");
}

void add_what_to_run(CLI::App& app, Flags& flags) {
  const std::string group = "What to run";
  app.add_option("--seeds", flags.seeds, "Run this many seeds")
      ->check(apps::whole_number(1, 1'000'000'000))
      ->option_text(fmt::format("N ({})", flags.seeds))
      ->group(group);
  app.add_option("--from", flags.from, "First seed")
      ->check(apps::whole_number())
      ->option_text(fmt::format("SEED ({})", flags.from))
      ->group(group);
  app.add_option("--jobs", flags.jobs, "Number of threads; default: one per core")
      ->check(apps::whole_number(1, 256))
      ->option_text("N")
      ->group(group);
  app.add_option("--seed", flags.seed, "Run only this seed")
      ->check(apps::whole_number())
      ->option_text("SEED")
      ->excludes("--seeds", "--from", "--jobs")
      ->group(group);
  app.add_option("--schedule", flags.schedule, "Run the schedule in this file, written by --save or --shrink")
      ->check(file)
      ->option_text("FILE")
      ->excludes("--seeds", "--from", "--jobs", "--seed")
      ->group(group);
  app.add_option("--profile", flags.profile, "Profile: which faults to inject; see --list-profiles")
      ->transform(apps::any_spelling())
      ->check(name(&profile_named, "see --list-profiles"))
      ->option_text(fmt::format("NAME ({})", flags.profile))
      ->excludes("--schedule")
      ->group(group);
  app.add_flag("--twice", flags.twice, "Run everything twice and require identical traces")
      ->option_text(no_value)
      ->group(group);
  app.add_option("--planted", flags.planted,
                 "Plant a bug, to test the checks: 'stale-reads' makes nodes answer reads from local state")
      ->transform(apps::any_spelling())
      ->check(name([](const std::string& text) { return text == stale_reads; }, "expected 'stale-reads'"))
      ->option_text("NAME")
      ->group(group);
}

void add_what_to_do_with_one(CLI::App& app, Flags& flags) {
  const std::string group = "With one run (--seed or --schedule)";
  app.add_option("--trace", flags.trace, "Write all events to this file (also with --read)")
      ->check(file)
      ->option_text("FILE")
      ->excludes("--twice")
      ->group(group);
  app.add_option("--trace-format", flags.trace_format,
                 fmt::format("Trace format: {}; default: by file extension, else text", trace_format_names))
      ->transform(apps::any_spelling())
      ->check(name(&trace_format, fmt::format("expected one of {}", trace_format_names)))
      ->option_text("FORMAT")
      ->needs("--trace")
      ->group(group);
  app.add_option("--save", flags.save, "Write the schedule, after --shrink if given, to this file")
      ->check(file)
      ->option_text("FILE")
      ->group(group);
  app.add_flag("--shrink", flags.shrink, "Find a smaller schedule that still fails the same check, and save it")
      ->option_text(no_value)
      ->excludes("--twice")
      ->group(group);
  app.add_option("--shrink-runs", flags.shrink_runs, "Stop shrinking after this many runs")
      ->check(apps::whole_number(1, 1'000'000'000))
      ->option_text(fmt::format("N ({})", flags.shrink_runs))
      ->needs("--shrink")
      ->group(group);
  app.add_option("--shrink-seconds", flags.shrink_seconds, "Stop shrinking after this many seconds")
      ->check(apps::whole_number(1, 1'000'000))
      ->option_text(fmt::format("N ({})", flags.shrink_seconds))
      ->needs("--shrink")
      ->group(group);
}

void add_what_else(CLI::App& app, Flags& flags) {
  const std::string group = "Other";
  app.add_option("--read", flags.read,
                 "Merge these JSON traces, of keelkv --trace or of a run, into one html or json file (--trace)")
      ->check(file)
      ->option_text("FILE...")
      ->needs("--trace")
      ->excludes("--seeds", "--from", "--jobs", "--seed", "--schedule", "--profile", "--twice", "--planted")
      ->excludes("--save", "--shrink")
      ->group(group);
  app.add_option("--tla-trace", flags.tla_trace,
                 "With --seed: run only what etcd/raft's TLA+ specification covers, and write a trace for it")
      ->check(file)
      ->option_text("FILE")
      ->needs("--seed")
      ->excludes("--profile", "--twice", "--planted", "--trace", "--save", "--shrink")
      ->group(group);
  app.add_option("--tla-lines", flags.tla_lines, "Length of the TLA+ trace in lines")
      ->check(apps::whole_number(10, 1'000'000))
      ->option_text(fmt::format("N ({})", flags.tla_lines))
      ->needs("--tla-trace")
      ->group(group);
  app.add_flag("--list-profiles", flags.list, "List the profiles")->group(group);
}

std::string with_planted(std::string_view name) {
  return name.empty() ? std::string() : fmt::format(" --planted {}", name);
}

}  // namespace

std::optional<int> parse(int argc, char** argv, Flags& flags) {
  flags.jobs = std::max(1u, std::thread::hardware_concurrency());
  CLI::App app{"Runs Keel clusters on simulated networks, disks and clocks, with random faults drawn from a seed.",
               "keel-sim"};
  add_what_to_run(app, flags);
  add_what_to_do_with_one(app, flags);
  add_what_else(app, flags);
  app.footer(
      "Exit status: 0 no failure; 1 a run failed, or the seeds never reached something that the profile requires;\n"
      "2 invalid flags, or a file cannot be read or written.");
  try {
    apps::parse_command_line(app, argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : usage_error;
  }
  const bool is_hosts = flags.profile == hosts_profile.name;
  if (!is_hosts && (flags.one_run() || !flags.read.empty())) return std::nullopt;
  for (const auto& [flag, given] : {std::pair("--trace", !flags.trace.empty()),
                                    std::pair("--save", !flags.save.empty()), std::pair("--shrink", flags.shrink)}) {
    if (given && is_hosts) {
      return print_error(fmt::format("{} does not work with --profile hosts: --seed alone prints the whole run", flag));
    }
    if (given) return print_error(fmt::format("{} requires --seed or --schedule", flag));
  }
  return std::nullopt;
}

const Profile* profile_named(std::string_view name) {
  return name == hosts_profile.name ? &hosts_profile : find_profile(name);
}

TraceFormat format_of(const Flags& flags) {
  return flags.trace_format.empty() ? trace_format_of_file(flags.trace) : *trace_format(flags.trace_format);
}

RunOptions run_options(const Flags& flags) {
  return {.reads = flags.planted == stale_reads ? ReadLevel::local : ReadLevel::linearizable,
          .databases = &linked_databases()};
}

std::string shell_quoted(const std::string& word) {
  const auto plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-_./+,:@%").contains(c);
  };
  if (!word.empty() && std::ranges::all_of(word, plain)) return word;
  std::string text = "'";
  for (const char c : word)
    text += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return text + "'";
}

Origin origin_of_seed(std::uint64_t seed, std::string_view profile, std::string_view planted) {
  return {fmt::format("keel-sim --profile {} --seed {}{}", profile, seed, with_planted(planted)),
          fmt::format("{}-{}", profile, seed), profile != hosts_profile.name};
}

Origin origin_of_schedule(const std::string& file, std::string_view planted) {
  return {fmt::format("keel-sim --schedule {}{}", shell_quoted(file), with_planted(planted)),
          std::filesystem::path(file).replace_extension().string()};
}

}  // namespace keel::sim
