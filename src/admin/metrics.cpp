#include "keel/replica/metrics.hpp"

#include <iterator>

#include <fmt/format.h>

namespace keel {
namespace {

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

}  // namespace

void MetricsText::begin(std::string_view name, std::string_view help, std::string_view type) {
  if (name == last_) return;
  last_ = name;
  fmt::format_to(std::back_inserter(text_), "# HELP {0} {1}\n# TYPE {0} {2}\n", name, help, type);
}

void MetricsText::put_labels(Labels labels) {
  char before = '{';
  for (const auto& [name, value] : labels) {
    text_.append(1, before).append(name).append("=\"");
    for (const char c : value) {
      if (c == '\\' || c == '"') text_ += '\\';
      c == '\n' ? text_.append("\\n") : text_.append(1, c);
    }
    text_ += '"';
    before = ',';
  }
  if (before == ',') text_ += '}';
}

void MetricsText::gauge(std::string_view name, std::string_view help, double value, Labels labels) {
  begin(name, help, "gauge");
  text_ += name;
  put_labels(labels);
  fmt::format_to(std::back_inserter(text_), " {}\n", value);
}

void MetricsText::counter(std::string_view name, std::string_view help, std::uint64_t value, Labels labels) {
  begin(name, help, "counter");
  text_ += name;
  put_labels(labels);
  fmt::format_to(std::back_inserter(text_), " {}\n", value);
}

void MetricsText::histogram(std::string_view name, std::string_view help, const LatencyHistogram& times) {
  begin(name, help, "histogram");
  const auto out = std::back_inserter(text_);
  std::uint64_t count = 0;
  for (std::size_t i = 0; i + 1 < LatencyHistogram::buckets; ++i) {
    count += times.counts()[i];
    fmt::format_to(out, "{}_bucket{{le=\"{}\"}} {}\n", name, seconds(LatencyHistogram::bound(i)), count);
  }
  count += times.counts().back();
  fmt::format_to(out, "{0}_bucket{{le=\"+Inf\"}} {1}\n{0}_sum {2}\n{0}_count {1}\n", name, count, seconds(times.sum()));
}

}  // namespace keel
