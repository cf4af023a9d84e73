#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace keelkv::snapshot_format {

// The format of keelkv's snapshots: records, each with its size (u32, little-endian) in front.
//
//   the head       "keelkv snapshot", and the format's version
//   the history    see KvStore::append_history
//   for each topic kind 32, a node, the kind of topic, its number of subscribers there, and its name: see SubscriberTable
//   each script    kind 7, whether it was loaded, its memory, and its source: see ScriptCache
//   each runaway   kind 34, the steps that were too few, the time, and the script's name: see RunawayScripts
//   for each key   its kind, expiry (0: none), last change, and name; then, for a string, the value, and for a collection
//                  the number of elements; for a list also its first element's place
//     elements     a record for each: an element or member; a score (8 bytes, little-endian) and a member; a field's
//                  name and value. Streams are described in stream_records.hpp
//   each database  other than 0, in ascending order: kind 33, its number, and KvStore::cleared. Its keys follow as above.
//                  Left out if it has no keys and that index is 0, so always before version 4 of the state machine
//   the end        kind 0, and the number of keys in all databases
//
// Keys and elements are in the order of their positions, which is the same on every node, and so are all bytes. Numbers
// and names are encoded as in fields.hpp. Part of the disk format.
inline constexpr std::string_view head = "keelkv snapshot";
inline constexpr std::uint64_t version = 1;

// What a record after the history is. A key's kind is its value's position in KvValue, plus 1.
enum class Kind : std::uint8_t {
  end = 0,
  string = 1,
  list = 2,
  set = 3,
  sorted_set = 4,
  hash = 5,
  stream = 6,
  script = 7,
  subscribers = 32,
  database = 33,
  runaway_script = 34
};

inline constexpr std::size_t size_bytes = 4;
// A larger record is damaged: names and values come from log entries, which are smaller.
inline constexpr std::size_t max_record = 64u << 20;

void append_fixed(std::string& out, std::uint64_t value, std::size_t bytes);
[[nodiscard]] std::uint64_t read_fixed(std::string_view bytes);

// Everything appended to `out` while this object lives is one record.
class Record {
 public:
  explicit Record(std::string& out) : out_(out), begin_(out.size()) { out_.append(size_bytes, '\0'); }
  ~Record();
  Record(const Record&) = delete;
  Record& operator=(const Record&) = delete;

 private:
  std::string& out_;
  std::size_t begin_;
};

}  // namespace keelkv::snapshot_format
