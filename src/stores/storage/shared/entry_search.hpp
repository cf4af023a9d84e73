#pragma once

#include <memory>
#include <vector>

#include "stores/storage/wal/parity_disk.hpp"

namespace keel::shared {

// Finds the entries of a shared log by their frames, whichever files and record heads are lost. Blocks, and writes
// nothing.
class EntrySearch {
 public:
  struct Found {
    Index index;
    File* file = nullptr;
    std::uint32_t offset = 0;  // of the payload
    std::uint32_t bytes = 0;
    bool is_head = false;
    bool is_intact = false;
    bool was_restored = false;  // parity has restored some bytes of the frame
  };

  EntrySearch(ParityDisk& disk, const LogIdentity& owner) : disk_(disk), owner_(owner) {}

  // Errors: `io`.
  [[nodiscard]] Result<void> run();
  void drop_from(Index first);

  // The entries that were found, by ascending index and perhaps with gaps.
  [[nodiscard]] const std::vector<Found>& entries() const { return entries_; }
  // Null if the entry was not found.
  [[nodiscard]] const Found* find(Index index) const;
  // The payload, which may be damaged; empty if the entry was not found. Errors: `io`.
  [[nodiscard]] Result<std::vector<std::byte>> read(Index index);
  // The newest base that the log was compacted to.
  [[nodiscard]] Index base() const { return base_; }

 private:
  void search(File& file, ByteView bytes);
  [[nodiscard]] std::size_t take_record_head(ByteView bytes, std::uint64_t salt);
  [[nodiscard]] std::size_t take_frame(File& file, std::size_t offset, ByteView bytes);

  ParityDisk& disk_;
  const LogIdentity owner_;
  std::vector<std::unique_ptr<File>> files_;
  std::vector<Found> entries_;
  Index base_{1};
};

}  // namespace keel::shared
