// keelctl cert revoke: makes a running cluster refuse certificates.
#include <algorithm>

#include <fmt/format.h>

#include "common/command_line.hpp"
#include "core/base/json.hpp"
#include "core/base/text.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/cert_directory.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"
#include "runtime/tls/context.hpp"

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::Result;

struct RevokeFlags {
  AdminFlags admin;
  std::string file;
  std::uint64_t node = 0;
  std::string user;
  bool undo = false;
  bool force = false;
};

struct Revoked {
  keel::tls::Identity holder;
  std::optional<keel::WallTime> issued_until = {};  // empty: now
};

// A certificate from an external authority is mapped to its holder by the file `identities`, which is beside the
// certificate or in --tls-dir.
Result<Revoked> revoked_in_file(const RevokeFlags& flags) {
  const auto chain = certificates_in(flags.file);
  if (!chain) return std::unexpected(chain.error());
  for (const std::filesystem::path& directory :
       {std::filesystem::path(flags.file).parent_path(), std::filesystem::path(flags.admin.tls_directory)}) {
    const auto identities = identities_in(directory);
    if (!identities) return std::unexpected(identities.error());
    if (auto holder = identities->of(chain->front()); !holder.is_nobody())
      return Revoked{std::move(holder), chain->front().issued};
  }
  return keel::fail(
      ErrorCode::invalid,
      keel::excerpt(flags.file) +
          " names no node or user: use --of-node or --of-user; for an authority, 'keelctl cert add-authority'");
}

Result<Revoked> revoked_by(const RevokeFlags& flags) {
  if (int{!flags.file.empty()} + int{flags.node != 0} + int{!flags.user.empty()} != 1) {
    return keel::fail(ErrorCode::invalid,
                      "expected one of FILE, --of-node ID and --of-user NAME; --user only says who you are");
  }
  if (!flags.file.empty()) return revoked_in_file(flags);
  if (auto good = flags.node != 0 ? Result<void>() : keel::validate_user_name(flags.user); !good)
    return std::unexpected(good.error());
  return Revoked{{.node = keel::NodeId(flags.node), .user = flags.user}};
}

// A certificate from an unknown authority causes only a warning, because the nodes may trust more authorities than
// --tls-dir does.
void warn_of_other_authority(const RevokeFlags& flags) {
  if (flags.file.empty() || flags.admin.tls_directory.empty()) return;
  const auto chain = certificates_in(flags.file);
  const auto trusted = certificates_in(std::filesystem::path(flags.admin.tls_directory) / "ca.crt");
  if (!chain || !trusted) return;
  const auto vouches = [&](const keel::net::Certificate& each) {
    return each.key == chain->front().key ||
           std::ranges::count(*chain, each.subject, &keel::net::Certificate::issuer) > 0;
  };
  if (std::ranges::any_of(*trusted, vouches)) return;
  fmt::print(stderr,
             "keelctl: warning: this file is from no authority in ca.crt, but its name is revoked for all authorities; "
             "if it is the wrong file, issue a new certificate\n");
}

// Only a member itself knows whether some peer depends on its older certificate, so that member gets the request.
std::optional<std::size_t> find_holder(const AdminNodes& nodes, const keel::NodeReport& known, keel::NodeId holder) {
  const auto member = std::ranges::find(known.members, holder.value(), &keel::MemberReport::id);
  if (member == known.members.end() || member->id == known.id) return std::nullopt;
  const auto reports = nodes.reports();
  const auto found = std::ranges::find_if(reports, [&](const auto& each) {
    return each && each->id == member->id && each->cluster == known.cluster && each->ready;
  });
  if (found != reports.end()) return static_cast<std::size_t>(found - reports.begin());
  if (member->connected.value_or(false)) {
    fmt::print(stderr,
               "keelctl: warning: node {} is not in --admin, not reachable or not ready, so it cannot tell whether a "
               "peer still "
               "depends on this certificate\n",
               member->id);
  }
  return std::nullopt;
}

int revoke_certificates(const RevokeFlags& flags) {
  const auto revoked = revoked_by(flags);
  if (!revoked) return print_error(revoked.error());
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  const auto member = nodes->find_member();
  if (!member) return print_error(member.error());
  const auto report = nodes->report(*member);
  if (!report) return print_error(report.error());
  const keel::tls::Identity& holder = revoked->holder;
  if (holder.is_foreign_to(report->cluster)) {
    return print_error({ErrorCode::invalid, fmt::format("wrong cluster: {} is for '{}', and these nodes are '{}'",
                                                        flags.file, holder.cluster, report->cluster)});
  }
  keel::JsonObject body;
  holder.user.empty() ? body.add("node", holder.node.value()) : body.add("user", holder.user);
  if (flags.undo) {
    return say_done(nodes->ask(*member, "/revoke", body.add("undo", true).text()), flags.admin,
                    fmt::format("no certificate of {} is revoked", holder.text()));
  }
  warn_of_other_authority(flags);
  if (revoked->issued_until) body.add("issued_until_ms", revoked->issued_until->time_since_epoch().count());
  if (flags.force) body.add("force", true);
  const std::size_t asked = find_holder(*nodes, *report, holder.node).value_or(*member);
  return say_done(nodes->ask(asked, "/revoke", body.text()), flags.admin,
                  fmt::format("revoked all certificates of {} that were issued until {}", holder.text(),
                              revoked->issued_until ? keel::tls::time_text(*revoked->issued_until) : "now"));
}

}  // namespace

void add_cert_revoke_command(CLI::App& cert, Chosen& chosen) {
  const auto flags = std::make_shared<RevokeFlags>();
  CLI::App* const command = cert.add_subcommand("revoke", "Make a running cluster refuse certificates");
  command->add_option("FILE", flags->file, "This certificate, and all older ones of its node or user")
      ->option_text(" ");
  command->add_option("--of-node", flags->node, "Instead of FILE: all that this node has now")
      ->check(keel::apps::whole_number(1))
      ->option_text("ID");
  command->add_option("--of-user", flags->user, "Instead of FILE: all that this user has now")->option_text("NAME");
  command->add_flag("--undo", flags->undo,
                    "Accept all certificates of that node or user again, also those revoked earlier");
  command->add_flag("--force", flags->force, "Also if a peer has refused the member's new certificate");
  add_admin_flags(*command, flags->admin);
  command->footer(
      "Certificates that are issued later are accepted. Removing a node or a user revokes its certificates too.\n"
      "For a running member: keep a copy of its certificate, renew it, and then revoke the copy.");
  command->callback([flags, &chosen] { chosen = [flags] { return revoke_certificates(*flags); }; });
}

}  // namespace keelctl
