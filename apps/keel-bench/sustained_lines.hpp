// The lines between the sustained benchmark and its members. A member prints "leader" when it begins to lead. It
// answers "status" with a MemberStatus, and "load" and a LoadPlan with a Sample, each after the same word.
#pragma once

#include <cstdint>
#include <iomanip>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>

#include "keel-bench/load_meter.hpp"
#include "keel-bench/process.hpp"

namespace bench::sustained {

// The counts are since the member's start.
struct MemberStatus {
  bool leads = false;
  double snapshots = 0;
  double hand_overs = 0;           // elections that it has won because the leader asked it to
  double unplanned_elections = 0;  // all others that it has won
  double written_bytes = 0;
  double cpu_seconds = 0;
  std::string client_address = {};
};

inline auto fields_of(MemberStatus& s) {
  return std::tie(s.leads, s.snapshots, s.hand_overs, s.unplanned_elections, s.written_bytes, s.cpu_seconds,
                  s.client_address);
}
inline auto fields_of(LoadPlan& p) {
  return std::tie(p.in_flight, p.rate, p.seconds, p.commands, p.keys, p.command_bytes, p.read_share);
}
inline auto fields_of(Sample& s) {
  return std::tie(s.commands, s.seconds, s.per_second, s.p50_us, s.p99_us, s.longest_pause_ms, s.failures,
                  s.first_failure);
}

template <class T>
decltype(auto) as_word(T& field) {
  if constexpr (std::is_same_v<T, std::string>) {
    return std::quoted(field);
  } else if constexpr (std::is_same_v<T, std::optional<double>>) {
    return field ? *field : field.emplace();
  } else {
    return field;
  }
}

template <class T>
[[nodiscard]] std::string line_of(std::string_view verb, T value) {
  std::ostringstream line;
  line << std::setprecision(15) << verb;
  std::apply([&](auto&... field) { ((line << ' ' << as_word(field)), ...); }, fields_of(value));
  return line.str() + "\n";
}

template <class T>
[[nodiscard]] T parse_line(const std::string& line) {
  std::istringstream words(line.substr(line.find(' ') + 1));
  T value;
  std::apply([&](auto&... field) { ((words >> as_word(field)), ...); }, fields_of(value));
  if (!words) throw std::runtime_error("malformed line between keel-bench and a member: " + line);
  return value;
}

}  // namespace bench::sustained
