#include "common/command_words.hpp"

#include <algorithm>
#include <cctype>
#include <optional>
#include <set>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/command_line.hpp"
#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"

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

}  // namespace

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

}  // namespace keel::apps
