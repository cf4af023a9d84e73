// keelctl backup: copies the state of a running node into one file, through the admin port of any program, or through
// the client port of keelkv (keelkv/server/backup.hpp). For all groups of hosts, see cluster_commands.hpp.
#include <algorithm>
#include <charconv>
#include <future>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "client/credentials.hpp"
#include "common/command_line.hpp"
#include "core/base/words.hpp"
#include "hosts/offline/host_waits.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/replica/backup.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/cluster_commands.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/groups_command.hpp"
#include "keelctl/output.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/data/numbers.hpp"
#include "keelkv/resp/resp_client.hpp"
#include "runtime/tls/blocking.hpp"
#include "server/admin/admin_client.hpp"

namespace keelctl {
namespace {

using namespace std::chrono_literals;
using keel::BackupInfo;
using keel::ErrorCode;
using keel::Result;
using keelkv::RespAnswer;

constexpr auto usual_patience = 30s;
constexpr auto save_patience = std::chrono::hours(6);  // a large state on a slow disk
constexpr std::string_view local_advice = "; --local backs up what this node has, without asking the others";
constexpr std::string_view other_port_advice =
    "--from takes the port for Redis clients (keelkv --listen); for an admin port, use --admin";

struct BackupFlags {
  AdminFlags admin;
  std::string from;
  std::string file;
  keel::BackupOptions backup;
  keel::ClusterBackupOptions of_hosts;
};

// Reads the reply to KEEL BACKUP.
class OfferReader {
 public:
  explicit OfferReader(const RespAnswer& reply) : items_(reply.items) {}

  std::optional<BackupInfo> read() {
    BackupInfo offered;
    keel::LogBase& base = offered.snapshot.base;
    base.position = {keel::Term(number("term")), keel::Index(number("index"))};
    base.time = keel::WallTime(std::chrono::milliseconds(number("time-ms")));
    offered.snapshot.bytes = number("bytes");
    offered.snapshot.checksum = number("checksum", 16);
    auto genesis = keel::decode_genesis(bytes("genesis"));
    auto configuration = keel::decode_configuration(bytes("configuration"));
    if (!is_good_ || !genesis || !configuration) return std::nullopt;
    offered.from = {genesis->cluster_id(), keel::GroupId(), keel::NodeId(number("node"))};
    base.genesis = std::make_shared<const keel::Genesis>(std::move(*genesis));
    base.configuration = std::make_shared<const keel::Configuration>(std::move(*configuration));
    return is_good_ ? std::optional(std::move(offered)) : std::nullopt;
  }

 private:
  std::string_view text(std::string_view name) {
    for (std::size_t i = 0; i + 1 < items_.size(); i += 2) {
      if (items_[i].text == name) return items_[i + 1].text;
    }
    is_good_ = false;
    return {};
  }
  std::uint64_t number(std::string_view name, int base = 10) {
    const std::string_view digits = text(name);
    std::uint64_t value = 0;
    const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), value, base);
    is_good_ = is_good_ && read.ec == std::errc() && read.ptr == digits.data() + digits.size();
    return value;
  }
  keel::ByteView bytes(std::string_view name) { return std::as_bytes(std::span(text(name))); }

  const std::vector<RespAnswer>& items_;
  bool is_good_ = true;
};

class KeelkvSource final : public keel::BackupSource {
 public:
  explicit KeelkvSource(const BackupFlags& options) : options_(options) {}

  Result<BackupInfo> begin() override {
    if (!std::exchange(is_connected_, true)) {
      if (auto connected = connect(); !connected) return std::unexpected(connected.error());
    }
    std::vector<std::string> command{"KEEL", "BACKUP"};
    if (options_.backup.local) command.emplace_back("LOCAL");
    const auto reply = call(command, save_patience);
    if (!reply) return std::unexpected(reply.error());
    auto offered = OfferReader(*reply).read();
    return offered ? Result<BackupInfo>(std::move(*offered)) : strange();
  }

  Result<std::vector<std::byte>> read(keel::Index index, std::uint64_t offset) override {
    const auto part =
        call({"KEEL", "BACKUP-PART", fmt::format("{}", index.value()), fmt::format("{}", offset)}, usual_patience);
    if (!part) return std::unexpected(part.error());
    const keel::ByteView bytes = std::as_bytes(std::span(part->text));
    return std::vector(bytes.begin(), bytes.end());
  }

 private:
  Result<void> connect() {
    const auto port = parse_endpoint(options_.from, "redis", options_.admin);
    if (!port && keel::typed::plain_name(options_.from).starts_with("http") && options_.from.contains("://"))
      return keel::fail(ErrorCode::invalid, at_node(other_port_advice));
    if (!port) return std::unexpected(port.error());
    if (auto used = check_flags_are_used(options_.admin, {.tls_directory = !port->tls.directory.empty()}); !used)
      return used;
    const auto password = password_of(options_.admin);
    if (!password) return std::unexpected(password.error());
    // A password without a user is the node's own password, and is treated like a token.
    const std::string& user = options_.admin.user;
    const bool has_secret = !password->exact.empty();
    const auto tls = keel::client::load_for_caller(port->tls, user, has_secret && user.empty(),
                                                   has_secret && !user.empty(), keel::tls::system_time());
    if (!tls) return std::unexpected(tls.error());
    if (auto connected = client_.connect(port->address.host, port->address.port, usual_patience, tls->get());
        !connected)
      return keel::fail(ErrorCode::io, at_node(connected.error().message));
    // Whitespace around the password usually comes from an editor, but may be part of the password. So both forms are
    // tried.
    const auto known = authenticate(password->tidy);
    const bool is_refused = !known || password->tidy.empty();
    return is_refused && client_.connected() && password->exact != password->tidy ? authenticate(password->exact)
                                                                                  : known;
  }

  Result<void> authenticate(const std::string& password) {
    if (password.empty()) return {};
    const auto known =
        call(options_.admin.user.empty() ? std::vector<std::string>{"AUTH", password}
                                         : std::vector<std::string>{"AUTH", options_.admin.user, password},
             usual_patience);
    return known ? Result<void>() : std::unexpected(known.error());
  }

  Result<RespAnswer> call(const std::vector<std::string>& command, std::chrono::milliseconds patience) {
    auto answer = client_.call(command, patience);
    if (!answer && !has_answered_ && answer.error().code != ErrorCode::denied)
      return keel::fail(ErrorCode::io, at_node(fmt::format("{}; {}", answer.error().message, other_port_advice)));
    if (!answer) return keel::fail(ErrorCode::io, at_node(answer.error().message));
    has_answered_ = true;
    if (answer->kind != RespAnswer::Kind::error) return answer;
    const std::string& text = answer->text;
    if (text.starts_with("NOSNAPSHOT")) return keel::fail(ErrorCode::not_found, at_node(text));
    if (text.starts_with("NOAUTH"))
      return keel::fail(ErrorCode::failed, at_node(fmt::format("this node requires a password: set --password-file, or "
                                                               "the environment variable {}; for a user, also --user",
                                                               password_variable)));
    if (text.starts_with("ERR plain text")) return keel::fail(ErrorCode::failed, at_node(text + " (--tls-dir)"));
    if (text.starts_with("CLUSTERDOWN") || text.starts_with("TRYAGAIN"))
      return keel::fail(ErrorCode::failed, at_node(text + std::string(local_advice)));
    return keel::fail(ErrorCode::failed, at_node(text));
  }

  [[nodiscard]] std::string at_node(std::string_view what) const { return fmt::format("{}: {}", options_.from, what); }
  [[nodiscard]] std::unexpected<keel::Error> strange() const {
    return keel::fail(ErrorCode::failed, at_node("unexpected reply: is this a keelkv node of the same version?"));
  }

  const BackupFlags& options_;
  keelkv::RespClient client_;
  bool is_connected_ = false;
  bool has_answered_ = false;
};

bool was_outvoted(const keel::NodeReport& node) {
  const auto own = std::ranges::find(node.members, node.id, &keel::MemberReport::id);
  return own != node.members.end() && own->verdict == "differs";
}

// Chooses the node to back up. In order of priority: a node whose state does not differ from the majority's; for a
// local backup, the node that has applied most; a node that is ready; a follower, to keep load off the leader.
Result<std::size_t> choose_node(const std::vector<Result<keel::NodeReport>>& reports, bool local) {
  const auto best = std::ranges::max_element(reports, {}, [local](const Result<keel::NodeReport>& node) {
    if (!node) return std::tuple(false, false, std::uint64_t{0}, false, false);
    return std::tuple(true, !was_outvoted(*node), local ? node->applied : 0, node->ready, node->role != "leader");
  });
  if (!*best && best->error().code != ErrorCode::timed_out) return std::unexpected(most_useful_error(reports));
  if (*best && was_outvoted(**best)) {
    say_line(fmt::format(
        "warning: the state of node {} differed from the majority's at the latest check; back up another node",
        (*best)->id));
  }
  return static_cast<std::size_t>(best - reports.begin());
}

bool lacks_leader(const Result<BackupInfo>& copied) {
  return !copied && (copied.error().code == ErrorCode::no_leader || copied.error().code == ErrorCode::timed_out);
}

namespace waits = keel::waits;

waits::Request request_for(const AdminNodes& nodes, std::size_t host, const keel::BackupOptions& backup) {
  const auto found =
      nodes.ask(host, fmt::format("/groups?only=here&limit=1&after={}", backup.group - 1)).objects("groups");
  if (!found.empty() && !found.front().contains("begin")) return waits::Request::other;
  return backup.whole_log ? waits::Request::range_log : waits::Request::range_state;
}

struct GroupCopy {
  Result<BackupInfo> made;
  bool was_cut_short = false;
};

// Tries the group's next host after `corrupt`, because data that is damaged on one host may be intact on another. It does
// so too if a host falls silent or hangs.
GroupCopy try_hosts_of_group(const AdminNodes& nodes, const BackupFlags& flags, const keel::BackupProgress& progress,
                             waits::Attempt attempt) {
  const auto hosts = choose_hosts_of(nodes, flags.backup.group, flags.backup.whole_log);
  if (!hosts) return {std::unexpected(hosts.error())};
  GroupCopy copy;
  for (const std::size_t host : *hosts) {
    const auto substitute = host == hosts->back() ? waits::Substitute::none : waits::Substitute::next;
    const waits::Limits limits =
        waits::limits_for(waits::Purpose::group_backup, request_for(nodes, host, flags.backup), substitute, attempt);
    bool is_silent = false;
    const auto send = [&](std::string_view target, std::string_view change, keel::Duration timeout) {
      auto reply = keel::ask_admin_while_alive(nodes.address(host), target, change, std::min(timeout, limits.timeout),
                                               limits.silence);
      is_silent = !reply && reply.error().code == ErrorCode::timed_out;
      return reply;
    };
    copy.made = keel::back_up_by(send, nodes.address(host), flags.file, flags.backup, progress);
    if (is_silent && limits.may_cut_short()) copy.was_cut_short = true;
    if (copy.made || (copy.made.error().code != ErrorCode::corrupt && !is_silent)) break;
  }
  return copy;
}

Result<BackupInfo> copy_group(const AdminNodes& nodes, const BackupFlags& flags, const keel::BackupProgress& progress) {
  GroupCopy copy;
  for (std::optional attempt = waits::Attempt::first; attempt;
       attempt = waits::attempt_after(*attempt, {.was_cut_short = copy.was_cut_short})) {
    copy = try_hosts_of_group(nodes, flags, progress, *attempt);
    if (copy.made) break;
  }
  if (lacks_leader(copy.made) && !flags.backup.whole_log)
    copy.made.error().message += "; if the group has lost its majority, use --whole-log";
  return copy.made;
}

// `copy` gets the function that shows the progress.
int copy_into_file(const BackupFlags& flags,
                   const std::function<Result<BackupInfo>(const keel::BackupProgress&)>& copy) {
  std::optional<Progress> bar("copying");
  const auto copied = copy([&](std::uint64_t done, std::uint64_t total) { bar->show(done, total); });
  bar.reset();
  if (!copied) return print_error(copied.error());
  const keel::SnapshotInfo& info = copied->snapshot;
  const std::string what = flags.backup.group == 0 ? fmt::format("cluster \"{}\"", info.base.genesis->cluster_name)
                                                   : fmt::format("group {}", flags.backup.group);
  say_line(fmt::format("{}: backup of {} up to entry {} of term {}, {}", flags.file, what,
                       info.base.position.index.value(), info.base.position.term.value(), size_text(info.bytes)));
  return 0;
}

using AskedReports = std::vector<std::shared_future<Result<keel::NodeReport>>>;

// The first host that answers decides, so a silent one costs no time.
bool is_any_a_host(const AskedReports& asked) {
  for (bool is_open = true; std::exchange(is_open, false);) {
    for (const auto& report : asked) {
      const bool has_ended = report.wait_for(1ms) == std::future_status::ready;
      if (has_ended && report.get() && report.get()->groups) return true;
      is_open = is_open || !has_ended;
    }
  }
  return false;
}

int back_up_node(const AdminNodes& nodes, const BackupFlags& flags) {
  AskedReports asked;
  for (std::size_t each = 0; each < nodes.size(); ++each)
    asked.emplace_back(std::async(std::launch::async, [&nodes, each] { return nodes.report(each); }));
  if (is_any_a_host(asked)) {
    if (flags.backup.local)
      return print_error({ErrorCode::invalid, "for hosts, --local needs --group; without a majority, use --whole-log"});
    keel::ClusterBackupOptions options = flags.of_hosts;
    options.whole_log = flags.backup.whole_log;
    return back_up_hosts(nodes, flags.file, options);
  }
  std::vector<Result<keel::NodeReport>> reports;
  for (const auto& report : asked)
    reports.push_back(report.get());
  const auto node = choose_node(reports, flags.backup.local);
  if (!node) return print_error(node.error());
  return copy_into_file(flags, [&](const keel::BackupProgress& progress) {
    auto copied = keel::back_up_through(nodes.address(*node), flags.file, flags.backup, progress);
    if (lacks_leader(copied) && !flags.backup.local) copied.error().message += local_advice;
    return copied;
  });
}

int backup(const BackupFlags& flags) {
  if (!flags.from.empty()) {
    KeelkvSource source(flags);
    return copy_into_file(flags,
                          [&](const auto& progress) { return keel::write_backup(source, flags.file, progress); });
  }
  if (flags.admin.addresses.empty())
    return print_error(
        {ErrorCode::invalid, "name a node: --admin for any program, or --from for keelkv's client port"});
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  if (flags.backup.group == 0) return back_up_node(*nodes, flags);
  return copy_into_file(flags, [&](const auto& progress) { return copy_group(*nodes, flags, progress); });
}

}  // namespace

void add_backup_command(CLI::App& app, Chosen& chosen) {
  const auto options = std::make_shared<BackupFlags>();
  CLI::App* const command =
      app.add_subcommand("backup", "Copy the data of a running cluster into a file or a directory");
  command
      ->add_option("FILE", options->file,
                   "The file to create; an existing one is not replaced. For all groups of hosts: a directory, whose "
                   "last backup stays until this one is complete")
      ->required()
      ->option_text(" ");
  add_admin_ports(
      *command, options->admin,
      "Admin ports, of which one is used, or of all hosts; default: the environment variable KEELCTL_ADMIN");
  command->add_option("--from", options->from, "Instead of --admin: the client address of any keelkv node")
      ->option_text("HOST:PORT");
  command
      ->add_option("--group", options->backup.group,
                   "If the nodes are hosts of many groups: the one to back up; default: all")
      ->check(keel::apps::whole_number(1))
      ->excludes("--from")
      ->option_text("ID");
  command->add_flag("--local", options->backup.local,
                    "Back up what this node has, which may be old, without asking the others: for a cluster without a "
                    "leader");
  command
      ->add_flag("--whole-log", options->backup.whole_log,
                 "For groups that have lost their majority: back up all that the most complete replica has in its log, "
                 "also writes that were never acknowledged")
      ->excludes("--local", "--from");
  command
      ->add_option("--last-index", options->backup.last_index, "With --whole-log: leave out all entries after this one")
      ->check(keel::apps::whole_number(1))
      ->needs("--whole-log", "--group")
      ->option_text("INDEX");
  command->add_flag(
      "--without-gate-data", options->backup.without_gate_data,
      "For a program that keeps files beside the log: they are not in the backup, and you save them yourself");
  add_patience_flag(*command, options->of_hosts.patience)->excludes("--group", "--from");
  command->footer("With --from and without --user, the password is that of the node.");
  command->callback([options, &chosen] { chosen = [options] { return backup(*options); }; });
}

}  // namespace keelctl
