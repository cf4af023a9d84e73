#include "base/units.hpp"

#include <algorithm>
#include <charconv>
#include <limits>
#include <span>

#include "keel/base/assert.hpp"

namespace keel::units {
namespace {

struct Unit {
  std::string_view name;
  std::uint64_t factor;
};
// The first of each has the factor 1.
constexpr Unit times[] = {{"ns", 1}, {"us", 1'000}, {"ms", 1'000'000}, {"s", 1'000'000'000}, {"m", 60'000'000'000}};
constexpr Unit sizes[] = {{"", 1},          {"k", 1u << 10}, {"kb", 1u << 10}, {"m", 1u << 20},
                          {"mb", 1u << 20}, {"g", 1u << 30}, {"gb", 1u << 30}};

const Unit* find_unit(std::string_view name, std::span<const Unit> known) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; };
  const auto found =
      std::ranges::find_if(known, [&](const Unit& unit) { return std::ranges::equal(unit.name, name, {}, {}, lower); });
  return found == known.end() ? nullptr : &*found;
}

std::optional<std::uint64_t> parse_quantity(std::string_view text, std::span<const Unit> known, std::uint64_t most) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, number);
  if (parsed.ec != std::errc()) return std::nullopt;
  const Unit* const unit = find_unit({parsed.ptr, end}, known);
  if (unit == nullptr || number > most / unit->factor) return std::nullopt;
  return number * unit->factor;
}

std::string quantity_text(std::uint64_t value, std::span<const Unit> known,
                          std::initializer_list<std::string_view> preferred) {
  for (const std::string_view name : preferred) {
    const Unit* const unit = find_unit(name, known);
    KEEL_ASSERT(unit != nullptr, "a value is shown in a unit that cannot be parsed");
    if (value % unit->factor == 0) return std::to_string(value / unit->factor).append(name);
  }
  return std::to_string(value).append(known.front().name);
}

}  // namespace

std::optional<Duration> parse_duration(std::string_view text) {
  const auto value = parse_quantity(text, times, static_cast<std::uint64_t>(Duration::max().count()));
  if (!value) return std::nullopt;
  return Duration(static_cast<Duration::rep>(*value));
}

std::optional<std::uint64_t> parse_size(std::string_view text) {
  return parse_quantity(text, sizes, std::numeric_limits<std::uint64_t>::max());
}

std::string duration_text(Duration duration, std::initializer_list<std::string_view> preferred) {
  return quantity_text(static_cast<std::uint64_t>(duration.count()), times, preferred);
}

std::string size_text(std::uint64_t bytes, std::initializer_list<std::string_view> preferred) {
  return quantity_text(bytes, sizes, preferred);
}

}  // namespace keel::units
