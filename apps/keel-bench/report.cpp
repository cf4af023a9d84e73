#include "keel-bench/report.hpp"

#include <iterator>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "keel-bench/stats.hpp"
#include "keel/base/json.hpp"

namespace bench {

namespace {

using keel::JsonObject;
using Text = std::back_insert_iterator<std::string>;

std::string cell(std::optional<double> value, const char* format) {
  return value ? fmt::format(fmt::runtime(format), *value) : std::string("-");
}

void rows_of(const Report& report, Text out) {
  fmt::format_to(out, "{:<26}{:<27}{:>10} {:>21}{:>9}{:>10}{:>8}{:>8}{:>8}{:>9}{:>8}{:>8}{:>7}\n", "", "", "commands/s",
                 "least to most", "p50 us", "p99 us", "cpu us", "kernel", "client", "syscalls", "syncs", "allocs",
                 "others");
  for (const Row& row : report.rows) {
    const Sample& s = row.median;
    fmt::format_to(out, "{:<26}{:<27}{:>10} {:>21}{:>9}{:>10}{:>8}{:>8}{:>8}{:>9}{:>8}{:>8}{:>7}\n", row.who, row.load,
                   grouped(s.per_second), grouped(row.least) + " - " + grouped(row.most), cell(s.p50_us, "{:.0f}"),
                   cell(s.p99_us, "{:.0f}"), cell(s.cpu_us, "{:.2f}"), cell(s.kernel_us, "{:.2f}"),
                   cell(s.client_cpu_us, "{:.2f}"), cell(s.syscalls, "{:.2f}"), cell(s.syncs, "{:.4f}"),
                   cell(s.allocations, "{:.2f}"), s.other_load ? fmt::format("{:.0f} %", *s.other_load * 100) : "-");
    if (s.failures > 0) {
      fmt::format_to(out, "  {} more commands failed{}{}\n", s.failures,
                     s.first_failure.empty() ? "" : "; first error: ", s.first_failure);
    }
  }
}

JsonObject json_of(const Sample& sample) {
  JsonObject json;
  json.add("per_second", sample.per_second)
      .add("p50_us", sample.p50_us)
      .add("p99_us", sample.p99_us)
      .add("cpu_us_each", sample.cpu_us)
      .add("kernel_us_each", sample.kernel_us)
      .add("client_cpu_us_each", sample.client_cpu_us)
      .add("other_load", sample.other_load)
      .add("syscalls_each", sample.syscalls)
      .add("syncs_each", sample.syncs)
      .add("allocations_each", sample.allocations)
      .add("failures", sample.failures);
  if (!sample.first_failure.empty()) json.add("first_failure", sample.first_failure);
  return json;
}

JsonObject json_of(const Failover& failover) {
  return JsonObject()
      .add("who", failover.who)
      .add("median_ms", median(failover.ms))
      .add("ms", failover.ms)
      .add("note", failover.note);
}

JsonObject json_of(const Ratio& ratio) {
  return JsonObject().add("what", ratio.what).add("value", ratio.value).add("wanted", ratio.wanted);
}

JsonObject json_of(const Machine& machine) {
  return JsonObject()
      .add("cpu", machine.cpu)
      .add("kernel", machine.kernel)
      .add("cores", machine.cores)
      .add("memory_gib", machine.memory_gib)
      .add("load_average_before", machine.load_average)
      .add("busy_before", machine.busy_before);
}

JsonObject json_of(const Row& row);

template <class T>
std::vector<JsonObject> json_of(const std::vector<T>& all) {
  std::vector<JsonObject> objects;
  objects.reserve(all.size());
  for (const T& each : all)
    objects.push_back(json_of(each));
  return objects;
}

JsonObject json_of(const Row& row) {
  return JsonObject()
      .add("who", row.who)
      .add("load", row.load)
      .add("median", json_of(row.median))
      .add("least_per_second", row.least)
      .add("most_per_second", row.most)
      .add("runs", json_of(row.runs));
}

}  // namespace

std::string grouped(double value) {
  if (value < 100) return fmt::format("{:.1f}", value);
  std::string digits = fmt::format("{:.0f}", value);
  for (std::size_t at = digits.size(); at > 3;) {
    at -= 3;
    digits.insert(at, ",");
  }
  return digits;
}

std::string in_words(const Machine& machine) {
  return fmt::format("{} cores ({}), {:.0f} GiB, {}; before: load average {:.2f}, {:.0f} % busy", machine.cores,
                     machine.cpu, machine.memory_gib, machine.kernel, machine.load_average, machine.busy_before * 100);
}

std::string as_table(const Report& report, const Machine& machine) {
  std::string text = in_words(machine) + "\n\n";
  const Text out(text);
  if (!report.rows.empty()) rows_of(report, out);
  if (!report.ratios.empty()) fmt::format_to(out, "\n");
  for (const Ratio& ratio : report.ratios)
    fmt::format_to(out, "{:<76}{:>8.2f}   {}\n", ratio.what, ratio.value, ratio.wanted);
  if (!report.failovers.empty()) fmt::format_to(out, "\n");
  for (const Failover& failover : report.failovers) {
    fmt::format_to(out, "failover, {}: median {:.0f} ms of [{:.0f}]; {}\n", failover.who,
                   median(failover.ms).value_or(0), fmt::join(failover.ms, ", "), failover.note);
  }
  if (!report.notes.empty()) fmt::format_to(out, "\n");
  for (const std::string& note : report.notes)
    fmt::format_to(out, "note: {}\n", note);
  return text;
}

std::string as_json(const Report& report, const Machine& machine) {
  return JsonObject()
             .add("machine", json_of(machine))
             .add("rows", json_of(report.rows))
             .add("ratios", json_of(report.ratios))
             .add("failovers", json_of(report.failovers))
             .add("notes", report.notes)
             .text() +
         "\n";
}

}  // namespace bench
