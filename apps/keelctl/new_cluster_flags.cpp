#include "keelctl/new_cluster_flags.hpp"

#include <cstdint>
#include <limits>

#include <fmt/format.h>

#include "common/command_line.hpp"
#include "keelctl/output.hpp"
#include "runtime/tls/blocking.hpp"
#include "runtime/tls/directory.hpp"
#include "server/access/rights.hpp"

namespace keelctl {

void add_fencing_flags(CLI::App& command, keel::FencingOptions& fencing) {
  command
      .add_option_function<std::uint64_t>(
          "--above", [&fencing](std::uint64_t index) { fencing.above = keel::Index(index); },
          "Only after a wrong clock: the highest index that an earlier cluster has given out")
      ->check(keel::apps::whole_number(1, std::numeric_limits<std::int64_t>::max()))
      ->option_text("INDEX");
  command
      .add_option_function<std::uint64_t>(
          "--above-term", [&fencing](std::uint64_t term) { fencing.above_term = keel::Term(term); },
          "The same with the highest term, for a state machine without snapshots")
      ->check(keel::apps::whole_number(1, std::numeric_limits<std::int64_t>::max()))
      ->option_text("TERM");
  command.add_flag("--keep-position", fencing.keep_position,
                   "Continue with the old index and term, so that fencing tokens are given out again");
}

void explain_fencing(const keel::FencingOptions& fencing) {
  if (fencing.keep_position) say_line("The new cluster gives out the old one's indexes and terms again.");
}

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
  const std::size_t held = access.held_ids().size();
  if (!access.users.empty() || access.revoked.size() > held) {
    say_line(fmt::format("The new cluster keeps the old one's users ({}) and revocations ({}).", access.users.size(),
                         access.revoked.size() - held));
  }
  if (held > 0)
    say_line("Ids that were held out stay so, unless they are among the first members: see keelctl members.");
  if (access.requires_tls)
    say_line("It requires TLS: start the node with --tls-dir and a certificate for its name, or with --tls-mode off.");
}

}  // namespace keelctl
