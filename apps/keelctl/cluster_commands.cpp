#include "keelctl/cluster_commands.hpp"

#include <algorithm>
#include <cstdio>
#include <thread>

#include <fmt/format.h>

#include "common/command_line.hpp"
#include "common/option_names.hpp"
#include "hosts/formats/range_format.hpp"
#include "hosts/offline/group_recovery.hpp"
#include "keelctl/output.hpp"
#include "server/admin/admin_client.hpp"

namespace keelctl {
namespace {

class NamedHostPorts final : public keel::HostPorts {
 public:
  explicit NamedHostPorts(const AdminNodes& nodes) : nodes_(nodes) {}

  [[nodiscard]] std::size_t size() const override { return nodes_.size(); }
  [[nodiscard]] std::string name(std::size_t port) const override {
    return fmt::format("{}:{}", nodes_.address(port).host, nodes_.address(port).port);
  }
  keel::Result<keel::AdminReply> post(std::size_t port, std::string_view target, std::string_view body,
                                      keel::Duration timeout, keel::Duration silence) override {
    return keel::ask_admin_while_alive(nodes_.address(port), target, body, timeout, silence);
  }
  keel::Result<keel::BackupInfo> back_up(std::size_t port, const std::filesystem::path& file,
                                         const keel::BackupOptions& options, keel::Duration timeout,
                                         keel::Duration silence) override {
    const auto send = [&](auto target, auto body, auto usual) {
      return post(port, target, body, std::min(usual, timeout), silence);
    };
    Progress bar("copying");
    return keel::back_up_by(send, nodes_.address(port), file, options,
                            [&](std::uint64_t done, std::uint64_t total) { bar.show(done, total); });
  }
  [[nodiscard]] keel::Instant now() const override {
    return keel::Instant(std::chrono::steady_clock::now().time_since_epoch());
  }
  void pause(keel::Duration time) override { std::this_thread::sleep_for(time); }

 private:
  const AdminNodes& nodes_;
};

// A log file shows the progress too.
void say_step(const std::string& line) {
  say_line(keel::apps::with_keelctl_flags(line));
  std::fflush(stdout);
}

// AdminNodes explains a wrong address, token or certificate best.
keel::Result<AdminNodes> reach_nodes(const AdminFlags& admin) {
  auto nodes = AdminNodes::of(admin);
  if (!nodes) return nodes;
  const auto reports = nodes->reports();
  if (std::ranges::any_of(reports, [](const auto& each) { return each.has_value(); })) return nodes;
  return std::unexpected(most_useful_error(reports));
}

struct GroupsRecoverFlags {
  AdminFlags admin;
  keel::GroupRecoveryOptions recovery;
  bool is_confirmed = false;
};

int recover_groups(const GroupsRecoverFlags& flags) {
  const auto nodes = reach_nodes(flags.admin);
  if (!nodes) return print_error(nodes.error());
  NamedHostPorts ports(*nodes);
  keel::GroupRecovery recovery(ports, flags.recovery);
  const auto plan = recovery.plan();
  if (!plan) return print_error(plan.error());
  if (plan->empty()) {
    say_line(flags.recovery.group == 0 ? "no group has lost its majority"
                                       : fmt::format("there is no group {} without a majority", flags.recovery.group));
    return 0;
  }
  say_line(fmt::format("groups without a majority: {}", plan->size()));
  for (const keel::LostGroup& lost : *plan)
    say_step("  " + keel::describe_recovery(lost));
  say("Each gets a new id. Writes that only its lost hosts have are gone, and writes that were never acknowledged may\n"
      "appear. Make sure that the lost hosts are off.");
  if (!flags.is_confirmed) {
    say_line("Nothing was changed. To carry out this plan, repeat the command with --yes.");
    return found_problem;
  }
  const std::size_t failures = recovery.run(*plan, say_step);
  say_line(fmt::format("recovered {} of {} groups", plan->size() - failures, plan->size()));
  return failures == 0 ? 0 : found_problem;
}

}  // namespace

int back_up_hosts(const AdminNodes& nodes, const std::string& directory, const keel::ClusterBackupOptions& options) {
  NamedHostPorts ports(nodes);
  const auto saved = keel::back_up_cluster(ports, directory, options, say_step);
  if (!saved) return print_error(saved.error());
  for (const std::string& missing : saved->missing)
    say_step("not saved: " + missing);
  for (const keel::KeyRange& gap : saved->gaps)
    say_line("the backup has no range with the keys " + keel::multi::describe(gap));
  say_line(fmt::format("{}: backup of {} groups, {}; {} were unchanged", directory, saved->groups,
                       size_text(saved->bytes), saved->unchanged));
  return saved->missing.empty() ? 0 : found_problem;
}

int restore_hosts(const AdminFlags& admin, const std::string& directory, const keel::ClusterRestoreOptions& options) {
  const auto nodes = reach_nodes(admin);
  if (!nodes) return print_error(nodes.error());
  NamedHostPorts ports(*nodes);
  const auto restored = keel::restore_cluster(ports, directory, options, say_step);
  if (!restored) return print_error(restored.error());
  for (const std::string& why : restored->left_out)
    say_step("not restored: " + why);
  const std::string skipped = restored->damaged == 0 ? "" : fmt::format(", apart from {} skipped", restored->damaged);
  const std::string outcome = restored->left_out.empty() ? "is complete" + skipped : "has left out data";
  say_line(fmt::format("{}: the restore {}. The backup has {} groups; {} were restored now, {}", directory, outcome,
                       restored->in_backup, restored->restored, size_text(restored->bytes)));
  return restored->damaged == 0 && restored->left_out.empty() ? 0 : found_problem;
}

int verify_backup_of_hosts(const std::string& directory) {
  const auto checked = keel::verify_cluster_backup(directory, say_step);
  if (!checked) return print_error(checked.error());
  say_line(fmt::format("{}: backup of {} groups: {}", directory, checked->in_backup,
                       checked->damaged == 0 ? "no damage" : fmt::format("{} cannot be restored", checked->damaged)));
  return checked->damaged == 0 ? 0 : found_problem;
}

CLI::Option* add_patience_flag(CLI::App& command, keel::Duration& patience) {
  const auto take = [&patience](double seconds) {
    patience = std::chrono::round<keel::Duration>(std::chrono::duration<double>(seconds));
  };
  return command.add_option_function<double>("--timeout", take, "For hosts: how long to try one group; default: 60")
      ->check(CLI::Range(0.001, 86'400.0))
      ->option_text("SECONDS");
}

void add_groups_recover_command(CLI::App& groups, Chosen& chosen) {
  const auto flags = std::make_shared<GroupsRecoverFlags>();
  CLI::App& command =
      *groups.add_subcommand("recover", "Replace the groups that have lost their majority, from their survivors");
  add_admin_ports(command, flags->admin,
                  "Admin ports of all running hosts (required; default: the environment variable KEELCTL_ADMIN)")
      ->required();
  command.add_flag("--yes", flags->is_confirmed, "Carry out the plan; otherwise it is only shown");
  const auto add_number = [&](const char* name, std::uint64_t& number, const char* text, const char* help) {
    return command.add_option(name, number, help)->check(keel::apps::whole_number(1))->option_text(text);
  };
  CLI::Option* const group = add_number("--group", flags->recovery.group, "ID", "Only this group");
  add_number("--new-id", flags->recovery.new_id, "ID", "With --group: the id of its replacement; default: any")
      ->needs(group);
  add_number("--last-index", flags->recovery.last_index, "INDEX", "With --group: leave out all entries after this one")
      ->needs(group);
  add_patience_flag(command, flags->recovery.patience);
  command.footer("Exit status: 0 no group is without a majority any more; 1 some still are.");
  command.callback([flags, &chosen] { chosen = [flags] { return recover_groups(*flags); }; });
}

}  // namespace keelctl
