#pragma once

#include "keelkv/commands/command.hpp"

namespace keelkv {

// The part of a backup that a running node does; `keelctl backup` does the rest. The client first asks for a snapshot,
// then for its bytes, one piece after the other. The node keeps nothing for the client, so a backup that is abandoned
// costs nothing, and one piece at a time is in memory.

// KEEL BACKUP [LOCAL]: saves a snapshot and replies with a map that describes it. It includes every write that was
// acknowledged before, by any node; with LOCAL only what this node has applied, which needs no leader.
void begin_backup(KvConnection& connection, Args args, RespWriter& reply);

// KEEL BACKUP-PART index offset: bytes of the snapshot at `index` from `offset` on; none at its end. The error
// NOSNAPSHOT says that newer snapshots have replaced it: begin again.
void read_backup(KvConnection& connection, Args args, RespWriter& reply);

}  // namespace keelkv
