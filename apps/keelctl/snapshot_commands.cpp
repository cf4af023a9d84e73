// keelctl snapshot: makes running nodes save a snapshot, and lists and checks those of a stopped node.
#include <algorithm>
#include <filesystem>

#include <fmt/format.h>

#include "common/command_line.hpp"
#include "core/base/json.hpp"
#include "core/base/try.hpp"
#include "hosts/offline/backup_directory.hpp"
#include "keel/asio/run.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "keel/storage/snapshot_file.hpp"
#include "keelctl/cluster_commands.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/entry_text.hpp"
#include "keelctl/groups_command.hpp"
#include "keelctl/output.hpp"
#include "keelctl/stopped_node.hpp"

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::Result;
using keel::SnapshotInfo;

constexpr std::size_t piece_bytes = 4u << 20;

// Reads the whole snapshot, which makes the store verify it.
Result<void> read_through(StoppedNode& node, keel::SnapshotStore& store, const SnapshotInfo& info) {
  const std::uint64_t index = info.base.position.index.value();
  Progress progress(fmt::format("reading the snapshot at {}", index));
  for (std::uint64_t offset = 0; offset < info.bytes;) {
    progress.show(offset, info.bytes);
    const auto piece = keel::run_until_done<std::vector<std::byte>>(
        node.loop(), [&](auto done) { store.read(info.base.position.index, offset, piece_bytes, std::move(done)); });
    if (!piece) return std::unexpected(piece.error());
    offset += piece->size();
  }
  return {};
}

void show_access(const SnapshotInfo& info) {
  if (const std::string text = access_text(info.base.configuration->access); !text.empty()) say_line("  " + text);
}

// Verifies a file written by `keelctl backup`.
int verify_file(const std::string& name) {
  const auto file = keel::SnapshotFile::open(name);
  if (!file) return print_error(file.error());
  const SnapshotInfo& info = file->info();
  {
    Progress progress("reading the backup");
    const auto source = file->source([&](std::uint64_t done) { progress.show(done, info.bytes); });
    for (std::size_t size = 1; size > 0;) {
      Result<std::vector<std::byte>> piece;
      source->read(piece_bytes, [&](auto bytes) { piece = std::move(bytes); });
      if (!piece) return print_error(piece.error());
      size = piece->size();
    }
  }
  say_line(fmt::format("backup of cluster \"{}\" up to entry {} of term {}, time {}, {}, checksum {:016x}: no damage",
                       info.base.genesis->cluster_name, info.base.position.index.value(),
                       info.base.position.term.value(), time_text(info.base.time), size_text(info.bytes),
                       info.checksum));
  show_access(info);
  return 0;
}

int look_at_snapshots(const std::string& directory, bool verify) {
  if (verify && std::filesystem::is_regular_file(directory)) return verify_file(directory);
  const auto opened = StoppedNode::open(directory);
  if (!opened && verify && keel::BackupDirectory::has_manifest(directory)) return verify_backup_of_hosts(directory);
  if (!opened) return print_error(opened.error());
  StoppedNode& node = **opened;
  keel::FileSnapshotStore store(node.disk(), node.executor(), node.owner());
  auto found = store.open();
  if (!found) return print_error(node.in_directory(found.error()));
  if (found->snapshots.empty() && found->damaged.empty()) say_line(fmt::format("{} has no snapshots", node.name()));
  for (const SnapshotInfo& info : found->snapshots) {
    Result<void> good;
    if (verify) good = read_through(node, store, info);
    if (!good && good.error().code != ErrorCode::corrupt) return print_error(node.in_directory(good.error()));
    if (!good) found->damaged.push_back(good.error().message);
    say_line(fmt::format("snapshot at entry {} of term {}, time {}, {}, checksum {:016x}{}",
                         info.base.position.index.value(), info.base.position.term.value(), time_text(info.base.time),
                         size_text(info.bytes), info.checksum,
                         !verify ? ""
                         : good  ? ": no damage"
                                 : ": damaged"));
    show_access(info);
  }
  for (const std::string& what : found->damaged)
    print_error(node.in_directory({ErrorCode::corrupt, what}));
  return found->damaged.empty() ? 0 : found_problem;
}

struct SaveFlags {
  AdminFlags admin;
  std::uint64_t group = 0;
  keel::Duration timeout = std::chrono::minutes(1);
};

// A local backup begins with a snapshot, so this needs no route of its own.
Result<std::string> save_on(const AdminNodes& nodes, std::size_t node, const SaveFlags& flags) {
  KEEL_ASSIGN(const keel::NodeReport report, nodes.report(node));
  if (report.groups && flags.group == 0)
    return keel::fail(ErrorCode::invalid, fmt::format("node {} is a host: name a group with --group", report.id));
  keel::JsonObject request;
  request.add("local", true).add("without_gate_data", true);
  request.add("timeout_ms", std::chrono::ceil<std::chrono::milliseconds>(flags.timeout).count());
  if (flags.group != 0) request.add("group", flags.group);
  const AdminAnswer saved = nodes.ask(node, "/backup", request.text(), (2 * flags.timeout) + std::chrono::seconds(3));
  KEEL_TRY(saved.text);
  const std::uint64_t index = saved.number("index");
  const std::uint64_t bytes = saved.number("bytes");
  if (flags.admin.json) return keel::JsonObject().add("id", report.id).add("index", index).add("bytes", bytes).text();
  return fmt::format("node {} has a snapshot at entry {}, {}", report.id, index, size_text(bytes));
}

bool lacks_group(const AdminNodes& nodes, std::size_t host, std::uint64_t group) {
  const AdminAnswer here = nodes.ask(host, fmt::format("/groups?only=here&limit=1&after={}", group - 1));
  const auto found = here.objects("groups");
  return here.text && (found.empty() || word_in(found.front(), "id") != std::to_string(group));
}

// One node at a time, because a node may answer nobody while it saves.
int save_snapshots(const SaveFlags& flags) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  if (flags.group != 0) {
    if (const auto any = choose_hosts_of(*nodes, flags.group); !any) return print_error(any.error());
  }
  int status = 0;
  for (std::size_t node = 0; node < nodes->size(); ++node) {
    if (flags.group != 0 && lacks_group(*nodes, node, flags.group)) continue;
    const auto saved = save_on(*nodes, node, flags);
    if (saved) {
      say_line(*saved);
    } else {
      if (flags.admin.json) say_line(keel::JsonObject().add("error", saved.error().message).text());
      status = std::max(status, print_error(saved.error()));
    }
  }
  return status;
}

void add_save_command(CLI::App& snapshot, Chosen& chosen) {
  const auto flags = std::make_shared<SaveFlags>();
  CLI::App& command = *snapshot.add_subcommand("save", "Make each running node in --admin save a snapshot now");
  add_admin_flags(command, flags->admin);
  command.add_option("--group", flags->group, "For hosts: the group whose replicas save one")
      ->check(keel::apps::whole_number(1))
      ->option_text("ID");
  add_patience_flag(command, flags->timeout)->description("How long to wait for one node; default: 60");
  command.callback([flags, &chosen] { chosen = [flags] { return save_snapshots(*flags); }; });
}

}  // namespace

void add_snapshot_commands(CLI::App& app, Chosen& chosen) {
  CLI::App* const snapshot =
      app.add_subcommand("snapshot", "Save a snapshot now, or list or check those of a stopped node")
          ->require_subcommand(1);
  add_save_command(*snapshot, chosen);
  const auto add = [&](const char* name, const char* help, bool verify) {
    const auto directory = std::make_shared<std::string>();
    CLI::App* const command = snapshot->add_subcommand(name, help);
    command
        ->add_option(verify ? "DIR_OR_FILE" : "DIR", *directory,
                     fmt::format("Data directory of a stopped node, or a copy of one{}; it is not changed",
                                 verify ? ", or a backup's file or directory" : ""))
        ->required()
        ->option_text(" ");
    command->callback([directory, verify, &chosen] { chosen = [=] { return look_at_snapshots(*directory, verify); }; });
  };
  add("list", "Print the snapshots that there are", false);
  add("verify", "Read all snapshots and name damaged files", true);
}

}  // namespace keelctl
