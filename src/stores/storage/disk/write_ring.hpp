#pragma once

#include <linux/io_uring.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "keel/base/payload.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {

// An io_uring for one durable write at a time. Not thread-safe.
class WriteRing {
 public:
  // Null where io_uring must not or cannot be used: see PosixDisk.
  [[nodiscard]] static std::unique_ptr<WriteRing> open();
  ~WriteRing();

  // Readable while a result can be taken.
  [[nodiscard]] int descriptor() const { return descriptor_.number; }
  // Starts a write and its sync. The bytes must stay until its result is taken. False if nothing was started.
  [[nodiscard]] bool submit(int file, ByteView bytes, std::uint64_t offset);
  // The number of bytes that are durable, or a negative errno. Empty while the write is in progress.
  [[nodiscard]] std::optional<int> take_result();
  // Blocks until there is a result.
  int wait_for_result();

 private:
  WriteRing(int number, const io_uring_params& layout);
  [[nodiscard]] std::span<std::byte> map(std::size_t size, std::uint64_t what) const;
  [[nodiscard]] std::atomic_ref<std::uint32_t> word(std::uint32_t offset) const;

  const Descriptor descriptor_;
  const io_uring_params layout_;
  // Memory that is shared with the kernel. A span is empty if mapping it has failed.
  const std::span<std::byte> queues_;
  const std::span<std::byte> request_;
};

}  // namespace keel
