// keelctl groups: shows and changes the groups of running hosts.
#include "keelctl/groups_command.hpp"

#include <algorithm>
#include <map>
#include <ranges>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/command_line.hpp"
#include "core/base/json.hpp"
#include "keelctl/cluster_commands.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/new_cluster_flags.hpp"
#include "keelctl/output.hpp"
#include "server/admin/key_text.hpp"

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::JsonObject;
using keel::Result;

constexpr std::uint64_t largest_group_id = std::numeric_limits<std::int64_t>::max();
constexpr std::uint64_t worst_shown = 20;
constexpr std::uint64_t groups_per_page = 500;  // so that a reply with the longest keys is not too large

struct GroupsFlags {
  AdminFlags admin;
  bool all = false;
  std::uint64_t id = 0;
  std::uint64_t host = 0;
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  std::string voters;
  std::string data;
  bool is_range = false;
  std::string begin;
  std::string end;
  std::string file;
  keel::FencingOptions fencing;
  double timeout_seconds = 60;
};

std::string hosts_in(const boost::json::object& fields, std::string_view name) {
  std::vector<std::uint64_t> hosts;
  const auto* const list = fields.if_contains(name);
  boost::system::error_code not_a_number;
  for (const boost::json::value& each : list != nullptr && list->is_array() ? list->get_array() : boost::json::array())
    hosts.push_back(each.to_number<std::uint64_t>(not_a_number));
  return fmt::format("{}", fmt::join(hosts, ","));
}
std::string voters_in(const boost::json::object& group) { return hosts_in(group, "voters"); }

// The keys stay encoded as the host has sent them, without quotes or blanks.
std::string keys_between(std::string_view begin, std::string_view end) {
  return fmt::format("keys [\"{}\", {})", begin, end.empty() ? "end" : fmt::format("\"{}\"", end));
}

// Empty unless the group is a range.
std::string keys_in(const boost::json::object& group) {
  return group.contains("begin") ? keys_between(word_in(group, "begin"), word_in(group, "end")) : "";
}

std::string data_and_keys_in(const boost::json::object& group) {
  const std::string_view data = word_in(group, "data");
  const std::string keys = keys_in(group);
  return fmt::format("{}{}{}", data, data.empty() || keys.empty() ? "" : "  ", keys);
}

// Null if placement is off, and no host wants it.
const boost::json::object* placement_in(const AdminAnswer& host) {
  const auto* const placement = host.fields.if_contains("placement");
  return placement == nullptr ? nullptr : placement->if_object();
}

// The successful answers. If there are none, returns the most useful error.
Result<std::vector<AdminAnswer>> answering(const std::vector<AdminAnswer>& answers) {
  std::vector<AdminAnswer> good;
  std::ranges::copy_if(answers, std::back_inserter(good),
                       [](const AdminAnswer& each) { return each.text.has_value(); });
  if (!good.empty()) return good;
  const auto is_refusal = [](const AdminAnswer& each) {
    return each.text.error().code == ErrorCode::denied || each.text.error().code == ErrorCode::failed;
  };
  const auto refusal = std::ranges::find_if(answers, is_refusal);
  return std::unexpected((refusal == answers.end() ? answers.front() : *refusal).text.error());
}

// Returns true if a warning was printed.
bool warn_if_catalogue_is_old(const AdminAnswer& host) {
  const std::string_view problem = word_in(host.fields, "catalogue_problem");
  if (problem.empty()) return false;
  (void)print_error({ErrorCode::no_leader,
                     fmt::format("the catalogue of host {} may be old, and lack groups that are not on that host: {}",
                                 host.number("host"), problem)});
  return true;
}

// "-" if the host has not sent the field, as for the database of a host without ranges.
std::string size_in(const boost::json::object& fields, std::string_view name) {
  return fields.contains(name) ? size_text(number_in(fields, name)) : "-";
}

void show_storage(const std::vector<AdminAnswer>& hosts) {
  if (std::ranges::none_of(hosts, [](const AdminAnswer& each) { return each.fields.contains("disk_bytes"); })) return;
  constexpr std::string_view row = "{:>5} {:>10} {:>10} {:>5} {:>10} {:>8} {:>11}{}";
  say_line("");
  say_line(fmt::format(row, "host", "data", "disk", "used", "database", "level 0", "to compact", ""));
  for (const AdminAnswer& each : hosts) {
    const auto* const found = each.fields.if_contains("database");
    const boost::json::object database =
        found != nullptr && found->is_object() ? found->get_object() : boost::json::object();
    say_line(fmt::format(
        row, each.number("host"), size_in(each.fields, "replica_bytes"), size_in(each.fields, "disk_bytes"),
        each.fields.contains("disk_bytes") ? fmt::format("{}%", each.number("disk_used_percent")) : "-",
        size_in(database, "bytes"), database.empty() ? "-" : std::to_string(number_in(database, "level0_files")),
        size_in(database, "pending_compaction_bytes"), is_true_in(database, "stalled") ? "  writes are stalled" : ""));
  }
}

void show_totals(const std::vector<AdminAnswer>& hosts) {
  constexpr std::string_view row = "{:>5} {:>9} {:>8} {:>8} {:>12} {:>9} {:>10}{}";
  say_line(fmt::format(row, "host", "replicas", "leads", "awake", "unavailable", "degraded", "log", ""));
  for (const AdminAnswer& each : hosts) {
    if (!each.text) continue;
    const std::string_view zone = word_in(each.fields, "zone");
    const std::string notes = fmt::format("{}{}{}", zone.empty() ? "" : "  zone ", zone,
                                          is_true_in(each.fields, "draining") ? "  drained" : "");
    say_line(fmt::format(row, each.number("host"), each.number("here"), each.number("led_here"), each.number("awake"),
                         each.number("unavailable"), each.number("degraded"), size_text(each.number("log_bytes")),
                         notes));
  }
  for (const AdminAnswer& each : hosts) {
    if (!each.text) say_line(each.text.error().message);
  }
}

// Lists each group once, with the worst state that any host reports for it.
void show_worst(const std::vector<AdminAnswer>& hosts) {
  std::vector<std::pair<int, std::string>> lines;
  std::map<std::string, std::size_t> places;
  for (const AdminAnswer& host : hosts) {
    for (const boost::json::object& group : host.objects("groups")) {
      const std::string_view problem = word_in(group, "problem");
      const int rank = problem.empty() ? 2 : word_in(group, "code") == "no_quorum" ? 1 : 0;
      const std::string keys = keys_in(group);
      const std::string line =
          fmt::format("group {} on {}{}{}: {}", word_in(group, "id"), voters_in(group), keys.empty() ? "" : ", ", keys,
                      rank == 0 ? fmt::format("seen from host {}: {}", host.number("host"), problem)
                                : std::string(rank == 1 ? problem : "a change is in progress"));
      const auto [place, is_new] = places.try_emplace(std::string(word_in(group, "id")), lines.size());
      if (is_new) lines.emplace_back(rank, line);
      lines[place->second] = std::min(lines[place->second], {rank, line});
    }
  }
  const std::multimap<int, std::string> by_rank(lines.begin(), lines.end());
  if (!lines.empty()) say("\nworst groups:");
  for (const auto& [rank, line] : by_rank | std::views::take(worst_shown))
    say_line("  " + line);
}

bool has_group_without_leader(const AdminAnswer& host) {
  return std::ranges::any_of(host.objects("groups"),
                             [](const auto& group) { return word_in(group, "code") == "no_leader"; });
}

void show_placement(const boost::json::object& placement) {
  const std::string_view state = !is_true_in(placement, "on")      ? "off"
                                 : is_true_in(placement, "paused") ? "paused"
                                                                   : "on";
  say_line("");
  say_line(fmt::format("placement is {}; moves in progress: {}", state, number_in(placement, "moving")));
  for (const auto& [name, text] : {std::pair("dead", "dead hosts"), {"leaving", "hosts that are being emptied"}}) {
    if (const std::string hosts = hosts_in(placement, name); !hosts.empty())
      say_line(fmt::format("  {}: {}", text, hosts));
  }
  const auto* const next = placement.if_contains("next");
  for (const boost::json::value& each :
       next != nullptr && next->is_array() ? next->get_array() : boost::json::array()) {
    if (const auto* const move = each.if_object()) {
      say_line(fmt::format("  next: group {} from host {} to host {}, because {}", word_in(*move, "id"),
                           number_in(*move, "from"), number_in(*move, "to"), word_in(*move, "why")));
    }
  }
  if (const std::string_view problem = word_in(placement, "problem"); !problem.empty())
    say_line(fmt::format("  problem: {}", problem));
  if (const std::string_view warning = word_in(placement, "warning"); !warning.empty())
    say_line(fmt::format("  warning: {}", warning));
}

int show_summary(const AdminNodes& nodes, bool json) {
  const std::vector<AdminAnswer> all = nodes.ask_all(fmt::format("/groups?only=worst&limit={}", worst_shown));
  const auto hosts = answering(all);
  if (!hosts) return print_error(hosts.error());
  if (json) {
    for (const AdminAnswer& each : all)
      say_line(each.text ? *each.text
                         : JsonObject().add("admin", each.from).add("error", each.text.error().message).text());
  } else {
    const AdminAnswer& first = hosts->front();
    say_line(fmt::format("{} groups, {} being changed", first.number("in_cluster"), first.number("changing")));
    show_totals(all);
    show_storage(*hosts);
    show_worst(*hosts);
    if (std::ranges::any_of(*hosts, has_group_without_leader))
      say_line("  If most hosts of a group are lost for good, run `keelctl groups recover`.");
    if (const auto* const placement = placement_in(first)) show_placement(*placement);
    if (first.fields.contains("gap_begin")) {
      say("");
      say_line("no range has the " +
               keys_between(word_in(first.fields, "gap_begin"), word_in(first.fields, "gap_end")));
    }
    if (is_true_in(first.fields, "splits_paused"))
      say("\nautomatic splits of ranges are paused until `keelctl groups resume`");
  }
  if (std::ranges::any_of(*hosts, warn_if_catalogue_is_old)) return found_problem;
  const auto is_well = [](const AdminAnswer& each) {
    const auto* const placement = placement_in(each);
    return each.text && each.number("unavailable") + each.number("degraded") == 0 &&
           (placement == nullptr || !placement->contains("problem"));
  };
  return std::ranges::all_of(all, is_well) ? 0 : found_problem;
}

// The position of the first node that answers with the id `host`, or as any host if `host` is 0.
Result<std::size_t> find_host(const AdminNodes& nodes, std::uint64_t host) {
  const std::vector<AdminAnswer> all = nodes.ask_all("/groups?only=all&limit=0");
  if (const auto any = answering(all); !any) return std::unexpected(any.error());
  const auto found = std::ranges::find_if(
      all, [host](const AdminAnswer& each) { return each.text && (host == 0 || each.number("host") == host); });
  if (found != all.end()) return found - all.begin();
  return keel::fail(ErrorCode::not_found, fmt::format("host {} does not answer at any address in --admin", host));
}

// The list of all groups comes from one host, which does not know the state of the other hosts' replicas.
void warn_of_unavailable_replicas(const AdminNodes& nodes) {
  for (const AdminAnswer& host : nodes.ask_all("/groups?only=all&limit=0")) {
    if (!host.text || host.number("unavailable") == 0) continue;
    (void)print_error(
        {ErrorCode::failed, fmt::format("{} groups are unavailable on host {}; without --all, this command says why",
                                        host.number("unavailable"), host.number("host"))});
  }
}

// A host knows only the leaders of its own replicas. The other hosts are asked for the same page.
void add_leaders(std::vector<boost::json::object>& groups, const AdminNodes& nodes, const std::string& page) {
  std::map<std::string, boost::json::object*, std::less<>> lacking;
  for (boost::json::object& group : groups) {
    if (number_in(group, "leader") == 0) lacking.emplace(word_in(group, "id"), &group);
  }
  if (lacking.empty()) return;
  for (const AdminAnswer& host : nodes.ask_all(page)) {
    for (const boost::json::object& group : host.objects("groups")) {
      const auto found = lacking.find(word_in(group, "id"));
      if (found != lacking.end() && number_in(group, "leader") != 0)
        (*found->second)["leader"] = number_in(group, "leader");
    }
  }
}

int show_all(const AdminNodes& nodes, bool json) {
  const auto node = find_host(nodes, 0);
  if (!node) return print_error(node.error());
  constexpr std::string_view row = "{:>8}  {:<12} {:>6}  {}";
  if (!json) say_line(fmt::format(row, "group", "voters", "leader", "data"));
  for (std::string after = "0";;) {
    const std::string target = fmt::format("/groups?only=all&limit={}&after={}", groups_per_page, after);
    const AdminAnswer page = nodes.ask(*node, target);
    if (!page.text) return print_error(page.text.error());
    std::vector<boost::json::object> groups = page.objects("groups");
    add_leaders(groups, nodes, target);
    for (const boost::json::object& group : groups) {
      const std::uint64_t leader = number_in(group, "leader");
      const std::string size = group.contains("bytes") ? fmt::format("{:>9}  ", size_in(group, "bytes")) : "";
      say_line(json ? boost::json::serialize(group)
                    : fmt::format(row, word_in(group, "id"),
                                  voters_in(group) + (is_true_in(group, "changing") ? "*" : ""),
                                  leader == 0 ? "-" : std::to_string(leader), size + data_and_keys_in(group)));
    }
    if (groups.size() < groups_per_page) {
      if (!json) warn_of_unavailable_replicas(nodes);
      return warn_if_catalogue_is_old(page) ? found_problem : 0;
    }
    after = word_in(groups.back(), "id");
  }
}

int show_groups(const GroupsFlags& flags) {
  if (flags.admin.addresses.empty())
    return print_error({ErrorCode::invalid, "--admin is required; or set the environment variable KEELCTL_ADMIN"});
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  return flags.all ? show_all(*nodes, flags.admin.json) : show_summary(*nodes, flags.admin.json);
}

int change_groups(const GroupsFlags& flags, std::string_view verb, JsonObject body, std::string_view what) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  const auto node = find_host(*nodes, flags.host);
  if (!node) return print_error(node.error());
  const auto timeout =
      std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>(flags.timeout_seconds));
  body.add("timeout_ms", timeout.count());
  return say_done(nodes->ask(*node, fmt::format("/groups/{}", verb), body.text(), timeout + std::chrono::seconds(30)),
                  flags.admin, what);
}

JsonObject new_group_in(const GroupsFlags& flags) {
  JsonObject body = JsonObject().add("id", flags.id).add("voters", flags.voters).add("data", flags.data);
  if (flags.is_range) {
    // JSON cannot carry bytes that are not UTF-8. The host reports an invalid key.
    for (const auto& [name, text] : {std::pair("begin", flags.begin), {"end", flags.end}}) {
      const auto key = keel::parse_key_text(text);
      body.add(name, key ? keel::key_text(*key) : text);
    }
  }
  return body;
}

class GroupsCommand {
 public:
  GroupsCommand(CLI::App& app, Chosen& chosen, const char* name, const char* help, int (*run)(const GroupsFlags&))
      : command_(*app.add_subcommand(name, help)) {
    add_admin_flags(command_, flags_->admin);
    command_.add_option("--timeout", flags_->timeout_seconds, "How long to wait; default: 60. The change goes on")
        ->check(CLI::Range(0.001, 86'400.0))
        ->option_text("SECONDS");
    command_.callback([flags = flags_, &chosen, run] { chosen = [flags, run] { return run(*flags); }; });
  }

  GroupsCommand& number(const char* name, std::uint64_t GroupsFlags::* member, const char* help) {
    command_.add_option(name, (*flags_).*member, help)
        ->required()
        ->check(keel::apps::whole_number(1, largest_group_id))
        ->option_text(*name == '-' ? "ID" : " ");
    return *this;
  }
  GroupsCommand& group() { return number("GROUP", &GroupsFlags::id, "The group's id"); }
  GroupsCommand& new_group(bool needs_voters) {
    group();
    command_
        .add_option("--voters", flags_->voters,
                    needs_voters ? "The hosts that get a replica (required)"
                                 : "The hosts that get a replica; default: placement chooses them")
        ->required(needs_voters)
        ->option_text("ID,...");
    command_.add_option("--data", flags_->data, "What the program gets with the group's id")->option_text("TEXT");
    return *this;
  }
  void range() {
    CLI::Option* const range =
        command_.add_flag("--range", flags_->is_range, "Make it a range; by default of all keys");
    command_.add_option("--begin", flags_->begin, "The range's first key; %XX stands for a byte")
        ->needs(range)
        ->option_text("KEY");
    command_.add_option("--end", flags_->end, "The first key after the range")->needs(range)->option_text("KEY");
  }
  void backup() {
    command_.add_option("BACKUP", flags_->file, "The path of the backup on that host")->required()->option_text(" ");
    add_fencing_flags(command_, flags_->fencing);
    for (const auto& [name, key, help] :
         {std::tuple("--begin", &flags_->begin, "Take only the range's keys from this one on; %XX stands for a byte"),
          std::tuple("--end", &flags_->end,
                     "Take only the keys before this one. Give both bounds, unless one is open")})
      command_.add_option(name, *key, help)
          ->each([flags = flags_](const auto&) { flags->is_range = true; })
          ->option_text("KEY");
  }

 private:
  CLI::App& command_;
  const std::shared_ptr<GroupsFlags> flags_ = std::make_shared<GroupsFlags>();
};

int create_group(const GroupsFlags& flags) {
  return change_groups(flags, "create", new_group_in(flags), fmt::format("created group {}", flags.id));
}

int import_group(const GroupsFlags& flags) {
  JsonObject body = new_group_in(flags);
  body.add("file", flags.file)
      .add("above", flags.fencing.above.value())
      .add("above_term", flags.fencing.above_term.value())
      .add("keep_position", flags.fencing.keep_position);
  return change_groups(flags, "import", body, fmt::format("imported group {}", flags.id));
}

int move_group(const GroupsFlags& flags) {
  return change_groups(flags, "move", JsonObject().add("id", flags.id).add("from", flags.from).add("to", flags.to),
                       fmt::format("moved group {} from host {} to host {}", flags.id, flags.from, flags.to));
}

int remove_group(const GroupsFlags& flags) {
  return change_groups(flags, "remove", JsonObject().add("id", flags.id), fmt::format("removed group {}", flags.id));
}

int drain_host(const GroupsFlags& flags) {
  return change_groups(flags, "drain", {},
                       fmt::format("host {} hands over its leaderships until it restarts", flags.host));
}

int pause_placement(const GroupsFlags& flags) {
  return change_groups(flags, "pause", {}, "placement and automatic splits are paused");
}

int resume_placement(const GroupsFlags& flags) {
  return change_groups(flags, "resume", {}, "placement and automatic splits are resumed");
}

int keep_host(const GroupsFlags& flags) {
  return change_groups(flags, "keep", JsonObject().add("host", flags.id),
                       fmt::format("host {} is not being emptied", flags.id));
}

}  // namespace

// Prefers a host whose replica can serve and does not lead, to keep load off the leader.
Result<std::vector<std::size_t>> choose_hosts_of(const AdminNodes& nodes, std::uint64_t group, bool by_log) {
  const std::vector<AdminAnswer> all = nodes.ask_all(fmt::format("/groups?only=here&limit=1&after={}", group - 1));
  if (const auto any = answering(all); !any) return std::unexpected(any.error());
  using Rank = std::tuple<std::uint64_t, std::uint64_t, int>;
  const auto rank = [group, by_log](const AdminAnswer& host) -> Rank {
    const std::vector<boost::json::object> found = host.objects("groups");
    if (found.empty() || word_in(found.front(), "id") != std::to_string(group)) return {};
    const boost::json::object& replica = found.front();
    if (by_log) return {number_in(replica, "last_term"), number_in(replica, "last_index"), 1};
    const std::string_view code = word_in(replica, "code");
    if (!code.empty() && code != "no_quorum") return {0, 0, 1};
    return {0, 0, number_in(replica, "leader") == host.number("host") ? 2 : 3};
  };
  const Rank best = rank(*std::ranges::max_element(all, {}, rank));
  std::vector<std::size_t> chosen;
  for (std::size_t place = 0; place < all.size(); ++place) {
    if (rank(all[place]) == best) chosen.push_back(place);
  }
  if (best != Rank()) return chosen;
  return keel::fail(ErrorCode::not_found,
                    fmt::format("no host in --admin has group {}: keelctl groups --all lists its hosts", group));
}

std::vector<std::uint64_t> hosts_that_cannot_serve(const AdminNodes& nodes) {
  std::vector<std::uint64_t> hosts;
  for (const AdminAnswer& host : nodes.ask_all("/groups?only=all&limit=0")) {
    if (host.text && host.number("unavailable") > 0) hosts.push_back(host.number("host"));
  }
  return hosts;
}

void add_groups_commands(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<GroupsFlags>();
  CLI::App& groups = *app.add_subcommand("groups", "Show the totals and the worst groups of running hosts");
  add_admin_ports(groups, flags->admin,
                  "Admin ports of the hosts to ask; default: the environment variable KEELCTL_ADMIN");
  groups.add_flag("--json", flags->admin.json, "Print JSON, one object per line");
  groups.add_flag("--all", flags->all, "List every group instead");
  groups.require_subcommand(0, 1);
  groups.footer(
      "Sizes: data is the host's replicas, with erased keys until they are compacted; disk is what Keel has and could "
      "still get; used includes its reserve; level 0 and to compact are RocksDB's backlog.\n"
      "Exit status: 0 all is well; 1 a host does not answer, a group cannot serve or lacks a host, or placement has a "
      "problem.");
  groups.callback([flags, &groups, &chosen] {
    if (groups.get_subcommands().empty()) chosen = [flags] { return show_groups(*flags); };
  });
  GroupsCommand(groups, chosen, "create", "Create an empty group", create_group).new_group(false).range();
  GroupsCommand(groups, chosen, "import", "Create a group from a backup of a group or a replica", import_group)
      .new_group(true)
      .number("--host", &GroupsFlags::host, "The voter that has the file (required)")
      .backup();
  add_groups_recover_command(groups, chosen);
  GroupsCommand(groups, chosen, "move", "Move a replica to another host; the opposite move cancels", move_group)
      .group()
      .number("--from", &GroupsFlags::from, "The host that has it (required)")
      .number("--to", &GroupsFlags::to, "The host that gets it (required)");
  GroupsCommand(groups, chosen, "remove", "Delete a group and its data on all hosts", remove_group).group();
  GroupsCommand(groups, chosen, "drain", "Make a host hand over all leaderships", drain_host)
      .number("HOST", &GroupsFlags::host, "The host's id");
  GroupsCommand(groups, chosen, "pause", "Begin no further automatic moves, splits or merges", pause_placement);
  GroupsCommand(groups, chosen, "resume", "Allow automatic moves, splits and merges again", resume_placement);
  GroupsCommand(groups, chosen, "keep", "Stop emptying a host whose removal has begun", keep_host)
      .number("HOST", &GroupsFlags::id, "The host's id");
}

}  // namespace keelctl
