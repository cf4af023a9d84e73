#pragma once

#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "core/wire/huge_page.hpp"
#include "keel/port/disk.hpp"
#include "runtime/port/fork.hpp"
#include "stores/storage/disk/bulk_pace.hpp"
#include "stores/storage/disk/posix_io.hpp"

// File access that bypasses the page cache (O_DIRECT): a log is written once and seldom read, so a cached copy is
// wasted memory. Falls back to the cache where the file system does not support this. Errors are errno values; 0 is
// success.
namespace keel {

inline constexpr std::size_t block_bytes = 4096;  // alignment of every transfer, in the file and in memory

// An open file. Thread-safe.
class DeviceFile {
 public:
  explicit DeviceFile(PrivateDescriptor descriptor);

  [[nodiscard]] int number() const { return descriptor_.number(); }
  // Whether the file bypasses the cache, on a file system whose writes and locks are known not to block the submitting
  // thread.
  [[nodiscard]] bool suits_io_uring() const { return direct_ && is_ext4_or_xfs_; }
  // Like pread and pwrite, for whole blocks.
  [[nodiscard]] ssize_t read(std::byte* at, std::size_t size, std::uint64_t offset) const;
  [[nodiscard]] ssize_t write(const std::byte* at, std::size_t size, std::uint64_t offset) const;
  // Like `write`, but durable on return: a write and an fdatasync in one call.
  [[nodiscard]] ssize_t write_durably(const std::byte* at, std::size_t size, std::uint64_t offset) const;

  // A write in an io_uring outlives a process that is killed, and could overwrite what the next process writes. But it
  // keeps its file open, and with it this mark. So the writer marks the file first, and the next process waits for the
  // mark to go.
  [[nodiscard]] bool mark_in_use() const;
  void remove_mark() const;
  void wait_until_unmarked() const;

 private:
  [[nodiscard]] bool fall_back_to_page_cache() const;

  const PrivateDescriptor descriptor_;  // a child's copy would keep the mark, and the space of a deleted file
  const bool is_ext4_or_xfs_;
  mutable std::atomic<bool> direct_ = false;
};

// An aligned buffer for transfers to and from a device. Not thread-safe.
class Staging {
 public:
  static constexpr std::size_t size = 1u << 20;

  // Returns a buffer of at least `bytes`, or of `size` if that is less. If the buffer must grow, its contents are lost.
  std::byte* hold(std::size_t bytes) {
    if (bytes > sizeof(Small) && large_ == nullptr) large_ = map_huge_page();
    return data();
  }
  [[nodiscard]] std::byte* data() const { return large_ != nullptr ? large_.get() : small_->bytes; }

 private:
  struct alignas(block_bytes) Small {
    std::byte bytes[4 * block_bytes];
  };

  std::unique_ptr<Small> small_ = std::make_unique_for_overwrite<Small>();  // all that a quiet node needs
  HugePage large_;  // contiguous, so the device gets one piece instead of up to 256
};

// Fills `into` up to the end of the file; `got` is the number of bytes read.
int read_bytes(const DeviceFile& file, Staging& staging, std::span<std::byte> into, std::uint64_t offset,
               std::size_t& got);
// Creates the file's contents: `size` zero bytes, whole blocks. They are really written, because the first write to a
// block that is only reserved costs a journal commit. They are synced piece by piece, so that a large file does not
// delay small writes in the device's queue, and so that `stopping` takes effect soon: the result is then ECANCELED.
int write_zeros(const DeviceFile& file, std::uint64_t size, BulkPace& pace, const std::atomic<bool>& stopping);
// Like write_zeros, but only allocates the blocks if the file system supports that.
int reserve_zeros(const DeviceFile& file, std::uint64_t size, BulkPace& pace, const std::atomic<bool>& stopping);
// Writes and syncs the whole contents of a new file. Callers create large data as several files.
int write_contents(const DeviceFile& file, std::span<const DiskBuffer> contents, Staging& staging, BulkPace& pace,
                   const std::atomic<bool>& stopping);

// Writes buffers of any size at any offset. Keeps the bytes before them in their first block and fills the rest of the
// last block with zeros. Remembers the block written last, so that appending needs no read.
class BlockWriter {
 public:
  int write(const std::shared_ptr<DeviceFile>& file, std::span<const DiskBuffer> buffers, std::uint64_t offset);

  // For a caller that does the write itself: the blocks to write, valid until the next call. Empty if they would be
  // more than `max_bytes`, or the first one would have to be read. Call `written` if the write succeeds.
  struct Blocks {
    ByteView bytes;
    std::uint64_t offset = 0;
  };
  [[nodiscard]] std::optional<Blocks> stage(const std::shared_ptr<DeviceFile>& file,
                                            std::span<const DiskBuffer> buffers, std::uint64_t offset,
                                            std::size_t max_bytes);
  void written(const std::shared_ptr<DeviceFile>& file, const Blocks& blocks);

 private:
  [[nodiscard]] bool remembers(const std::shared_ptr<DeviceFile>& file, std::uint64_t block) const;
  [[nodiscard]] int load(const std::shared_ptr<DeviceFile>& file, std::uint64_t block);

  Staging staging_;
  std::weak_ptr<DeviceFile> last_file_;
  std::uint64_t last_block_ = 0;  // the offset of the block that was written last
  std::array<std::byte, block_bytes> last_{};
};

}  // namespace keel
