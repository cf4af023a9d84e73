// What the kinds of random runs share.
#pragma once

#include <memory>

#include "core/base/assert.hpp"
#include "keel/sim/random_run.hpp"

namespace keel::sim {

// Makes a Run and calls its `go`. The report gets a failure of either, and what the run's `report` adds.
template <class Run, class Report = RunReport>
[[nodiscard]] Report judge(const auto&... arguments) {
  Report report;
  const auto failed = [&report](std::string check, const char* text) {
    report.failed = true;
    report.check = std::move(check);
    report.text = text;
  };
  std::unique_ptr<Run> run;
  try {
    run = std::make_unique<Run>(arguments...);
    run->go();
  } catch (const Failed& failure) {
    failed(failure.check(), failure.what());
  } catch (const InvariantBroken& broken) {
    failed("assertion", broken.what());
  }
  if (run != nullptr) run->report(report);
  return report;
}

// Runs of whole replicas and their operator. Their code is in src/sim/operator, which needs Boost and is left out
// without it.
[[nodiscard]] Schedule draw_operator_schedule(std::uint64_t seed, const Profile& profile);
[[nodiscard]] RunReport run_operator(const Schedule& schedule, const RunOptions& options);

}  // namespace keel::sim
