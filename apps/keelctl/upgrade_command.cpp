// keelctl upgrade: converts a data directory of Keel 0.1.
#include <fmt/format.h>

#include "keel/replica/upgrade.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"
#include "keelkv/config/addresses.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace keelctl {
namespace {

struct UpgradeFlags {
  std::string directory;
  std::string first_members;
};

keel::Result<keel::UpgradeReport> convert_directory(const UpgradeFlags& flags) {
  keel::UpgradeOptions options;
  if (!flags.first_members.empty()) {
    const auto members = keelkv::parse_members(flags.first_members);
    if (!members) return keel::fail(members.error().code, "--first-cluster: " + members.error().message);
    for (const keel::Member& member : *members)
      options.first_members[member.id.value()] = member.address;
  }
  options.mark_command = keelkv::mark_rules_of_0_1;
  Progress progress("converting");
  options.progress = [&](std::uint64_t done, std::uint64_t total) { progress.show(done, total); };
  return keel::upgrade_directory(flags.directory, options);
}

int upgrade(const UpgradeFlags& flags) {
  const auto report = convert_directory(flags);
  if (!report) return print_error(report.error());
  if (!report->converted) {
    say_line(fmt::format("{} has the current format: nothing to do.", flags.directory));
    return 0;
  }
  if (report->last == keel::Index()) {
    say_line(fmt::format("{} is converted. It had no entries.", flags.directory));
    return 0;
  }
  say_line(fmt::format("{} is converted: node {} of cluster \"{}\", term {}, entries up to {}.", flags.directory,
                       report->node.value(), report->cluster, report->term.value(), report->last.value()));
  std::vector<keel::Member> members;
  for (const auto& [id, address] : report->first_members)
    members.push_back({.id = keel::NodeId(id), .address = address});
  if (members.size() < 2) return 0;
  say_line("First members: " + keelkv::list_of(members));
  say_line(
      "Convert the other members too, then start all as before. If one shows other first members, convert it again "
      "with "
      "--first-cluster and this list.");
  return 0;
}

}  // namespace

void add_upgrade_command(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<UpgradeFlags>();
  CLI::App* const command = app.add_subcommand("upgrade", "Convert a data directory of Keel 0.1");
  command->add_option("DIR", flags->directory, "Data directory of a stopped node; converted in place")
      ->required()
      ->option_text(" ");
  command
      ->add_option("--first-cluster", flags->first_members,
                   "Replace the addresses in the log's first entry, if they differ between the members")
      ->option_text("ID=HOST:PORT,...");
  command->footer("It is safe to interrupt: run it again. The disk needs space for a second copy of the log.");
  command->callback([flags, &chosen] { chosen = [flags] { return upgrade(*flags); }; });
}

}  // namespace keelctl
