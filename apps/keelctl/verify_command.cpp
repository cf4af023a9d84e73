// keelctl verify: lets the members of a running cluster compare their states.
#include <chrono>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/command_line.hpp"
#include "core/base/json.hpp"
#include "core/base/text.hpp"
#include "core/base/units.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/groups_command.hpp"
#include "keelctl/output.hpp"

namespace keelctl {
namespace {

constexpr auto verify_margin = std::chrono::seconds(30);  // for the node to answer after its own timeout

struct VerifyFlags {
  AdminFlags admin;
  double timeout_seconds = 60;
  std::uint64_t group = 0;
};

struct Verdict {
  std::uint64_t id;
  std::string_view verdict;
  std::string_view digest;
  bool is_stopped;
};

std::vector<Verdict> verdicts_in(const boost::json::object& check) {
  std::vector<Verdict> verdicts;
  const auto* const members = check.if_contains("members");
  if (members == nullptr || !members->is_array()) return verdicts;
  for (const boost::json::value& member : members->get_array()) {
    const auto* const fields = member.if_object();
    if (fields == nullptr) continue;
    const auto* const stopped = fields->if_contains("stopped");
    verdicts.push_back({number_in(*fields, "id"), word_in(*fields, "verdict"), word_in(*fields, "digest"),
                        stopped != nullptr && *stopped == true});
  }
  return verdicts;
}

void show_verdicts(const std::vector<Verdict>& verdicts) {
  constexpr std::string_view row = "{:>5}  {:<8} {}";
  say_line(fmt::format(row, "node", "verdict", "digest"));
  for (const Verdict& each : verdicts)
    say_line(fmt::format(row, each.id, each.verdict, each.digest.empty() ? "-" : each.digest));
}

void explain_difference(const std::vector<Verdict>& verdicts, std::uint64_t index) {
  bool is_named = false;
  for (const Verdict& each : verdicts) {
    if (each.verdict != "differs") continue;
    is_named = true;
    say_line(fmt::format("node {} differs from the majority at entry {}{}", each.id, index,
                         each.is_stopped ? ", and has stopped serving" : ""));
    say_line(fmt::format(
        "to rebuild node {}: stop it, move its data directory and its database aside, and let it join again", each.id));
  }
  if (is_named) return;
  say_line(fmt::format(
      "the states differ at entry {}, and none has a majority: choose the one to keep, back up that node, and restore "
      "the cluster from it (docs/guide/troubleshooting.md)",
      index));
}

keel::Error incomplete_check(const std::vector<Verdict>& verdicts) {
  std::vector<std::uint64_t> unknown;
  for (const Verdict& each : verdicts) {
    if (each.verdict != "agrees") unknown.push_back(each.id);
  }
  return {
      keel::ErrorCode::timed_out,
      fmt::format(
          "not compared: node {}. It may be down, lag, need a longer --timeout, have neither a digest nor snapshots, "
          "compute its digest in another way, or run another release whose state differs",
          fmt::join(unknown, ", "))};
}

std::string check_verify_timeout(const std::string& text) {
  const auto time = keel::units::parse_seconds(text);
  if (time && *time >= std::chrono::milliseconds(1) && *time <= std::chrono::hours(24)) return {};
  return fmt::format("invalid value '{}': expected a time from 1ms to 24h, such as 90 or 5m", keel::excerpt(text));
}

int verify_states(const VerifyFlags& flags) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  const auto hosts = flags.group == 0 ? std::vector<std::size_t>() : choose_hosts_of(*nodes, flags.group);
  if (!hosts) return print_error(hosts.error());
  const auto member = hosts->empty() ? nodes->find_member() : hosts->front();
  if (!member) return print_error(member.error());
  const auto timeout =
      std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>(flags.timeout_seconds));
  keel::JsonObject request;
  request.add("timeout_ms", timeout.count());
  if (flags.group != 0) request.add("group", flags.group);
  const AdminAnswer check = nodes->ask(*member, "/verify", request.text(), timeout + verify_margin);
  if (!check.text) return print_error(check.text.error());
  const std::vector<Verdict> verdicts = verdicts_in(check.fields);
  const std::string_view outcome = word_in(check.fields, "outcome");
  if (flags.admin.json) {
    say_line(*check.text);
  } else {
    show_verdicts(verdicts);
    if (outcome == "equal") say_line(fmt::format("all members have the same state at entry {}", check.number("index")));
    if (outcome == "differ") explain_difference(verdicts, check.number("index"));
    if (const auto node = nodes->report(*member); flags.group == 0 && node && node->groups)
      say_line("these nodes are hosts, so that was their catalogue; --group compares the replicas of a group");
  }
  if (outcome == "equal") return 0;
  return outcome == "differ" ? found_problem : print_error(incomplete_check(verdicts));
}

}  // namespace

void add_verify_command(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<VerifyFlags>();
  CLI::App* const command = app.add_subcommand("verify", "Check that all members have the same state");
  add_admin_flags(*command, flags->admin);
  command->add_option("--timeout", flags->timeout_seconds, "How long to wait for the members' digests; default: 60")
      ->check(check_verify_timeout)
      ->option_text("SECONDS");
  command->add_option("--group", flags->group, "If the nodes are hosts of many groups: the one to compare")
      ->check(keel::apps::whole_number(1))
      ->option_text("ID");
  command->footer("Exit status: 0 all are equal; 1 some differ; 2 some could not be compared.");
  command->callback([flags, &chosen] { chosen = [flags] { return verify_states(*flags); }; });
}

}  // namespace keelctl
