#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "keelkv/data/record_reader.hpp"
#include "keelkv/data/stream_value.hpp"

namespace keelkv {

// A stream in a snapshot (snapshot_format.hpp). An id is two numbers.
//
//   the end of the key's record   the numbers of entries and groups, the last id, the greatest deleted id, and the
//                                 number of entries ever added
//   for each entry                its id and its packed fields
//   for each group                the last delivered id, entries read, the number of consumers, and its name
//     for each consumer           when it was seen and active, the number of pending entries, and its name
//       for each pending entry    its id, the time of its last delivery, and the number of deliveries
//
// Ids and names ascend. Part of the disk format.

// Appends the end of the key's record.
void append_stream_head(const StreamValue& stream, std::string& out);
// Reads the records after the key's. The stream may change or be destroyed meanwhile; as with RowReader, a change
// copies only what it changes.
[[nodiscard]] std::unique_ptr<RecordReader> read_stream(const StreamValue& stream);

// Fills an empty stream from its records. Each `take` returns false if the record is invalid.
class StreamLoader {
 public:
  // The stream must outlive the loader.
  explicit StreamLoader(StreamValue& stream) : stream_(stream) {}

  [[nodiscard]] bool take_head(std::string_view record);
  // Must not be called once the stream is complete.
  [[nodiscard]] bool take(std::string_view record);
  [[nodiscard]] bool is_complete() const { return entries_ == 0 && groups_ == 0 && consumers_ == 0 && pending_ == 0; }

 private:
  bool take_entry(std::string_view record);
  bool take_group(std::string_view record);
  bool take_consumer(std::string_view record);
  bool take_pending(std::string_view record);

  StreamValue& stream_;
  std::string group_;  // the last ones that were read
  std::string consumer_;
  // The numbers of records that are still to be read: of the stream, of `group_`, and of `consumer_`.
  std::uint64_t entries_ = 0;
  std::uint64_t groups_ = 0;
  std::uint64_t consumers_ = 0;
  std::uint64_t pending_ = 0;
};

}  // namespace keelkv
