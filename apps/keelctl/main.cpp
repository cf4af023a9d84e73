// keelctl: the operator's tool for Keel's data directories and for keelkv.
#include <cstdio>
#include <exception>

#include "common/command_line.hpp"
#include "common/shell_support.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"

int main(int argc, char** argv) {
  CLI::App app("The operator's tool for keelkv, and for the data directories of all programs that use Keel.",
               "keelctl");
  app.set_version_flag("--version", "keelctl " KEEL_VERSION);
  keel::apps::add_generate_flag(app);
  app.require_subcommand(1);
  app.footer(
      "keelctl COMMAND --help lists the flags of a command.\n"
      "Exit status: 0 done; 1 a problem was found; 2 invalid flags, or the command could not be carried out.");
  keelctl::Chosen chosen;
  keelctl::add_status_command(app, chosen);
  keelctl::add_verify_command(app, chosen);
  keelctl::add_transfer_command(app, chosen);
  keelctl::add_members_commands(app, chosen);
  keelctl::add_groups_commands(app, chosen);
  keelctl::add_settings_command(app, chosen);
  keelctl::add_events_command(app, chosen);
  keelctl::add_cert_commands(app, chosen);
  keelctl::add_user_commands(app, chosen);
  keelctl::add_tls_commands(app, chosen);
  keelctl::add_log_commands(app, chosen);
  keelctl::add_snapshot_commands(app, chosen);
  keelctl::add_backup_command(app, chosen);
  keelctl::add_restore_command(app, chosen);
  keelctl::add_recover_command(app, chosen);
  keelctl::add_upgrade_command(app, chosen);
  try {
    keel::apps::parse_command_line(app, argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : keelctl::not_done;
  }
  try {
    const int status = chosen();
    if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return status;
    return keelctl::print_error({keel::ErrorCode::io, "cannot write to standard output"});
  } catch (const std::exception& error) {
    return keelctl::print_error({keel::ErrorCode::failed, error.what()});
  }
}
