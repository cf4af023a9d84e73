#pragma once

#include <cstdint>
#include <functional>

#include "keel/replica.hpp"
#include "keel/replica/fencing.hpp"
#include "keel/storage/snapshot_file.hpp"

namespace keel {

// Makes the data directory of one member of a new cluster that begins with the state in a snapshot file. Do this for
// every member, with the same file, `cluster` and `members`; then start each with Replica::open and the same options.
// Blocks until everything is durable.
//
// Of the options, `cluster`, `id`, `members` and `directory` are used, and `tune` for the snapshot store. The directory
// works with any log store: its first start moves the log there. The store from `make_log` is opened here, to check
// that it is empty.
//
// The cluster has the file's machine version, and its format level if that is at least 4. Its first leader chooses a
// much higher index and term (FencingOptions). Each member then copies its snapshot to that position, and
// StateMachine::restore is called again with that index.
//
// The new cluster's id follows from its name, members and addresses. It must differ from that of the cluster in the
// file, so that no member of the old cluster can join, or be joined by accident. If the same file is restored again
// with the same name, members and `fencing`, the results belong to the same cluster until that has elected its first
// leader. A majority that is restored again after that begins another history, which the remaining members refuse.
//
// A replica refuses to start on a directory that is not complete, and after an error the directory is empty again.
//
// `progress` gets the number of bytes of the state read so far. Errors: `invalid` options; `exists`: the directory or
// the log store is not empty, or the old cluster has the same id; `corrupt`: the file is damaged; `unsupported`: it is
// a group's; `locked`, `overloaded` (no space), `io`; those of FencingOptions.
Result<void> restore_replica(const ReplicaOptions& options, const SnapshotFile& from,
                             std::function<void(std::uint64_t)> progress = {}, const FencingOptions& fencing = {});

}  // namespace keel
