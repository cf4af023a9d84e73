#include "keelctl/program.hpp"

#include <cstdio>
#include <exception>

#include "common/command_line.hpp"
#include "common/shell_support.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"

namespace keelctl {

int run_program(int argc, char** argv) {
  CLI::App app("The operator's tool for keelkv, and for the data directories of all programs that use Keel.",
               "keelctl");
  app.set_version_flag("--version", "keelctl " KEEL_VERSION);
  keel::apps::add_generate_flag(app);
  app.require_subcommand(1);
  app.footer(
      "keelctl COMMAND --help lists the flags of a command.\n"
      "Exit status: 0 done; 1 a problem was found; 2 invalid flags, or the command could not be carried out.");
  Chosen chosen;
  add_status_command(app, chosen);
  add_verify_command(app, chosen);
  add_accept_release_command(app, chosen);
  add_transfer_command(app, chosen);
  add_members_commands(app, chosen);
  add_groups_commands(app, chosen);
  add_settings_command(app, chosen);
  add_events_command(app, chosen);
  add_recipe_commands(app, chosen);
  add_cert_commands(app, chosen);
  add_user_commands(app, chosen);
  add_tls_commands(app, chosen);
  add_log_commands(app, chosen);
  add_snapshot_commands(app, chosen);
  add_backup_command(app, chosen);
  add_restore_command(app, chosen);
  add_recover_command(app, chosen);
  add_upgrade_command(app, chosen);
  try {
    keel::apps::parse_command_line(app, argc, argv);
  } catch (const CLI::ParseError& error) {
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
