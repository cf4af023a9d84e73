#pragma once

#include <string>

#include "keel/base/ids.hpp"
#include "keel/port/disk.hpp"

namespace keel {

// The owner of a data directory: written to the file `identity` when the directory is first used, checked at every
// start.
struct DirectoryIdentity {
  ClusterId cluster;
  std::string cluster_name;
  GroupId group;
  NodeId node;
  bool operator==(const DirectoryIdentity&) const = default;

  Incarnation incarnation = {};  // only stored and returned; a node goes by NodeStatus::directory
};

// Locks the directory and checks that it belongs to the expected node. An empty directory becomes that node's. An
// existing one keeps its cluster id, which is returned: it was derived from the cluster's first configuration
// (addresses, for example), which may have changed since.
// Errors, worded for the person who started the process: `locked`, `wrong_cluster` (another name), `wrong_node`,
// `wrong_version`, `corrupt` (the file `identity` is damaged, or missing although there are other files), `io`.
Result<DirectoryIdentity> open_data_directory(Disk& disk, const DirectoryIdentity& expected);

// Gives a directory that already has files to this node, as the last step of a tool that has made them. Before it,
// `open_data_directory` refuses the directory. Errors: `io`, `overloaded`.
Result<void> assign_data_directory(Disk& disk, const DirectoryIdentity& identity);

// Locks the directory and returns its owner, for tools. Errors: `not_found` (it is not a data directory), `locked`,
// `wrong_version`, `corrupt`, `io`.
Result<DirectoryIdentity> read_data_directory(Disk& disk);

}  // namespace keel
