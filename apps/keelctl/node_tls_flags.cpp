#include "keelctl/node_tls_flags.hpp"

#include <fmt/format.h>

#include "common/command_line.hpp"
#include "keelctl/output.hpp"
#include "runtime/tls/blocking.hpp"
#include "runtime/tls/directory.hpp"
#include "server/access/rights.hpp"

namespace keelctl {

void add_node_tls_flags(CLI::App& command, NodeTlsFlags& flags) {
  command
      .add_option("--tls-dir", flags.directory, "As for keelkv: checks first that its certificate fits the new node")
      ->option_text("DIR");
  command.add_option("--tls-mode", flags.mode, "As for keelkv; with off, the certificate is not checked")
      ->transform(keel::apps::any_spelling())
      ->check(CLI::IsMember({"required", "optional", "off"}))
      ->option_text("required|optional|off");
}

keel::Result<void> check_node_tls(const NodeTlsFlags& flags, const keel::ReplicaOptions& node) {
  if (flags.directory.empty() && !flags.mode.empty() && flags.mode != "off") {
    return keel::fail(
        keel::ErrorCode::invalid,
        fmt::format("--tls-mode {} needs --tls-dir, the directory with the node's certificate", flags.mode));
  }
  if (flags.directory.empty() || flags.mode == "off") return {};
  const auto loaded = keel::tls::load(
      {.directory = flags.directory, .cluster = node.cluster, .node = keel::NodeId(node.id)}, keel::tls::system_time());
  return loaded ? keel::Result<void>() : std::unexpected(loaded.error());
}

void warn_if_revoked(const NodeTlsFlags& flags, const keel::ReplicaOptions& node, const keel::Configuration& old) {
  if (flags.directory.empty() || flags.mode == "off") return;
  const keel::WallTime now = keel::tls::system_time();
  const keel::NodeId id(node.id);
  const auto context = keel::tls::load({.directory = flags.directory, .cluster = node.cluster, .node = id}, now);
  if (!context) return;
  const keel::net::Proof proof{true, std::make_shared<keel::net::Certificate>(*(*context)->own())};
  const auto admitted = keel::check_peer(proof, id, {context->get(), node.cluster, old, true, now});
  if (!admitted)
    fmt::print(stderr, "keelctl: warning: the other nodes will refuse this one: {}\n", admitted.error().message);
}

void explain_access(const keel::AccessList& access) {
  if (!access.users.empty() || !access.revoked.empty()) {
    say_line(fmt::format("The new cluster keeps the old one's users ({}) and revocations ({}).", access.users.size(),
                         access.revoked.size()));
  }
  if (access.requires_tls)
    say_line("It requires TLS: start the node with --tls-dir and a certificate for its name, or with --tls-mode off.");
}

}  // namespace keelctl
