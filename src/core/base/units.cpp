#include "core/base/units.hpp"

#include <algorithm>
#include <limits>
#include <span>

#include "core/base/assert.hpp"
#include "core/base/text.hpp"
#include "core/base/words.hpp"

namespace keel::units {
namespace {

constexpr std::size_t longest_text = 100;
constexpr std::string_view decimal_digits = "0123456789";

struct Unit {
  std::string_view names;  // separated by spaces
  std::uint64_t factor;
};
// The first unit of each table has the factor 1.
constexpr Unit times[] = {{"ns nsec nanosecond nanoseconds", 1},
                          {"us \u00b5s \u03bcs usec microsecond microseconds", 1'000},
                          {"ms msec msecs millis millisecond milliseconds", 1'000'000},
                          {"s sec secs second seconds", 1'000'000'000},
                          {"m min mins minute minutes", 60'000'000'000},
                          {"h hr hrs hour hours", 3'600'000'000'000},
                          {"d day days", 86'400'000'000'000}};
constexpr Unit sizes[] = {{"b byte bytes", 1},
                          {"k kb ki kib", 1ull << 10},
                          {"m mb mi mib", 1ull << 20},
                          {"g gb gi gib", 1ull << 30},
                          {"t tb ti tib", 1ull << 40}};

const Unit* find_unit(std::string_view name, std::span<const Unit> known) {
  const auto found = std::ranges::find_if(
      known, [name](const Unit& unit) { return typed::find_name(name, typed::items_of(unit.names, " ")).has_value(); });
  return found == known.end() ? nullptr : &*found;
}

// The text, trimmed and without a plus sign; empty if it is too long.
std::string_view unsigned_text(std::string_view text) {
  text = typed::trimmed(text);
  return text.size() > longest_text ? "" : text.substr(text.starts_with('+') ? 1 : 0);
}

// An underscore may stand between two digits.
std::optional<std::uint64_t> value_of_digits(std::string_view text, int base) {
  if (text.starts_with('_') || text.ends_with('_') || text.contains("__")) return std::nullopt;
  std::string digits(text);
  std::erase(digits, '_');
  return parse_exactly<std::uint64_t>(digits, base);
}

// "1.5" with the factor 1000 is 1500. A fraction is rounded down, but not to 0, which often means "no limit".
std::optional<std::uint64_t> scaled(std::string_view number, std::uint64_t factor, std::uint64_t most) {
  const std::size_t point = number.find('.');
  const auto whole = point == 0 ? std::optional<std::uint64_t>(0) : value_of_digits(number.substr(0, point), 10);
  if (!whole || *whole > most / factor) return std::nullopt;
  if (point == std::string_view::npos) return *whole * factor;
  const std::string_view fraction = number.substr(point + 1);
  if (factor == 1 || fraction.empty() || fraction.find_first_not_of(decimal_digits) != std::string_view::npos)
    return std::nullopt;
  std::uint64_t part = 0;
  for (auto digit = fraction.rbegin(); digit != fraction.rend(); ++digit)
    part = (static_cast<std::uint64_t>(*digit - '0') * factor + part) / 10;
  const bool vanishes = *whole == 0 && part == 0 && fraction.find_first_not_of('0') != std::string_view::npos;
  if (vanishes || part > most - *whole * factor) return std::nullopt;
  return *whole * factor + part;
}

struct Quantity {
  std::uint64_t value;
  std::uint64_t factor;  // of the unit that it was written in
};

// Takes a number and its unit, up to the next number.
std::optional<Quantity> take_quantity(std::string_view& text, std::span<const Unit> known, std::uint64_t most) {
  constexpr std::string_view in_number = "0123456789._";
  const std::string_view number = text.substr(0, text.find_first_not_of(in_number));
  text.remove_prefix(number.size());
  const std::string_view name = text.substr(0, text.find_first_of(in_number));
  text.remove_prefix(name.size());
  const Unit* const unit = find_unit(name, known);
  const auto value = unit == nullptr ? std::nullopt : scaled(number, unit->factor, most);
  if (!value) return std::nullopt;
  return Quantity{*value, unit->factor};
}

std::string quantity_text(std::uint64_t value, std::span<const Unit> known,
                          std::initializer_list<std::string_view> preferred, std::string_view smallest) {
  for (const std::string_view name : preferred) {
    const Unit* const unit = find_unit(name, known);
    KEEL_ASSERT(unit != nullptr, "a value is shown in a unit that cannot be parsed");
    if (value % unit->factor == 0) return std::to_string(value / unit->factor).append(name);
  }
  return std::to_string(value).append(smallest);
}

}  // namespace

std::optional<std::uint64_t> parse_number(std::string_view text) {
  text = unsigned_text(text);
  const bool is_hexadecimal = text.starts_with("0x") || text.starts_with("0X");
  return is_hexadecimal ? value_of_digits(text.substr(2), 16) : value_of_digits(text, 10);
}

std::optional<Duration> parse_duration(std::string_view text) {
  if (parse_number(text) == 0u) return Duration();
  text = unsigned_text(text);
  Duration sum{};
  std::uint64_t last_factor = std::numeric_limits<std::uint64_t>::max();
  do {
    const auto part = take_quantity(text, times, static_cast<std::uint64_t>((Duration::max() - sum).count()));
    if (!part || part->factor >= last_factor) return std::nullopt;
    sum += Duration(static_cast<Duration::rep>(part->value));
    last_factor = part->factor;
  } while (!text.empty());
  return sum;
}

std::optional<Duration> parse_seconds(std::string_view text) {
  if (const auto number = parse_number(text)) return parse_duration(std::to_string(*number) + "s");
  const std::string_view number = unsigned_text(text);
  const bool has_unit = number.find_first_not_of("0123456789.") != std::string_view::npos;
  return has_unit ? parse_duration(text) : parse_duration(std::string(number) + "s");
}

std::optional<std::uint64_t> parse_size(std::string_view text) {
  if (const auto bytes = parse_number(text)) return bytes;
  text = unsigned_text(text);
  const auto size = take_quantity(text, sizes, std::numeric_limits<std::uint64_t>::max());
  if (!size || !text.empty()) return std::nullopt;
  return size->value;
}

std::string duration_text(Duration duration, std::initializer_list<std::string_view> preferred) {
  return quantity_text(static_cast<std::uint64_t>(duration.count()), times, preferred, "ns");
}

std::string size_text(std::uint64_t bytes, std::initializer_list<std::string_view> preferred) {
  return quantity_text(bytes, sizes, preferred, "");
}

}  // namespace keel::units
