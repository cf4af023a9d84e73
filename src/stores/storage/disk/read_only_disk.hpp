#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "keel/port/disk.hpp"

namespace keel {

// Shows the files of another disk and changes nothing there, so that a tool can open a store of a stopped node and read
// it as the node would.
//
// What a store writes while it opens is accepted and forgotten, except whole small files (`replace_now`), which are
// kept in memory. Changes that are requested later never complete, as on a disk that hangs; reading continues.
class ReadOnlyDisk final : public Disk {
 public:
  // `disk` must outlive it.
  explicit ReadOnlyDisk(Disk& disk) : disk_(disk) {}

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
  Disk& disk_;
  std::map<std::string, std::vector<std::byte>, std::less<>> replaced_;
};

}  // namespace keel
