#include "server/admin/settings_text.hpp"

#include <type_traits>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"

namespace keel {
namespace {

// The limit is in nanoseconds or bytes. Sums of a few such values do not overflow.
constexpr std::int64_t largest_setting = 1'000'000'000'000'000'000;

bool parse(std::string_view text, std::optional<bool>& value) {
  value = typed::parse_boolean(text);
  return value.has_value();
}
bool parse(std::string_view text, std::optional<std::uint64_t>& value) {
  value = units::parse_size(text);
  return value && *value <= largest_setting;
}
bool parse(std::string_view text, std::optional<Duration>& value) {
  value = units::parse_duration(text);
  return value && value->count() <= largest_setting;
}

std::string text_of(bool value) { return value ? "yes" : "no"; }
std::string text_of(std::uint64_t value) { return units::size_text(value, {"mb", "kb"}); }
std::string text_of(Duration value) { return units::duration_text(value, {"s", "ms", "us"}); }

template <class Value>
constexpr std::string_view example = "64mb";
template <>
constexpr std::string_view example<bool> = "yes or no";
template <>
constexpr std::string_view example<Duration> = "500ms or 2s";

Result<void> change_one(ClusterChange& change, std::string_view text) {
  if (const auto words = typed::items_of(text, " \t:"); !text.contains('=') && words.size() > 1) {
    return fail(ErrorCode::invalid, fmt::format("'{}' is not a change: expected NAME=VALUE, as in {}={}", excerpt(text),
                                                excerpt(words[0]), excerpt(words[1])));
  }
  const std::string_view name = take_until(text, '=');
  if (typed::same_name(name, "format_level")) {
    const auto level = units::parse_number(text);
    if (!level || *level > 0xffff) return fail(ErrorCode::invalid, "format_level must be a whole number");
    change.format_level = static_cast<std::uint32_t>(*level);
    return {};
  }
  std::vector<std::string_view> names{"format_level"};
  std::optional<Result<void>> done;
  const RaftOptions any{.seed = 0};
  for_each_setting(*change.settings, any, [&](std::string_view known, auto& field, const auto&) {
    names.push_back(known);
    if (!typed::same_name(known, name)) return;
    using Value = std::remove_reference_t<decltype(*field)>;
    if (typed::same_name(text, "default")) {
      field.reset();
      done.emplace();
    } else if (parse(text, field)) {
      done.emplace();
    } else {
      done = fail(ErrorCode::invalid, fmt::format("'{}' is not a value for {}: expected {}, or default", excerpt(text),
                                                  known, example<Value>));
    }
  });
  if (done) return *done;
  return fail(ErrorCode::invalid, fmt::format("unknown setting '{}': expected one of {}{}", excerpt(name),
                                              fmt::join(names, ", "), typed::suggestion(name, names)));
}

}  // namespace

Result<ClusterChange> change_settings(const ClusterSettings& current, std::string_view text) {
  ClusterChange next{.settings = current};
  std::vector<std::string_view> items = typed::items_of(text);
  if (items.empty()) items.emplace_back();  // an empty item is refused with a message that lists all settings
  for (const std::string_view item : items) {
    KEEL_TRY(change_one(next, item));
  }
  return next;
}

std::map<std::string, std::string> texts_of(const ClusterSettings& settings) {
  std::map<std::string, std::string> texts;
  const RaftOptions any{.seed = 0};
  for_each_setting(settings, any, [&](std::string_view name, const auto& field, const auto&) {
    if (field) texts.emplace(name, text_of(*field));
  });
  return texts;
}

std::map<std::string, std::string> texts_of(const RaftOptions& options) {
  std::map<std::string, std::string> texts;
  const ClusterSettings names;
  for_each_setting(names, options, [&]<class Value>(std::string_view name, const std::optional<Value>&, Value option) {
    texts.emplace(name, text_of(option));
  });
  return texts;
}

}  // namespace keel
