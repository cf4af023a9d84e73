#pragma once

#include <CLI/CLI.hpp>

#include "keel/replica/fencing.hpp"

namespace keelctl {

// The flags of the commands that make a new cluster.
void add_fencing_flags(CLI::App& command, keel::FencingOptions& fencing);

// Says where the cluster continues that was made from `source`, and what the next restore needs.
void explain_fencing(keel::LogPosition source, const keel::FencingOptions& fencing);

}  // namespace keelctl
