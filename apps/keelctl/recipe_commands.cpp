// keelctl locks and keelctl queues: the recipes of a running cluster.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "common/command_line.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/groups_command.hpp"
#include "keelctl/output.hpp"

namespace keelctl {
namespace {

struct RecipeFlags {
  AdminFlags admin;
  std::uint64_t group = 0;
};

struct RecipeTable {
  std::string name;  // of the command, and of the list in the answer
  std::string help;
  std::vector<std::string> heads;
  std::vector<std::string> (*cells_of)(const boost::json::object& row);
};

std::string text_cell(const boost::json::object& row, std::string_view name) {
  return word_in(row, name).empty() ? "-" : keel::excerpt(word_in(row, name));
}

std::vector<std::string> cells_of_lock(const boost::json::object& lock) {
  const keel::WallTime::duration expires(static_cast<std::int64_t>(number_in(lock, "expires_ms")));
  return {text_cell(lock, "name"),
          text_cell(lock, "holder"),
          text_cell(lock, "token"),
          time_text(keel::WallTime(expires)),
          std::to_string(number_in(lock, "waiters")),
          text_cell(lock, "value")};
}

std::vector<std::string> cells_of_queue(const boost::json::object& queue) {
  return {text_cell(queue, "name"), std::to_string(number_in(queue, "ready")),
          std::to_string(number_in(queue, "delayed")), std::to_string(number_in(queue, "taken")),
          size_text(number_in(queue, "bytes"))};
}

void say_in_columns(const std::vector<std::vector<std::string>>& rows) {
  constexpr std::size_t widest = 40;  // one long name must not widen every row
  std::vector<std::size_t> widths(rows.front().size() - 1);
  for (const auto& row : rows) {
    for (std::size_t column = 0; column < widths.size(); ++column)
      widths[column] = std::clamp(row[column].size(), widths[column], widest);
  }
  for (const auto& row : rows) {
    std::string line;
    for (std::size_t column = 0; column < widths.size(); ++column)
      line += fmt::format("{:<{}}  ", row[column], widths[column]);
    say_line(line + row.back());
  }
}

// The node that has applied most. It need not know a leader, because operators also look during an outage.
keel::Result<std::size_t> choose_recipe_node(const AdminNodes& nodes, std::uint64_t group) {
  if (group != 0) {
    KEEL_ASSIGN(const auto hosts, choose_hosts_of(nodes, group));
    return hosts.front();
  }
  const auto reports = nodes.reports();
  const auto best =
      std::ranges::max_element(reports, {}, [](const auto& each) { return each ? each->applied + 1 : 0; });
  if (!*best) return std::unexpected(most_useful_error(reports));
  const keel::NodeReport& node = **best;
  if (node.groups) return keel::fail(keel::ErrorCode::invalid, "these nodes are hosts: name a group with --group");
  if (!node.ready) fmt::print(stderr, "keelctl: node {} is not ready, so its list may be out of date\n", node.id);
  return static_cast<std::size_t>(best - reports.begin());
}

int show_recipes(const RecipeTable& table, const RecipeFlags& flags) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  const auto node = choose_recipe_node(*nodes, flags.group);
  if (!node) return print_error(node.error());
  const AdminAnswer answer =
      nodes->ask(*node, flags.group == 0 ? "/recipes" : fmt::format("/recipes?group={}", flags.group));
  if (!answer.text) return print_error(answer.text.error());
  const std::vector<boost::json::object> objects = answer.objects(table.name);
  if (flags.admin.json) {
    for (const boost::json::object& each : objects)
      say_line(boost::json::serialize(each));
  } else {
    std::vector<std::vector<std::string>> rows(objects.size() + 1, table.heads);
    std::ranges::transform(objects, rows.begin() + 1, table.cells_of);
    say_in_columns(rows);
  }
  if (const std::uint64_t total = answer.number("total_" + table.name); total > objects.size())
    fmt::print(stderr, "keelctl: these are the first {} of {} {}\n", objects.size(), total, table.name);
  return 0;
}

void add_recipe_command(CLI::App& app, Chosen& chosen, const RecipeTable& table) {
  const auto flags = std::make_shared<RecipeFlags>();
  CLI::App* const command = app.add_subcommand(table.name, table.help);
  add_admin_flags(*command, flags->admin);
  command->add_option("--group", flags->group, "If the nodes are hosts of many groups: the one with the recipes")
      ->check(keel::apps::whole_number(1))
      ->option_text("ID");
  command->callback([table, flags, &chosen] { chosen = [table, flags] { return show_recipes(table, *flags); }; });
}

}  // namespace

void add_recipe_commands(CLI::App& app, Chosen& chosen) {
  add_recipe_command(app, chosen,
                     {"locks",
                      "Show the locks of the recipes, with their holders and waiters",
                      {"lock", "holder", "token", "lease ends", "waiters", "value"},
                      cells_of_lock});
  add_recipe_command(app, chosen,
                     {"queues",
                      "Show how many jobs the queues of the recipes have",
                      {"queue", "ready", "delayed", "taken", "size"},
                      cells_of_queue});
}

}  // namespace keelctl
