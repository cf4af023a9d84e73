#pragma once

#include "keelkv/data/stream_value.hpp"
#include "keelkv/dump/payload_reader.hpp"
#include "keelkv/dump/rdb_format.hpp"

namespace keelkv::rdb {

// A stream in a payload. Numbers are lengths, and an id is two of them. A raw id has 16 bytes, big-endian. A time has 8
// bytes, little-endian. The digits say from which of the stream types on a part is there.
//
//   the number of nodes
//     for each node       a string with a raw id, its base, and a string with a listpack:
//       the head          the numbers of entries, deleted entries and shared fields, the names of those, and 0
//       for each entry    its flags, and the two parts of its id less those of the base. Then the values of the shared
//                         fields, or the number, names and values of its own. Last, the number of those items
//   the length, and the last id
//   2: the first id, the greatest deleted id, and the number of entries ever added
//   the number of groups
//     for each group      its name, its last delivered id, 2: its entries read, and the number of pending entries
//       for each of them  its raw id, the time of its last delivery, and the number of deliveries
//       the number of consumers
//       for each of them  its name, when it was seen, 3: when it was active, and the number and raw ids of its entries
//       5: the number and raw ids of the pending entries that have no consumer
//   4: two settings for idempotent producers, the number of producers, their data, and two counters
//
// Fills `into`, which must be empty. If it is null, this only checks and counts, and misses duplicate names.
[[nodiscard]] Parsed<void> load_stream(PayloadReader& in, Type type, StreamValue* into);

}  // namespace keelkv::rdb
