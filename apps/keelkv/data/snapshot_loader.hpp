#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/base/payload.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/data/stream_records.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// Fills an empty store from the bytes of a snapshot, which come in pieces of any size and may be damaged. Uses memory
// in proportion to the bytes it was given.
class SnapshotLoader {
 public:
  explicit SnapshotLoader(KvStore& store) : store_(store) {}

  // Errors: `corrupt`, `wrong_version`. Then the store has an undefined state and must be cleared, and this object must
  // not be used again.
  [[nodiscard]] Result<void> take(ByteView bytes);
  // To be called after the last byte. Error: `corrupt` if something is missing.
  [[nodiscard]] Result<void> end() const;

 private:
  using Step = Result<void> (SnapshotLoader::*)(std::string_view record);
  Result<void> take_head(std::string_view record);
  Result<void> take_history(std::string_view record);
  Result<void> take_key(std::string_view record);
  Result<void> begin_database(std::string_view record);
  Result<void> begin_collection(std::uint64_t kind, std::string_view record);
  Result<void> take_element(std::string_view record);
  Result<void> begin_stream(std::string_view record);
  Result<void> take_stream_part(std::string_view record);
  Result<void> take_nothing(std::string_view record);
  Result<void> key_complete();
  Result<void> add_keys();
  Result<void> take_end(std::string_view record);

  KvStore& store_;
  std::string buffer_;        // bytes that are not used yet
  std::uint64_t offset_ = 0;  // of the next record
  Step step_ = &SnapshotLoader::take_head;
  DatabaseNumber database_ = 0;  // of the keys that are being read

  struct Key {
    std::string name;
    std::int64_t expiry = never;
    Index changed;
    KvValue value;
  };
  [[nodiscard]] Key& key() { return keys_[complete_]; }  // the key that is being read
  // Keys are added several at a time, so that their cache misses overlap: each key needs another part of the hash
  // table.
  std::array<Key, 32> keys_;
  std::size_t complete_ = 0;
  std::uint64_t missing_ = 0;           // elements of the current key that are still to be read
  std::optional<StreamLoader> stream_;  // loads the current key if it is a stream
};

}  // namespace keelkv
