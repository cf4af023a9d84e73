#include "keel-bench/row.hpp"

#include <algorithm>

#include "keel-bench/stats.hpp"

namespace bench {

namespace {

std::optional<double> median_of(const std::vector<Sample>& runs, std::optional<double> Sample::* figure) {
  std::vector<double> values;
  for (const Sample& run : runs) {
    if (run.*figure) values.push_back(*(run.*figure));
  }
  return bench::median(std::move(values));
}

std::vector<double> rates(const std::vector<Sample>& runs) {
  std::vector<double> values;
  values.reserve(runs.size());
  for (const Sample& run : runs)
    values.push_back(run.per_second);
  return values;
}

}  // namespace

void Sample::add_failures(std::uint64_t number, const std::string& first) {
  if (failures == 0) first_failure = first;
  failures += number;
}

Sample LoadResult::sample() const {
  Sample sample;
  sample.commands = answered;
  sample.seconds = seconds;
  sample.per_second = static_cast<double>(answered) / seconds;
  sample.p50_us = latency.quantile(0.5) / 1000;
  sample.p99_us = latency.quantile(0.99) / 1000;
  sample.add_failures(failures, first_failure);
  return sample;
}

void Row::add(const Sample& run) {
  runs.push_back(run);
  const auto all = rates(runs);
  least = std::ranges::min(all);
  most = std::ranges::max(all);
  median.per_second = bench::median(all).value_or(0);
  for (const auto figure : {&Sample::p50_us, &Sample::p99_us, &Sample::cpu_us, &Sample::kernel_us,
                            &Sample::client_cpu_us, &Sample::other_load, &Sample::syscalls, &Sample::syncs,
                            &Sample::allocations, &Sample::longest_pause_ms, &Sample::written_per_byte}) {
    median.*figure = median_of(runs, figure);
  }
  for (const auto count : {&Sample::snapshots, &Sample::hand_overs, &Sample::unplanned_elections}) {
    if (run.*count) median.*count = (median.*count).value_or(0) + *(run.*count);
  }
  median.add_failures(run.failures, run.first_failure);
}

void add_run(Report& report, const std::string& who, const std::string& load, const Sample& run) {
  auto row = std::ranges::find_if(report.rows, [&](const Row& r) { return r.who == who && r.load == load; });
  if (row == report.rows.end()) row = report.rows.insert(row, {.who = who, .load = load, .median = {}, .runs = {}});
  row->add(run);
}

const Row* find(const Report& report, const std::string& who, const std::string& load) {
  const auto row = std::ranges::find_if(report.rows, [&](const Row& r) { return r.who == who && r.load == load; });
  return row == report.rows.end() ? nullptr : &*row;
}

}  // namespace bench
