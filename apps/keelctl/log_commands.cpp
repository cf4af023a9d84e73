// keelctl log: shows and checks the write-ahead log of a node that does not run.
#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "common/command_line.hpp"
#include "keel/asio/run.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/entry_text.hpp"
#include "keelctl/output.hpp"
#include "keelctl/stopped_groups.hpp"
#include "keelctl/stopped_node.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "stores/storage/wal/log_check.hpp"

namespace keelctl {
namespace {

using keel::Entry;
using keel::ErrorCode;
using keel::Index;
using keel::IndexRange;
using keel::Result;

constexpr std::size_t read_bytes = 4u << 20;
constexpr std::size_t usual_width = 100;

struct DumpOptions {
  std::string directory;
  std::int64_t from = 1;
  std::int64_t to = std::numeric_limits<std::int64_t>::max();
  bool json = false;
  bool full = false;
};

std::string range_text(IndexRange range) {
  return range.first == range.last ? fmt::format("entry {}", range.first.value())
                                   : fmt::format("entries {} to {}", range.first.value(), range.last.value());
}

class Dump {
 public:
  Dump(StoppedNode& node, const DumpOptions& options) : node_(node), options_(options) {}

  int run() {
    if (const auto there = keel::expect_write_ahead_log(node_.disk()); !there)
      return print_error(node_.in_directory(there.error()));
    keel::WriteAheadLog log(node_.disk(), node_.executor(), {.salt_seed = 1}, node_.owner());
    const auto found = log.open();
    if (!found) return print_error(node_.in_directory(found.error()));
    const IndexRange wanted{
        std::max(Index(static_cast<std::uint64_t>(options_.from)), found->base.position.index.next()),
        std::min(Index(static_cast<std::uint64_t>(options_.to)), found->last)};
    if (!options_.json) say_line(entry_titles());
    for (Index next = wanted.first; next <= wanted.last;) {
      const auto entries = keel::run_until_done<std::vector<Entry>>(
          node_.loop(), [&](auto done) { log.read({next, wanted.last}, read_bytes, std::move(done)); });
      if (entries) {
        show(*entries);
        next = entries->back().index.next();
      } else if (entries.error().code == ErrorCode::wrong_version) {
        return print_error(node_.in_directory(entries.error()));
      } else {
        if (unreadable_.empty()) why_ = entries.error().message;
        unreadable_ = {unreadable_.empty() ? next : unreadable_.first, next};
        next = next.next();
      }
    }
    end_unreadable();
    return is_damaged_ ? found_problem : 0;
  }

 private:
  void show(const std::vector<Entry>& entries) {
    end_unreadable();
    const std::size_t width = options_.full ? std::numeric_limits<std::size_t>::max() : usual_width;
    for (const Entry& entry : entries)
      say_line(options_.json ? entry_json(entry) : entry_text(entry, width));
  }

  // Reports consecutive unreadable entries as one range, because one damaged place may affect many entries.
  void end_unreadable() {
    if (unreadable_.empty()) return;
    print_error({ErrorCode::corrupt, fmt::format("cannot read {}: {}", range_text(unreadable_), why_)});
    is_damaged_ = true;
    unreadable_ = none;
  }

  static constexpr IndexRange none{Index(1), Index(0)};
  StoppedNode& node_;
  const DumpOptions& options_;
  IndexRange unreadable_ = none;
  std::string why_;
  bool is_damaged_ = false;
};

int dump(const DumpOptions& options) {
  const auto node = StoppedNode::open(options.directory);
  return node ? Dump(**node, options).run() : print_error(node.error());
}

// `if_intact` is the text that ends the summary line if no damage is found.
int verify_own_log(StoppedNode& node, const std::string& directory, const std::string& if_intact) {
  const auto checked = [&] {
    Progress progress("reading the log");
    return keel::check_log(node.disk(), node.owner(),
                           [&](std::uint64_t done, std::uint64_t total) { progress.show(done, total); });
  }();
  if (!checked) return print_error(node.in_directory(checked.error()));
  for (const keel::LogDamage& damage : checked->damage) {
    say_line(fmt::format("{}/{} at byte {}: {}{}", directory, damage.file, damage.offset, damage.what,
                         damage.entries.empty() ? "" : ": " + range_text(damage.entries)));
  }
  if (const auto& torn = checked->found.torn_tail) {
    say_line(fmt::format("{}/{} at byte {}: an unfinished write of {} bytes; nothing acknowledged was in it", directory,
                         torn->file, torn->offset, torn->bytes));
  }
  const IndexRange entries{checked->found.base.position.index.next(), checked->found.last};
  say_line(
      fmt::format("log of {}: {}, {} in {} files: {}", node.name(),
                  entries.empty() ? fmt::format("no entries after {}", entries.last.value()) : range_text(entries),
                  size_text(checked->bytes), checked->files,
                  checked->damage.empty() ? if_intact : fmt::format("damaged places: {}", checked->damage.size())));
  return checked->damage.empty() ? 0 : found_problem;
}

// A host has two logs to verify: the catalogue's log and the shared log of its groups.
int verify(const std::string& directory) {
  auto node = StoppedNode::open(directory);
  if (!node) return print_error(node.error());
  if ((*node)->identity().group != keel::catalogue_group) return verify_own_log(**node, directory, "no damage");
  const int of_catalogue = verify_own_log(**node, directory, "the catalogue is intact");
  node->reset();
  return std::max(of_catalogue, verify_shared_log(directory));
}

void add_directory(CLI::App& command, std::string& directory) {
  command.add_option("DIR", directory, "Data directory of a stopped node, or a copy of one; it is not changed")
      ->required()
      ->option_text(" ");
}

}  // namespace

void add_log_commands(CLI::App& app, Chosen& chosen) {
  CLI::App* const log = app.add_subcommand("log", "Show or check a stopped node's log")->require_subcommand(1);

  const auto options = std::make_shared<DumpOptions>();
  CLI::App* const show = log->add_subcommand("dump", "Print the entries of the log");
  add_directory(*show, options->directory);
  const auto index = keel::apps::whole_number(1, std::numeric_limits<std::int64_t>::max());
  show->add_option("--from", options->from, "First entry; default: the first in the log")
      ->check(index)
      ->option_text("N");
  show->add_option("--to", options->to, "Last entry; default: the last in the log")->check(index)->option_text("N");
  show->add_flag("--json", options->json, "Print one JSON object per line");
  show->add_flag("--full", options->full, "Do not cut long payloads");
  show->callback([options, &chosen] { chosen = [options] { return dump(*options); }; });

  const auto directory = std::make_shared<std::string>();
  CLI::App* const check = log->add_subcommand("verify", "Read all of the log and name damaged places");
  add_directory(*check, *directory);
  check->callback([directory, &chosen] { chosen = [directory] { return verify(*directory); }; });
  add_stopped_groups_commands(*log, chosen);
}

}  // namespace keelctl
