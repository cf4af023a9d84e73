#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/disk.hpp"

namespace keel {

// "upgrade-vote" for "vote": where a file of the new log waits until the old log is gone.
[[nodiscard]] std::string staged_name(std::string_view name);
// The inverse of `staged_name`; nullopt for a file that is not staged.
[[nodiscard]] std::optional<std::string> unstaged_name(std::string_view name);

// Shows only the staged files of a directory, under their final names, so that a second log can be written beside the
// first.
class StagedDisk final : public Disk {
 public:
  // `disk` must outlive this object.
  explicit StagedDisk(Disk& disk) : disk_(disk) {}

  // Whether all operations have ended. A log that was closed does not wait for its last ones.
  [[nodiscard]] bool is_idle() const { return running_.use_count() == 1; }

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
  void create_with(std::string name, std::vector<DiskBuffer> contents, Completion<std::unique_ptr<File>> done) override;
  void rename(File& file, std::string to, Completion<void> done) override;
  void remove(std::string name, Completion<void> done) override;
  void write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) override;
  void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) override;
  void read_file(std::string name, std::size_t size, Completion<BlockPtr> done) override;
  void free_bytes(Completion<std::uint64_t> done) override;

  void stop() override;

 private:
  template <class T>
  Completion<T> counted(Completion<T> done);

  Disk& disk_;
  const std::shared_ptr<void> running_ = std::make_shared<bool>();  // each operation holds a copy
};

}  // namespace keel
