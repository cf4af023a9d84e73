#pragma once

#include <string>

#include <CLI/CLI.hpp>

#include "keel/raft/configuration.hpp"
#include "keel/replica/fencing.hpp"
#include "keel/replica/options.hpp"

namespace keelctl {

// The fencing flags of the commands that make a new cluster.
void add_fencing_flags(CLI::App& command, keel::FencingOptions& fencing);

// Says so if the new cluster repeats fencing tokens.
void explain_fencing(const keel::FencingOptions& fencing);

// keelkv's flags for TLS, for the commands that make a node's directory.
struct NodeTlsFlags {
  std::string directory;
  std::string mode;  // empty if --tls-mode was not given
};
void add_node_tls_flags(CLI::App& command, NodeTlsFlags& flags);

// Whether the node could start with these certificates. Errors: `invalid`, `unsupported`.
[[nodiscard]] keel::Result<void> check_node_tls(const NodeTlsFlags& flags, const keel::ReplicaOptions& node);
// A revoked certificate causes only a warning, because the new directory is valid: the node just needs another
// certificate.
void warn_if_revoked(const NodeTlsFlags& flags, const keel::ReplicaOptions& node, const keel::Configuration& old);
// Prints what the new cluster has inherited, if anything: users, revocations and the TLS requirement.
void explain_access(const keel::AccessList& access);

}  // namespace keelctl
