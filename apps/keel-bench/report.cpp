#include "keel-bench/report.hpp"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <functional>
#include <iterator>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/json.hpp"
#include "keel-bench/stats.hpp"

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

bool is_sustained(const Row& row) { return row.median.longest_pause_ms.has_value(); }

void sustained_rows_of(const Report& report, Text out) {
  static constexpr std::string_view columns = "{:<26}{:<27}{:>17}{:>14}{:>11}{:>12}{:>21}\n";
  fmt::format_to(out, "\n");
  fmt::format_to(out, columns, "", "", "longest pause ms", "written/byte", "snapshots", "hand-overs",
                 "unplanned elections");
  for (const Row& row : report.rows) {
    const Sample& s = row.median;
    fmt::format_to(out, columns, row.who, row.load, cell(s.longest_pause_ms, "{:.0f}"),
                   cell(s.written_per_byte, "{:.2f}"), cell(s.snapshots, "{:.1f}"), cell(s.hand_overs, "{:.0f}"),
                   cell(s.unplanned_elections, "{:.0f}"));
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
      .add("longest_pause_ms", sample.longest_pause_ms)
      .add("written_per_byte", sample.written_per_byte)
      .add("snapshots", sample.snapshots)
      .add("hand_overs", sample.hand_overs)
      .add("unplanned_elections", sample.unplanned_elections)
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

bool write_file(const std::filesystem::path& file, const std::string& text) {
  std::ofstream out(file);
  out << text;
  out.close();
  if (!out) fmt::print(stderr, "keel-bench: cannot write {}\n", file.string());
  return static_cast<bool>(out);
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
  if (std::ranges::any_of(report.rows, is_sustained)) sustained_rows_of(report, out);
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

bool show(const Report& report, const Machine& machine, bool is_json, const std::filesystem::path& folder) {
  fmt::print("{}", is_json ? as_json(report, machine) : as_table(report, machine));
  if (folder.empty()) return true;
  std::error_code failed;
  std::filesystem::create_directories(folder, failed);
  if (!write_file(folder / "bench.json", as_json(report, machine))) return false;
  if (!write_file(folder / "bench.svg", as_picture(report, machine))) return false;
  fmt::print(stderr, "\nwritten: {} and {}\n", (folder / "bench.json").string(), (folder / "bench.svg").string());
  return true;
}

// Draws the report as bar charts in one self-contained SVG file.

namespace {

constexpr int width = 960;
constexpr int label_width = 330;
constexpr int max_bar_width = 480;  // the number is written to the right of the bar
constexpr int bar_height = 18;
constexpr int bar_step = 24;
constexpr int title_step = 44;

std::string escaped(const std::string& text) {
  std::string out;
  for (const char c : text) {
    switch (c) {
      case '<': out += "&lt;"; break;
      case '>': out += "&gt;"; break;
      case '&': out += "&amp;"; break;
      case '"': out += "&quot;"; break;
      default: out += c;
    }
  }
  return out;
}

const char* colour_of(const Row& row) {
  const std::string& who = row.who;
  const bool is_replica = is_sustained(row) && !who.starts_with("libraft");
  if (who == "keelkv" || who == "core" || who == "node" || is_replica) return "#2563a8";
  if (who == "etcd") return "#c2571a";
  return "#7a8088";
}

bool is_store(const Row& row) {
  return row.who == "keelkv" || row.who == "etcd" || row.who.starts_with("redis") || is_sustained(row);
}

struct Panel {
  const char* title;
  std::function<std::optional<double>(const Row&)> figure;
};

struct Bar {
  const Row* row;
  double value;
};

std::vector<Bar> bars_of(const Report& report, const Panel& panel) {
  std::vector<Bar> bars;
  for (const Row& row : report.rows) {
    if (const auto value = panel.figure(row)) bars.push_back({&row, *value});
  }
  return bars;
}

// Returns the vertical position of the next panel.
int draw(const Panel& panel, const std::vector<Bar>& bars, int top, Text out) {
  fmt::format_to(out, "<text x=\"16\" y=\"{}\" font-size=\"16\" font-weight=\"bold\">{}</text>\n", top + 24,
                 escaped(panel.title));
  double most = 0;
  for (const Bar& bar : bars)
    most = std::max(most, bar.value);
  int y = top + title_step;
  for (const Bar& bar : bars) {
    const double length = most > 0 ? std::max(1.0, std::round(max_bar_width * bar.value / most)) : 0;
    fmt::format_to(out, "<text x=\"{}\" y=\"{}\" text-anchor=\"end\">{}</text>\n", label_width - 8, y + bar_height - 4,
                   escaped(bar.row->who + ", " + bar.row->load));
    fmt::format_to(out, "<rect x=\"{}\" y=\"{}\" width=\"{:.0f}\" height=\"{}\" fill=\"{}\"/>\n", label_width, y,
                   length, bar_height, colour_of(*bar.row));
    fmt::format_to(out, "<text x=\"{:.0f}\" y=\"{}\">{}</text>\n", label_width + length + 6, y + bar_height - 4,
                   grouped(bar.value));
    y += bar_step;
  }
  return y;
}

}  // namespace

std::string as_picture(const Report& report, const Machine& machine) {
  const std::vector<Panel> panels = {
      {"commands per second (longer is better)",
       [](const Row& row) { return is_store(row) ? std::optional(row.median.per_second) : std::nullopt; }},
      {"99th percentile latency, microseconds (shorter is better)", [](const Row& row) { return row.median.p99_us; }},
      {"longest pause, milliseconds (shorter is better)", [](const Row& row) { return row.median.longest_pause_ms; }},
      {"CPU time of all servers per command, microseconds (shorter is better)",
       [](const Row& row) { return row.median.cpu_us; }},
      {"parts of keelkv: commands per second through the protocol alone, and through whole nodes",
       [](const Row& row) { return is_store(row) ? std::nullopt : std::optional(row.median.per_second); }},
  };
  std::string body;
  int bottom = 8;
  for (const Panel& panel : panels) {
    const auto bars = bars_of(report, panel);
    if (!bars.empty()) bottom = draw(panel, bars, bottom, Text(body)) + 8;
  }
  fmt::format_to(Text(body), "<text x=\"16\" y=\"{}\" font-size=\"12\" fill=\"#555\">{}</text>\n", bottom + 16,
                 escaped(in_words(machine)));
  return fmt::format(
      "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{0}\" height=\"{1}\" viewBox=\"0 0 {0} {1}\" "
      "font-family=\"sans-serif\" font-size=\"13\" fill=\"#222\">\n<rect width=\"{0}\" height=\"{1}\" "
      "fill=\"#fff\"/>\n{2}</svg>\n",
      width, bottom + 32, body);
}

}  // namespace bench
