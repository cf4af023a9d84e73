// keelctl restore: makes the data directory of one node of a new cluster from a backup. For running hosts, see
// cluster_commands.hpp.
#include <cstdlib>

#include <fmt/format.h>

#include "keel/replica/restore.hpp"
#include "keelctl/cluster_commands.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/new_cluster_flags.hpp"
#include "keelctl/output.hpp"
#include "keelkv/config/settings.hpp"

namespace keelctl {
namespace {

using keel::Result;

constexpr std::string_view restore_settings[] = {"id", "cluster", "name"};  // names of keelkv settings

struct RestoreOptions {
  std::string file;
  std::string directory;
  std::map<std::string_view, std::string> given;
  keel::FencingOptions fencing;
  NodeTlsFlags tls;
  AdminFlags admin;
  keel::ClusterRestoreOptions of_hosts;
};

Result<keel::ReplicaOptions> replica_options(const RestoreOptions& options) {
  keelkv::KvSettings settings;
  for (const auto& [name, value] : options.given) {
    if (auto set = apply_setting(*keelkv::find_setting(name), settings, value); !set)
      return keel::fail(keel::ErrorCode::invalid, "--" + set.error().message);
  }
  if (const auto resolved = keelkv::resolve_id(settings); !resolved)
    return keel::fail(keel::ErrorCode::invalid, "--id: " + resolved.error().message);
  if (const auto distinct = keelkv::check_distinct_addresses(settings.cluster); !distinct)
    return keel::fail(keel::ErrorCode::invalid, "--cluster: " + distinct.error().message);
  keel::ReplicaOptions made;
  made.cluster = settings.name;
  made.id = settings.id.value();
  made.directory = options.directory;
  for (const keel::Member& member : settings.cluster)
    made.members[member.id.value()] = member.address;
  return made;
}

int restore(const RestoreOptions& options) {
  const auto replica = replica_options(options);
  if (!replica) return print_error(replica.error());
  if (const auto fits = check_node_tls(options.tls, *replica); !fits) return print_error(fits.error());
  const auto file = keel::SnapshotFile::open(options.file);
  if (!file) return print_error(file.error());
  const keel::SnapshotInfo& info = file->info();
  {
    Progress progress("restoring");
    const auto restored = keel::restore_replica(
        *replica, *file, [&](std::uint64_t done) { progress.show(done, info.bytes); }, options.fencing);
    if (!restored) return print_error(restored.error());
  }
  give_to_owner_of(options.directory, options.directory);
  say_line(fmt::format("{}: node {} of the new cluster \"{}\", with the data of \"{}\" up to entry {}, {}",
                       options.directory, replica->id, replica->cluster, info.base.genesis->cluster_name,
                       info.base.position.index.value(), size_text(info.bytes)));
  explain_fencing(options.fencing);
  explain_access(info.base.configuration->access);
  warn_if_revoked(options.tls, *replica, *info.base.configuration);
  return 0;
}

// The flags of the other form would have no effect.
Result<void> check_restore_form(const CLI::App& command, bool is_for_node) {
  const auto is_given = [&](const std::string& flag) { return command.count(flag) > 0; };
  for (const std::string_view name : restore_settings) {
    const std::string flag = fmt::format("--{}", name);
    if (is_given(flag) == is_for_node) continue;
    return keel::fail(keel::ErrorCode::invalid, is_for_node ? flag + " is required" : "DIR is required with " + flag);
  }
  for (const char* const flag :
       is_for_node ? std::vector{"--missing", "--skip-damaged", "--timeout"} : std::vector{"--tls-mode"}) {
    if (!is_given(flag)) continue;
    return keel::fail(keel::ErrorCode::invalid,
                      fmt::format("{} has no effect {} DIR: leave it out", flag, is_for_node ? "with" : "without"));
  }
  return {};
}

int restore_either(const CLI::App& command, RestoreOptions options) {
  const bool is_for_node = command.count("DIR") > 0;
  if (const auto valid = check_restore_form(command, is_for_node); !valid) return print_error(valid.error());
  if (is_for_node) return restore(options);
  if (options.admin.addresses.empty()) {
    return print_error({keel::ErrorCode::invalid,
                        "name the running hosts in --admin or KEELCTL_ADMIN; or, to restore one node, name its DIR"});
  }
  if (!options.tls.directory.empty()) options.admin.tls_directory = options.tls.directory;
  options.of_hosts.fencing = options.fencing;
  return restore_hosts(options.admin, options.file, options.of_hosts);
}

}  // namespace

void add_restore_command(CLI::App& app, Chosen& chosen) {
  const auto options = std::make_shared<RestoreOptions>();
  CLI::App* const command = app.add_subcommand(
      "restore", "Make the data directory of one node of a new cluster from a backup, or restore all groups of hosts");
  command
      ->add_option("FILE", options->file,
                   "The backup: the same file for every node. For running hosts: the directory of their backup")
      ->required()
      ->option_text(" ");
  command->add_option("DIR", options->directory, "The node's new data directory; absent or empty. Not for hosts")
      ->option_text(" ");
  for (const std::string_view name : restore_settings) {
    const keelkv::Setting& setting = *keelkv::find_setting(name);
    command
        ->add_option(fmt::format("--{}", name), options->given[name],
                     fmt::format("{} (required with DIR)", setting.help))
        ->option_text(std::string(setting.value));
  }
  add_admin_ports(*command, options->admin,
                  "For hosts: their admin ports; default: the environment variable KEELCTL_ADMIN");
  // With DIR, this flag names the node's certificates, for which the environment has no default.
  command->remove_option(command->get_option("--tls-dir"));
  if (const char* const preset = std::getenv("KEELCTL_TLS_DIR")) options->admin.tls_directory = preset;
  add_node_tls_flags(*command, options->tls);
  command->add_flag("--missing", options->of_hosts.only_missing,
                    "For hosts that have lost only some groups: restore just the keys that no range has");
  command->add_flag("--skip-damaged", options->of_hosts.skips_damaged,
                    "For hosts: restore the other groups if files are missing or damaged");
  add_patience_flag(*command, options->of_hosts.patience);
  add_fencing_flags(*command, options->fencing);
  command->footer(
      "Run it for every node, with the same FILE and the same flags but --id. Then start the nodes with that id, name "
      "and cluster. Once the cluster has started, do not restore a node again: let it join with an empty directory.\n"
      "For hosts, run it once without DIR, and repeat it after an interruption. --tls-dir then has your certificate.\n"
      "Exit status: 0 all is restored; 1 a file is damaged, or data was left out; 2 any other error.");
  command->callback(
      [options, command, &chosen] { chosen = [options, command] { return restore_either(*command, *options); }; });
}

}  // namespace keelctl
