// keelctl accept-release: lets a release that differs from the leader's roll out.
#include <memory>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"

namespace keelctl {
namespace {

using Reports = std::vector<keel::Result<keel::NodeReport>>;

// A node that accepts its release tells its leader, which tells all others with that release.
int accept_release(const AdminFlags& flags) {
  const auto nodes = AdminNodes::of(flags);
  if (!nodes) return print_error(nodes.error());
  bool was_held = false;
  std::optional<keel::Error> failure;
  for (std::size_t node = 0; node < nodes->size(); ++node) {
    const AdminAnswer answer = nodes->ask(node, "/accept-release", "{}");
    if (!answer.text) failure = answer.text.error();
    was_held = was_held || is_true_in(answer.fields, "changed");
  }
  if (!was_held && failure) return print_error(*failure);
  for (const auto& node : was_held ? Reports() : nodes->reports()) {
    if (!node || !node->not_ready || !node->results_changed) continue;
    return print_error({keel::ErrorCode::conflict,
                        fmt::format("node {} needs more than an acceptance: {}", node->id, *node->results_changed)});
  }
  if (flags.json) {
    say_line(keel::JsonObject().add("changed", was_held).text());
  } else {
    say_line(was_held ? "the release is accepted, and will lead once most voters run it"
                      : "none of these nodes holds a release; if another node does, name it in --admin");
  }
  return 0;
}

}  // namespace

void add_accept_release_command(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<AdminFlags>();
  CLI::App* const command =
      app.add_subcommand("accept-release", "Let a release of the program roll out although its results differ");
  add_admin_flags(*command, *flags);
  command->callback([flags, &chosen] { chosen = [flags] { return accept_release(*flags); }; });
}

}  // namespace keelctl
