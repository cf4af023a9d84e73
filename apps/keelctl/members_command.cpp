// keelctl members shows the members of a running cluster; remove, promote, demote, move and priority change them, and
// admit takes back a hold. New members add themselves: keelkv --join. keelctl transfer changes the leader.
#include <algorithm>
#include <cctype>
#include <cstdio>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/command_line.hpp"
#include "core/base/json.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/units.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"
#include "keelkv/config/addresses.hpp"
#include "runtime/net/address.hpp"

namespace keelctl {
namespace {

using keel::JsonObject;

struct MembersFlags {
  AdminFlags admin;
  std::string node;  // an id or a host name
  std::string address;
  std::uint64_t priority = 0;
  bool witness = false;
  bool hold = false;
  bool gives_role = false;  // set by the command
};

// Prints the members, preferably as the leader sees them. Every node knows the members, so one admin port is enough.
int show(const AdminFlags& flags) {
  const auto nodes = AdminNodes::of(flags);
  if (!nodes) return print_error(nodes.error());
  const auto member = nodes->find_member();
  if (!member) return print_error(member.error());
  const auto report = nodes->report(*member);
  if (!report) return print_error(report.error());
  constexpr std::string_view row = "{:>5}  {:<8} {:>8}  {:<28} {}";
  if (!flags.json) say_line(fmt::format(row, "node", "role", "priority", "address", "state"));
  for (const keel::MemberReport& each : report->members) {
    const bool is_connected = each.id == report->id || each.connected.value_or(false);
    std::string state = each.id == report->leader ? "leads" : is_connected ? "connected" : "not connected";
    if (each.wanted_role) state += fmt::format(", joins as a {}", *each.wanted_role);
    say_line(flags.json ? to_json(each) : fmt::format(row, each.id, each.role, each.priority, each.address, state));
  }
  if (flags.json && report->held) say_line(JsonObject().add("held", *report->held).text());
  if (!flags.json) print_held_ids(*report);
  return 0;
}

std::string check_id_or_host(const std::string& text) {
  const bool has_letter = std::ranges::any_of(text, [](unsigned char c) { return std::isalpha(c) != 0; });
  return has_letter && !keel::units::parse_number(text) ? "" : keel::apps::whole_number(1)(text);
}

// A host name counts only if a member's address has it. Its number alone could mean the wrong member, because the
// cluster's ids need not come from names.
keel::Result<std::uint64_t> id_of_node(const std::string& node, const AdminNodes& nodes, std::size_t asked) {
  if (const auto id = keel::units::parse_number(node)) return *id;
  KEEL_ASSIGN(const auto report, nodes.report(asked));
  std::vector<keel::Member> members;
  members.reserve(report.members.size());
  for (const keel::MemberReport& each : report.members)
    members.push_back({.id = keel::NodeId(each.id), .address = each.address});
  KEEL_ASSIGN(const auto found, keelkv::member_on_host(node, members));
  if (found) return found->value();
  return keel::fail(keel::ErrorCode::not_found,
                    fmt::format("no member has the host name '{}': keelctl members lists their ids and addresses",
                                keel::excerpt(node)));
}

// Scripts read the standard output. `before` is from before the removal, and may be from a node that lags.
void explain_removal(std::uint64_t id, const AdminAnswer& answer, const keel::NodeReport& before) {
  std::vector<std::uint64_t> others;
  for (const keel::MemberReport& each : before.members) {
    if (each.id != id) others.push_back(each.id);
  }
  const bool was_member = is_true_in(answer.fields, "changed") && others.size() < before.members.size();
  std::fflush(stdout);
  if (!was_member)
    fmt::print(stderr, "keelctl: node {} is not a member; the members are {}\n", id, fmt::join(others, ", "));
  fmt::print(stderr, "keelctl: node {0} is held out: it cannot join until you run 'keelctl admit {0}'\n", id);
}

// Returns when the changes are in force. A role for an unknown id is refused, because it would add a member without an
// address.
int change(const MembersFlags& asked, const std::string& wanted) {
  const AdminFlags& flags = asked.admin;
  const auto nodes = AdminNodes::of(flags);
  if (!nodes) return print_error(nodes.error());
  const auto member = nodes->find_member();
  if (!member) return print_error(member.error());
  const auto id = id_of_node(asked.node, *nodes, *member);
  if (!id) return print_error(id.error());
  if (asked.gives_role) {
    const auto report = nodes->report(*member);
    if (!report) return print_error(report.error());
    if (std::ranges::count(report->members, *id, &keel::MemberReport::id) == 0) {
      return print_error(
          {keel::ErrorCode::not_found, fmt::format("member {} does not exist: keelctl members lists them", *id)});
    }
  }
  const std::string changes = fmt::format("{} {}", *id, wanted);
  if (!wanted.starts_with("none"))
    return say_done(nodes->ask(*member, "/members", JsonObject().add("changes", changes).text()), flags, changes);
  const auto before = nodes->report(*member);
  // The hold is spelled out, because a node of release 0.6 does not add it.
  const std::string request = fmt::format("{} none hold", *id);
  const AdminAnswer answer = nodes->ask(*member, "/members", JsonObject().add("changes", request).text());
  const int status = say_done(answer, flags, changes);
  if (status == 0 && before) explain_removal(*id, answer, *before);
  return status;
}

// The address becomes part of a list of changes, so it must be one word.
std::string check_new_address(const std::string& text) {
  const auto address = keel::net::Address::parse_typed(text);
  if (!address) return address.error().message;
  return address->port == 0 ? "the port must not be 0" : "";
}

struct MembersCommand {
  CLI::App& app;
  std::shared_ptr<MembersFlags> flags;
};

// `text` builds what follows the id in the list of membership changes.
MembersCommand add_command(CLI::App& app, Chosen& chosen, const char* name, const char* help,
                           std::string (*text)(const MembersFlags&)) {
  auto flags = std::make_shared<MembersFlags>();
  CLI::App* const command = app.add_subcommand(name, help);
  add_admin_flags(*command, flags->admin);
  command->add_option("ID", flags->node, "The node: its id, or the host name in its address")
      ->required()
      ->check(check_id_or_host)
      ->option_text(" ");
  command->callback([flags, &chosen, text] { chosen = [flags, text] { return change(*flags, text(*flags)); }; });
  return {*command, std::move(flags)};
}

}  // namespace

void print_held_ids(const keel::NodeReport& report) {
  if (report.held) say_line(fmt::format("held out until 'keelctl admit': {}", fmt::join(*report.held, ", ")));
}

void add_members_commands(CLI::App& app, Chosen& chosen) {
  const auto asked = std::make_shared<AdminFlags>();
  CLI::App* const members = app.add_subcommand("members", "Show the members of a running cluster");
  add_admin_flags(*members, *asked);
  members->footer("New members add themselves: keelkv --join.");
  members->callback([asked, &chosen] { chosen = [asked] { return show(*asked); }; });
  const auto remove = add_command(app, chosen, "remove", "Remove a node, dead or alive, or cancel its join",
                                  [](const MembersFlags& of) { return std::string(of.hold ? "none hold" : "none"); });
  remove.app.add_flag("--hold,--permanent", remove.flags->hold, "The same as without it: every removal holds");
  remove.app.footer(
      "The id stays out until keelctl admit, even if its server restarts.\n"
      "This revokes all certificates issued for the id so far, even if it is no member.\n"
      "After a mistyped id, admit that id, and issue a new certificate for it.");
  add_command(app, chosen, "admit", "Let a node that was removed join again",
              [](const MembersFlags&) { return std::string("admit"); });
  const auto promote = add_command(app, chosen, "promote", "Make a learner or witness a voter",
                                   [](const MembersFlags&) { return std::string("voter"); });
  const auto demote =
      add_command(app, chosen, "demote", "Make a voter a learner, which has all data but no vote",
                  [](const MembersFlags& of) { return std::string(of.witness ? "witness" : "learner"); });
  promote.flags->gives_role = demote.flags->gives_role = true;
  demote.app.add_flag("--witness", demote.flags->witness,
                      "Make it a witness instead: it votes, but leads only for a moment");
  const auto move = add_command(app, chosen, "move", "Change the address at which the others reach a node",
                                [](const MembersFlags& of) { return of.address; });
  move.app.footer("The other members ignore a node at a new address until you record it, or their options name it.");
  move.app.add_option("ADDRESS", move.flags->address, "The new address, as HOST:PORT")
      ->required()
      ->check(check_new_address)
      ->option_text(" ");
  const auto priority = add_command(app, chosen, "priority", "Prefer a node as leader, or avoid it",
                                    [](const MembersFlags& of) { return fmt::format("priority={}", of.priority); });
  priority.app.add_option("PRIORITY", priority.flags->priority, "From 0 to 255; it is 100 unless changed")
      ->required()
      ->check(keel::apps::whole_number(0, 255))
      ->option_text(" ");
  priority.app.footer(
      "The leader hands over to the node with the highest priority, once that is up to date. If only nodes with a low\n"
      "priority are left, one of them leads at once. A node that should not lead at all is a witness.");
}

// keelctl transfer: makes another node the leader.

namespace {

struct TransferFlags {
  AdminFlags admin;
  std::string to;  // an id or a host name; empty: the best successor
};

int leads(std::uint64_t node, bool json, std::string_view when) {
  say_line(json ? JsonObject().add("leader", node).text() : fmt::format("node {} {}", node, when));
  return 0;
}

int transfer(const TransferFlags& flags) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  const auto member = nodes->find_member();
  if (!member) return print_error(member.error());
  const auto report = nodes->report(*member);
  JsonObject body;
  if (!flags.to.empty()) {
    const auto to = id_of_node(flags.to, *nodes, *member);
    if (!to) return print_error(to.error());
    if (report && report->leader == *to) return leads(*to, flags.admin.json, "leads already");
    body.add("to", *to);
  }
  const AdminAnswer done = nodes->ask(*member, "/transfer", body.text());
  if (!done.text) return print_error(done.text.error());
  return leads(done.number("leader"), flags.admin.json, "leads now");
}

}  // namespace

void add_transfer_command(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<TransferFlags>();
  CLI::App* const command = app.add_subcommand("transfer", "Make another node the leader");
  add_admin_flags(*command, flags->admin);
  command
      ->add_option("--to", flags->to,
                   "The node that shall lead, by id or host name; default: the one with the most complete log")
      ->check(check_id_or_host)
      ->option_text("ID");
  command->footer("Returns once the node leads.");
  command->callback([flags, &chosen] { chosen = [flags] { return transfer(*flags); }; });
}

}  // namespace keelctl
