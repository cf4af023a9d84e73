// keelctl log groups, salvage, and the part of verify for hosts: the groups in the directory of a host that does not
// run.
#include "keelctl/stopped_groups.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "keel/storage/posix_disk.hpp"
#include "keelctl/output.hpp"
#include "server/offline/groups/stopped_host.hpp"
#include "server/threads/system_platform.hpp"

namespace keelctl {
namespace {

using keel::StoppedGroup;
using keel::StoppedHost;

int with_stopped_host(const std::string& directory, const std::function<int(StoppedHost&, keel::Platform&)>& use) {
  keel::SystemPlatform platform;
  const auto disk = keel::PosixDisk::open_read_only(directory, platform.executor());
  if (!disk) return print_error(disk.error());
  const auto host = StoppedHost::open(**disk);
  if (host) return use(**host, platform);
  keel::Error error = host.error();
  if (error.code == keel::ErrorCode::locked)
    error.message = "a host is running on this directory: stop it, or read a copy";
  return print_error({error.code, fmt::format("{}: {}", directory, error.message)});
}

std::string group_state_text(const StoppedGroup& group) {
  if (group.state == StoppedGroup::State::restorable) return "complete with what parity restores";
  if (group.state == StoppedGroup::State::uncertain)
    return "readable, but the lost changes may include writes of this group";
  if (group.state == StoppedGroup::State::damaged) {
    return fmt::format("damaged; readable up to entry {} of {}", group.readable_until.value(),
                       group.last.index.value());
  }
  return group.state == StoppedGroup::State::lost ? "lost; nothing can be saved" : "intact";
}

int report_shared_log(StoppedHost& host, const std::string& directory) {
  const std::vector<std::string>& problems = host.survey().problems();
  for (const std::string& problem : problems)
    say_line(fmt::format("{}/{}", directory, problem));
  std::size_t affected = 0;
  for (const StoppedGroup& group : host.groups()) {
    if (group.state == StoppedGroup::State::intact) continue;
    say_line(fmt::format("group {}: {}", group.id.value(), group_state_text(group)));
    ++affected;
  }
  const bool is_well = problems.empty() && affected == 0;
  const std::string damage = fmt::format("problems: {}, groups affected: {}{}", problems.size(), affected,
                                         host.survey().can_start() ? "" : ", and any that were lost without a trace");
  say_line(fmt::format("shared log of host {}: {} groups found: {}", host.identity().node.value(), host.groups().size(),
                       is_well ? "no damage" : damage));
  return is_well ? 0 : found_problem;
}

int report_with_advice(StoppedHost& host, const std::string& directory) {
  const int status = report_shared_log(host, directory);
  if (host.survey().can_start()) {
    if (host.configuration() == nullptr) {
      say_line(
          fmt::format("The catalogue's log cannot be read. If the host does not start, put missing files back, or save "
                      "its groups: keelctl log salvage {} NEW_DIR",
                      directory));
    } else if (status != 0) {
      say_line("The shared log can still be opened. A start repairs what it can.");
    }
    return status;
  }
  say_line("The host cannot start on this directory. Put missing files back, or let it join with an empty one.");
  if (!host.groups().empty())
    say_line(fmt::format("To save groups that have no majority elsewhere: keelctl log salvage {} NEW_DIR", directory));
  return status;
}

int list_stopped_groups(const std::string& directory) {
  return with_stopped_host(directory, [&](StoppedHost& host, keel::Platform&) {
    constexpr std::string_view row = "{:>10} {:>8} {:>12} {:>12} {:>12}  {}";
    say_line(fmt::format(row, "group", "term", "last entry", "readable", "snapshot", "data"));
    for (const StoppedGroup& group : host.groups()) {
      say_line(fmt::format(row, group.id.value(), group.last.term.value(), group.last.index.value(),
                           group.readable_until.value(), group.snapshot.value(), group.data));
    }
    return report_with_advice(host, directory);
  });
}

bool lies_in(const std::filesystem::path& inner, const std::filesystem::path& outer) {
  return *relative(absolute(inner), absolute(outer)).begin() != "..";
}

int salvage_groups(const std::string& old, const std::string& made) {
  return with_stopped_host(old, [&](StoppedHost& host, keel::Platform& platform) {
    if (lies_in(made, old)) return print_error({keel::ErrorCode::invalid, "NEW_DIR must lie outside of DIR"});
    report_shared_log(host, old);
    const auto count = std::ranges::count_if(
        host.groups(), [](const StoppedGroup& each) { return each.state != StoppedGroup::State::lost; });
    if (count == 0) return print_error({keel::ErrorCode::corrupt, "there is no group to salvage; nothing was made"});
    if (const auto copied = keel::salvage_host(platform, host, made); !copied) return print_error(copied.error());
    give_to_owner_of(old, made);
    say_line(fmt::format("{} has {} groups. {} is unchanged.", made, count, old));
    say("Start the host on the new directory, with its old options, and keep clients away. It runs alone: no other\n"
        "host accepts it. Save each group with `keelctl backup FILE --group N --whole-log`, import the files into\n"
        "a working cluster, and delete the new directory.");
    if (host.configuration() == nullptr)
      say("The catalogue cannot be read, so the new directory has no users and no revoked certificates.");
    return 0;
  });
}

}  // namespace

int verify_shared_log(const std::string& directory) {
  return with_stopped_host(directory,
                           [&](StoppedHost& host, keel::Platform&) { return report_with_advice(host, directory); });
}

void add_stopped_groups_commands(CLI::App& log, Chosen& chosen) {
  const auto old = std::make_shared<std::string>();
  const auto made = std::make_shared<std::string>();
  CLI::App* const list = log.add_subcommand("groups", "List and check the groups of a stopped host");
  CLI::App* const copy = log.add_subcommand("salvage", "Copy the groups of a host that cannot start, to back them up");
  for (CLI::App* const command : {list, copy})
    command->add_option("DIR", *old, "Data directory of a stopped host; it is not changed")
        ->required()
        ->option_text(" ");
  copy->add_option("NEW_DIR", *made, "Directory for the copy; absent or empty")->required()->option_text(" ");
  list->callback([old, &chosen] { chosen = [old] { return list_stopped_groups(*old); }; });
  copy->callback([old, made, &chosen] { chosen = [old, made] { return salvage_groups(*old, *made); }; });
}

}  // namespace keelctl
