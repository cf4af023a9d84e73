// keelctl status: the nodes of a running cluster, as they and their leader see it.
#include <unistd.h>

#include <algorithm>
#include <map>
#include <thread>

#include <fmt/ranges.h>

#include "common/command_line.hpp"
#include "core/base/json.hpp"
#include "keel/node/state_check.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/format_levels.hpp"
#include "keelctl/groups_command.hpp"
#include "keelctl/output.hpp"
#include "keelctl/tls_state.hpp"

namespace keelctl {
namespace {

constexpr auto watch_interval = std::chrono::seconds(1);
constexpr std::uint64_t notable_silence_ms = 1000;

struct StatusFlags {
  AdminFlags admin;
  bool watch = false;
  std::uint64_t can_stop = 0;
};

using Nodes = std::vector<keel::Result<keel::NodeReport>>;
using keel::MemberReport;
using keel::NodeReport;

std::string line(std::string_view node, std::string_view role, std::string_view term, std::string_view commit,
                 std::string_view lag, std::string_view disk, std::string_view free, std::string_view version,
                 std::string_view note) {
  std::string text = fmt::format("{:>5}  {:<9} {:>6} {:>12} {:>8} {:>9} {:>9}  {:<8}  {}", node, role, term, commit,
                                 lag, disk, free, version, note);
  text.resize(text.find_last_not_of(' ') + 1);
  return text;
}

std::string lag_of(const MemberReport& member) { return member.lag ? fmt::format("{}", *member.lag) : "-"; }

// `not_ready` is also told to callers without credentials, so it leaves out why a node has failed.
std::string state_of(const NodeReport& node) {
  if (node.failure) return "failed: " + *node.failure;
  return node.not_ready.value_or(node.writes_refused ? "refuses writes: " + *node.writes_refused : "ready");
}

std::string line_of(const NodeReport& node, const NodeReport& leader) {
  const auto known = std::ranges::find(leader.members, node.id, &MemberReport::id);
  return line(fmt::format("{}", node.id), node.role, fmt::format("{}", node.term), fmt::format("{}", node.commit),
              known == leader.members.end() ? "-" : lag_of(*known), size_text(node.log_bytes + node.snapshot_bytes),
              size_text(node.log_free_bytes), node.version, state_of(node));
}

// The report of the leader, which knows most about the other nodes; without a leader, the first successful report.
const NodeReport& best_informed(const Nodes& nodes) {
  const auto leader = leader_among(nodes);
  return leader ? *nodes[*leader] : **std::ranges::find_if(nodes, [](const auto& node) { return node.has_value(); });
}

// One row for each node that answered, for each that did not, and for each that was not asked but is a member.
void print_table(const Nodes& nodes) {
  const NodeReport& leader = best_informed(nodes);
  for (const auto& node : nodes) {
    if (node && node->results_changed) say_line(fmt::format("node {}: {}", node->id, *node->results_changed));
  }
  say_line(line("node", "role", "term", "commit", "lag", "disk", "free", "version", "state"));
  for (const auto& node : nodes) {
    if (node) say_line(line_of(*node, leader));
  }
  for (const MemberReport& member : leader.members) {
    const auto is_shown = [&](const auto& node) { return node && node->id == member.id; };
    if (std::ranges::any_of(nodes, is_shown)) continue;
    say_line(line(fmt::format("{}", member.id), "-", "-", "-", lag_of(member), "-", "-", "-",
                  "no answer from its admin port"));
  }
  for (const auto& node : nodes) {
    if (!node) say_line(node.error().message);
  }
}

// Returns a host other than `id` that has unavailable groups and may therefore need host `id`; 0 if there is none. The
// leader knows only whether hosts are up, not whether their groups can serve.
std::uint64_t host_that_needs(std::uint64_t id, const std::vector<std::uint64_t>& not_serving) {
  const auto other = std::ranges::find_if(not_serving, [id](std::uint64_t host) { return host != id; });
  return other == not_serving.end() ? 0 : *other;
}

void print_redundancy(const NodeReport& leader, const std::vector<std::uint64_t>& not_serving) {
  if (!leader.failures_tolerated) {
    if (leader.leader == 0) return say("\nno leader known: stop no node");
    return say(fmt::format("\nfailures tolerated: unknown; the leader, node {}, has not said", leader.leader));
  }
  std::vector<std::uint64_t> spare;
  for (const MemberReport& member : leader.members) {
    if (member.can_stop.value_or(false) && host_that_needs(member.id, not_serving) == 0) spare.push_back(member.id);
  }
  say(fmt::format("\nfailures tolerated: {}", *leader.failures_tolerated));
  say_line(spare.empty() ? "can be stopped now: no node"
                         : fmt::format("can be stopped now, one at a time: {}", fmt::join(spare, ", ")));
}

bool states_differ(const NodeReport& node) { return node.check_outcome == keel::to_string(keel::CheckOutcome::differ); }

// A warning if the nodes have different histories; otherwise empty.
std::string mixed_histories(const Nodes& nodes) {
  std::map<std::string, std::vector<std::uint64_t>> ids;
  for (const auto& node : nodes) {
    if (node && node->history) ids[*node->history].push_back(node->id);
  }
  if (ids.size() < 2) return {};
  std::string text = "these nodes are not one cluster:";
  for (const auto& [history, members] : ids)
    text += fmt::format(" history {} has {};", history, fmt::join(members, ", "));
  return text + " stop those from before the restore or recovery";
}

// Prints nothing for a state machine that has only ever had one version, or for the catalogue of hosts.
void print_rollback(const Nodes& nodes) {
  std::uint64_t needed = 1;
  std::uint64_t newest = 1;
  for (const auto& node : nodes) {
    if (!node || node->groups) continue;
    needed = std::max(needed, node->used_machine_version.value_or(node->cluster_machine_version));
    newest = std::max({newest, node->machine_version, node->cluster_machine_version});
  }
  if (needed < newest) {
    say_line(fmt::format("rollback to version {0} of the state machine: yes, the data needs only version {0}", needed));
  } else if (needed > 1) {
    say_line(
        fmt::format("rollback to version {} of the state machine: no, the data needs version {}", needed - 1, needed));
  }
}

// Reports differing states, and the versions of the state machine.
void print_machines(const Nodes& nodes) {
  const NodeReport& leader = best_informed(nodes);
  if (states_differ(leader))
    say_line(fmt::format("states differ at entry {}: run keelctl verify", leader.check_index.value_or(0)));
  print_rollback(nodes);
  for (const auto& node : nodes) {
    if (!node || node->machine_version == leader.cluster_machine_version) continue;
    say_line(fmt::format("node {} has version {} of the state machine; the cluster uses version {}", node->id,
                         node->machine_version, leader.cluster_machine_version));
  }
}

// Only a ready node counts, because one that is still founding or joining a cluster reports level 1.
void print_format_level(const Nodes& nodes) {
  std::uint64_t level = 0;
  for (const auto& node : nodes) {
    if (node && node->ready) level = std::max(level, node->format_level);
  }
  if (level == 0) return;
  for (const std::string& each : advice_on_format_level(level))
    say_line(each);
}

// Whether some use has less room left than the reserve at which it is refused.
bool is_short_of_space(const keel::Result<NodeReport>& node) {
  return node && std::ranges::any_of(node->space, [](const auto& row) { return row.room_bytes <= row.floor_bytes; });
}

// For each use of disk space, what it may still take on each node.
void print_space(const Nodes& nodes) {
  std::string heading = fmt::format("{:<21}", "disk space left for");
  std::vector<std::string> lines;
  for (const auto& node : nodes) {
    if (!node || node->space.empty()) continue;
    heading += fmt::format(" {:>10}", fmt::format("node {}", node->id));
    for (std::size_t row = 0; row < node->space.size(); ++row) {
      const keel::SpaceRow& space = node->space[row];
      if (row == lines.size()) lines.push_back(fmt::format("  {:<19}", space.use));
      lines[row] += fmt::format(" {:>10}", space.room_bytes == 0 ? "none" : size_text(space.room_bytes));
    }
  }
  if (!lines.empty()) say("\n" + heading);
  for (const std::string& each : lines)
    say_line(each);
}

// Who keeps more of a log than its node needs.
void print_log_holders(const Nodes& nodes) {
  for (const auto& node : nodes) {
    if (node && node->log_holder)
      say_line(fmt::format("node {} keeps its log from entry {} for {}", node->id, node->first, *node->log_holder));
  }
}

// Each node's line also has what only the leader knows about it.
void print_json(const Nodes& nodes) {
  const NodeReport& leader = best_informed(nodes);
  for (auto node : nodes) {
    if (node) {
      const auto known = std::ranges::find(leader.members, node->id, &MemberReport::id);
      if (known != leader.members.end()) node->can_stop = known->can_stop;
      node->failures_tolerated = leader.failures_tolerated;
    }
    say_line(node ? to_json(*node) : keel::JsonObject().add("error", node.error().message).text());
  }
}

// Why the cluster cannot count on this member; empty if nothing shows. `witness` is the node that knows most.
std::string trouble_of(const MemberReport& member, const NodeReport& witness, const Nodes& nodes) {
  const auto own = std::ranges::find_if(nodes, [&](const auto& node) { return node && node->id == member.id; });
  const bool is_silent = member.connected == false || member.silent_ms.value_or(0) >= notable_silence_ms;
  if (own == nodes.end() && is_silent) return "is down or unreachable";
  if (own != nodes.end() && (*own)->failure) return "has failed: " + *(*own)->failure;
  if (witness.leader != witness.id) return {};  // without a leader, no node is ready
  if (is_silent && member.id != witness.id) return "does not answer the leader";
  if (own != nodes.end() && (*own)->not_ready) return "is not ready: " + *(*own)->not_ready;
  if (member.replication.value_or("pipeline") != "pipeline") return "is catching up";
  return own != nodes.end() && is_short_of_space(*own) ? "is short of disk space" : "";
}

// The troubles of the voters other than `id`, each followed by "; ".
std::string troubles_without(std::uint64_t id, const NodeReport& witness, const Nodes& nodes) {
  std::string text;
  for (const MemberReport& member : witness.members) {
    if (member.id == id || member.role == "learner") continue;
    if (const std::string trouble = trouble_of(member, witness, nodes); !trouble.empty())
      text += fmt::format("node {} {}; ", member.id, trouble);
  }
  return text;
}

std::string why_needed(const NodeReport& leader, bool names_troubles) {
  if (leader.groups) return "the catalogue or a group needs it for its majority, or for a change in progress";
  const auto learners = std::ranges::count(leader.members, "learner", &MemberReport::role);
  if (names_troubles || std::ssize(leader.members) - learners < 3) return "no majority would remain without it";
  return "too few of the other voters are up to date and have space to spare";
}

// A node can be stopped only if the leader confirms it.
int say_if_can_stop(const Nodes& nodes, const std::vector<std::uint64_t>& not_serving, std::uint64_t id, bool json) {
  const NodeReport& leader = best_informed(nodes);
  const auto member = std::ranges::find(leader.members, id, &MemberReport::id);
  if (member == leader.members.end())
    return print_error({keel::ErrorCode::not_found, fmt::format("node {} is not a member", id)});
  bool can_stop = member->can_stop.value_or(false);
  std::string why = "no leader has answered; name all admin ports in --admin";
  if (leader.leader == leader.id) why = "the leader's version does not say; check that every other voter is up to date";
  const std::string troubles = troubles_without(id, leader, nodes);
  if (member->can_stop) why = why_needed(leader, !troubles.empty());
  why = can_stop ? "a majority remains without it" : troubles + why;
  if (const std::uint64_t host = host_that_needs(id, not_serving); can_stop && host != 0) {
    can_stop = false;
    why = fmt::format("some groups cannot serve on host {}: see keelctl groups", host);
  }
  say_line(json ? keel::JsonObject().add("id", id).add("can_stop", can_stop).add("why", why).text()
                : fmt::format("node {} {} be stopped now: {}", id, can_stop ? "can" : "must not", why));
  return can_stop ? 0 : found_problem;
}

int show(const AdminNodes& admin, const StatusFlags& flags) {
  Nodes nodes = admin.reports();
  // Waiting for an unresponsive node takes seconds, so the leader's report is out of date and is fetched again.
  const bool has_gaps = !std::ranges::all_of(nodes, [](const auto& node) { return node.has_value(); });
  if (const auto leader = leader_among(nodes); leader && has_gaps) nodes[*leader] = admin.report(*leader);
  if (std::ranges::none_of(nodes, [](const auto& node) { return node.has_value(); }))
    return print_error(most_useful_error(nodes));
  warn_of_bad_files(admin, nodes);
  const auto not_serving = best_informed(nodes).groups ? hosts_that_cannot_serve(admin) : std::vector<std::uint64_t>();
  if (flags.can_stop != 0) return say_if_can_stop(nodes, not_serving, flags.can_stop, flags.admin.json);
  if (flags.admin.json) {
    print_json(nodes);
  } else {
    print_table(nodes);
    print_redundancy(best_informed(nodes), not_serving);
    print_held_ids(best_informed(nodes));
    print_machines(nodes);
    print_format_level(nodes);
    if (const std::string mixed = mixed_histories(nodes); !mixed.empty()) say_line(mixed);
    if (const std::string tls = tls_summary(nodes); !tls.empty()) say_line(tls);
    if (std::ranges::any_of(nodes, is_short_of_space)) print_space(nodes);
    print_log_holders(nodes);
  }
  const bool is_well = std::ranges::all_of(nodes, [](const auto& node) { return node && node->ready; });
  return is_well && mixed_histories(nodes).empty() ? 0 : found_problem;
}

int status(const StatusFlags& flags) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  if (!flags.watch) return show(*nodes, flags);
  const bool has_screen = ::isatty(STDOUT_FILENO) == 1 && !flags.admin.json;
  while (std::ferror(stdout) == 0) {
    if (has_screen) fmt::print("\x1b[H\x1b[J");
    show(*nodes, flags);
    std::fflush(stdout);
    std::this_thread::sleep_for(watch_interval);
  }
  return not_done;
}

}  // namespace

void add_status_command(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<StatusFlags>();
  CLI::App* const command = app.add_subcommand("status", "Show the nodes of a running cluster");
  add_admin_flags(*command, flags->admin);
  command->add_flag("--watch", flags->watch, "Show it again every second");
  command->add_option("--can-stop", flags->can_stop, "Only say whether the cluster can do without this node now")
      ->check(keel::apps::whole_number(1))
      ->option_text("ID");
  command->footer(
      "Exit status: 0 if all nodes answered and are ready, 1 if not, 2 if none answered.\n"
      "With --can-stop: 0 if the node can be stopped, 1 if not.");
  command->callback([flags, &chosen] { chosen = [flags] { return status(*flags); }; });
}

}  // namespace keelctl
