// keelctl cert: makes an authority and certificates, and rotates the authority.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/command_line.hpp"
#include "core/base/text.hpp"
#include "core/base/words.hpp"
#include "keelctl/cert_directory.hpp"
#include "keelctl/cert_values.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"
#include "keelkv/config/settings.hpp"
#include "runtime/tls/context.hpp"

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::Result;
using keel::net::Certificate;
using std::chrono::seconds;

struct CertFlags {
  CertPlace place;
  std::string lifetime;
  bool force = false;
  std::uint64_t id = 0;
  std::string hosts;
  std::string user;
  std::string role;
};

// The certificate that is now in `stem`.crt; none if the file cannot be read.
std::optional<Certificate> present_certificate(const CertFlags& flags, const std::string& stem) {
  const auto chain = certificates_in(std::filesystem::path(flags.place.directory) / (stem + ".crt"));
  return chain ? std::optional(chain->front()) : std::nullopt;
}

void say_made(const CertFlags& flags, const std::string& stem, const std::string& whom, const Certificate& made,
              seconds lifetime) {
  const bool is_cut = made.expires + seconds(1) < made.issued + lifetime;
  say_line(fmt::format("{}.crt: {} of cluster \"{}\", valid until {}{}",
                       (std::filesystem::path(flags.place.directory) / stem).string(), whom, cluster_of(made),
                       keel::tls::time_text(made.expires), is_cut ? ", when its authority expires" : ""));
}

Result<void> init_authority(const CertFlags& flags, const CertDirectory& directory, seconds lifetime) {
  const auto made = directory.init(lifetime);
  if (!made) return std::unexpected(made.error());
  say_made(flags, "ca", "the authority", *made, lifetime);
  say_line("The nodes must run with this name (keelkv --name). Every node and client needs a copy of ca.crt.");
  say_line(fmt::format("Whoever has {} can make any certificate: keep it off the nodes, and back it up.",
                       flags.place.key_path().string()));
  return {};
}

Result<void> issue_for_node(const CertFlags& flags, const CertDirectory& directory, seconds lifetime) {
  const std::string stem = fmt::format("node-{}", flags.id);
  const auto old = present_certificate(flags, stem);
  const auto hosts =
      parse_hosts(flags.hosts.empty() && old ? fmt::format("{}", fmt::join(hosts_of(*old), ",")) : flags.hosts);
  if (!hosts) return std::unexpected(hosts.error());
  const auto made = directory.issue(stem, {.node = keel::NodeId(flags.id)}, *hosts, lifetime, flags.force);
  if (!made) return std::unexpected(made.error());
  say_made(flags, stem, fmt::format("node {}", flags.id), *made, lifetime);
  say_line(fmt::format("Clients can reach it as: {}{}", fmt::join(hosts_of(*made), ", "),
                       hosts->size() == parse_hosts("")->size() ? ". For other machines, add --host" : ""));
  say_line(fmt::format("Copy ca.crt, {0}.crt and {0}.key into that node's --tls-dir, but not ca.key.{1}", stem,
                       old ? " A running node reads them by itself." : ""));
  return {};
}

Result<keel::UserRole> role_to_issue(const CertFlags& flags, const std::optional<Certificate>& old) {
  if (!flags.role.empty()) return keel::tls::parse_role(flags.role);
  const auto identity = old ? keel::tls::identity_in_uris(*old) : std::nullopt;
  return identity && identity->user == flags.user ? identity->role : keel::UserRole::read;
}

Result<void> issue_for_user(const CertFlags& flags, const CertDirectory& directory, seconds lifetime) {
  if (auto good = keel::validate_user_name(flags.user); !good) return good;
  if (flags.user.contains('/')) {
    return keel::fail(ErrorCode::invalid, fmt::format("invalid user name '{}': it becomes part of a file's name, so it "
                                                      "must not contain '/'",
                                                      keel::excerpt(flags.user)));
  }
  const std::string stem = "user-" + flags.user;
  const auto old = present_certificate(flags, stem);
  const auto role = role_to_issue(flags, old);
  if (!role) return std::unexpected(role.error());
  const auto made = directory.issue(stem, {.user = flags.user, .role = *role}, {}, lifetime, flags.force);
  if (!made) return std::unexpected(made.error());
  say_made(flags, stem, fmt::format("user {} ({})", flags.user, to_string(*role)), *made, lifetime);
  say_line(fmt::format("Give ca.crt, {0}.crt and {0}.key to that user, but not ca.key.", stem));
  if (old) say_line("The certificate that this one replaces is not revoked by this: see 'keelctl cert revoke'.");
  return {};
}

Result<void> begin_rotation(const CertFlags& flags, const CertDirectory& directory, seconds lifetime) {
  const auto made = directory.add_authority(lifetime, flags.force);
  if (!made) return std::unexpected(made.error());
  say_line(fmt::format("{} has the old authority and a new one, valid until {}, which signs from now on.",
                       flags.place.bundle_path().string(), keel::tls::time_text(made->expires)));
  say("Go on in this order:\n"
      "1. Copy ca.crt to every node and client. A node logs when it has read it.\n"
      "2. Renew every certificate with 'keelctl cert node|user ... --force', and copy each to its holder.\n"
      "   Delete those of removed users and nodes instead: a new certificate lets them back in.\n"
      "3. Run 'keelctl cert drop-authority', and copy ca.crt everywhere again.");
  return {};
}

Result<void> end_rotation(const CertFlags& flags, const CertDirectory& directory, seconds) {
  const auto kept = directory.drop_authorities(flags.force);
  if (!kept) return std::unexpected(kept.error());
  say_line(fmt::format("{} has only the authority '{}', valid until {}.", flags.place.bundle_path().string(),
                       kept->subject, keel::tls::time_text(kept->expires)));
  say_line(fmt::format("Once all use their new certificates, copy it to every node and client, and delete {}.old-*.",
                       flags.place.key_path().string()));
  return {};
}

using CertAction = Result<void> (*)(const CertFlags&, const CertDirectory&, seconds);

// Checks the flags before it creates anything.
Result<void> carry_out(CertAction action, const CertFlags& flags) {
  const auto lifetime = action == end_rotation ? seconds() : parse_lifetime(flags.lifetime);
  if (!lifetime) return std::unexpected(lifetime.error());
  if (flags.place.directory.empty()) return keel::fail(ErrorCode::invalid, "DIR must not be empty");
  const std::string& cluster = flags.place.cluster;
  if (cluster.size() > keel::max_name_bytes || (cluster.empty() && action == init_authority)) {
    return keel::fail(ErrorCode::invalid,
                      fmt::format("--name: a cluster's name has 1 to {} bytes", keel::max_name_bytes));
  }
  if (auto available = keel::tls::check_available(); !available) return available;
  if (action == init_authority) {
    if (auto made = make_private_directory(flags.place.directory); !made) return made;
  }
  const auto directory = CertDirectory::open(flags.place);
  if (!directory) return std::unexpected(directory.error());
  return action(flags, *directory, *lifetime);
}

struct CertCommand {
  CLI::App& app;
  CertFlags& flags;  // lives as long as the command

  void takes_lifetime(const std::string& usual) const {
    flags.lifetime = usual;
    app.add_option("--days", flags.lifetime,
                   "How long it is valid: days, or a time such as 12h or 2y; default: " + usual)
        ->option_text("TIME");
  }
  void takes_foreign_name() const {
    app.add_option("--name", flags.place.cluster, "The cluster's name, if the authority was not made by keelctl")
        ->option_text("NAME");
  }
};

CertCommand add_cert_command(CLI::App& cert, Chosen& chosen, const char* name, const char* help, CertAction action) {
  const auto flags = std::make_shared<CertFlags>();
  CLI::App* const command = cert.add_subcommand(name, help);
  command->add_option("DIR", flags->place.directory, "The directory of certificates")->required()->option_text(" ");
  command->add_option("--ca-key", flags->place.key_file, "The authority's key; default: ca.key in DIR")
      ->option_text("FILE");
  command->callback([flags, action, &chosen] {
    chosen = [flags, action] {
      const auto done = carry_out(action, *flags);
      return done ? 0 : print_error(done.error());
    };
  });
  return {*command, *flags};
}

void add_issuing_commands(CLI::App& cert, Chosen& chosen) {
  const auto init = add_cert_command(cert, chosen, "init", "Make an authority: ca.crt and ca.key", init_authority);
  init.flags.place.cluster = keelkv::KvSettings().name;
  init.app
      .add_option("--name", init.flags.place.cluster,
                  "The cluster's name, as in keelkv --name; default: " + init.flags.place.cluster)
      ->option_text("NAME");
  init.takes_lifetime("10y");

  const auto node = add_cert_command(cert, chosen, "node", "Make node-ID.crt and node-ID.key", issue_for_node);
  node.app.add_option("--id", node.flags.id, "The node (required)")
      ->required()
      ->check(keel::apps::whole_number(1, std::numeric_limits<std::int64_t>::max()))
      ->option_text("ID");
  node.app
      .add_option("--host", node.flags.hosts,
                  "Names and addresses that clients dial; localhost, 127.0.0.1 and ::1 are always added")
      ->join()
      ->option_text("HOST,...");
  node.app.add_flag("--force", node.flags.force, "Renew it; without --host, with the hosts that it has");
  node.takes_lifetime("2y");
  node.takes_foreign_name();

  const auto user = add_cert_command(cert, chosen, "user", "Make user-NAME.crt and user-NAME.key", issue_for_user);
  user.app.add_option("NAME", user.flags.user, "The user")->required()->option_text(" ");
  user.app
      .add_option("--role", user.flags.role, "What the user may do, unless the cluster says otherwise; default: read")
      ->option_text("read|write|admin|none");
  user.app.add_flag("--force", user.flags.force, "Renew it; without --role, with the role that it has");
  user.takes_lifetime("1y");
  user.takes_foreign_name();
}

void add_rotating_commands(CLI::App& cert, Chosen& chosen) {
  const auto add = add_cert_command(cert, chosen, "add-authority",
                                    "Add a new authority to ca.crt, and sign with it from now on", begin_rotation);
  add.app.add_flag("--force", add.flags.force, "Also if ca.crt has several already, or the old key is lost");
  add.takes_lifetime("10y");
  add.takes_foreign_name();
  add.app.footer("It is safe to interrupt: run it again. The old key is kept beside the new one, as ca.key.old-*.");

  const auto drop =
      add_cert_command(cert, chosen, "drop-authority", "Keep only the authority that signs in ca.crt", end_rotation);
  drop.app.add_flag("--force", drop.flags.force, "Also if a certificate in DIR still needs an old one");
}

}  // namespace

void add_cert_commands(CLI::App& app, Chosen& chosen) {
  CLI::App& cert = *app.add_subcommand("cert", "Make, check and revoke certificates for TLS")->require_subcommand(1);
  add_issuing_commands(cert, chosen);
  add_cert_check_command(cert, chosen);
  add_rotating_commands(cert, chosen);
  add_cert_revoke_command(cert, chosen);
}

}  // namespace keelctl
