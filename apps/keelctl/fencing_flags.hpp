#pragma once

#include <CLI/CLI.hpp>

#include "keel/replica/fencing.hpp"

namespace keelctl {

// The flags of the commands that make a new cluster.
void add_fencing_flags(CLI::App& command, keel::FencingOptions& fencing);

// Prints the index and term after which a cluster made from `source` continues, and the flag that the next restore
// needs.
void explain_fencing(keel::LogPosition source, const keel::FencingOptions& fencing);

}  // namespace keelctl
