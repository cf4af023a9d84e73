#include "keel/replica/metrics.hpp"

#include <cmath>
#include <iterator>
#include <optional>

#include <fmt/format.h>

#include "core/base/text.hpp"

namespace keel {
namespace {

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

std::string number_text(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  return fmt::format("{}", value);
}

bool is_name_digit(char c) { return c >= '0' && c <= '9'; }

// A valid name has only letters, digits, `_` and the characters in `also`, and does not start with a digit.
std::string valid_name(std::string_view given, std::string_view also) {
  std::string name = given.empty() || is_name_digit(given.front()) ? "_" : "";
  for (const char c : given)
    name += (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || is_name_digit(c) || also.contains(c) ? c : '_';
  return name;
}

std::string metric_name(std::string_view given) { return valid_name(given, ":"); }

// Prometheus reserves label names that begin with two underscores.
std::string label_name(std::string_view given) {
  std::string name = valid_name(given, "");
  while (name.starts_with("__"))
    name.erase(0, 1);
  return name;
}

// The format has an escape for a line feed, and for the characters in `special`. Other control characters become
// visible.
std::string escaped_for_metrics(std::string_view text, std::string_view special) {
  std::string out;
  while (true) {
    const std::string_view line = text.substr(0, text.find('\n'));
    for (const char c : escape_controls(line)) {
      if (special.contains(c)) out += '\\';
      out += c;
    }
    if (line.size() == text.size()) return out;
    out += "\\n";
    text.remove_prefix(line.size() + 1);
  }
}

std::string label_text(const std::string& name, std::string_view value) {
  return name + "=\"" + escaped_for_metrics(value, "\\\"") + '"';
}

std::string labels_text(MetricsText::Labels labels) {
  std::string text;
  for (const auto& [name, value] : labels)
    text += (text.empty() ? "{" : ",") + label_text(label_name(name), value);
  return text.empty() ? text : text + '}';
}

// Returns a key that identifies the series, or nothing if a label is repeated. Prometheus ignores the order of labels,
// and treats an empty label as absent.
std::optional<std::string> series_of(MetricsText::Labels labels) {
  std::map<std::string, std::string_view> sorted;
  for (const auto& [name, value] : labels)
    sorted.emplace(label_name(name), value);
  if (sorted.size() != labels.size()) return std::nullopt;
  std::string series;
  for (const auto& [name, value] : sorted)
    series += value.empty() ? "" : label_text(name, value);
  return series;
}

std::vector<std::string> names_used_by(const std::string& name, std::string_view type) {
  if (type != "histogram") return {name};
  return {name, name + "_bucket", name + "_sum", name + "_count"};
}

}  // namespace

const std::size_t* MetricsText::family_using(const std::string& name, std::string_view type) const {
  for (const std::string& used : names_used_by(name, type)) {
    if (const auto found = places_.find(used); found != places_.end()) return &found->second;
  }
  return nullptr;
}

std::string* MetricsText::place_of(const std::string& name, std::string_view help, std::string_view type,
                                   Labels labels) {
  if (family_using(name, type) == nullptr) {
    for (std::string& used : names_used_by(name, type))
      places_.emplace(std::move(used), families_.size());
    families_.push_back(
        {type, fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, escaped_for_metrics(help, "\\"), type)});
  }
  Family& family = families_[*family_using(name, type)];
  const auto series = series_of(labels);
  if (family.type == type && series && family.series.insert(*series).second) return &family.lines;
  if (!std::exchange(family.has_left_out, true))
    family.lines += fmt::format("# A sample of {} is left out: it repeats a name, a label or another sample.\n", name);
  return nullptr;
}

void MetricsText::gauge(std::string_view name, std::string_view help, double value, Labels labels) {
  const std::string valid = metric_name(name);
  if (std::string* lines = place_of(valid, help, "gauge", labels))
    *lines += fmt::format("{}{} {}\n", valid, labels_text(labels), number_text(value));
}

void MetricsText::counter(std::string_view name, std::string_view help, std::uint64_t value, Labels labels) {
  const std::string valid = metric_name(name);
  if (std::string* lines = place_of(valid, help, "counter", labels))
    *lines += fmt::format("{}{} {}\n", valid, labels_text(labels), value);
}

void MetricsText::histogram(std::string_view name, std::string_view help, const LatencyHistogram& times) {
  const std::string valid = metric_name(name);
  std::string* const lines = place_of(valid, help, "histogram", {});
  if (lines == nullptr) return;
  const auto out = std::back_inserter(*lines);
  std::uint64_t count = 0;
  for (std::size_t i = 0; i + 1 < LatencyHistogram::buckets; ++i) {
    count += times.counts()[i];
    fmt::format_to(out, "{}_bucket{{le=\"{}\"}} {}\n", valid, seconds(LatencyHistogram::bound(i)), count);
  }
  count += times.counts().back();
  fmt::format_to(out, "{0}_bucket{{le=\"+Inf\"}} {1}\n{0}_sum {2}\n{0}_count {1}\n", valid, count,
                 seconds(times.sum()));
}

const std::string& MetricsText::text() const {
  text_.clear();
  for (const Family& family : families_)
    text_ += family.lines;
  return text_;
}

}  // namespace keel
