// Completion scripts and manual pages, made from a CLI11 command line.
#include "common/shell_support.hpp"

#include <algorithm>
#include <cctype>
#include <functional>
#include <map>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/command_line.hpp"

namespace keel::apps {
namespace {

std::string replace_all(std::string text, std::string_view from, std::string_view to) {
  for (std::size_t at = text.find(from); at != text.npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
  return text;
}

std::string shell_quoted(const std::string& text) { return "'" + replace_all(text, "'", R"('\'')") + "'"; }

// "keelctl log dump"
std::string path_of(const CLI::App& command) {
  return command.get_parent() == nullptr ? command.get_name()
                                         : path_of(*command.get_parent()) + " " + command.get_name();
}

std::vector<const CLI::App*> commands_in(const CLI::App& app) { return app.get_subcommands({}); }

void for_each_command(const CLI::App& app, const std::function<void(const CLI::App&)>& call) {
  call(app);
  for (const CLI::App* each : commands_in(app))
    for_each_command(*each, call);
}

// "--admin", or "-h,--help"
std::vector<std::string> flags_of(const CLI::Option& option) {
  std::vector<std::string> flags;
  for (const std::string& name : option.get_snames())
    flags.push_back("-" + name);
  for (const std::string& name : option.get_lnames())
    flags.push_back("--" + name);
  return flags;
}

std::vector<const CLI::Option*> options_of(const CLI::App& command, bool positional) {
  return command.get_options([=](const CLI::Option* option) { return flags_of(*option).empty() == positional; });
}

enum class ValueKind { other, choice, file, directory };
ValueKind kind_of(std::string_view value) {
  if (value.contains('|')) return ValueKind::choice;
  // A BACKUP is a file of the server, which is often the machine that the shell runs on.
  if (value.ends_with("FILE") || value == "BACKUP") return ValueKind::file;
  return value.ends_with("DIR") ? ValueKind::directory : ValueKind::other;
}

// "YES|NO" -> "yes no"
std::string choices_in(std::string value) {
  std::ranges::transform(value, value.begin(), [](unsigned char c) { return std::tolower(c); });
  return replace_all(std::move(value), "|", " ");
}

// The arguments of bash's `compgen`.
std::string compgen_for(std::string_view value) {
  switch (kind_of(value)) {
    case ValueKind::choice: return "-W " + shell_quoted(choices_in(std::string(value)));
    case ValueKind::file: return "-f";
    case ValueKind::directory: return "-d";
    case ValueKind::other: break;
  }
  return "-W ''";
}

std::string bash_words(const CLI::App& command) {
  std::vector<std::string> flags;
  for (const CLI::Option* option : options_of(command, false))
    std::ranges::copy(flags_of(*option), std::back_inserter(flags));
  std::vector<std::string> commands;
  for (const CLI::App* each : commands_in(command))
    commands.push_back(each->get_name());
  std::string words = fmt::format("flags={}", shell_quoted(fmt::format("{}", fmt::join(flags, " "))));
  const auto arguments = options_of(command, true);
  const auto first =
      std::ranges::find_if(arguments, [](const auto* each) { return kind_of(label_of(*each)) == ValueKind::file; });
  if (!commands.empty()) {
    words += fmt::format(" how=(-W {})", shell_quoted(fmt::format("{}", fmt::join(commands, " "))));
  } else if (!arguments.empty()) {
    words += fmt::format(" how=({})", compgen_for(label_of(first == arguments.end() ? *arguments.front() : **first)));
  }
  return words;
}

constexpr std::string_view bash_script = R"(# Completion of @NAME@ for bash, printed by: @NAME@ --generate bash
_@NAME@() {
  local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD - 1]} command=@NAME@ flags= word
  local -a how=()
  if [[ $cur == = ]]; then
    cur=
  elif [[ $prev == = ]]; then
    prev=${COMP_WORDS[COMP_CWORD - 2]}
  fi
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$command $word" in
@COMMANDS@
    esac
  done
  case $command in
@WORDS@
  esac
  [[ $cur != -* && ${#how[@]} != 0 ]] || how=(-W "$flags")
  case "$command $prev" in
@VALUES@
  esac
  mapfile -t COMPREPLY < <(compgen "${how[@]}" -- "$cur")
  [[ ${how[0]} == -W ]] || compopt -o filenames 2>/dev/null
}
complete -F _@NAME@ @NAME@
)";

// `(yes no)`, `_files`, ...: how zsh completes a value.
std::string zsh_action(std::string_view value) {
  switch (kind_of(value)) {
    case ValueKind::choice: return "(" + choices_in(std::string(value)) + ")";
    case ValueKind::file: return "_files";
    case ValueKind::directory: return "_files -/";
    case ValueKind::other: break;
  }
  return " ";
}

std::string zsh_text(std::string text) {
  for (const std::string_view special : {"\\", "[", "]", ":"})
    text = replace_all(std::move(text), special, "\\" + std::string(special));
  return text;
}

std::string zsh_function(const CLI::App& command) {
  const std::string function = "_" + replace_all(path_of(command), " ", "_");
  std::string text = function + "() {\n  local context state state_descr line\n  typeset -A opt_args\n  _arguments -C";
  const auto add = [&](const std::string& spec) { text += " \\\n    " + shell_quoted(spec); };
  for (const CLI::Option* option : options_of(command, false)) {
    const std::string value = label_of(*option);
    for (const std::string& flag : flags_of(*option)) {
      add(fmt::format("{}{}[{}]{}", flag, value.empty() ? "" : "=", zsh_text(option->get_description()),
                      value.empty() ? "" : fmt::format(":{}:{}", zsh_text(value), zsh_action(value))));
    }
  }
  for (const CLI::Option* option : options_of(command, true))
    add(fmt::format(":{}:{}", zsh_text(label_of(*option)), zsh_action(label_of(*option))));
  const auto commands = commands_in(command);
  if (commands.empty()) return text + "\n}\n";
  text +=
      " \\\n    ':command:->command' '*::argument:->argument'\n  case $state in\n    command)\n      local -a "
      "commands=(";
  for (const CLI::App* each : commands)
    text += "\n        " + shell_quoted(each->get_name() + ":" + zsh_text(each->get_description()));
  text += "\n      )\n      _describe command commands\n      ;;\n    argument)\n      case $line[1] in\n";
  for (const CLI::App* each : commands)
    text += fmt::format("        {}) {}_{} ;;\n", each->get_name(), function, each->get_name());
  return text + "      esac\n      ;;\n  esac\n}\n";
}

// Escapes text for the manual page, where a leading dot would begin a roff command.
std::string roff(const std::string& text) {
  std::string safe = replace_all(replace_all(text, "\\", "\\e"), "-", "\\-");
  safe = replace_all(std::move(safe), "\n", "\n.br\n");
  if (safe.starts_with('.') || safe.starts_with('\'')) safe.insert(0, "\\&");
  return safe;
}

std::string usage_of(const CLI::App& command) {
  std::string usage = "\\fB" + roff(path_of(command)) + "\\fR [\\fIOPTIONS\\fR]";
  for (const CLI::Option* option : options_of(command, true)) {
    const std::string value = "\\fI" + roff(label_of(*option)) + "\\fR";
    usage += option->get_required() ? " " + value : " [" + value + "]";
  }
  return usage + (commands_in(command).empty() ? "" : " \\fICOMMAND\\fR");
}

std::string options_text(const CLI::App& command) {
  std::string text;
  for (const bool positional : {true, false}) {
    for (const CLI::Option* option : options_of(command, positional)) {
      if (option == command.get_help_ptr() && command.get_parent() != nullptr) continue;  // --help is listed once
      const std::string value = label_of(*option);
      const std::string flags = fmt::format("{}", fmt::join(flags_of(*option), ", "));
      text += fmt::format(".TP\n{}{}{}\n{}\n", positional ? "" : "\\fB" + roff(flags) + "\\fR",
                          positional || value.empty() ? "" : " ", value.empty() ? "" : "\\fI" + roff(value) + "\\fR",
                          roff(option->get_description()));
    }
  }
  return text;
}

}  // namespace

std::string bash_completion(const CLI::App& app) {
  std::vector<std::string> commands;
  std::vector<std::string> words;
  std::map<std::string, std::vector<std::string>> values;  // flags, by how their value is completed
  for_each_command(app, [&](const CLI::App& command) {
    const std::string path = path_of(command);
    if (&command != &app) commands.push_back(shell_quoted(path));
    words.push_back(fmt::format("    {}) {} ;;", shell_quoted(path), bash_words(command)));
    for (const CLI::Option* option : options_of(command, false)) {
      if (label_of(*option).empty()) continue;
      for (const std::string& flag : flags_of(*option))
        values[compgen_for(label_of(*option))].push_back(shell_quoted(path + " " + flag));
    }
  });
  const std::string known =
      commands.empty() ? "      *) ;;" : fmt::format("      {}) command+=\" $word\" ;;", fmt::join(commands, " | "));
  std::string script = replace_all(std::string(bash_script), "@NAME@", app.get_name());
  script = replace_all(std::move(script), "@COMMANDS@", known);
  script = replace_all(std::move(script), "@WORDS@", fmt::format("{}", fmt::join(words, "\n")));
  std::string cases;
  for (const auto& [how, flags] : values)
    cases += fmt::format("{}    {}) how=({}) ;;", cases.empty() ? "" : "\n", fmt::join(flags, " | "), how);
  return replace_all(std::move(script), "@VALUES@", cases);
}

std::string zsh_completion(const CLI::App& app) {
  const std::string& name = app.get_name();
  std::string script = fmt::format("#compdef {0}\n# Completion of {0} for zsh, printed by: {0} --generate zsh\n", name);
  for_each_command(app, [&](const CLI::App& command) { script += "\n" + zsh_function(command); });
  // The script works both when zsh autoloads it as a function body and when a user's startup file sources it.
  return script + fmt::format("\nif [[ $funcstack[1] == _{0} ]]; then _{0} \"$@\"; else compdef _{0} {0}; fi\n", name);
}

std::string manual_page(const CLI::App& app) {
  const std::string& name = app.get_name();
  std::string title = name;
  std::ranges::transform(title, title.begin(), [](unsigned char c) { return std::toupper(c); });
  const std::string about = app.get_description();
  const std::string prefix = name + ": ";
  std::string page =
      fmt::format(".TH {} 1 \"\" \"{}\" \"Keel\"\n.SH NAME\n{} \\- {}\n.SH SYNOPSIS\n{}\n", title, roff(app.version()),
                  roff(name), roff(about.starts_with(prefix) ? about.substr(prefix.size()) : about), usage_of(app));
  page += ".SH OPTIONS\n" + options_text(app);
  if (!commands_in(app).empty()) page += ".SH COMMANDS\n";
  for_each_command(app, [&](const CLI::App& command) {
    if (&command == &app || !commands_in(command).empty()) return;
    page += fmt::format(".SS {}\n{}\n{}", usage_of(command), roff(command.get_description()), options_text(command));
    if (!command.get_footer().empty()) page += ".PP\n" + roff(command.get_footer()) + "\n";
  });
  if (!app.get_footer().empty()) page += ".SH NOTES\n" + roff(app.get_footer()) + "\n";
  return page;
}

void add_generate_flag(CLI::App& app) {
  const auto generate = [&app](const std::string& what) {
    std::string text = what == "man" ? manual_page(app) : what == "zsh" ? zsh_completion(app) : bash_completion(app);
    text.pop_back();  // the code that prints the text adds the last newline
    throw CLI::CallForVersion(text, 0);
  };
  app.add_option_function<std::string>("--generate", generate,
                                       "Print a completion script for this shell, or the manual page, and exit")
      ->transform(any_spelling())
      ->check(CLI::IsMember({"bash", "zsh", "man"}))
      ->option_text("bash|zsh|man");
#if CLI11_VERSION_MAJOR > 2 || CLI11_VERSION_MINOR >= 2
  app.get_option("--generate")->trigger_on_parse();  // otherwise the missing command is reported first
#endif
}

}  // namespace keel::apps
