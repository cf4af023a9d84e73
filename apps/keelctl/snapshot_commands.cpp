// keelctl snapshot: lists and checks the snapshots of a node that does not run.
#include <filesystem>

#include <fmt/format.h>

#include "hosts/offline/backup_directory.hpp"
#include "keel/asio/run.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "keel/storage/snapshot_file.hpp"
#include "keelctl/cluster_commands.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/entry_text.hpp"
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

}  // namespace

void add_snapshot_commands(CLI::App& app, Chosen& chosen) {
  CLI::App* const snapshot =
      app.add_subcommand("snapshot", "List or check a stopped node's snapshots")->require_subcommand(1);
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
