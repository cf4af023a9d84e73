// keelctl log groups, salvage, and the part of verify for hosts: the groups in the directory of a host that does not
// run.
#include "keelctl/stopped_groups.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "hosts/offline/stopped_host.hpp"
#include "keel/storage/posix_disk.hpp"
#include "keelctl/output.hpp"
#include "server/replica/system_platform.hpp"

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

std::filesystem::path database_in(const std::filesystem::path& directory) { return directory / "ranges"; }

bool has_database(const std::string& directory) {
  std::error_code none;
  return exists(database_in(directory) / "CURRENT", none);
}

bool has_ranges(const StoppedHost& host) { return std::ranges::any_of(host.groups(), &StoppedGroup::is_range); }

// RocksDB never changes a table file, so both directories can share those.
keel::Result<void> copy_database(const std::filesystem::path& from, const std::filesystem::path& to) try {
  create_directory(to, from);
  for (const auto& file : std::filesystem::directory_iterator(from)) {
    const std::filesystem::path target = to / file.path().filename();
    std::error_code not_linked;
    if (file.path().extension() == ".sst") create_hard_link(file.path(), target, not_linked);
    if (!exists(target)) copy(file.path(), target, std::filesystem::copy_options::recursive);
  }
  return {};
} catch (const std::filesystem::filesystem_error& failed) {
  return keel::fail(keel::ErrorCode::io, fmt::format("cannot copy the database: {}. Delete {}, and try again",
                                                     failed.what(), to.parent_path().string()));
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
    const bool may_be_lost =
        group.state == StoppedGroup::State::damaged && !group.is_range && group.needs_state_until != keel::Index();
    say_line(fmt::format("group {}: {}{}", group.id.value(), group_state_text(group),
                         may_be_lost ? "; it has no intact snapshot, so it is lost unless its machine has files" : ""));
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
  if (has_ranges(host) && !has_database(directory)) {
    say_line(
        fmt::format("{}: the database of this host's ranges is missing, so the host cannot start. Put it back, or "
                    "let the host join with an empty directory.",
                    database_in(directory).string()));
    say_line(fmt::format("To save groups that have no majority elsewhere: keelctl log salvage {} NEW_DIR", directory));
    return found_problem;
  }
  if (has_ranges(host))
    say_line(fmt::format("{} has the state of the ranges, and was not checked.", database_in(directory).string()));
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

std::string snapshot_text(const StoppedGroup& group) {
  if (group.snapshot != keel::Index()) return std::to_string(group.snapshot.value());
  return group.is_range ? "database" : group.needs_state_until == keel::Index() ? "0" : "own files";
}

int list_stopped_groups(const std::string& directory) {
  return with_stopped_host(directory, [&](StoppedHost& host, keel::Platform&) {
    constexpr std::string_view row = "{:>10} {:>8} {:>12} {:>12} {:>12}  {}";
    say_line(fmt::format(row, "group", "term", "last entry", "readable", "snapshot", "data"));
    for (const StoppedGroup& group : host.groups()) {
      say_line(fmt::format(row, group.id.value(), group.last.term.value(), group.last.index.value(),
                           group.readable_until.value(), snapshot_text(group), group.data));
    }
    return report_with_advice(host, directory);
  });
}

bool lies_in(const std::filesystem::path& inner, const std::filesystem::path& outer) {
  return *relative(absolute(inner), absolute(outer)).begin() != "..";
}

// For each group of which the new directory has only the end of the log.
void say_what_is_left_out(const StoppedHost& host, bool with_database) {
  for (const StoppedGroup& group : host.groups()) {
    if (group.state == StoppedGroup::State::lost || group.needs_state_until == keel::Index()) continue;
    if (!group.is_range) {
      say_line(
          fmt::format("Group {0} has no snapshot of its first {1} entries. If its machine has files of its own, they "
                      "were not copied: put a copy where it finds them, and save the group with "
                      "`keelctl backup FILE --group {0} --local`. If they have more entries than the log, that "
                      "fails, and the files are its newest state.",
                      group.id.value(), group.needs_state_until.value()));
    } else if (!with_database) {
      say_line(fmt::format("Range {} cannot be saved from here: only the missing database has its first {} entries.",
                           group.id.value(), group.needs_state_until.value()));
    }
  }
}

int salvage_groups(const std::string& old, const std::string& made) {
  return with_stopped_host(old, [&](StoppedHost& host, keel::Platform& platform) {
    if (lies_in(made, old)) return print_error({keel::ErrorCode::invalid, "NEW_DIR must lie outside of DIR"});
    report_shared_log(host, old);
    const auto count = std::ranges::count_if(
        host.groups(), [](const StoppedGroup& each) { return each.state != StoppedGroup::State::lost; });
    if (count == 0) return print_error({keel::ErrorCode::corrupt, "there is no group to salvage; nothing was made"});
    if (const auto copied = keel::salvage_host(platform, host, made); !copied) return print_error(copied.error());
    const bool with_database = has_ranges(host) && has_database(old);
    if (const auto copied = with_database ? copy_database(database_in(old), database_in(made)) : keel::Result<void>();
        !copied)
      return print_error(copied.error());
    give_to_owner_of(old, made);
    say_line(fmt::format("{} has {} groups. {} is unchanged.", made, count, old));
    say("Start the host on the new directory, with its old options, and keep clients away. It runs alone: no other\n"
        "host accepts it. Save its groups with `keelctl backup DIR --whole-log`, restore or import them into\n"
        "a working cluster, and delete the new directory.");
    say_what_is_left_out(host, with_database);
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
