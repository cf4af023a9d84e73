#include "keel-bench/parts.hpp"

#include <array>
#include <cstdio>
#include <optional>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "keel-bench/or_throw.hpp"

namespace bench {

using keel::ErrorCode;
using keel::Result;

Result<Row> row_of(const std::string& json_line) {
  boost::system::error_code malformed;
  const boost::json::value line = boost::json::parse(json_line, malformed);
  const boost::json::object none;
  const boost::json::object& fields = !malformed && line.is_object() ? line.get_object() : none;
  const auto number = [&](std::string_view name) -> std::optional<double> {
    const boost::json::value* value = fields.if_contains(name);
    if (value == nullptr || !value->is_number()) return std::nullopt;
    return value->to_number<double>();
  };
  const auto rate = number("per_second") ? number("per_second") : number("median_per_second");
  const boost::json::value* name = fields.if_contains("bench");
  if (name == nullptr || !name->is_string() || !rate) {
    return keel::fail(ErrorCode::corrupt, "malformed result line: " + json_line);
  }
  Row row;
  row.who = std::string_view(name->get_string());
  const auto& load = fields.begin()[1];  // the second field says what was varied
  const std::string kind = load.key();
  const std::string value = boost::json::serialize(load.value());
  row.load = kind == "batch" ? value + " at a time" : kind == "in_flight" ? value + " in flight" : value + " " + kind;
  if (const double spin = number("spin_us").value_or(0); spin > 0) row.load += fmt::format(", spin {:.0f} µs", spin);
  row.median.per_second = *rate;
  row.median.p50_us = number("median_us");
  row.median.p99_us = number("p99_us");
  row.median.cpu_us = number("cpu_us_each");
  row.median.syncs = number("syncs_each");
  row.median.allocations = number("extra_allocations");
  row.median.failures = static_cast<std::uint64_t>(number("failures").value_or(0));
  row.least = number("min").value_or(*rate);
  row.most = number("max").value_or(*rate);
  return row;
}

std::vector<Row> run_part(const std::string& bench, int runs, const std::string& program) {
  const std::string command = fmt::format("'{}' {} --json --runs {}", program, bench, runs);
  std::FILE* const out = popen(command.c_str(), "r");
  if (out == nullptr) throw std::runtime_error("cannot run " + command);
  std::string text;
  for (std::array<char, 512> piece{}; std::fgets(piece.data(), piece.size(), out) != nullptr;)
    text += piece.data();
  if (pclose(out) != 0) throw std::runtime_error(command + " failed");
  std::vector<Row> rows;
  for (std::size_t at = 0, end = 0; (end = text.find('\n', at)) != std::string::npos; at = end + 1)
    rows.push_back(value_or_throw(row_of(text.substr(at, end - at))));
  return rows;
}

}  // namespace bench
