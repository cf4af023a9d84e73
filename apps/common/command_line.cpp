#include "common/command_line.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/command_words.hpp"
#include "common/paths.hpp"
#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"

namespace keel::apps {
namespace {

// Normalizes the text of a number; none if the text is invalid. CLI11 gets only normalized numbers, because it reads
// 010 as 8, -1 as the largest number, and lets "nan" pass every range.
using Plainer = std::optional<std::string> (*)(std::string_view text);

std::optional<std::string> plain_unsigned(std::string_view text) {
  const auto number = units::parse_number(text);
  return number ? std::optional(std::to_string(*number)) : std::nullopt;
}

std::optional<std::string> plain_signed(std::string_view text) {
  text = typed::trimmed(text);
  const std::string sign = text.starts_with('-') ? "-" : "";
  const auto number = units::parse_number(text.substr(sign.size()));
  if (!number || !std::in_range<std::int64_t>(*number)) return std::nullopt;
  return sign + std::to_string(*number);
}

std::optional<std::string> plain_real(std::string_view text) {
  std::string digits(typed::trimmed(text));
  char* end = nullptr;
  const double number = std::strtod(digits.c_str(), &end);
  if (digits.empty() || end != digits.c_str() + digits.size() || !std::isfinite(number)) return std::nullopt;
  return digits;
}

std::optional<std::string> plain_whole_seconds(std::string_view text) {
  const auto time = units::parse_seconds(text);
  if (!time || *time % std::chrono::seconds(1) != Duration()) return std::nullopt;
  return std::to_string(*time / std::chrono::seconds(1));
}

std::optional<std::string> plain_seconds(std::string_view text) {
  const auto time = units::parse_seconds(text);
  return time ? fmt::format("{}", std::chrono::duration<double>(*time).count()) : plain_real(text);
}

CLI::Validator validator(std::function<std::string(std::string&)> check) { return {std::move(check), ""}; }

std::string invalid_value(std::string_view text, std::string_view expected) {
  return fmt::format("invalid value '{}': expected {}", excerpt(text), expected);
}

// Adds a transform that normalizes the number, and a check that refuses other text. The flag's own check runs between
// the two, because its message can name the range.
void read_number_with(CLI::Option& option, Plainer plainer, std::string_view expected) {
  option.transform(validator([plainer](std::string& text) {
    text = plainer(text).value_or(text);
    return std::string();
  }));
  option.check(validator([=](std::string& text) { return plainer(text) ? "" : invalid_value(text, expected); }));
}

// Parses the path only if `command` was given, because CLI11 also checks the environment variables of the other
// commands.
void read_as_path(CLI::Option& option, const CLI::App& command) {
  option.transform(validator([&command](std::string& text) {
    auto path = command.count() == 0 ? text : parse_path(text);
    if (!path) return fmt::format("'{}': {}", excerpt(text), path.error().message);
    text = std::move(*path);
    return std::string();
  }));
}

void add_readers(CLI::App& command) {
  for (CLI::Option* const option : command.get_options()) {
    const std::string label = label_of(*option);
    if (label.empty()) continue;
    const std::string type = option->get_type_name();
    const bool is_whole = type.starts_with("UINT") || type.starts_with("INT");
    const bool is_time = label == "SECONDS" || option->get_name().ends_with("seconds");
    if (is_whole && is_time) {
      read_number_with(*option, plain_whole_seconds, "whole seconds, such as 90 or 5m");
    } else if (is_whole) {
      read_number_with(*option, type.starts_with("INT") ? plain_signed : plain_unsigned, "a whole number");
    } else if (type.starts_with("FLOAT")) {
      read_number_with(*option, is_time ? plain_seconds : plain_real,
                       is_time ? "a time, such as 1.5 or 5m" : "a number");
    } else if (label.ends_with("FILE") || label.ends_with("FILE...") || label.ends_with("DIR")) {
      read_as_path(*option, command);
    } else if (label == "HOST:PORT" || label == "ADDRESS") {
      option->transform([](const std::string& text) { return std::string(typed::trimmed(text)); });
    }
  }
  for (CLI::App* const each : command.get_subcommands({}))
    add_readers(*each);
}

}  // namespace

void parse_command_line(CLI::App& app, int argc, const char* const* argv) {
  app.failure_message([](const CLI::App* failed, const CLI::Error& error) {
    std::string command = failed->get_name();
    for (const CLI::App* each = failed; !each->get_subcommands().empty(); command += " " + each->get_name())
      each = each->get_subcommands().front();
    return fmt::format("{}: {}\nRun {} --help for the usage.\n", failed->get_name(), escape_controls(error.what()),
                       command);
  });
  auto words = arrange_words(app, std::vector<std::string>(argv + std::min(argc, 1), argv + argc));
  if (!words) throw CLI::ValidationError(words.error().message);
  add_readers(app);
  std::ranges::reverse(*words);  // CLI11 takes the words from the end
  app.parse(std::move(*words));
}

std::string label_of(const CLI::Option& option) {
  if (option.get_items_expected_max() == 0) return "";
  if (!option.nonpositional()) return option.get_name();
  return option.get_option_text().empty() ? option.get_type_name() : option.get_option_text();
}

CLI::Validator whole_number(std::uint64_t least, std::uint64_t most) {
  return validator([least, most](std::string& text) {
    const auto number = units::parse_number(text);
    if (number && *number >= least && *number <= most) return std::string();
    return invalid_value(text, fmt::format("a whole number from {} to {}", least, most));
  });
}

CLI::Validator any_spelling() {
  return validator([](std::string& text) {
    text = typed::plain_name(text);
    return std::string();
  });
}

}  // namespace keel::apps
