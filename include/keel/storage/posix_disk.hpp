#pragma once

#include <filesystem>
#include <memory>

#include "keel/port/disk.hpp"
#include "keel/port/executor.hpp"

namespace keel {

class DiskThreads;

// A directory of a real file system. Up to three threads, one per busy lane, run the calls that may block. The lock is
// held on the file LOCK, which `list` omits. Destruction stops the disk: it waits for running system calls and for all
// writes already requested, but abandons a file that is still being created.
//
// Small durable writes go from the executor straight to the kernel, with io_uring, which never waits for the device.
// The thread does them instead if the executor cannot watch descriptors, before Linux 6.12, under a seccomp filter (as
// in most containers), on other file systems than ext4 and XFS, and if the environment variable KEEL_NO_IO_URING is
// set.
class PosixDisk final : public Disk {
 public:
  // Creates the directory and its missing parents, and syncs their entries. Errors: `io`.
  static Result<std::unique_ptr<PosixDisk>> open(const std::filesystem::path& directory, Executor& executor);
  // Opens an existing directory for a ReadOnlyDisk, which passes on only the calls that read. The lock is shared with
  // other readers, and keeps a node from starting on this directory meanwhile. Errors: `not_found`, `io`.
  static Result<std::unique_ptr<PosixDisk>> open_read_only(const std::filesystem::path& directory, Executor& executor);
  ~PosixDisk() override;

  Result<void> lock() override;
  Result<std::vector<std::string>> list() override;
  Result<std::unique_ptr<File>> open(std::string_view name) override;
  Result<std::uint64_t> size(File& file) override;
  Result<std::vector<std::byte>> read_now(File& file, std::uint64_t offset, std::size_t size) override;
  Result<std::uint64_t> free_bytes_now() override;
  Result<void> sync_now(File& file) override;
  Result<void> write_now(File& file, std::uint64_t offset, ByteView bytes) override;
  Result<void> replace_now(std::string_view name, ByteView contents) override;

  void create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override;
  void reserve(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override;
  void create_with(std::string name, std::vector<DiskBuffer> contents, Completion<std::unique_ptr<File>> done) override;
  void rename(File& file, std::string to, Completion<void> done) override;
  void remove(std::string name, Completion<void> done) override;
  void write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) override;
  void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) override;
  void read_file(std::string name, std::size_t size, Completion<BlockPtr> done) override;
  void free_bytes(Completion<std::uint64_t> done) override;

  void stop() override;

 private:
  class Lane;
  class Writes;
  struct Directory;
  explicit PosixDisk(std::shared_ptr<Directory> directory, Executor& executor);

  std::shared_ptr<Directory> directory_;
  std::unique_ptr<DiskThreads> threads_;
  std::unique_ptr<Writes> writes_;
  std::unique_ptr<Lane> reads_;
  std::unique_ptr<Lane> files_;
};

}  // namespace keel
