// keelctl tls: whether a running cluster uses TLS, and whether it still accepts plain text.
#include <algorithm>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/json.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"
#include "keelctl/tls_state.hpp"
#include "runtime/tls/blocking.hpp"

namespace keelctl {
namespace {

using keel::JsonObject;
using keel::NodeReport;
using keel::Result;

constexpr auto reconnect_patience = std::chrono::seconds(5);  // for a node that has just been restarted
constexpr auto reconnect_interval = std::chrono::milliseconds(100);

struct Links {
  std::vector<std::uint64_t> encrypted;
  std::vector<std::uint64_t> plain;
  std::vector<std::uint64_t> down;
};

Links links_of(const NodeReport& node) {
  Links links;
  for (const keel::MemberReport& member : node.members) {
    if (member.id == node.id) continue;
    auto& other = member.connected.value_or(false) ? links.plain : links.down;
    (member.encrypted.value_or(false) ? links.encrypted : other).push_back(member.id);
  }
  return links;
}

std::string links_text(const Links& links) {
  std::string text;
  for (const auto& [ids, words] :
       {std::pair{&links.encrypted, "TLS"}, {&links.plain, "plain text"}, {&links.down, "not connected"}}) {
    if (!ids->empty()) text += fmt::format("{}{}: {}", text.empty() ? "" : "; ", words, fmt::join(*ids, ", "));
  }
  return text.empty() ? "-" : text;
}

// `access` fails for a caller who is no administrator.
std::string tls_json(const NodeReport& node, const AdminAnswer& access) {
  const Links links = links_of(node);
  JsonObject json;
  json.add("id", node.id).add("tls", node.tls.value_or("off"));
  json.add("certificate_expires_ms", node.certificate_expires_ms);
  json.add("encrypted", links.encrypted).add("plain", links.plain).add("not_connected", links.down);
  if (!access.text) return json.text();
  std::vector<JsonObject> revoked;
  for (const boost::json::object& each : access.objects("revoked")) {
    JsonObject& item = revoked.emplace_back();
    each.contains("node") ? item.add("node", number_in(each, "node")) : item.add("user", word_in(each, "user"));
    item.add("issued_until_ms", number_in(each, "issued_until_ms")).add("removed", is_true_in(each, "removed"));
  }
  return json.add("requires_tls", is_true_in(access.fields, "requires_tls")).add("revoked", revoked).text();
}

void print_access(const AdminAnswer& access) {
  say_line("");
  if (!access.text) return say_line("revocations are not shown: " + access.text.error().message);
  say_line(is_true_in(access.fields, "requires_tls")
               ? "the cluster requires TLS"
               : "the cluster does not require TLS: each node's --tls-mode decides");
  for (const boost::json::object& each : access.objects("revoked")) {
    const keel::WallTime until{keel::WallTime::duration(number_in(each, "issued_until_ms"))};
    const keel::tls::Identity holder{.node = keel::NodeId(number_in(each, "node")),
                                     .user = std::string(word_in(each, "user"))};
    say_line(fmt::format("revoked: certificates of {} that were issued until {}{}", holder.text(),
                         keel::tls::time_text(until), is_true_in(each, "removed") ? "; it was removed" : ""));
  }
}

int show_tls(const AdminNodes& admin, const AdminFlags& flags) {
  const auto nodes = admin.reports();
  const auto answered = std::ranges::find_if(nodes, [](const auto& node) { return node.has_value(); });
  if (answered == nodes.end()) return print_error(most_useful_error(nodes));
  warn_of_bad_files(admin, nodes);
  const auto access = admin.ask_all("/access");
  constexpr std::string_view row = "{:>5}  {:<9} {:<24} {:>11}  {}";
  if (!flags.json) say_line(fmt::format(row, "node", "TLS", "certificate expires", "revocations", "peers"));
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const auto& node = nodes[i];
    if (!node) {
      say_line(flags.json ? JsonObject().add("error", node.error().message).text() : node.error().message);
      continue;
    }
    const std::string revocations = access[i].text ? std::to_string(access[i].objects("revoked").size()) : "-";
    say_line(flags.json ? tls_json(*node, access[i])
                        : fmt::format(row, node->id, node->tls.value_or("off"), expiry_text(*node), revocations,
                                      links_text(links_of(*node))));
  }
  if (!flags.json)
    print_access(access[leader_among(nodes).value_or(static_cast<std::size_t>(answered - nodes.begin()))]);
  const auto now = static_cast<std::uint64_t>(keel::tls::system_time().time_since_epoch().count());
  const auto is_well = [now](const auto& node) { return node && node->certificate_expires_ms.value_or(now) >= now; };
  return std::ranges::all_of(nodes, is_well) ? 0 : found_problem;
}

// Asks every node whether all its connections use TLS, because the node that takes the change knows only its own
// connections.
Result<void> await_all_encrypted(const AdminNodes& admin) {
  const auto deadline = std::chrono::steady_clock::now() + reconnect_patience;
  while (true) {
    std::optional<std::string> why;
    bool is_final = false;
    for (const auto& node : admin.reports()) {
      auto own = node ? why_not_all_tls(*node) : node.error().message;
      if (!own || is_final) continue;
      is_final = node ? !node->tls : node.error().code == keel::ErrorCode::unsupported;
      why = std::move(own);
    }
    if (!why) return {};
    if (is_final || std::chrono::steady_clock::now() >= deadline)
      return keel::fail(keel::ErrorCode::conflict, "nothing was changed: " + *why);
    std::this_thread::sleep_for(reconnect_interval);
  }
}

int require_tls(const AdminNodes& admin, const AdminFlags& flags) {
  const auto member = admin.find_member();
  if (!member) return print_error(member.error());
  const AdminAnswer access = admin.ask(*member, "/access");
  if (!access.text) return print_error(access.text.error());
  if (!is_true_in(access.fields, "requires_tls")) {
    if (const auto ready = await_all_encrypted(admin); !ready) return print_error(ready.error());
  }
  return say_done(admin.ask(*member, "/tls", R"({"require":true})"), flags,
                  "the cluster requires TLS; every client, and keelctl, needs its --tls-dir");
}

int allow_plain(const AdminNodes& admin, const AdminFlags& flags) {
  const auto member = admin.find_member();
  if (!member) return print_error(member.error());
  return say_done(admin.ask(*member, "/tls", R"({"require":false})"), flags,
                  "nodes that run with --tls-mode optional accept plain text");
}

}  // namespace

void add_tls_commands(CLI::App& app, Chosen& chosen) {
  CLI::App* const tls = app.add_subcommand("tls", "Show whether a running cluster uses TLS, or require it");
  tls->require_subcommand(1);
  const auto add = [&](const char* name, const char* help, int (*action)(const AdminNodes&, const AdminFlags&)) {
    const auto flags = std::make_shared<AdminFlags>();
    CLI::App* const command = tls->add_subcommand(name, help);
    add_admin_flags(*command, *flags);
    command->callback([flags, action, &chosen] {
      chosen = [flags, action] {
        const auto nodes = AdminNodes::of(*flags);
        return nodes ? action(*nodes, *flags) : print_error(nodes.error());
      };
    });
    return command;
  };
  add("status", "Show each node's mode, its certificate's expiry, its connections, and the revocations", show_tls)
      ->footer("Exit status 1 if a node does not answer, or its certificate has expired.");
  add("require", "Make all nodes refuse plain text, also after restarts", require_tls)
      ->footer(
          "First restart each node with --tls-dir and --tls-mode optional, and move the clients to TLS.\n"
          "Name all nodes in --admin: each must be connected to every member with TLS.");
  add("allow-plain", "Undo 'require'", allow_plain);
}

}  // namespace keelctl
