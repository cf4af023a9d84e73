#include "keelctl/program.hpp"

#include <cstdio>
#include <exception>
#include <initializer_list>
#include <span>
#include <vector>

#include "common/command_line.hpp"
#include "common/shell_support.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"

namespace keelctl {
namespace {

// --help shows the groups in this order.
void add_commands(CLI::App& app, Chosen& chosen) {
  const auto add_group = [&](const char* heading, std::initializer_list<void (*)(CLI::App&, Chosen&)> adders) {
    const std::size_t before = app.get_subcommands({}).size();
    for (const auto add : adders)
      add(app, chosen);
    const std::vector<CLI::App*> all = app.get_subcommands({});
    for (CLI::App* const command : std::span(all).subspan(before))
      command->group(heading);
  };
  add_group("Watch a cluster", {add_status_command, add_events_command, add_verify_command, add_recipe_commands});
  add_group("Change a cluster", {add_members_commands, add_transfer_command, add_settings_command,
                                 add_accept_release_command, add_groups_commands});
  add_group("Back up and recover", {add_backup_command, add_restore_command, add_recover_command});
  add_group("Control access", {add_cert_commands, add_user_commands, add_tls_commands});
  add_group("Work with a node's files", {add_snapshot_commands, add_log_commands, add_upgrade_command});
}

}  // namespace

int run_program(int argc, char** argv) {
  CLI::App app("The operator's tool for the clusters of any program that uses Keel, including keelkv.", "keelctl");
  app.set_version_flag("--version", "keelctl " KEEL_VERSION);
  keel::apps::add_generate_flag(app);
  app.require_subcommand(1);
  app.footer(
      "keelctl COMMAND --help lists the flags of a command.\n"
      "Exit status: 0 done; 1 a problem was found; 2 invalid flags, or the command could not be carried out.");
  Chosen chosen;
  add_commands(app, chosen);
  try {
    keel::apps::parse_command_line(app, argc, argv);
  } catch (const CLI::ParseError& error) {
    if (dynamic_cast<const CLI::RequiredError*>(&error) != nullptr && app.get_subcommands().empty())
      std::fputs(app.help().c_str(), stderr);
    return app.exit(error) == 0 ? 0 : not_done;
  }
  try {
    const int status = chosen();
    if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return status;
    return print_error({keel::ErrorCode::io, "cannot write to standard output"});
  } catch (const std::exception& error) {
    return print_error({keel::ErrorCode::failed, error.what()});
  }
}

}  // namespace keelctl
