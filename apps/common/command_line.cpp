#include "common/command_line.hpp"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/paths.hpp"
#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "keel/base/error.hpp"

namespace keel::apps {
namespace {

using Commands = std::vector<const CLI::App*>;

// The words "-", "-5" and "-.5" are not flags.
bool is_flag(std::string_view word) {
  return word.size() > 1 && word[0] == '-' &&
         (word[1] == '-' || std::isalpha(static_cast<unsigned char>(word[1])) != 0);
}

Commands with_all_below(const CLI::App& command) {
  Commands all{&command};
  for (const CLI::App* each : command.get_subcommands({}))
    std::ranges::copy(with_all_below(*each), std::back_inserter(all));
  return all;
}

struct Flag {
  std::string name;  // "--admin"
  const CLI::Option* option;
  std::size_t level;  // the position of its command
};

// The flags of all `commands`, beginning with the flags of the last command.
std::vector<Flag> flags_in(const Commands& commands) {
  std::vector<Flag> flags;
  for (std::size_t level = commands.size(); level-- > 0;) {
    for (const CLI::Option* option : commands[level]->get_options()) {
      for (const std::string& name : option->get_lnames())
        flags.push_back({"--" + name, option, level});
      for (const std::string& name : option->get_snames())
        flags.push_back({"-" + name, option, level});
    }
  }
  return flags;
}

Result<Flag> find_flag(std::string_view word, const Commands& commands) {
  const std::string_view name = take_item(word, '=');
  const std::vector<Flag> flags = flags_in(commands);
  std::vector<std::string_view> names(flags.size());
  std::ranges::transform(flags, names.begin(), &Flag::name);
  if (const auto found = typed::find_name(name, names)) return flags[*found];
  return fail(ErrorCode::invalid, fmt::format("unknown flag '{}'{}", excerpt(name), typed::suggestion(name, names)));
}

Result<const CLI::App*> find_command(std::string_view word, const CLI::App& parent) {
  const Commands commands = parent.get_subcommands({});
  std::vector<std::string_view> names(commands.size());
  std::ranges::transform(commands, names.begin(), &CLI::App::get_name);
  if (const auto found = typed::find_name(word, names)) return commands[*found];
  const std::string advice = typed::suggestion(word, names);
  return fail(ErrorCode::invalid,
              fmt::format("unknown command '{}'{}", excerpt(word),
                          advice.empty() ? fmt::format(": expected one of {}", fmt::join(names, ", ")) : advice));
}

// Whether the shell has split one value at a space: "64 MiB", "a:1, b:2".
bool continues(const CLI::Option& option, const std::string& value, const std::string& next) {
  if (next.empty() || is_flag(next)) return false;
  const std::string label = label_of(option);
  if (label == "HOST:PORT,..." || label == "LIST") {
    const std::string_view last = std::string_view(next).substr(0, next.find_last_not_of(",/") + 1);
    return value.ends_with(',') && last.contains(':') && units::parse_number(last.substr(last.rfind(':') + 1));
  }
  if (label == "HOST,...") return value.ends_with(',');
  if (std::isalpha(static_cast<unsigned char>(next.front())) == 0) return false;
  if (label == "SIZE") return units::parse_size(value + " " + next).has_value();
  return (label == "TIME" || label == "SECONDS") && units::parse_duration(value + " " + next);
}

// Removes the first flag and its value from `words`, and returns the value.
std::optional<std::string> take_flag(const CLI::Option& option, std::span<const std::string>& words) {
  std::optional<std::string> value;
  if (const std::size_t equals = words.front().find('='); equals != std::string::npos)
    value = words.front().substr(equals + 1);
  words = words.subspan(1);
  if (option.get_items_expected_max() == 0) return value;
  for (; !words.empty() && (!value || continues(option, *value, words.front())); words = words.subspan(1))
    value = value ? *value + " " + words.front() : words.front();
  return value;
}

bool takes_one_value(const CLI::Option& option) {
  return option.get_items_expected_max() == 1 && option.get_multi_option_policy() == CLI::MultiOptionPolicy::Throw;
}

struct Verbs {
  Commands commands;                // the program, its command, and any subcommand
  std::vector<std::string> others;  // all other words
};

Result<Verbs> find_verbs(const CLI::App& app, std::span<const std::string> words) {
  Verbs verbs{.commands = {&app}, .others = {}};
  while (!words.empty() && words.front() != "--" && !verbs.commands.back()->get_subcommands({}).empty()) {
    const std::span<const std::string> before = words;
    if (is_flag(words.front())) {
      Commands possible = verbs.commands;
      std::ranges::copy(with_all_below(*verbs.commands.back()), std::back_inserter(possible));
      const auto flag = find_flag(words.front(), possible);
      if (!flag) return std::unexpected(flag.error());
      take_flag(*flag->option, words);
      std::ranges::copy(before.first(before.size() - words.size()), std::back_inserter(verbs.others));
      continue;
    }
    words = words.subspan(1);
    if (const auto command = find_command(before.front(), *verbs.commands.back())) {
      verbs.commands.push_back(*command);
    } else if (typed::same_name(before.front(), "help")) {
      verbs.others.emplace_back("--help");
    } else {
      return std::unexpected(command.error());
    }
  }
  std::ranges::copy(words, std::back_inserter(verbs.others));
  return verbs;
}

// The words of a command line, without the program's name, as CLI11 understands them: each name in its declared
// spelling, and each flag after its command. Error: `invalid`, for an unknown flag or command.
Result<std::vector<std::string>> arrange_words(const CLI::App& app, std::span<const std::string> words) {
  const auto verbs = find_verbs(app, words);
  if (!verbs) return std::unexpected(verbs.error());
  const Commands& commands = verbs->commands;
  // If the command is missing, report that mistake instead of calling the command's flags unknown.
  const bool lacks_command = commands.back()->get_require_subcommand_min() > 0;
  std::vector<std::vector<std::string>> levels(commands.size());
  std::set<const CLI::Option*> given;
  for (words = verbs->others; !words.empty() && words.front() != "--";) {
    const auto flag = find_flag(words.front(), commands);
    if (is_flag(words.front()) && !flag && !lacks_command) return std::unexpected(flag.error());
    if (!is_flag(words.front()) || !flag) {
      levels.back().push_back(words.front());
      words = words.subspan(1);
      continue;
    }
    std::vector<std::string>& level = levels[flag->level];
    if (takes_one_value(*flag->option) && !given.insert(flag->option).second)
      return fail(ErrorCode::invalid, fmt::format("{} is given twice: leave out one of the two", flag->name));
    level.push_back(flag->name);
    const auto value = take_flag(*flag->option, words);
    // The value becomes a separate word, because CLI11 takes the next word as the value of "--name=".
    if (value && flag->option->get_items_expected_max() > 0) level.push_back(*value);
    if (value && flag->option->get_items_expected_max() == 0) level.back() += "=" + *value;
  }
  std::vector<std::string> arranged;
  for (std::size_t level = 0; level < commands.size(); ++level) {
    if (level > 0) arranged.push_back(commands[level]->get_name());
    std::ranges::move(levels[level], std::back_inserter(arranged));
  }
  std::ranges::copy(words, std::back_inserter(arranged));
  return arranged;
}

// Normalizes the text of a number; none if the text is invalid. CLI11 gets only normalized numbers, because it reads
// 010 as 8, -1 as the largest number, and lets "nan" pass every range.
using NumberNormalizer = std::optional<std::string> (*)(std::string_view text);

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
void read_number_with(CLI::Option& option, NumberNormalizer plainer, std::string_view expected) {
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
