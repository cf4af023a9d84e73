#include <fmt/format.h>

#include "commands.hpp"
#include "output.hpp"
#include "report.hpp"
#include "sim/hosts_run.hpp"
#include "twice.hpp"

namespace keel::sim {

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

}  // namespace keel::sim
