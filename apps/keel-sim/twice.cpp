#include "twice.hpp"

#include <fmt/format.h>

#include "node/state/steady_state.hpp"

namespace keel::sim {
namespace {

class CountedTrace final : public TraceSink {
 public:
  void on_trace(const TraceEvent& event) override {
    trace_.on_trace(event);
    ++lines_;
  }
  [[nodiscard]] std::uint64_t lines() const { return lines_; }
  [[nodiscard]] std::uint64_t digest() const { return trace_.digest(); }

 private:
  TailTrace trace_{0};
  std::uint64_t lines_ = 0;
};

}  // namespace

RunTwice run_twice(const Runner& run, RunOptions options) {
  CountedTrace first;
  CountedTrace second;
  options.sink = &first;
  RunReport report = run(options);
  options.sink = &second;
  const SteadyState::Disabled with_all_jobs;
  const RunReport again = run(options);
  const bool alike = first.digest() == second.digest() && again.digest == report.digest && again.text == report.text;
  if (!alike) {
    report.failed = true;
    report.check = differing;
    report.text = fmt::format(
        "two runs of the same seed differ, the second without steady turns: traces of {} and {} lines, digests {:016x} "
        "and {:016x}; "
        "run digests {:016x} and {:016x} after {} and {} steps",
        first.lines(), second.lines(), first.digest(), second.digest(), report.digest, again.digest, report.steps,
        again.steps);
  }
  return {std::move(report), first.lines()};
}

}  // namespace keel::sim
