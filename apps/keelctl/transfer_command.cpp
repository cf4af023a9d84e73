// keelctl transfer: makes another node the leader.
#include <fmt/format.h>

#include "common/command_line.hpp"
#include "keel/base/json.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"

namespace keelctl {
namespace {

using keel::JsonObject;

struct TransferFlags {
  AdminFlags admin;
  std::uint64_t to = 0;  // 0: the best successor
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
  if (flags.to != 0 && report && report->leader == flags.to) return leads(flags.to, flags.admin.json, "leads already");
  JsonObject body;
  if (flags.to != 0) body.add("to", flags.to);
  const AdminAnswer done = nodes->ask(*member, "/transfer", body.text());
  if (!done.text) return print_error(done.text.error());
  return leads(done.number("leader"), flags.admin.json, "leads now");
}

}  // namespace

void add_transfer_command(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<TransferFlags>();
  CLI::App* const command = app.add_subcommand("transfer", "Make another node the leader");
  add_admin_flags(*command, flags->admin);
  command->add_option("--to", flags->to, "The node that shall lead; default: the one with the most complete log")
      ->check(keel::apps::whole_number(1))
      ->option_text("ID");
  command->footer("Returns once the node leads.");
  command->callback([flags, &chosen] { chosen = [flags] { return transfer(*flags); }; });
}

}  // namespace keelctl
