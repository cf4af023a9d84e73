// keelctl recover: makes a new cluster from the data of a node whose cluster has lost its majority for good.
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "keel/replica/recover.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/entry_text.hpp"
#include "keelctl/new_cluster_flags.hpp"
#include "keelctl/output.hpp"
#include "keelctl/stopped_store.hpp"
#include "keelkv/config/settings.hpp"

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::Result;
using keel::SurvivorInfo;

struct RecoverOptions {
  std::string old;
  std::string made;       // the new directory; empty: only inspect the old one
  std::string confirmed;  // the old cluster's name
  std::string name;
  std::string address;
  keel::StorePlace store;  // the database that has the log
  std::string store_flag;  // as it was given; empty if the directory names the database
  keel::RecoveryOptions recovery;
  NodeTlsFlags tls;
};

std::string members_text(const keel::Configuration& configuration) {
  std::string list;
  for (const keel::Member& member : configuration.members)
    list += fmt::format("{}{}={}", list.empty() ? "" : ",", member.id.value(), member.address);
  return list;
}

void show(const SurvivorInfo& info) {
  const auto line = [](std::string_view title, const std::string& text) {
    say_line(fmt::format("{:<12}{}", title, text));
  };
  line("node", fmt::format("{} of cluster \"{}\"", info.owner.node.value(), info.cluster));
  line("members", members_text(*info.members));
  if (const std::string access = access_text(info.members->access); !access.empty()) line("access", access);
  line("term", fmt::format("{}", info.term.value()));
  line("last entry", fmt::format("{} of term {}", info.last.index.value(), info.last.term.value()));
  line("committed", fmt::format("entry {}, and perhaps later ones", info.committed.value()));
  line("snapshot", info.snapshot
                       ? fmt::format("up to entry {}, time {}, {}", info.snapshot->base.position.index.value(),
                                     time_text(info.snapshot->base.time), size_text(info.snapshot->bytes))
                       : "none; the log has everything");
  for (const std::string& problem : info.problems)
    line("problem", problem);
}

void explain(const SurvivorInfo& info) {
  say(fmt::format(
      "\nIf a majority of the members is lost for good, this data can become a new cluster:\n"
      "* Run this command on every node that is left. Take the one whose last entry has the highest term; if\n"
      "  several have that, the one with the highest last entry.\n"
      "* Writes after entry {} are lost, even if the lost nodes had acknowledged them.",
      info.last.index.value()));
  if (info.last.index > info.committed) {
    say(fmt::format("* All writes up to there become final, also those after entry {} that were never acknowledged.",
                    info.committed.value()));
  }
}

// Whether the user has named the cluster that is given up.
Result<void> confirm(const SurvivorInfo& info, const RecoverOptions& options) {
  std::string name = options.confirmed;
  if (name.empty()) {
    if (::isatty(STDIN_FILENO) == 0) {
      return keel::fail(ErrorCode::invalid,
                        fmt::format("nothing was changed: confirm with --yes {}, the cluster's name", info.cluster));
    }
    fmt::print("\nType the name of the cluster to go on: ");
    std::fflush(stdout);
    std::getline(std::cin, name);
  }
  if (name == info.cluster) return {};
  return keel::fail(ErrorCode::invalid,
                    fmt::format("nothing was changed: the cluster's name is \"{}\", not \"{}\"", info.cluster, name));
}

Result<keel::ReplicaOptions> replica_options(const SurvivorInfo& info, const RecoverOptions& options) {
  const keel::Member* const member = info.members->find(info.owner.node);
  if (options.address.empty() && member == nullptr)
    return keel::fail(ErrorCode::invalid,
                      "this node is not among the members: say where others will reach it, --address");
  if (const auto address = keelkv::parse_host_port(options.address); !options.address.empty() && !address)
    return std::unexpected(address.error());
  keel::ReplicaOptions made;
  made.cluster = options.name.empty() ? info.cluster : options.name;
  made.id = info.owner.node.value();
  made.members[made.id] = options.address.empty() ? member->address : options.address;
  made.directory = options.made;
  return made;
}

// Lists the subdirectories that recovery does not copy, such as the directory of a ContentStore.
void name_other_directories(const RecoverOptions& options) {
  for (const auto& entry : std::filesystem::directory_iterator(options.old)) {
    if (!entry.is_directory() || entry.path().filename() == "lost+found") continue;
    if (std::error_code missing; std::filesystem::equivalent(entry, options.store.path, missing)) continue;
    say_line(fmt::format("{} was not copied. If a gate keeps its files there, copy it to {} before the first start.",
                         entry.path().string(), options.made));
  }
}

Result<keel::Survivor> open_survivor(const RecoverOptions& options) {
  auto make_log = log_in(options.store);
  if (!make_log && !(options.store_flag.empty() && options.recovery.snapshot_only))
    return std::unexpected(make_log.error());
  keel::ReplicaOptions old;
  old.directory = options.old;
  old.make_log = std::move(make_log).value_or(MakeLog());
  Progress progress("reading");
  return keel::Survivor::open_replica(old,
                                      [&](std::uint64_t done, std::uint64_t total) { progress.show(done, total); });
}

int recover(RecoverOptions options) {
  if (options.store_flag.empty()) options.store = recorded_store(options.old);
  const auto survivor = open_survivor(options);
  if (!survivor) return print_error(survivor.error());
  const SurvivorInfo& info = survivor->info();
  show(info);
  explain(info);
  if (options.made.empty()) {
    say(fmt::format("\nNothing was changed. To go on: keelctl recover {} NEW_DIR{}", options.old, options.store_flag));
    return info.problems.empty() ? 0 : found_problem;
  }
  const auto replica = replica_options(info, options);
  if (!replica) return print_error(replica.error());
  if (const auto fits = check_node_tls(options.tls, *replica); !fits) return print_error(fits.error());
  if (const auto confirmed = confirm(info, options); !confirmed) return print_error(confirmed.error());
  {
    Progress progress("copying");
    const auto made = keel::recover_replica(
        *replica, *survivor, [&](std::uint64_t done, std::uint64_t total) { progress.show(done, total); },
        options.recovery);
    if (!made) return print_error(made.error());
  }
  give_to_owner_of(options.old, options.made);
  say(
      fmt::format("\n{} has the new cluster \"{}\", with all data up to entry {}. Its only member is node {}:\n"
                  "start it with the members {}={} and no others, and add new nodes then.\n"
                  "Servers that have join_through (keelkv: --join) keep all their options.\n"
                  "{} is unchanged. Never start a node on it again. Delete it when the new cluster has all its nodes.",
                  options.made, keel::escape_controls(replica->cluster), info.last.index.value(), replica->id,
                  replica->id, keel::escape_controls(replica->members.at(replica->id)), options.old));
  explain_fencing(options.recovery.fencing);
  explain_access(info.members->access);
  warn_if_revoked(options.tls, *replica, *info.members);
  name_other_directories(options);
  if (options.store.kind != keel::DatabaseKind::other)
    say("Do not give the new node the old database. Its first start makes a new one.");
  return 0;
}

}  // namespace

void add_recover_command(CLI::App& app, Chosen& chosen) {
  const auto options = std::make_shared<RecoverOptions>();
  CLI::App* const command =
      app.add_subcommand("recover", "Make a new cluster from one node, after a majority was lost for good");
  command->add_option("DIR", options->old, "Data directory of a stopped node that is left; it is not changed")
      ->required()
      ->option_text(" ");
  command
      ->add_option("NEW_DIR", options->made,
                   "The node's new data directory; absent or empty. Without it, nothing is made")
      ->option_text(" ");
  command->add_option("--yes", options->confirmed, "Confirm with the old cluster's name instead of at the terminal")
      ->option_text("NAME");
  command->add_option("--name", options->name, "The new cluster's name; default: as before")->option_text("NAME");
  command->add_option("--address", options->address, "Where other nodes will reach this one; default: as before")
      ->option_text("HOST:PORT");
  const auto add_store = [&](const std::string& flag, keel::DatabaseKind kind, const std::string& help) {
    const auto take = [options, flag, kind](const std::string& path) {
      options->store = {kind, path};
      options->store_flag = fmt::format(" {} {}", flag, path);
    };
    return command->add_option_function<std::string>(flag, take, help)->check(CLI::ExistingPath)->option_text("PATH");
  };
  auto* const sqlite = add_store("--sqlite", keel::DatabaseKind::sqlite,
                                 "The file of the node's SqliteStore; default: where the node had it");
  auto* const rocksdb =
      add_store("--rocksdb", keel::DatabaseKind::rocksdb, "The same for the directory of a RocksdbStore")
          ->excludes(sqlite);
  add_store("--lmdb", keel::DatabaseKind::lmdb, "The same for the file of an LmdbLogStore")->excludes(sqlite, rocksdb);
  command->add_flag("--snapshot-only", options->recovery.snapshot_only,
                    "Accept a node without its log, and lose all writes after its snapshot");
  add_node_tls_flags(*command, options->tls);
  add_fencing_flags(*command, options->recovery.fencing);
  command->footer("Without NEW_DIR, it shows what the node has and what would be lost.");
  command->callback([options, &chosen] { chosen = [options] { return recover(*options); }; });
}

}  // namespace keelctl
