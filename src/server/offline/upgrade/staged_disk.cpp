#include "server/offline/upgrade/staged_disk.hpp"

#include <utility>

#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

constexpr std::string_view staged_prefix = "upgrade-";

class StagedFile final : public File {
 public:
  explicit StagedFile(std::unique_ptr<File> file) : file_(std::move(file)) {}
  // Follows a rename.
  [[nodiscard]] const std::string& name() const override {
    if (const auto now = std::string_view(file_->name()).substr(staged_prefix.size()); now != name_) name_ = now;
    return name_;
  }
  [[nodiscard]] File& file() const { return *file_; }

 private:
  std::unique_ptr<File> file_;
  mutable std::string name_;
};

File& real_file(const File& file) { return static_cast<const StagedFile&>(file).file(); }

Result<std::unique_ptr<File>> as_staged(Result<std::unique_ptr<File>> file) {
  if (!file) return file;
  return std::make_unique<StagedFile>(std::move(*file));
}

Completion<std::unique_ptr<File>> as_staged(Completion<std::unique_ptr<File>> done) {
  return [done = std::move(done)](Result<std::unique_ptr<File>> file) mutable { done(as_staged(std::move(file))); };
}

}  // namespace

std::string staged_name(std::string_view name) { return std::string(staged_prefix).append(name); }

std::optional<std::string> unstaged_name(std::string_view name) {
  if (!name.starts_with(staged_prefix)) return std::nullopt;
  name.remove_prefix(staged_prefix.size());
  if (name != vote_file_name && name != notes_file_name && !segment_sequence(name)) return std::nullopt;
  return std::string(name);
}

template <class T>
Completion<T> StagedDisk::counted(Completion<T> done) {
  return [running = running_, done = std::move(done)](Result<T> result) mutable {
    running.reset();
    done(std::move(result));
  };
}

Result<std::vector<std::string>> StagedDisk::list() {
  auto all = disk_.list();
  if (!all) return all;
  std::vector<std::string> names;
  for (const std::string& each : *all) {
    if (auto name = unstaged_name(each)) names.push_back(std::move(*name));
  }
  return names;
}

Result<void> StagedDisk::lock() { return disk_.lock(); }
Result<std::unique_ptr<File>> StagedDisk::open(std::string_view name) {
  return as_staged(disk_.open(staged_name(name)));
}
Result<std::uint64_t> StagedDisk::size(File& file) { return disk_.size(real_file(file)); }
Result<std::vector<std::byte>> StagedDisk::read_now(File& file, std::uint64_t offset, std::size_t size) {
  return disk_.read_now(real_file(file), offset, size);
}
Result<std::uint64_t> StagedDisk::free_bytes_now() { return disk_.free_bytes_now(); }
Result<void> StagedDisk::sync_now(File& file) { return disk_.sync_now(real_file(file)); }
Result<void> StagedDisk::write_now(File& file, std::uint64_t offset, ByteView bytes) {
  return disk_.write_now(real_file(file), offset, bytes);
}
Result<void> StagedDisk::replace_now(std::string_view name, ByteView contents) {
  return disk_.replace_now(staged_name(name), contents);
}

void StagedDisk::create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) {
  disk_.create(staged_name(name), size, as_staged(counted(std::move(done))));
}
void StagedDisk::create_with(std::string name, std::vector<DiskBuffer> contents,
                             Completion<std::unique_ptr<File>> done) {
  disk_.create_with(staged_name(name), std::move(contents), as_staged(counted(std::move(done))));
}
void StagedDisk::rename(File& file, std::string to, Completion<void> done) {
  disk_.rename(real_file(file), staged_name(to), counted(std::move(done)));
}
void StagedDisk::remove(std::string name, Completion<void> done) {
  disk_.remove(staged_name(name), counted(std::move(done)));
}
void StagedDisk::write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) {
  disk_.write_sync(real_file(file), offset, std::move(buffers), counted(std::move(done)));
}
void StagedDisk::read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) {
  disk_.read(real_file(file), offset, size, counted(std::move(done)));
}
void StagedDisk::read_file(std::string name, std::size_t size, Completion<BlockPtr> done) {
  disk_.read_file(staged_name(name), size, counted(std::move(done)));
}
void StagedDisk::free_bytes(Completion<std::uint64_t> done) { disk_.free_bytes(counted(std::move(done))); }

void StagedDisk::stop() { disk_.stop(); }

}  // namespace keel
