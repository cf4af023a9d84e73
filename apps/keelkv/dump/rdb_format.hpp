#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

// The payloads of DUMP and RESTORE: a value in the format of Redis's RDB files.
//
//   the type       one byte, which also says how the value is encoded
//   the value      lengths and strings: see PayloadReader. One string can hold many items: see PackedReader
//   the version    of the RDB format; 2 bytes, little-endian
//   the checksum   of all that comes before it; 8 bytes, little-endian
//
// RESTORE is in the log, and scripts can call DUMP. So what this folder accepts, writes and counts must not change
// within a version of the state machine.
namespace keelkv::rdb {

enum class Type : std::uint8_t {
  string = 0,
  list = 1,
  set = 2,
  sorted_set = 3,  // scores are text
  hash = 4,
  sorted_set_2 = 5,  // scores are binary
  early_module = 6,
  module_value = 7,
  list_ziplist = 10,
  set_intset = 11,
  sorted_set_ziplist = 12,
  hash_ziplist = 13,
  list_quicklist = 14,  // a row of ziplists
  stream = 15,
  hash_listpack = 16,
  sorted_set_listpack = 17,
  list_quicklist_2 = 18,  // a row of listpacks and large elements
  stream_2 = 19,          // adds the counters of entries
  set_listpack = 20,
  stream_3 = 21,               // adds when each consumer was active
  expiring_fields_first = 22,  // Valkey and Redis give different meanings to the numbers from here on
  expiring_fields_last = 25,
  stream_4 = 26,          // adds idempotent producers
  stream_5 = 27,          // adds pending entries without a consumer
  module_metadata = 243,  // precedes the type
};

// A reader accepts its own version and all earlier ones, except that Valkey refuses those from 12 to 79.
inline constexpr std::uint64_t version_of_redis_2_6 = 6;  // the first release with DUMP
inline constexpr std::uint64_t version_of_redis_5 = 9;
inline constexpr std::uint64_t version_of_redis_7 = 10;
inline constexpr std::uint64_t newest_version_of_redis = 15;
inline constexpr std::uint64_t version_of_valkey_9 = 80;

inline constexpr std::size_t version_bytes = 2;
inline constexpr std::size_t checksum_bytes = 8;

// In place of the size of a score that is text.
inline constexpr std::uint8_t score_nan = 253;
inline constexpr std::uint8_t score_infinity = 254;
inline constexpr std::uint8_t score_minus_infinity = 255;

// The end of a ziplist or listpack, and the count in its head that stands for any number of items.
inline constexpr std::uint8_t end_of_pack = 0xff;
inline constexpr std::uint64_t uncounted_items = 0xffff;

// The flags of an entry in a node of a stream.
inline constexpr std::int64_t entry_is_deleted = 1;
inline constexpr std::int64_t entry_has_same_fields = 2;

// CRC-64 with Jones's polynomial.
[[nodiscard]] std::uint64_t checksum_of(std::string_view bytes);

}  // namespace keelkv::rdb
