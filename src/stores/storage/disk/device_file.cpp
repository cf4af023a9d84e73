#include "stores/storage/disk/device_file.hpp"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <functional>
#include <utility>

#include "core/base/assert.hpp"

namespace keel {
namespace {

constexpr std::size_t down(std::size_t size) { return size / block_bytes * block_bytes; }
constexpr std::size_t up(std::size_t size) { return down(size + block_bytes - 1); }

int read_blocks(const DeviceFile& file, std::span<std::byte> into, std::uint64_t offset, std::size_t& got) {
  return read_all(into, offset, got, block_bytes, std::bind_front(&DeviceFile::read, &file));
}

int write_blocks(const DeviceFile& file, const Staging& from, std::size_t size, std::uint64_t at, BulkPace& pace) {
  if (at == 0) pace.begin_file();
  ByteView rest(from.data(), size);
  while (rest.size() >= BulkPace::piece_bytes && pace.yields_to_log()) {
    const auto began = std::chrono::steady_clock::now();
    const ByteView piece = rest.first(BulkPace::piece_bytes);
    if (const int reason = write_all(piece, at, std::bind_front(&DeviceFile::write, &file)); reason != 0) return reason;
    if (const int reason = retry_on_eintr([&] { return ::fdatasync(file.number()); }); reason != 0) return reason;
    pace.piece_took(std::chrono::steady_clock::now() - began);
    rest = rest.subspan(piece.size());
    at += piece.size();
  }
  return write_all(rest, at, std::bind_front(&DeviceFile::write, &file));
}

std::size_t size_of(std::span<const DiskBuffer> buffers) {
  std::size_t size = 0;
  for (const DiskBuffer& buffer : buffers)
    size += buffer.bytes.size();
  return size;
}

// Copies buffers into `staging`, which already has `filled` bytes, and calls `put(size)` each time it is full. `filled`
// is then what is left in it.
template <class Put>
int gather(std::span<const DiskBuffer> buffers, const Staging& staging, std::size_t& filled, Put put) {
  for (const DiskBuffer& buffer : buffers) {
    for (ByteView rest = buffer.bytes; !rest.empty();) {
      const std::size_t step = std::min(rest.size(), Staging::size - filled);
      std::copy_n(rest.data(), step, staging.data() + filled);
      filled += step;
      rest = rest.subspan(step);
      if (filled < Staging::size) continue;
      if (const int reason = put(filled); reason != 0) return reason;
      filled = 0;
    }
  }
  return 0;
}

bool is_ext4_or_xfs(int number) {
  struct statfs system{};
  return ::fstatfs(number, &system) == 0 && (system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC);
}

int lock_file(int number, int command, short type) {
  struct flock whole{};
  whole.l_type = type;
  return retry_on_eintr([&] { return ::fcntl(number, command, &whole); });
}

}  // namespace

DeviceFile::DeviceFile(PrivateDescriptor descriptor)
    : descriptor_(std::move(descriptor)), is_ext4_or_xfs_(is_ext4_or_xfs(number())) {
  if (const int flags = ::fcntl(number(), F_GETFL); flags >= 0)
    direct_ = ::fcntl(number(), F_SETFL, flags | O_DIRECT) == 0;
}

// Some file systems accept O_DIRECT but fail the first transfer with EINVAL. Turns the flag off then, so that the call
// can be repeated.
bool DeviceFile::fall_back_to_page_cache() const {
  if (errno != EINVAL) return false;
  const int flags = ::fcntl(number(), F_GETFL);
  const bool may = flags >= 0 && (flags & O_DIRECT) != 0 && ::fcntl(number(), F_SETFL, flags & ~O_DIRECT) == 0;
  if (may) direct_ = false;
  errno = EINVAL;
  return may;
}

ssize_t DeviceFile::read(std::byte* at, std::size_t size, std::uint64_t offset) const {
  const auto call = [&] { return ::pread(number(), at, size, static_cast<off_t>(offset)); };
  const ssize_t result = call();
  return result < 0 && fall_back_to_page_cache() ? call() : result;
}

ssize_t DeviceFile::write(const std::byte* at, std::size_t size, std::uint64_t offset) const {
  const auto call = [&] { return ::pwrite(number(), at, size, static_cast<off_t>(offset)); };
  const ssize_t result = call();
  return result < 0 && fall_back_to_page_cache() ? call() : result;
}

ssize_t DeviceFile::write_durably(const std::byte* at, std::size_t size, std::uint64_t offset) const {
  const iovec piece{const_cast<std::byte*>(at), size};
  const auto call = [&] { return ::pwritev2(number(), &piece, 1, static_cast<off_t>(offset), RWF_DSYNC); };
  const ssize_t result = call();
  if (result < 0 && fall_back_to_page_cache()) return call();
  if (result >= 0 || errno != EOPNOTSUPP) return result;
  const ssize_t written = write(at, size, offset);  // the kernel does not support RWF_DSYNC
  return written < 0 || ::fdatasync(number()) == 0 ? written : -1;
}

bool DeviceFile::mark_in_use() const { return lock_file(number(), F_OFD_SETLK, F_RDLCK) == 0; }

void DeviceFile::remove_mark() const { lock_file(number(), F_OFD_SETLK, F_UNLCK); }

// Where locks do not work, nobody has marked the file either.
void DeviceFile::wait_until_unmarked() const {
  if (lock_file(number(), F_OFD_SETLKW, F_WRLCK) == 0) remove_mark();
}

int read_bytes(const DeviceFile& file, Staging& staging, std::span<std::byte> into, std::uint64_t offset,
               std::size_t& got) {
  got = 0;
  while (got < into.size()) {
    const std::size_t skip = (offset + got) % block_bytes;
    const std::size_t wanted = std::min(Staging::size, up(skip + into.size() - got));
    std::size_t found = 0;
    if (const int reason = read_blocks(file, {staging.hold(wanted), wanted}, offset + got - skip, found); reason != 0) {
      return reason;
    }
    const std::size_t step = std::min(found - std::min(found, skip), into.size() - got);
    std::copy_n(staging.data() + skip, step, into.data() + got);
    got += step;
    if (found < wanted) return 0;
  }
  return 0;
}

int write_zeros(const DeviceFile& file, std::uint64_t size, BulkPace& pace, const std::atomic<bool>& stopping) {
  KEEL_ASSERT(size % block_bytes == 0, "a file's size is a multiple of the block size");
  const auto reserve = [&] { return ::fallocate(file.number(), 0, 0, static_cast<off_t>(size)); };
  if (const int reason = retry_on_eintr(reserve); reason != 0 && reason != EOPNOTSUPP) return reason;
  Staging zeros;
  std::fill_n(zeros.hold(size), std::min<std::uint64_t>(size, Staging::size), std::byte{});
  for (std::uint64_t at = 0; at < size; at += Staging::size) {
    if (stopping.load(std::memory_order_relaxed)) return ECANCELED;
    const auto step = static_cast<std::size_t>(std::min<std::uint64_t>(size - at, Staging::size));
    if (const int reason = write_blocks(file, zeros, step, at, pace); reason != 0) return reason;
    if (const int reason = retry_on_eintr([&] { return ::fdatasync(file.number()); }); reason != 0) return reason;
  }
  return sync_file(file.number());
}

int reserve_zeros(const DeviceFile& file, std::uint64_t size, BulkPace& pace, const std::atomic<bool>& stopping) {
  const int reason = retry_on_eintr([&] { return ::fallocate(file.number(), 0, 0, static_cast<off_t>(size)); });
  if (reason == EOPNOTSUPP) return write_zeros(file, size, pace, stopping);
  return reason != 0 ? reason : sync_file(file.number());
}

int write_contents(const DeviceFile& file, std::span<const DiskBuffer> contents, Staging& staging, BulkPace& pace,
                   const std::atomic<bool>& stopping) {
  staging.hold(size_of(contents));
  std::uint64_t at = 0;
  const auto put = [&](std::size_t size) {
    if (stopping.load(std::memory_order_relaxed)) return ECANCELED;
    return write_blocks(file, staging, size, std::exchange(at, at + size), pace);
  };
  std::size_t filled = 0;
  if (const int reason = gather(contents, staging, filled, put); reason != 0) return reason;
  if (filled > 0) {  // only whole blocks can be written, so the file is too long for a moment
    const std::uint64_t size = at + filled;
    std::fill(staging.data() + filled, staging.data() + up(filled), std::byte{});
    if (const int reason = put(up(filled)); reason != 0) return reason;
    const auto cut = [&] { return ::ftruncate(file.number(), static_cast<off_t>(size)); };
    if (const int reason = retry_on_eintr(cut); reason != 0) return reason;
  }
  return sync_file(file.number());
}

int BlockWriter::write(const std::shared_ptr<DeviceFile>& file, std::span<const DiskBuffer> buffers,
                       std::uint64_t offset) {
  std::uint64_t at = offset / block_bytes * block_bytes;
  auto filled = static_cast<std::size_t>(offset - at);
  staging_.hold(filled + size_of(buffers));
  if (const int reason = filled == 0 ? 0 : load(file, at); reason != 0) return reason;
  last_file_.reset();  // until the write has succeeded
  const auto put = [&](std::size_t size, std::uint64_t where) {
    return write_all({staging_.data(), size}, where, std::bind_front(&DeviceFile::write_durably, file.get()));
  };
  const auto put_full = [&](std::size_t size) { return put(size, std::exchange(at, at + size)); };
  if (const int reason = gather(buffers, staging_, filled, put_full); reason != 0) return reason;
  std::fill(staging_.data() + filled, staging_.data() + up(filled), std::byte{});
  if (const int reason = put(up(filled), at); reason != 0) return reason;
  written(file, {{staging_.data(), up(filled)}, at});
  return 0;
}

std::optional<BlockWriter::Blocks> BlockWriter::stage(const std::shared_ptr<DeviceFile>& file,
                                                      std::span<const DiskBuffer> buffers, std::uint64_t offset,
                                                      std::size_t max_bytes) {
  const std::size_t kept = offset % block_bytes;
  const std::size_t size = kept + size_of(buffers);
  if (size > std::min(max_bytes, Staging::size) || (kept > 0 && !remembers(file, offset - kept))) return std::nullopt;
  last_file_.reset();
  std::byte* end = std::copy_n(last_.data(), kept, staging_.hold(size));
  for (const DiskBuffer& buffer : buffers)
    end = std::copy_n(buffer.bytes.data(), buffer.bytes.size(), end);
  std::fill_n(end, up(size) - size, std::byte{});
  return Blocks{{staging_.data(), up(size)}, offset - kept};
}

void BlockWriter::written(const std::shared_ptr<DeviceFile>& file, const Blocks& blocks) {
  if (blocks.bytes.empty()) return;
  last_file_ = file;
  last_block_ = blocks.offset + blocks.bytes.size() - block_bytes;
  std::copy_n(blocks.bytes.last(block_bytes).data(), block_bytes, last_.data());
}

bool BlockWriter::remembers(const std::shared_ptr<DeviceFile>& file, std::uint64_t block) const {
  return last_block_ == block && last_file_.lock() == file;
}

// Loads the block at this offset of the file into the start of the staging buffer.
int BlockWriter::load(const std::shared_ptr<DeviceFile>& file, std::uint64_t block) {
  if (remembers(file, block)) {
    std::copy_n(last_.data(), block_bytes, staging_.data());
    return 0;
  }
  std::size_t got = 0;
  const int reason = read_blocks(*file, {staging_.data(), block_bytes}, block, got);
  if (reason == 0) std::fill(staging_.data() + got, staging_.data() + block_bytes, std::byte{});
  return reason;
}

}  // namespace keel
