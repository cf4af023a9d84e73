#pragma once

#include <string>

#include "keel/port/disk.hpp"

namespace keel {

// Presents the files whose names begin with a prefix as a directory of their own, for a second log. `stop` does
// nothing: the underlying disk is stopped by its owner.
class PrefixedDisk : public Disk {
 public:
  PrefixedDisk(Disk& disk, std::string prefix) : disk_(disk), prefix_(std::move(prefix)) {}

  Result<void> lock() override { return disk_.lock(); }
  Result<std::vector<std::string>> list() override;
  Result<std::unique_ptr<File>> open(std::string_view name) override { return named(name, disk_.open(whole(name))); }
  Result<std::uint64_t> size(File& file) override { return disk_.size(inner(file)); }
  Result<std::vector<std::byte>> read_now(File& file, std::uint64_t offset, std::size_t size) override {
    return disk_.read_now(inner(file), offset, size);
  }
  Result<std::uint64_t> free_bytes_now() override { return disk_.free_bytes_now(); }
  Result<void> sync_now(File& file) override { return disk_.sync_now(inner(file)); }
  Result<void> write_now(File& file, std::uint64_t offset, ByteView bytes) override {
    return disk_.write_now(inner(file), offset, bytes);
  }
  Result<void> replace_now(std::string_view name, ByteView contents) override {
    return disk_.replace_now(whole(name), contents);
  }

  void create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override {
    disk_.create(whole(name), size, naming(name, std::move(done)));
  }
  void reserve(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override {
    disk_.reserve(whole(name), size, naming(name, std::move(done)));
  }
  void rename(File& file, std::string to, Completion<void> done) override;
  void remove(std::string name, Completion<void> done) override { disk_.remove(whole(name), std::move(done)); }
  void write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) override {
    disk_.write_sync(inner(file), offset, std::move(buffers), std::move(done));
  }
  void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) override {
    disk_.read(inner(file), offset, size, std::move(done));
  }
  void free_bytes(Completion<std::uint64_t> done) override { disk_.free_bytes(std::move(done)); }
  void stop() override {}

 private:
  class Named;

  [[nodiscard]] std::string whole(std::string_view name) const { return prefix_ + std::string(name); }
  static File& inner(File& file);
  static Result<std::unique_ptr<File>> named(std::string_view name, Result<std::unique_ptr<File>> file);
  static Completion<std::unique_ptr<File>> naming(std::string name, Completion<std::unique_ptr<File>> done);

  Disk& disk_;
  const std::string prefix_;
};

}  // namespace keel
