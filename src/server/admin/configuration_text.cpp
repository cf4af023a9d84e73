#include "server/admin/configuration_text.hpp"

#include <algorithm>
#include <span>
#include <type_traits>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "core/raft/holds.hpp"
#include "runtime/net/address.hpp"
#include "server/admin/hex.hpp"

namespace keel {
namespace {

// Returns "5" for the word "name=5"; nothing if the word has another name.
std::optional<std::string_view> value_named(std::string_view name, std::string_view word) {
  return typed::same_name(take_item(word, '='), name) ? std::optional(typed::trimmed(word)) : std::nullopt;
}

std::optional<std::uint8_t> priority_in(std::string_view word) {
  const auto priority = units::parse_number(value_named("priority", word).value_or(""));
  if (!priority || *priority > 255) return std::nullopt;
  return static_cast<std::uint8_t>(*priority);
}

std::optional<Incarnation> directory_in(std::string_view word) {
  return parse_directory(value_named("directory", word).value_or(""));
}

// "priority = 5" is one word.
std::vector<std::string_view> words_of(std::string_view text) {
  std::vector<std::string_view> words;
  for (const std::string_view word : typed::items_of(text, typed::blanks)) {
    if (!words.empty() && (word.starts_with('=') || words.back().ends_with('='))) {
      words.back() = std::string_view(words.back().begin(), word.end());
    } else {
      words.push_back(word);
    }
  }
  return words;
}

Result<MemberChange> parse_one(std::string_view text) {
  const auto wrong = [text](std::string_view advice = {}) {
    return fail(ErrorCode::invalid, fmt::format("'{}' is not a change: expected ID ROLE ADDRESS, such as '4 voter "
                                                "10.0.0.4:7101'; the role is voter, learner, witness or none; or "
                                                "ID priority=N, with N from 0 to 255; or ID none hold; or ID admit{}",
                                                excerpt(text), advice));
  };
  const std::vector<std::string_view> words = words_of(text);
  const auto id = words.size() < 2 ? std::nullopt : units::parse_number(words.front());
  if (id.value_or(0) == 0) return wrong();
  MemberChange change{.id = NodeId(*id)};
  for (const std::string_view word : std::span(words).subspan(1)) {
    if (const auto role = role_named(typed::plain_name(word)); role && !change.role) {
      change.role = role;
    } else if (const auto priority = priority_in(word); priority && !change.priority) {
      change.priority = priority;
    } else if (const auto directory = directory_in(word); directory && !change.directory) {
      change.directory = directory;
    } else if (const bool holds = typed::same_name(word, "hold");
               (holds || typed::same_name(word, "admit")) && !change.hold) {
      change.hold = holds;
    } else if (!change.address && word.contains(':')) {
      KEEL_ASSIGN(const auto address, net::Address::parse_typed(word));
      change.address = fmt::format("{}:{}", word.substr(0, word.rfind(':')), address.port);  // no leading 0
    } else {
      return wrong(role ? "" : typed::suggestion(word, role_names));
    }
  }
  return change;
}

}  // namespace

Result<std::vector<MemberChange>> parse_member_changes(std::string_view text) {
  std::vector<std::string_view> items = typed::items_of(text);
  if (items.empty()) items.emplace_back();  // an empty item is refused with a message that shows the syntax
  std::vector<MemberChange> changes;
  for (const std::string_view item : items) {
    KEEL_ASSIGN(auto change, parse_one(item));
    changes.push_back(std::move(change));
  }
  return changes;
}

bool is_in_force(const MemberChange& change, const Configuration& configuration) {
  if (configuration.joint || change.directory) return false;
  if (change.hold && *change.hold != is_held_out(configuration, change.id)) return false;
  if (changes_only_hold(change)) return true;
  const Member* const member = configuration.find(change.id);
  if (member == nullptr) return change.role == MemberRole::none;
  const bool has_role = !change.role || (change.role == member->role && member->wanted_role == MemberRole::none);
  return has_role && change.address.value_or(member->address) == member->address &&
         change.data.value_or(member->data) == member->data &&
         change.priority.value_or(member->priority) == member->priority;
}

bool is_in_force(const ClusterChange& change, const Configuration& configuration) {
  return !configuration.joint && change.settings.value_or(configuration.settings) == configuration.settings &&
         change.access.value_or(configuration.access) == configuration.access &&
         change.format_level.value_or(configuration.format_level) == configuration.format_level;
}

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
