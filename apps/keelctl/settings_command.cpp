// keelctl settings: the settings that all members of a running cluster share.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/json.hpp"
#include "core/base/words.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"

namespace keelctl {
namespace {

struct SettingsFlags {
  AdminFlags admin;
  std::vector<std::string> changes;
};

int show(const AdminNodes& nodes, std::size_t member, bool json) {
  const auto report = nodes.report(member);
  if (!report) return print_error(report.error());
  keel::JsonObject shared;
  for (const auto& [name, value] : report->shared_settings)
    shared.add(name, value);
  if (json) return say_line(shared.text()), 0;
  for (const auto& [name, value] : report->settings) {
    const bool is_shared = report->shared_settings.contains(name);
    say_line(fmt::format("{:<22} {:<8} {}", name, value, is_shared ? "shared" : "each node's own"));
  }
  say_line(fmt::format("{:<22} {:<8} shared", "format_level", report->format_level));
  return 0;
}

// Joins the words into a comma-separated list of changes, because the shell splits "election_timeout = 500 ms" into
// several words.
std::string changes_in(const std::vector<std::string>& words) {
  std::string text;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const bool is_name = i + 1 < words.size() && words[i + 1].starts_with('=');
    const bool begins_change = is_name || (words[i].contains('=') && !words[i].starts_with('='));
    text += (begins_change ? "," : " ") + words[i];
  }
  return fmt::format("{}", fmt::join(keel::typed::items_of(text), ", "));
}

int settings(const SettingsFlags& flags) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  const auto member = nodes->find_member();
  if (!member) return print_error(member.error());
  if (flags.changes.empty()) return show(*nodes, *member, flags.admin.json);
  const std::string changes = changes_in(flags.changes);
  return say_done(nodes->ask(*member, "/members", keel::JsonObject().add("settings", changes).text()), flags.admin,
                  changes);
}

}  // namespace

void add_settings_command(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<SettingsFlags>();
  CLI::App* const command = app.add_subcommand("settings", "Show or change the settings that all nodes share");
  add_admin_flags(*command, flags->admin);
  command->add_option("CHANGE", flags->changes, "NAME=VALUE: changes a setting on all nodes, without a restart")
      ->option_text("...");
  command->footer(
      "Example: keelctl settings --admin 127.0.0.1:9101 election_timeout=2s pre_vote=yes\n"
      "The value 'default' gives the choice back to each node's own configuration.");
  command->callback([flags, &chosen] { chosen = [flags] { return settings(*flags); }; });
}

}  // namespace keelctl
