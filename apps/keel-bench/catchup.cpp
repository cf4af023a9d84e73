// Measures how fast a restarted follower catches up from the leader's log, both from its in-memory entries and from
// disk, while the leader gets further commands; and how much these are slowed down.
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <stdexcept>
#include <vector>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keel-bench/bench.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel-bench/members.hpp"
#include "keel-bench/stats.hpp"

namespace {

using Clock = std::chrono::steady_clock;

struct CatchUpOptions {
  std::uint64_t entries = 1'000'000;
  std::size_t payload = 256;
  int runs = 5;
  std::string folder;
  bool json = false;
};

struct CatchUp {
  double per_second = 0;
  double entries = 0;
  double leader_mib = 0;  // peak resident memory
  double follower_mib = 0;
  double usual = 0;    // commands per second with all members, before
  double without = 0;  // while the follower is away
  double meanwhile = 0;
  [[nodiscard]] double kept() const { return meanwhile / usual; }
};
constexpr std::size_t in_flight = 64;  // commands during the catch-up

double seconds_until_applied(ThreeMembers& members, int id, std::uint64_t index) {
  const auto began = Clock::now();
  while (members.applied(id) < index) {
    if (Clock::now() - began > std::chrono::minutes(5))
      throw std::runtime_error("the follower did not catch up within 5 minutes");
    poll(nullptr, 0, 5);
  }
  return bench::seconds_since(began);
}

// The time from the follower's start, including its recovery, until it has applied the entries that the leader had at
// that moment.
CatchUp run_once(const CatchUpOptions& options) {
  ThreeMembers members({.folder = options.folder});
  const int away = members.leader() % 3 + 1;
  members.run(in_flight, 0.5, options.payload);  // warm up
  const bench::Sample usual = members.run(in_flight, 2, options.payload);
  members.stop(away);
  const bench::Sample without = members.run(in_flight, 2, options.payload);
  const std::uint64_t before = members.applied(members.leader());
  std::uint64_t now = before;
  while (now - before < options.entries) {
    if (members.run(256, 0.5, options.payload).failures != 0)
      throw std::runtime_error("commands failed while the leader was writing the backlog");
    now = members.applied(members.leader());
  }
  double seconds = 0;
  const bench::Sample meanwhile = members.run_during(in_flight, options.payload, [&] {
    members.start(away);
    seconds = seconds_until_applied(members, away, now);
  });
  if (meanwhile.failures != 0) throw std::runtime_error("commands failed while the follower caught up");
  const auto mib = [&](int id) { return static_cast<double>(members.peak_memory(id)) / 1024; };
  const auto missed = static_cast<double>(now - before);
  return {missed / seconds,    missed, mib(members.leader()), mib(away), usual.per_second, without.per_second,
          meanwhile.per_second};
}

void print_json(const std::vector<CatchUp>& all, const CatchUp& median) {
  using keel::JsonObject;
  fmt::print("{}\n", JsonObject()
                         .add("bench", "catchup")
                         .add("entries", median.entries)
                         .add("per_second", median.per_second)
                         .add("min", all.front().per_second)
                         .add("max", all.back().per_second)
                         .add("leader_peak_mib", median.leader_mib)
                         .add("follower_peak_mib", median.follower_mib)
                         .text());
  for (const bool during : {false, true}) {
    fmt::print("{}\n", JsonObject()
                           .add("bench", "catchup")
                           .add(during ? "in flight meanwhile" : "in flight before", in_flight)
                           .add("per_second", during ? median.meanwhile : median.usual)
                           .text());
  }
}

void measure(const CatchUpOptions& options) {
  const auto all = bench::sorted_runs(options.runs, [&] { return run_once(options); });
  const CatchUp& median = all[all.size() / 2];
  if (options.json) {
    print_json(all, median);
  } else {
    fmt::print(
        "catch-up of {:.0f} entries from the log: {:.0f} entries/s (min {:.0f}, max {:.0f}); peak memory {:.0f} MiB in "
        "the leader, {:.0f} MiB in the follower; meanwhile {:.0f} commands/s with {} in flight, {:.2f} of the usual, "
        "and "
        "{:.2f} of what they were without this follower\n",
        median.entries, median.per_second, all.front().per_second, all.back().per_second, median.leader_mib,
        median.follower_mib, median.meanwhile, in_flight, median.kept(), median.meanwhile / median.without);
  }
}

}  // namespace

void add_catchup_bench(CLI::App& app) {
  auto options = std::make_shared<CatchUpOptions>();
  CLI::App* bench = app.add_subcommand("catchup", "Catch-up of a restarted follower from the log");
  add_setting(bench, "--entries", options->entries, "Minimum number of entries that the follower misses");
  add_setting(bench, "--payload", options->payload, "Bytes per entry");
  add_runs_flag(bench, options->runs);
  add_folder_flag(bench, options->folder);
  bench->add_flag("--json", options->json, "Print one JSON object per line");
  bench->callback([options] {
    bench::end_on_signals();
    measure(*options);
  });
}
