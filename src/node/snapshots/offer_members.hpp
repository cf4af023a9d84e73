// The contents of SnapshotOffer::members. From format level 3 on they may begin with the named consumers, which are in
// no snapshot: a member that had installed a snapshot without them could lead next, and would then replace the table on
// all members.
//
//   if bit 31 of `genesis_bytes` is set   u64 index of the table's entry, u32 size, the table
//   always                                the genesis, the configuration
#pragma once

#include "keel/port/snapshot_store.hpp"
#include "keel/wire/peer_message.hpp"
#include "node/state/hold_table.hpp"

namespace keel {

struct OfferedHolds {
  Index entry;  // the entry that `table` is from; 0: the offer has no table
  HoldTable table = {};
};

struct OfferedBase {
  LogBase base;
  OfferedHolds names;
};

[[nodiscard]] SnapshotOffer offer_of(const SnapshotInfo& info, const OfferedHolds& names);
// Errors: `corrupt`, `wrong_version`.
[[nodiscard]] Result<OfferedBase> base_of(const SnapshotOffer& offer);

}  // namespace keel
